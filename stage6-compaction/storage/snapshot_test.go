package storage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/files"
	"raftworkbook/stage6-compaction/raft"
)

const (
	snapshotPath = "n1/" + snapshotName
	secondPath   = "n1/raft2.log"
)

// temporary are the files that mustn't be there after a start.
var temporary = []string{"n1/" + newLogName, "n1/" + takenName, "n1/" + receivedName}

func openState(sys files.System) (*WAL, State, error) {
	return Open(sys, "n1", "c1", "n1")
}

func newRaft(s State) *raft.Raft {
	options := raft.Options{ElectionTicks: 1, Random: rand.IntN, ID: "n1", Nodes: []string{"n1"}}
	return raft.New(options, s.HardState, s.Snapshot, s.Entries)
}

// snapshotOf returns a snapshot with a list of entries as its data, so that flatten can restore them.
func snapshotOf(entries []raft.Entry) raft.Snapshot {
	data, err := json.Marshal(entries)
	if err != nil {
		panic(err)
	}
	last := entries[len(entries)-1]
	return raft.Snapshot{LastIncludedIndex: last.Index, LastIncludedTerm: last.Term, Data: data}
}

// flatten returns what the state would be without compaction. The snapshot must come from snapshotOf.
func flatten(s State) contents {
	c := contents{hard: s.HardState}
	if s.Snapshot.LastIncludedIndex > 0 {
		if err := json.Unmarshal(s.Snapshot.Data, &c.entries); err != nil {
			panic(err)
		}
	}
	for _, e := range s.Entries {
		if e.Index > s.Snapshot.LastIncludedIndex {
			c.entries = append(c.entries, e)
		}
	}
	return c
}

// takeSnapshot replaces the entries up to last by a snapshot.
func takeSnapshot(last raft.Index) step {
	return step{
		run: func(w *WAL, c contents) error {
			s := snapshotOf(c.entries[:last])
			if err := w.WriteSnapshot(s); err != nil {
				return err
			}
			return w.UseSnapshot(s)
		},
		expect: func(c contents) contents { return c },
	}
}

// installSnapshot installs a snapshot from the leader with entries of these sizes.
func installSnapshot(term raft.Term, sizes ...int) step {
	entries := entries(term, 1, sizes...)
	return step{
		run:    func(w *WAL, _ contents) error { return w.InstallSnapshot(snapshotOf(entries)) },
		expect: func(c contents) contents { return contents{c.hard, entries} },
	}
}

// snapshots replace all of the log or a part, and a log that is too short or conflicts.
var snapshots = []step{
	saveTerm(1, 1, 0, 30, 1100),
	takeSnapshot(2),
	saveEntries(1, 4, 20, 600),
	takeSnapshot(5),
	saveEntries(1, 6, 10),
	installSnapshot(1, 0, 30, 1100, 20, 600, 10, 10, 10),
	saveEntries(1, 9, 300, 10),
	saveTerm(2, 10, 40, 50, 60), // replaces 10@1
	saveVote(3, "n2"),
	installSnapshot(3, 0, 30, 1100, 20, 600, 10, 10, 10, 300, 0, 5), // conflicts with 10@2
	saveEntries(3, 12, 700),
	takeSnapshot(12),
	saveEntries(3, 13, 5, 5),
	takeSnapshot(13),
	saveEntries(3, 15, 5),
	saveTerm(4, 14, 6), // replaces entries in both files
	takeSnapshot(14),   // replaces the file with 14@3
	saveEntries(4, 15, 7),
}

func TestSnapshot_SurvivesAnyTwoFailures(t *testing.T) { testFailures(t, snapshots, 10, 1) }

func TestSoak_SnapshotSurvivesAnyTwoFailures(t *testing.T) {
	if os.Getenv("RAFT_SOAK") == "" {
		t.Skip("takes a minute; run it with make soak")
	}
	testFailures(t, snapshots, 60, 10)
}

func TestSnapshot_FullDiskIsNoPermanentError(t *testing.T) {
	for _, path := range []string{"n1/" + takenName, "n1/" + newLogName} {
		for _, failing := range []memdisk.Op{memdisk.Create, memdisk.Write, memdisk.Sync} {
			t.Run(fmt.Sprint(failing, " ", path), func(t *testing.T) {
				disk := memdisk.New(1)
				w, c := mustOpen(t, disk)
				run := func(s step) {
					require.NoError(t, s.run(w, c))
					c = s.expect(c)
				}
				run(saveTerm(1, 1, 10, 20, 30))
				disk.Fault = func(op memdisk.Op, name string) error {
					if op == failing && name == path {
						return syscall.ENOSPC
					}
					return nil
				}
				require.ErrorIs(t, takeSnapshot(2).run(w, c), syscall.ENOSPC)
				require.NoError(t, w.Err())
				disk.Fault = nil
				_, err := disk.Open(path)
				require.ErrorIs(t, err, fs.ErrNotExist, "it would take up space")

				run(saveEntries(1, 4, 40))
				disk.Restart(memdisk.Nothing)
				w, got := mustOpen(t, disk)
				requireContents(t, c, got)
				require.NoError(t, takeSnapshot(3).run(w, c))
				require.NoError(t, w.Save(nil, entries(1, 5, 50)))
			})
		}
	}
}

func TestInstallSnapshot_FullDisk(t *testing.T) {
	for _, c := range []struct {
		path      string
		permanent bool
	}{
		{"n1/" + receivedName, false},
		{logPath, true}, // the entries that follow don't fit the old ones
	} {
		disk := memdisk.New(1)
		want := runSteps(t, disk, saveTerm(1, 1, 10, 20))
		w, _ := mustOpen(t, disk)
		disk.Fault = func(op memdisk.Op, name string) error {
			if op == memdisk.Write && name == c.path {
				return syscall.ENOSPC
			}
			return nil
		}
		install := installSnapshot(1, 10, 20, 30, 40)
		require.ErrorIs(t, install.run(w, want), syscall.ENOSPC)
		disk.Fault = nil
		if c.permanent {
			require.ErrorIs(t, w.Save(nil, entries(1, 5, 50)), syscall.ENOSPC)
			continue
		}
		require.NoError(t, w.Err())
		require.NoError(t, install.run(w, want))
		require.NoError(t, w.Save(nil, entries(1, 5, 50)))
	}
}

func TestSnapshot_FailsAfterFailedSave(t *testing.T) {
	disk := memdisk.New(1)
	w, c := mustOpen(t, disk)
	require.NoError(t, saveTerm(1, 1, 10, 20).run(w, c))
	c = saveTerm(1, 1, 10, 20).expect(c)
	disk.Fault = memdisk.Nth(1, syscall.EIO, memdisk.Sync)
	err := w.Save(nil, entries(1, 3, 30))
	require.ErrorIs(t, err, syscall.EIO)
	disk.Fault = nil

	must := rule.New(t, "after a failed write to the log, no snapshot replaces anything").Given("w.err", "%v", err)
	for _, s := range []step{takeSnapshot(2), installSnapshot(1, 10, 20, 30)} {
		got := s.run(w, c)
		require.True(must, errors.Is(got, err), "the result is %v; it must be w.err", got)
	}
	found, _ := exists(disk, snapshotPath)
	require.False(must, found, "the file was renamed to %s; it must stay as it is", snapshotPath)
}

// snapshotFile returns the text of a snapshot file.
func snapshotFile(h header, s raft.Snapshot) []byte {
	first := snapshotHeader{
		header:            h,
		LastIncludedIndex: s.LastIncludedIndex,
		LastIncludedTerm:  s.LastIncludedTerm,
		Size:              len(s.Data),
		Checksum:          checksum(s.Data),
	}
	return append(encodeLine(first), s.Data...)
}

// n1 returns the header of n1's files.
func n1(t testing.TB) header {
	h, err := parseHeader(logPath, []byte(headerLine))
	require.NoError(t, err)
	return h.header
}

// compactedDisk returns a disk with a snapshot and a log of two files.
func compactedDisk(t *testing.T) (disk *memdisk.Disk, want contents) {
	t.Helper()
	disk = diskWithLog(t, logFile())
	return disk, runSteps(t, disk, saveTerm(2, 1, 0, 3, 1), takeSnapshot(3), saveEntries(2, 4, 2))
}

func TestSnapshot_WritesReadableText(t *testing.T) {
	disk, _ := compactedDisk(t)
	require.Equal(t, ``+
		`d5b9ff27 {"version":11,"cluster":"c1","node":"n1","last_index":3,"last_term":2,"size":94,`+
		`"sum":"aa71f492"}`+"\n"+
		`[{"index":1,"term":2},{"index":2,"term":2,"command":"bbb"},{"index":3,"term":2,"command":"c"}]`+"\n",
		readLines(t, disk, snapshotPath))
	require.Equal(t, ``+
		`ee394514 {"version":11,"cluster":"c1","node":"n1","file":2,"previous_size":213,`+
		`"snapshot":3,"term":2}`+"\n"+
		`c1909352 {"entries":[{"index":4,"term":2,"command":"aa"}]}`+"\n",
		readLines(t, disk, secondPath))
}

func TestOpen_RejectsDamagedSnapshot(t *testing.T) {
	d, _ := smallDirectory(t, saveTerm(2, 1, 0, 3), takeSnapshot(2))
	file := d[snapshotPath]
	for _, text := range []string{strings.Replace(file, "bbb", "bab", 1), file[:len(file)-1], file + "x"} {
		_, _, err := d.with(snapshotPath, text).open(t)
		require.EqualError(t, err, "n1/snapshot: damaged"+lost)
	}
}

func TestOpen_RejectsWrongSnapshot(t *testing.T) {
	d, c := smallDirectory(t, saveTerm(2, 1, 0, 3, 1), takeSnapshot(3))
	for name, edit := range map[string]func(*header){
		"other node":    func(h *header) { h.Node = "n2" },
		"other cluster": func(h *header) { h.Cluster = "c2" },
		"other format":  func(h *header) { h.Version = 99 },
	} {
		h := n1(t)
		edit(&h)
		_, _, err := d.with(snapshotPath, string(snapshotFile(h, snapshotOf(c.entries)))).open(t)
		require.EqualError(t, err, "n1/snapshot: it doesn't belong to the log beside it"+lost, name)
	}

	older := snapshotFile(n1(t), snapshotOf(c.entries[:1]))
	_, _, err := d.with(snapshotPath, string(older)).open(t)
	require.EqualError(t, err, "n1/snapshot: the log needs a snapshot up to entry 3, and that is missing"+lost)
}

// A crash in UseSnapshot or InstallSnapshot leaves a new snapshot beside the old log.
func TestOpen_CombinesSnapshotAndLog(t *testing.T) {
	const rejected = "rejected"
	for _, c := range []struct {
		name     string
		snapshot raft.Entry // its last included index and term
		log      string     // the first index: terms
		want     string     // entries after the snapshot
	}{
		{"no snapshot", raft.Entry{}, "1: 1 1 2", "1@1 2@1 3@2"},
		{"no snapshot and shortened log", raft.Entry{}, "2: 1 1", rejected},
		{"complete log", raft.Entry{Index: 2, Term: 1}, "1: 1 1 2", "3@2"},
		{"complete log and all covered", raft.Entry{Index: 3, Term: 2}, "1: 1 1 2", ""},
		{"log continues snapshot", raft.Entry{Index: 2, Term: 1}, "3: 1 2", "3@1 4@2"},
		{"log has last covered entry", raft.Entry{Index: 2, Term: 1}, "2: 1 2", "3@2"},
		{"log has covered entries", raft.Entry{Index: 5, Term: 3}, "3: 1 2 3 3 4", "6@3 7@4"},
		{"empty log", raft.Entry{Index: 2, Term: 1}, "1:", ""},
		{"shorter log", raft.Entry{Index: 5, Term: 2}, "1: 1 1 2", ""},
		{"shorter log of later entries", raft.Entry{Index: 9, Term: 2}, "3: 1 1 2", ""},
		{"conflicting log", raft.Entry{Index: 2, Term: 2}, "1: 1 1 3 3", ""},
		{"gap of one entry", raft.Entry{Index: 2, Term: 1}, "4: 1 2", rejected},
		{"gap", raft.Entry{Index: 2, Term: 1}, "7: 1 2", rejected},
	} {
		t.Run(c.name, func(t *testing.T) {
			var index raft.Index
			number, terms, _ := strings.Cut(c.log, ":")
			fmt.Sscan(number, &index)
			var log []raft.Entry
			for i, term := range strings.Fields(terms) {
				e := raft.Entry{Index: index + raft.Index(i)}
				fmt.Sscan(term, &e.Term)
				log = append(log, e)
			}
			hard := raft.HardState{Term: 9}
			disk := diskWithLog(t, append([]byte(headerLine), encodeLine(record{HardState: &hard, Entries: log})...))
			if c.snapshot.Index > 0 {
				s := raft.Snapshot{LastIncludedIndex: c.snapshot.Index, LastIncludedTerm: c.snapshot.Term}
				putFile(t, disk, snapshotPath, snapshotFile(n1(t), s))
			}
			for range 2 { // the second start finds what the first has made of it
				w, state, err := openState(disk)
				if c.want == rejected {
					require.ErrorContains(t, err,
						fmt.Sprintf("%s: the log needs a snapshot up to entry %d", snapshotPath, index-1))
					continue
				}
				require.NoError(t, err)
				var got []string
				for _, e := range newRaft(state).Entries(c.snapshot.Index) {
					got = append(got, e.String())
				}
				require.Equal(t, c.want, strings.Join(got, " "))
				require.Equal(t, hard, state.HardState)
				require.NoError(t, w.Close())
				disk.Restart(memdisk.Nothing)
			}
		})
	}
}

func TestOpen_RemovesTemporaryFiles(t *testing.T) {
	disk, want := compactedDisk(t)
	for _, name := range temporary {
		putFile(t, disk, name, snapshotFile(n1(t), snapshotOf(entries(2, 1, 0, 0, 0, 0, 0))))
	}
	w, got := mustOpen(t, disk)
	requireContents(t, want, got)
	for _, name := range temporary {
		require.Contains(t, w.Repairs(), name+": removed this leftover temporary file")
		_, err := disk.Open(name)
		require.ErrorIs(t, err, fs.ErrNotExist, name)
	}
}

func TestOpen_SnapshotReadErrorLosesNothing(t *testing.T) {
	for _, failing := range []memdisk.Op{memdisk.Open, memdisk.Read} {
		disk, want := compactedDisk(t)
		disk.Fault = func(op memdisk.Op, name string) error {
			if name == snapshotPath && op == failing {
				return syscall.EIO
			}
			return nil
		}
		_, _, err := open(disk)
		require.ErrorIs(t, err, syscall.EIO)
		require.ErrorContains(t, err, snapshotPath)
		disk.Fault = nil
		_, got := mustOpen(t, disk)
		requireContents(t, want, got)
	}
}

// Other messages wait meanwhile, so the time must not grow with the log.
func TestUseSnapshot_CopiesNoEntries(t *testing.T) {
	w, c := mustOpen(t, memdisk.New(1))
	save := saveTerm(1, 1, 10, 1_000_000, 1_000_000)
	require.NoError(t, save.run(w, c))
	require.NoError(t, takeSnapshot(1).run(w, save.expect(c)))
	require.Less(t, w.Size(), int64(1000))
}

func TestNeedsSnapshot_ComparesGrowthWithLimitAndSnapshot(t *testing.T) {
	disk := memdisk.New(1)
	w, c := mustOpen(t, disk)
	run := func(s step) {
		t.Helper()
		require.NoError(t, s.run(w, c))
		c = s.expect(c)
	}
	run(saveTerm(1, 1, 1000))
	require.True(t, w.NeedsSnapshot(1000))
	require.False(t, w.NeedsSnapshot(2000))
	run(saveTerm(1, 2, 3000))
	run(takeSnapshot(2))
	require.False(t, w.NeedsSnapshot(1000), "the 3000 bytes that are left don't count")
	run(saveTerm(1, 3, 2000))
	require.False(t, w.NeedsSnapshot(1000), "the snapshot has 4000 bytes")
	run(saveTerm(1, 4, 2500))
	require.True(t, w.NeedsSnapshot(1000))
	require.NoError(t, w.Close())

	w, c = mustOpen(t, disk)
	require.True(t, w.NeedsSnapshot(1000))
	run(takeSnapshot(4))
	require.NoError(t, w.Close())
	w, c = mustOpen(t, disk)
	run(saveTerm(1, 5, 2000))
	require.False(t, w.NeedsSnapshot(1000), "a restarted node knows the size of its snapshot")
}

func FuzzOpen_Snapshot(f *testing.F) {
	f.Add(logFile(),
		snapshotFile(n1(f), raft.Snapshot{LastIncludedIndex: 2, LastIncludedTerm: 1, Data: []byte("all\n")}))
	f.Add(logFile(`{"term":1,"entries":[{"index":3,"term":1}]}`),
		snapshotFile(n1(f), raft.Snapshot{LastIncludedIndex: 5, LastIncludedTerm: 1}))
	f.Add(logFile(`{"term":1,"entries":[{"index":1,"term":1}]}`), []byte("{}"))
	f.Fuzz(func(t *testing.T, log, snapshot []byte) {
		disk := diskWithLog(t, fixChecksums(log))
		putFile(t, disk, snapshotPath, fixSnapshot(t, snapshot))
		w, state, err := openState(disk)
		if err != nil {
			require.NotContains(t, err.Error(), "\n")
			return
		}
		// Open trusts the place in a snapshot's header, which has a checksum.
		s := state.Snapshot
		termFits := 0 < s.LastIncludedTerm && s.LastIncludedTerm <= state.HardState.Term
		if !termFits || state.HardState.Term == math.MaxUint64 {
			return
		}
		core := newRaft(state)
		before := core.Entries(0)
		last := core.Status().LastIndex
		if last == math.MaxUint64 {
			return
		}
		next := saveTerm(state.HardState.Term+1, last+1, 5)
		require.NoError(t, next.run(w, contents{}))
		disk.Restart(memdisk.Nothing)
		_, got, err := openState(disk)
		require.NoError(t, err)
		require.Equal(t, s, got.Snapshot)
		after := newRaft(got).Entries(0)
		want := append(before, entries(state.HardState.Term+1, last+1, 5)...)
		requireContents(t, contents{entries: want}, contents{entries: after})
	})
}

// fixSnapshot gives a snapshot file the right header, size and checksums, so that the fuzzer gets further.
func fixSnapshot(t *testing.T, file []byte) []byte {
	first, data, _ := bytes.Cut(file, []byte("\n"))
	_, text, _ := bytes.Cut(first, []byte(" "))
	var h snapshotHeader
	json.Unmarshal(text, &h)
	return snapshotFile(n1(t), raft.Snapshot{
		LastIncludedIndex: h.LastIncludedIndex,
		LastIncludedTerm:  h.LastIncludedTerm,
		Data:              data,
	})
}
