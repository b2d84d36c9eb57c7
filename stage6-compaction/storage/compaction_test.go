package storage

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/check/soak"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/stage6-compaction/raft"
)

// Replacing the log with a snapshot on disk (§7).

func TestSnapshot_WritesReadableText(t *testing.T) {
	rule.Is(t, "a snapshot is stored as text in the log file, between the header and the remaining entries")

	disk := memdisk.New(1)
	runSteps(t, disk, saveTerm(2, 1, 0, 3, 1), takeSnapshot(2), saveEntries(2, 4, 2))

	lines := strings.Split(readLines(t, disk, logPath), "\n")
	require.Contains(t, lines[1], `"snapshot":{"last_index":2,"last_term":2`)
	require.Equal(t, []string{
		`[{"index":1,"term":2},{"index":2,"term":2,"command":"bbb"}]`,
		`cc7a42df {"term":2,"entries":[{"index":3,"term":2,"command":"c"}]}`,
		`c1909352 {"entries":[{"index":4,"term":2,"command":"aa"}]}`,
		``,
	}, lines[2:])
}

func TestSwitch_KeepsWhatWasSavedMeanwhile(t *testing.T) {
	story := rule.Tell(t, "records saved while a snapshot is being written end up in the new file exactly once")
	s := newCompactionTest(story)
	s.disk.Fault = func(op memdisk.Op, name string) error {
		if op == memdisk.Sync || op == memdisk.Rename || op == memdisk.SyncDir {
			rule.Say(story, "\t  %-7s %s", op, name)
		}
		return nil
	}

	c := s.w.BeginCompaction(s.saved.entries[5:])
	snapshot := snapshotOf(s.saved.entries[:5])
	s.save()
	s.must = s.must.Given("writes", "a snapshot up to entry 5")
	require.NoError(s.must, writeSnapshot(c, snapshot), "the disk works, so Write must succeed")

	s.save()
	s.must = s.must.Given("switches", "to the next file")
	require.NoError(s.must, s.w.Switch(c), "the disk works, so Switch must succeed")
	s.disk.Fault = nil

	text := readLines(t, s.disk, logPath)
	rule.Equal(s.must, "the number of records with entry 7", 1, strings.Count(text, `{"index":7,`))

	s.requireSizes(text, snapshot)

	rule.Equal(s.must, "what a restart finds", "snapshot up to entry 5, log from 6 to 8", s.restart(memdisk.Nothing))
}

func TestSwitch_KeepsTermAndVote(t *testing.T) {
	must := rule.New(t, "the new log file carries over the term and the vote, so a node can't vote twice (Figure 2)").
		Given("saves", "entries 1 and 2, and a vote for n2 in term 4").
		Given("takes", "a snapshot up to entry 2, and restarts")

	disk := memdisk.New(1)
	runSteps(t, disk, saveTerm(1, 1, 0, 3), saveVote(4, "n2"), takeSnapshot(2))
	disk.Restart(memdisk.Nothing)
	_, found := mustOpen(must, disk)

	rule.Equal(must, "the node's term", 4, found.hard.Term)
	rule.Equal(must, "the node's vote", "n2", found.hard.VotedFor)
}

func TestSwitch_CopiesRecordsToLargerFile(t *testing.T) {
	must := rule.New(t, "a switch copies the records saved since Write, even if the new file is already larger than "+
		"the old one")
	s := newCompactionTest(must)
	c := s.w.BeginCompaction(s.saved.entries[5:])
	snapshot := snapshotOf(s.saved.entries[:5])
	snapshot.Data = append(snapshot.Data, strings.Repeat("\n", 1000)...) // JSON ignores this padding
	require.NoError(t, writeSnapshot(c, snapshot))
	s.must = s.must.Given("writes", "a large snapshot up to entry 5")
	s.save()
	require.Greater(t, c.next.Size(), s.w.end.Load(), "this test needs the new file to be larger")

	require.NoError(s.must, s.w.Switch(c), "the disk works, so Switch must succeed")

	rule.Equal(s.must, "what a restart finds", "snapshot up to entry 5, log from 6 to 7", s.restart(memdisk.Nothing))
}

func TestSwitch_WithNothingSavedMeanwhile(t *testing.T) {
	must := rule.New(t, "a switch replaces the log with the new file even if there are no records left to copy")
	s := newCompactionTest(must)
	s.must = s.must.Given("takes", "a snapshot up to entry 5, and saves nothing between Write and Switch")

	require.NoError(s.must, takeSnapshot(5).run(s.w, s.saved), "the disk works, so the snapshot must succeed")

	text := readLines(t, s.disk, logPath)
	rule.Equal(s.must, "what a restart finds", "snapshot up to entry 5, log from 6 to 6", s.restart(memdisk.Nothing))
	s.requireSizes(text, snapshotOf(s.saved.entries[:5]))
}

// Switch blocks the node, so its work must not grow with the amount of data saved while the snapshot was being written.
func TestCompaction_CopiesMostInBackground(t *testing.T) {
	must := rule.New(t, "most data saved while a snapshot is being written is copied in the background, so switching "+
		"to the new file is quick")
	s := newCompactionTest(must)
	c := s.w.BeginCompaction(s.saved.entries[5:])

	sizes := []int{2 * shortTail, 100} // the size of the entry that is saved during each fsync of the new file
	s.disk.Fault = func(op memdisk.Op, name string) error {
		if op == memdisk.Sync && name == takenPath && len(sizes) > 0 {
			next := saveEntries(1, raft.Index(len(s.saved.entries)+1), sizes[0])
			sizes = sizes[1:]
			require.NoError(t, next.run(s.w, s.saved))
			s.saved = next.expect(s.saved)
		}
		return nil
	}
	require.NoError(t, writeSnapshot(c, snapshotOf(s.saved.entries[:5])))

	written := len(readFile(t, s.disk, takenPath))
	require.NoError(t, s.w.Switch(c))
	require.Less(t, len(readLines(t, s.disk, logPath))-written, 1000, "only the small entry may be left for Switch")
	s.restart(memdisk.Nothing)
}

func TestCompaction_StopsCopyingInBackground(t *testing.T) {
	must := rule.New(t, "background copying ends once only a short tail is left, or after a limited number of rounds")

	for tail, want := range map[int]int{shortTail: 1, shortTail + 1: maxRounds} {
		s := newCompactionTest(must)
		c := s.w.BeginCompaction(s.saved.entries[5:])

		// Each round ends with an fsync of the new file, during which a record of tail bytes is saved.
		last := raft.Index(len(s.saved.entries))
		overhead := len(appendRecord(nil, record{Entries: entries(1, last, 1)})) - 1
		rounds := 0
		s.disk.Fault = func(op memdisk.Op, name string) error {
			if op == memdisk.Sync && name == takenPath && c.copied == s.w.end.Load() {
				rounds++
				require.NoError(t, s.w.Save(nil, entries(1, last, tail-overhead)))
			}
			return nil
		}
		require.NoError(t, writeSnapshot(c, snapshotOf(s.saved.entries[:5])))

		rule.Equal(must.Given("saved in each round", "%d bytes", tail), "the number of rounds", want, rounds)
	}
}

func TestNeedsSnapshot_ComparesGrowthWithLimitAndSnapshot(t *testing.T) {
	rule.Is(t, "a snapshot is due once the log's growth exceeds both the configured limit and the last snapshot's "+
		"size (D§5.1.2)")

	disk := memdisk.New(1)
	w, c := mustOpen(t, disk)
	run := func(s walStep) {
		t.Helper()
		require.NoError(t, s.run(w, c))
		c = s.expect(c)
	}

	run(saveTerm(1, 1, 1000))
	require.True(t, w.NeedsSnapshot(1000), "a snapshot must be due")
	require.False(t, w.NeedsSnapshot(2000), "the log has grown by less than the limit")

	run(saveTerm(1, 2, 3000))
	run(takeSnapshot(2))
	require.False(t, w.NeedsSnapshot(1000), "growth from before the snapshot doesn't count")

	run(saveTerm(1, 3, 2000))
	require.False(t, w.NeedsSnapshot(1000), "the snapshot has 4000 bytes")

	run(saveTerm(1, 4, 2500))
	require.True(t, w.NeedsSnapshot(1000), "a snapshot must be due")
	require.NoError(t, w.Close())

	w, c = mustOpen(t, disk)
	require.True(t, w.NeedsSnapshot(1000), "a snapshot must be due")

	run(takeSnapshot(4))
	require.NoError(t, w.Close())
	w, c = mustOpen(t, disk)
	run(saveTerm(1, 5, 2000))
	require.False(t, w.NeedsSnapshot(1000), "a restarted node knows the size of its snapshot")
}

func TestNeedsSnapshot_NotAtExactLimit(t *testing.T) {
	rule.Is(t, "growth that only equals the limit or the last snapshot's size doesn't make a snapshot due")

	w, _ := mustOpen(t, memdisk.New(1))
	require.NoError(t, w.Save(&raft.HardState{Term: 1}, entries(1, 1, 1000)))
	growth := w.end.Load() - w.start

	require.False(t, w.NeedsSnapshot(growth))
	require.True(t, w.NeedsSnapshot(growth-1))

	w.snapshotSize = growth
	require.False(t, w.NeedsSnapshot(0))
	w.snapshotSize = growth - 1
	require.True(t, w.NeedsSnapshot(0))
}

func TestSnapshot_LogCanBeCopiedMeanwhile(t *testing.T) {
	rule.Is(t, "a copy of the log is complete even if a snapshot replaces the file during the copy")

	testCopies(t, snapshots)
}

// When the power or the disk fails during a snapshot.

// The golden file lists each disk operation of a snapshot, and what a restart finds if the node crashes there.
func TestSwitch_CrashAtEachStepLosesNothing(t *testing.T) {
	must := rule.New(t, "a crash during a snapshot leaves either the old or the new log file in place, and loses no "+
		"entry (§7)")

	for _, test := range []struct {
		file           string
		savesMeanwhile bool
	}{{"testdata/crash-during-snapshot-with-save.txt", true}, {"testdata/crash-during-snapshot.txt", false}} {
		var rows []string
		crashed := true
		for n := 1; crashed; n++ {
			s := newCompactionTest(must)
			s.savesMeanwhile = test.savesMeanwhile
			crashed = s.takeWithFault(memdisk.Nth(n, memdisk.ErrPowerFailure), memdisk.ErrPowerFailure)
			rows = append(rows, fmt.Sprintf("%-26s  %s\n", cmp.Or(s.failedOp, "no crash"), s.restart(memdisk.Nothing)))
		}
		table := strings.Join(slices.Compact(rows), "") // merge consecutive writes into one row

		if *update {
			require.NoError(t, os.WriteFile(test.file, []byte(table), 0o644))
		}
		golden, err := os.ReadFile(test.file)
		require.NoError(t, err)
		want := slices.Collect(strings.Lines(string(golden)))

		const firstOfSwitch = 3 // the row that follows Write's create, write and sync
		skipsCatchUp := !test.savesMeanwhile && strings.Count(table, "\n") < len(want)
		if skipsCatchUp { // there was nothing to copy, so Switch doesn't have to write and sync again
			want = slices.Delete(want, firstOfSwitch, firstOfSwitch+2)
		}

		steps := rule.New(t, "the new log file is written and synced by Write and again by Switch, and only then "+
			"renamed; Switch may skip its write and sync if there are no records left to copy").
			Given("saved between Write and Switch", "%t", test.savesMeanwhile)
		rule.Equal(steps, "the list of steps", strings.Join(want, ""), table)
	}
}

// Unlike a power failure, an I/O error keeps earlier unsynced writes and leaves the node running.
func TestSwitch_ErrorAtEachStepLosesNothing(t *testing.T) {
	must := rule.New(t, "if saving a node's own snapshot fails before the rename, the log stays usable, but a "+
		"failure after the rename leaves it unusable until the node restarts")

	ops := []memdisk.Op{memdisk.Create, memdisk.Write, memdisk.Sync, memdisk.Rename, memdisk.SyncDir, memdisk.Open}
	for _, savesMeanwhile := range []bool{false, true} {
		failed := true
		for n := 1; failed; n++ {
			s := newCompactionTest(must)
			s.savesMeanwhile = savesMeanwhile

			failed = s.takeWithFault(memdisk.Nth(n, syscall.ENOSPC, ops...), syscall.ENOSPC)
			_, err := s.disk.Open(takenPath)
			require.True(s.must, errors.Is(err, fs.ErrNotExist),
				"%s must be gone, because the disk may be full", takenPath)

			renamed := failed && !strings.HasSuffix(s.failedOp, takenPath)
			if renamed {
				require.Error(s.must, s.w.Err(), "w.err is nil; it must be set, because a restart may find either file")
			} else {
				require.True(s.must, s.w.Err() == nil, "w.err is set; it must stay nil, because the log is intact")
			}
			if failed && !renamed {
				rule.Equal(s.must, "what w says about the old log", s.savedSizes, sizes(s.w))
			}

			if !renamed {
				s.save()
				require.NoError(s.must, takeSnapshot(6).run(s.w, s.saved), "the next attempt must succeed")
				s.save()
			}
			s.restart(memdisk.Nothing)
		}
	}
}

func TestSwitch_FailsAfterFailedSave(t *testing.T) {
	must := rule.New(t, "after a failed write to the log, taking or installing a snapshot fails too")
	s := newCompactionTest(must)
	s.disk.Fault = memdisk.Nth(1, syscall.EIO, memdisk.Write)
	err := s.w.Save(nil, entries(1, 7, 3))
	require.ErrorIs(t, err, syscall.EIO)

	s.must = s.must.Given("w.err", "%v", err)
	for _, step := range []walStep{takeSnapshot(5), installSnapshot(1, 10, 20, 30)} {
		got := step.run(s.w, s.saved)
		require.True(s.must, errors.Is(got, err), "the result is %v; it must be w.err", got)
	}

	_, err = s.disk.Open(takenPath)
	require.True(s.must, errors.Is(err, fs.ErrNotExist), "%s is still there; Switch must call c.Discard", takenPath)
	rule.Equal(s.must, "what a restart finds", "snapshot up to entry 2, log from 3 to 6", s.restart(memdisk.Nothing))
}

func TestSwitch_FailsAfterFailedSaveMeanwhile(t *testing.T) {
	must := rule.New(t, "after a failed write to the log, a switch removes the new file and returns that write's "+
		"error, even if it has earlier records to copy")

	for _, diskIsFull := range []bool{false, true} {
		s := newCompactionTest(must)
		c := s.w.BeginCompaction(s.saved.entries[5:])
		require.NoError(t, writeSnapshot(c, snapshotOf(s.saved.entries[:5])))
		s.must = s.must.Given("writes", "a snapshot up to entry 5")
		s.save()

		s.disk.Fault = memdisk.Nth(1, syscall.EIO, memdisk.Write)
		err := s.w.Save(nil, entries(1, 8, 3))
		require.ErrorIs(t, err, syscall.EIO)
		s.must = s.must.Given("fails", "to save entry 8, so w.err is set")
		if diskIsFull {
			s.disk.Fault = memdisk.Nth(1, syscall.ENOSPC, memdisk.Write)
			s.must = s.must.Given("disk", "is now full, so c.catchUp would fail with a different error")
		}

		got := s.w.Switch(c)
		require.True(s.must, errors.Is(got, err), "the result of Switch is %v; it must be w.err", got)
		require.True(s.must, errors.Is(s.w.Err(), err), "w.err is now %v; it must not change", s.w.Err())
		_, err = s.disk.Open(takenPath)
		require.True(s.must, errors.Is(err, fs.ErrNotExist), "%s is still there; Switch must call c.Discard", takenPath)
	}
}

func TestInstall_EachErrorIsPermanent(t *testing.T) {
	rule.Is(t,
		"if a follower can't save a snapshot from the leader, it removes the partial file, and all later saves fail")

	install := installSnapshot(1, 10, 20, 30, 40)
	for n := 1; ; n++ {
		disk := memdisk.New(1)
		before := runSteps(t, disk, saveTerm(1, 1, 10, 20))
		w, _ := mustOpen(t, disk)

		disk.Fault = memdisk.Nth(n, syscall.ENOSPC)
		err := install.run(w, before)
		if err == nil {
			require.Greater(t, n, 5, "creating, writing, syncing and renaming must each have failed")
			break
		}

		require.ErrorIs(t, err, syscall.ENOSPC)
		require.Equal(t, err, w.Save(nil, entries(1, 5, 50)), "the entry doesn't fit the old log")
		_, err = disk.Open(receivedPath)
		require.ErrorIs(t, err, fs.ErrNotExist, "it would take up space")
	}
}

func TestSnapshot_SurvivesAnyTwoFailures(t *testing.T) {
	rule.Is(t,
		"while snapshots are taken and installed, whatever was saved survives any two power failures or I/O errors")

	testFailures(t, snapshots, failures{afterRestart: 10, seeds: 1})
}

func TestSoak_SnapshotSurvivesAnyTwoFailures(t *testing.T) {
	rule.Is(t, "snapshots survive any two power failures or I/O errors, across many patterns of torn writes")
	soak.Only(t)

	testFailures(t, snapshots, failures{afterRestart: 60, seeds: 10})
}

// Starting from a snapshot on disk.

// A file with a snapshot is fully synced before it replaces the log, so a crash can't damage the snapshot or the term
// saved with it. Open must therefore report such damage even if it can't read the synced length from the file's first
// line.
func TestOpen_RejectsDamagedSnapshot(t *testing.T) {
	rule.Is(t, "a node doesn't start if its snapshot, or the term that was saved with it, is damaged")

	text, _ := smallLog(t, saveTerm(2, 1, 0, 3), takeSnapshot(2))
	for _, text := range []string{text, withTornFirstLine(text)} {
		at := strings.Index(text, "bbb")
		for _, damaged := range []string{flip(text, at, 1), text[:at], text[:at] + "b" + text[at:]} {
			_, err := openText(t, damaged)
			require.EqualError(t, err, "n1/raft.log: its snapshot is damaged"+lost)
		}

		_, err := openText(t, flip(text, strings.Index(text, `"entries"`), 1))
		require.Error(t, err, "the record with the term")
	}

	shortest := string(fileWithSnapshot(raft.Snapshot{LastIncludedIndex: 1, LastIncludedTerm: 1, Data: []byte("X")}))
	_, err := openText(t, strings.Replace(shortest, "X", "Y", 1))
	require.EqualError(t, err, "n1/raft.log: its snapshot is damaged"+lost)
}

func TestOpen_LogMustContinueSnapshot(t *testing.T) {
	rule.Is(t, "the first entry after a snapshot must have the next index and at least the snapshot's term")

	for entry, fits := range map[string]bool{
		`{"index":6,"term":2}`: true,
		`{"index":6,"term":3}`: true,
		`{"index":6,"term":1}`: false,
		`{"index":7,"term":2}`: false,
		`{"index":5,"term":2}`: false,
		`{"index":1,"term":2}`: false,
	} {
		_, err := openText(t, string(compactedFile(5, 2, `{"term":3,"entries":[`+entry+`]}`))) // snapshot up to 5@2
		require.Equal(t, fits, err == nil, "%s: %v", entry, err)
	}
}

func TestOpen_RemovesTemporaryFiles(t *testing.T) {
	rule.Is(t, "Open removes the temporary files of unfinished snapshots without using them")

	disk := memdisk.New(1)
	want := runSteps(t, disk, saveTerm(2, 1, 0, 3), takeSnapshot(1))
	temporary := []string{takenPath, receivedPath}
	for _, name := range temporary {
		putFile(t, disk, name, compactedFile(5, 2, `{"term":2}`))
	}

	w, got := mustOpen(t, disk)
	requireContents(t, want, got)
	for _, name := range temporary {
		require.Contains(t, w.Repairs(), name+": removed this leftover temporary file")
		_, err := disk.Open(name)
		require.ErrorIs(t, err, fs.ErrNotExist, name)
	}
}

var update = flag.Bool("update", false, "write testdata/crash-during-snapshot*.txt")

const (
	takenPath    = "n1/snapshot.taken"
	receivedPath = "n1/snapshot.received"
)

// snapshots is a history in which local snapshots replace all or part of the log, and a leader's snapshots replace a
// log that is too short or conflicts.
var snapshots = []walStep{
	saveTerm(1, 1, 0, 30, 1100),
	takeSnapshot(2),
	saveEntries(1, 4, 20, 600),
	takeSnapshot(5, saveEntries(1, 6, 10)),
	installSnapshot(1, 0, 30, 1100, 20, 600, 10, 10, 10),
	saveEntries(1, 9, 300, 10),
	saveTerm(2, 10, 40, 50, 60),                                     // replaces 10@1
	installSnapshot(3, 0, 30, 1100, 20, 600, 10, 10, 10, 300, 0, 5), // conflicts with 10@2
	saveVote(4, "n2"),
	saveEntries(4, 12, 700),
	takeSnapshot(12),
	saveEntries(4, 13, 5, 5, 5),
	takeSnapshot(13, saveTerm(5, 14, 600)), // replaces entries that are in the new file already
	takeSnapshot(14),
	saveEntries(5, 15, 7),
}

// A compactionTest is a node that is about to take a snapshot. It starts with an older snapshot up to entry 2, followed
// by entries 3 to 6.
type compactionTest struct {
	must           rule.T // records each disk operation for the failure report
	disk           *memdisk.Disk
	w              *WAL
	saved          contents
	savedSizes     string // the result of sizes after the last save
	savesMeanwhile bool   // whether takeWithFault saves an entry between Write and Switch
	failedOp       string // the operation that has failed, if any
}

func newCompactionTest(must rule.T) *compactionTest {
	all := entries(1, 1, 0, 3, 3, 3, 3, 3)
	first := marshal(record{HardState: &raft.HardState{Term: 1}, Entries: all[2:]})

	s := &compactionTest{disk: diskWithLog(must, fileWithSnapshot(snapshotOf(all[:2]), string(first)))}
	s.must = must.Given("before", "snapshot up to entry 2, log from 3 to 6")
	s.w, s.saved = mustOpen(must, s.disk)
	s.savedSizes = sizes(s.w)
	return s
}

// takeWithFault takes a snapshot up to entry 5 while injecting a disk fault. It reports whether the fault was
// triggered.
func (s *compactionTest) takeWithFault(fault func(memdisk.Op, string) error, cause error) bool {
	s.must = s.must.Given("takes", "a snapshot up to entry 5")
	inject := func(op memdisk.Op, name string) error {
		step := fmt.Sprintf("%-7s %s", op, name)
		err := fault(op, name)
		if err != nil {
			s.failedOp = step
			step += " fails: " + err.Error()
		}
		s.must = s.must.Given("", "%s", step)
		return err
	}

	var meanwhile []walStep
	if s.savesMeanwhile {
		meanwhile = append(meanwhile, walStep{run: func(*WAL, contents) error {
			s.disk.Fault = nil // only the snapshot may fail
			s.save()
			s.disk.Fault = inject
			return nil
		}})
	}

	s.disk.Fault = inject
	err := takeSnapshot(5, meanwhile...).run(s.w, s.saved)
	s.disk.Fault = nil
	if s.failedOp == "" {
		require.NoError(s.must, err, "the disk works, so the snapshot must succeed")
		return false
	}
	require.True(s.must, errors.Is(err, cause), "the result is %v; it must be the disk's error", err)
	return true
}

// save saves the next entry.
func (s *compactionTest) save() {
	next := saveEntries(1, raft.Index(len(s.saved.entries)+1), 3)
	s.must = s.must.Given("saves", "entry %d", len(s.saved.entries)+1)
	require.NoError(s.must, next.run(s.w, s.saved), "the node must be able to keep saving")
	s.saved = next.expect(s.saved)
	s.savedSizes = sizes(s.w)
}

// restart simulates a power failure and describes what the node recovers afterwards.
func (s *compactionTest) restart(keep memdisk.Keep) string {
	s.disk.Restart(keep)
	w, state, err := openState(s.disk)
	require.True(s.must, err == nil, "the node must be able to start again, but says:\n%v", err)
	require.NoError(s.must, w.Close())

	last := state.Snapshot.LastIncludedIndex
	found := fmt.Sprintf("snapshot up to entry %d, log from %d to %d", last, last+1, state.last().Index)
	require.True(s.must, s.saved.equal(flatten(state)), "the node finds %s; it must have all entries", found)
	rule.Say(s.must, "restarts\tand finds %s", found)
	return found
}

// requireSizes checks the log's sizes after a switch to a new file, whose content is text.
func (s *compactionTest) requireSizes(text string, snapshot raft.Snapshot) {
	s.must.Helper()
	must := rule.New(s.must, "after a switch, the sizes that the log keeps track of describe the new file")
	synced, _ := decodeSynced([]byte(text[:syncedSize]))
	rule.Equal(must, "the number in the new file's first line", int64(len(text)), synced)
	rule.Equal(must, "w.end", int64(len(text)), s.w.end.Load())
	rule.Equal(must, "w.start", int64(len(text)), s.w.start)
	rule.Equal(must, "w.snapshotSize", int64(len(snapshot.Data)), s.w.snapshotSize)
}

func sizes(w *WAL) string {
	return fmt.Sprintf("end %d, start %d, snapshotSize %d", w.end.Load(), w.start, w.snapshotSize)
}
