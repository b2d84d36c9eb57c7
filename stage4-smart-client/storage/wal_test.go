package storage

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/files"
	"raftworkbook/stage4-smart-client/raft"
)

const logPath = "n1/" + logName

// headerLine is the first line of n1's log. Its text is part of the file format.
const headerLine = `53bf3250 {"version":6,"cluster":"c1","node":"n1"}` + "\n"

// open opens n1's directory. It panics if raft.New can't use what Open returns.
func open(sys files.System) (*WAL, contents, error) {
	w, hard, entries, err := Open(sys, "n1", "c1", "n1")
	if err != nil {
		return nil, contents{}, err
	}
	raft.New(raft.Options{ID: "n1", Nodes: []string{"n1"}}, hard, entries)
	return w, contents{hard, entries}, nil
}

func mustOpen(t testing.TB, sys files.System) (*WAL, contents) {
	t.Helper()
	w, c, err := open(sys)
	require.NoError(t, err)
	return w, c
}

// contents is what a WAL has saved, or should have.
type contents struct {
	hard    raft.HardState
	entries []raft.Entry
}

func (c contents) equal(other contents) bool {
	return c.hard == other.hard && slices.EqualFunc(c.entries, other.entries, func(a, b raft.Entry) bool {
		return a.Index == b.Index && a.Term == b.Term && bytes.Equal(a.Command, b.Command)
	})
}

func requireContents(t *testing.T, want, got contents) {
	t.Helper()
	if !want.equal(got) {
		t.Fatalf("want %+v\ngot  %+v", want, got)
	}
}

// A step is one change of what is saved.
type step struct {
	run    func(w *WAL, before contents) error
	expect func(before contents) (after contents)
}

func save(hard *raft.HardState, entries ...raft.Entry) step {
	return step{
		run: func(w *WAL, _ contents) error { return w.Save(hard, entries) },
		expect: func(c contents) contents {
			if hard != nil {
				c.hard = *hard
			}
			if len(entries) > 0 {
				c.entries = slices.Concat(c.entries[:entries[0].Index-1], entries)
			}
			return c
		},
	}
}

// saveTerm saves a new term and entries of it. The first has this index; sizes are the lengths of their commands.
func saveTerm(term raft.Term, index raft.Index, sizes ...int) step {
	return save(&raft.HardState{Term: term}, entries(term, index, sizes...)...)
}

func saveEntries(term raft.Term, index raft.Index, sizes ...int) step {
	return save(nil, entries(term, index, sizes...)...)
}

func entries(term raft.Term, index raft.Index, sizes ...int) (entries []raft.Entry) {
	for i, size := range sizes {
		e := raft.Entry{Index: index + raft.Index(i), Term: term}
		if size > 0 {
			e.Command = json.RawMessage(`"` + strings.Repeat(string(rune('a'+i%26)), size) + `"`)
		}
		entries = append(entries, e)
	}
	return entries
}

// runSteps opens n1's directory, runs the steps, and returns what must be saved then.
func runSteps(t *testing.T, sys files.System, steps ...step) contents {
	t.Helper()
	w, c := mustOpen(t, sys)
	for _, s := range steps {
		require.NoError(t, s.run(w, c))
		c = s.expect(c)
	}
	require.NoError(t, w.Close())
	return c
}

// logFile returns a log with these records.
func logFile(records ...string) []byte {
	file := []byte(headerLine)
	for _, r := range records {
		file = append(file, addChecksum([]byte(noChecksum+r+"\n"))...)
	}
	return file
}

// diskWithLog returns a disk on which n1's log has this text.
func diskWithLog(t *testing.T, text []byte) *memdisk.Disk {
	t.Helper()
	disk := memdisk.New(1)
	require.NoError(t, disk.Mkdir("n1"))
	putFile(t, disk, logPath, text)
	return disk
}

func putFile(t *testing.T, disk *memdisk.Disk, name string, text []byte) {
	t.Helper()
	f, err := disk.Create(name)
	require.NoError(t, err)
	_, err = f.WriteAt(text, 0)
	require.NoError(t, err)
	disk.Restart(memdisk.All)
}

func readFile(t *testing.T, sys files.System, name string) []byte {
	t.Helper()
	text, err := readAll(sys, name)
	require.NoError(t, err)
	return text
}

// readLines returns a file without the newlines that fill it up.
func readLines(t *testing.T, sys files.System, name string) string {
	t.Helper()
	return strings.TrimRight(string(readFile(t, sys, name)), "\n") + "\n"
}

func TestOpen_ReturnsWhatWasSaved(t *testing.T) {
	disk := memdisk.New(1)
	w, c := mustOpen(t, disk)
	requireContents(t, contents{}, c)
	for _, s := range []step{
		saveTerm(1, 1, 0, 1, 10, 509, 510, 511, 512, 513),
		saveEntries(1, 9, 4096, growBy, 70_000),
		saveEntries(1, 12, 2_000_000),
		saveTerm(7, 13),
		saveTerm(8, 5, 0, 3), // replaces eight entries
		saveEntries(8, 7, slices.Repeat([]int{100}, 300)...),
		save(nil, raft.Entry{Index: 307, Term: 8, Command: json.RawMessage("{ \"<&>\u2028\": \"é\\u0000\" }")}),
	} {
		require.NoError(t, s.run(w, c))
		require.NoError(t, w.Close())
		want := s.expect(c)
		w, c = mustOpen(t, disk)
		requireContents(t, want, c)
	}
}

// Terms never fall along a log, but an entry may replace one with a higher term. In Figure 8 (e), S1 replaces entry 2
// of S5, which has term 3, by one with term 2.
func TestOpen_ReplacementMayHaveLowerTerm(t *testing.T) {
	disk := memdisk.New(1)
	want := runSteps(t, disk,
		saveTerm(1, 1, 10),
		saveTerm(3, 2, 20, 30), // this node led term 3, and no one else has these entries
		saveTerm(4, 0),
		saveEntries(2, 2, 40), // the leader of term 4 sends its entry of term 2
		saveEntries(4, 3, 50),
	)
	require.Len(t, want.entries, 3)
	_, got := mustOpen(t, disk)
	requireContents(t, want, got)
}

func TestSave_WritesReadableText(t *testing.T) {
	disk := diskWithLog(t, logFile())
	runSteps(t, disk, saveTerm(1, 1, 0, 3), saveTerm(2, 0), saveEntries(2, 2, 1))
	require.Equal(t, headerLine+
		`a8d0e885 {"term":1,"entries":[{"index":1,"term":1},{"index":2,"term":1,"command":"bbb"}]}`+"\n"+
		`eca39965 {"term":2,"entries":[]}`+"\n"+
		`6be0049c {"entries":[{"index":2,"term":2,"command":"a"}]}`+"\n", readLines(t, disk, logPath))
}

// The size of the file mustn't change with each save, because that makes an fsync slower.
func TestSave_WritesAndSyncsOnce(t *testing.T) {
	disk := memdisk.New(1)
	w, _ := mustOpen(t, disk)
	once := []string{"write " + logPath, "sync " + logPath}
	for _, c := range []struct {
		step
		ops  []string
		size int // of the file afterwards, in units of growBy
	}{
		{save(nil), nil, 1},
		{saveTerm(1, 0), once, 1},
		{saveTerm(2, 1, 0, 100, 1000), once, 1},
		{saveEntries(2, 4, growBy), once, 2},
		{saveEntries(2, 5, 1000), once, 2},
	} {
		var ops []string
		disk.Fault = func(op memdisk.Op, name string) error {
			ops = append(ops, fmt.Sprint(op, " ", name))
			return nil
		}
		require.NoError(t, c.run(w, contents{}))
		disk.Fault = nil
		require.Equal(t, c.ops, ops)
		require.Len(t, readFile(t, disk, logPath), c.size*growBy)
	}
}

// A crashTest runs steps on a disk that fails, restarts, and goes on with the steps.
type crashTest struct {
	t       *testing.T
	disk    *memdisk.Disk
	steps   []step
	want    []contents // after 0, 1, 2... steps
	done    int        // steps that have returned
	started int        // done, or one more
}

func newCrashTest(t *testing.T, steps []step, seed uint64) *crashTest {
	c := &crashTest{t: t, disk: memdisk.New(seed), steps: steps, want: []contents{{}}}
	for i, s := range steps {
		c.want = append(c.want, s.expect(c.want[i]))
	}
	return c
}

// run opens the WAL, checks that all finished steps are there, and runs more steps until one fails.
func (c *crashTest) run(fault func(memdisk.Op, string) error) error {
	c.t.Helper()
	c.disk.Fault = fault
	w, got, err := open(c.disk)
	if err != nil {
		return err
	}

	if got.equal(c.want[c.started]) {
		c.done = c.started // the step had failed, but it's on disk, and must stay there
	}
	requireContents(c.t, c.want[c.done], got)

	for c.done < len(c.steps) {
		c.started = c.done + 1
		if err := c.steps[c.done].run(w, c.want[c.done]); err != nil {
			return err
		}
		c.done = c.started
	}
	return w.Close()
}

// failTwice makes the first-th change of the disk fail, and after a restart the second-th. It returns false if the
// steps end before the first failure.
func (c *crashTest) failTwice(first, second int, random *rand.Rand) bool {
	c.t.Helper()
	for i, nth := range []int{first, second} {
		failure := []error{memdisk.ErrPowerFailure, syscall.EIO}[random.IntN(2)]
		err := c.run(memdisk.Nth(nth, failure))
		if err == nil && i == 0 {
			return false
		}
		if err != nil {
			require.ErrorIs(c.t, err, failure)
		}
		keep := []memdisk.Keep{memdisk.Nothing, memdisk.Some, memdisk.Some, memdisk.All, memdisk.Memory}
		c.disk.Restart(keep[random.IntN(len(keep))])
	}

	require.NoError(c.t, c.run(nil))
	c.disk.Restart(memdisk.Nothing)
	require.NoError(c.t, c.run(nil))
	return true
}

// testFailures makes each change of the disk fail, and each of the first few after the restart.
func testFailures(t *testing.T, steps []step, afterRestart, seeds int) {
	t.Helper()
	for first := 1; ; first++ {
		for second := 1; second <= afterRestart; second++ {
			for seed := range seeds {
				random := rand.New(rand.NewPCG(uint64(seed), uint64(1000*first+second)))
				if !newCrashTest(t, steps, random.Uint64()).failTwice(first, second, random) {
					require.Greater(t, first, 2*len(steps))
					return
				}
			}
		}
	}
}

// saves are records of less and more than a sector, and replaced entries.
var saves = []step{
	saveTerm(1, 0),
	saveEntries(1, 1, 0),
	saveEntries(1, 2, 1100, 30),
	saveTerm(2, 3, 700), // replaces 3@1
	saveEntries(2, 4, slices.Repeat([]int{100}, 20)...),
	saveTerm(4, 0),
	saveEntries(4, 2, 10), // replaces all but the first
	saveEntries(4, 3, 500),
}

func TestSave_SurvivesAnyTwoFailures(t *testing.T) { testFailures(t, saves, 11, 1) }

func TestSoak_SaveSurvivesAnyTwoFailures(t *testing.T) {
	if os.Getenv("RAFT_SOAK") == "" {
		t.Skip("takes a minute; run it with make soak")
	}
	testFailures(t, saves, 30, 10)
}

func TestSave_SurvivesFailureWhileFileGrows(t *testing.T) {
	testFailures(t, []step{
		saveTerm(1, 1, 10),
		saveEntries(1, 2, growBy-1500),
		saveEntries(1, 3, 2000),
		saveEntries(1, 4, 20),
	}, 1, 2)
}

// No checksum helps against a drive that says it has synced and hasn't.
func TestOpen_CannotNoticeLyingDisk(t *testing.T) {
	disk := memdisk.New(1)
	before := runSteps(t, disk, saveTerm(1, 1, 0, 10))
	w, _ := mustOpen(t, disk)
	disk.Fault = memdisk.Nth(1, memdisk.ErrLie, memdisk.Sync)
	require.NoError(t, w.Save(nil, entries(1, 3, 10)))
	disk.Restart(memdisk.Nothing)
	_, after := mustOpen(t, disk)
	requireContents(t, before, after)
}

// threeRecords returns a log, the offsets at which the header and the records end, and the contents up to there.
func threeRecords(t *testing.T) (file []byte, ends []int, want []contents) {
	disk := diskWithLog(t, logFile())
	c := contents{}
	for _, s := range []step{save(nil), saveTerm(1, 1, 0, 40), saveTerm(2, 2, 90), saveEntries(2, 3, 1, 2)} {
		runSteps(t, disk, s)
		c = s.expect(c)
		file = []byte(readLines(t, disk, logPath))
		ends = append(ends, len(file))
		want = append(want, c)
	}
	return file, ends, want
}

const (
	lost      = ", so acknowledged data may be lost; " + advice
	badHeader = "n1/raft.log: its header is damaged" + lost
)

func TestOpen_TruncatesTornRecord(t *testing.T) {
	file, ends, want := threeRecords(t)
	for size := range len(file) + 1 {
		disk := diskWithLog(t, file[:size])
		_, got, err := open(disk)
		size++              // Open adds the newline, if that's all that is missing
		if size < ends[0] { // not a crash, because the file gets its name after the header is synced
			require.EqualError(t, err, badHeader)
			continue
		}
		require.NoError(t, err)
		lines, _ := slices.BinarySearch(ends, size+1)
		requireContents(t, want[lines-1], got)
		require.Equal(t, string(file[:ends[lines-1]]), readLines(t, disk, logPath))
	}
}

func TestOpen_RejectsDamageBeforeIntactRecord(t *testing.T) {
	file, ends, _ := threeRecords(t)
	file[ends[1]-10] ^= 1 // in a command, so only the checksum shows it
	_, _, err := open(diskWithLog(t, file))
	require.EqualError(t, err, fmt.Sprintf("n1/raft.log: damaged at byte %d, before the last record", ends[0])+lost)
}

func TestOpen_TruncatesRecordOfZeros(t *testing.T) {
	file := logFile(`{"term":1,"entries":[]}`)
	disk := diskWithLog(t, append(bytes.Clone(file), make([]byte, 3*growBy)...)) // only its size was synced
	_, c := mustOpen(t, disk)
	require.Equal(t, raft.Term(1), c.hard.Term)
	require.Equal(t, string(file), readLines(t, disk, logPath))
	require.Len(t, readFile(t, disk, logPath), growBy)
}

func TestOpen_RejectsInvalidLog(t *testing.T) {
	const first = `{"term":2,"entries":[{"index":1,"term":1},{"index":2,"term":2}]}`
	for _, c := range []struct {
		name    string
		records []string
	}{
		{"gap between entries", []string{first, `{"entries":[{"index":4,"term":2}]}`}},
		{"gap within record", []string{first, `{"entries":[{"index":3,"term":2},{"index":5,"term":2}]}`}},
		{"index 0", []string{first, `{"entries":[{"index":0,"term":2}]}`}},
		{"term 0", []string{"{}", `{"term":1,"entries":[{"index":1,"term":0}]}`}},
		{"entry of lower term", []string{first, `{"entries":[{"index":3,"term":1}]}`}},
		{"entry of future term", []string{first, `{"entries":[{"index":3,"term":3}]}`}},
		{"lower term", []string{first, `{"term":1,"entries":[]}`}},
		{"invalid JSON", []string{first, `{"term":`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			disk := diskWithLog(t, logFile(c.records...))
			for range 2 { // the first attempt must unlock the directory
				_, _, err := open(disk)
				offset := len(logFile(c.records[0]))
				require.ErrorContains(t, err, fmt.Sprintf("n1/raft.log: record at byte %d: ", offset))
			}
		})
	}
}

func TestOpen_RejectsBadHeader(t *testing.T) {
	noNewline := addChecksum([]byte(strings.TrimSuffix(headerLine, "\n")))
	noHeader := addChecksum([]byte(noChecksum + "1\n"))
	for _, text := range []string{"", "hello\n", string(noNewline), string(noHeader)} {
		_, _, err := open(diskWithLog(t, []byte(text)))
		require.EqualError(t, err, badHeader, "%q", text)
	}
	_, _, err := open(diskWithLog(t, addChecksum([]byte(noChecksum+`{"version":99,"node":"n1","more":[]}`+"\n"))))
	require.EqualError(t, err, fmt.Sprintf("n1/raft.log: it has format 99, and this program reads format %d; "+
		"use the program that wrote it, or another -data directory", logVersion))
}

func TestOpen_RejectsOtherNodesDirectory(t *testing.T) {
	disk := diskWithLog(t, logFile())
	_, _, _, err := Open(disk, "n1", "c1", "n2")
	require.EqualError(t, err, "n1/raft.log: it belongs to node n1 of cluster c1, not to n2 of c1; "+
		"use the -id and -cluster that it was made with, or another -data directory")
	_, _, _, err = Open(disk, "n1", "c2", "n1")
	require.EqualError(t, err, "n1/raft.log: it belongs to node n1 of cluster c1, not to n1 of c2; "+
		"use the -id and -cluster that it was made with, or another -data directory")
	mustOpen(t, disk)
}

func TestOpen_OneProcessAtATime(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, sys := range []files.System{files.OS{}, memdisk.New(1)} {
		w, _ := mustOpen(t, sys)
		_, _, err := open(sys)
		require.EqualError(t, err, "lock n1: another process uses this directory; stop that process first")
		require.NoError(t, w.Save(&raft.HardState{Term: 1}, nil))
		require.NoError(t, w.Close())
		w, c := mustOpen(t, sys)
		require.Equal(t, raft.Term(1), c.hard.Term)
		require.NoError(t, w.Close())
	}
}

func TestSave_ErrorIsPermanent(t *testing.T) {
	for op, failure := range map[memdisk.Op]error{memdisk.Write: syscall.ENOSPC, memdisk.Sync: syscall.EIO} {
		disk := memdisk.New(1)
		w, _ := mustOpen(t, disk)
		require.NoError(t, w.Save(&raft.HardState{Term: 1}, entries(1, 1, 10)))
		require.NoError(t, w.Err())
		disk.Fault = memdisk.Nth(1, failure, op)
		first := w.Save(nil, entries(1, 2, 10))
		require.ErrorIs(t, first, failure)
		require.ErrorContains(t, first, logPath)
		disk.Fault = func(op memdisk.Op, _ string) error { t.Error(op); return nil }
		require.Equal(t, first, w.Save(nil, entries(1, 2, 10)))
		require.Equal(t, first, w.Save(nil, nil))
		require.Equal(t, first, w.Err())
		disk.Restart(memdisk.Nothing)
		_, c := mustOpen(t, disk)
		require.Len(t, c.entries, 1)
	}
}

func TestSave_FailsOnceLogIsDeleted(t *testing.T) {
	for name, remove := range map[string]func(*memdisk.Disk) error{
		"log deleted":     func(disk *memdisk.Disk) error { return disk.Remove(logPath) },
		"directory moved": func(disk *memdisk.Disk) error { return disk.Rename("n1", "old") },
		"log replaced":    func(disk *memdisk.Disk) error { return disk.Rename("n1/backup", logPath) },
	} {
		t.Run(name, func(t *testing.T) {
			disk := diskWithLog(t, logFile())
			putFile(t, disk, "n1/backup", logFile())
			w, _ := mustOpen(t, disk)
			require.NoError(t, w.Save(&raft.HardState{Term: 1}, nil))
			require.NoError(t, remove(disk))
			err := w.Save(&raft.HardState{Term: 2}, nil)
			require.ErrorContains(t, err, "stat n1/raft.log: ")
			require.Equal(t, err, w.Err())
		})
	}
}

func TestOpen_SucceedsAfterEachFailure(t *testing.T) {
	for _, c := range []struct {
		op   memdisk.Op
		err  error
		want string
	}{
		{memdisk.Mkdir, syscall.EACCES, "mkdir n1: permission denied"},
		{memdisk.Lock, syscall.ENOLCK, "lock n1: no locks available"},
		{memdisk.Open, syscall.EACCES, "open n1/raft.log: permission denied"},
		{memdisk.SyncDir, syscall.EIO, "syncdir .: input/output error"},
		{memdisk.Create, syscall.ENOSPC, "create n1/raft.log.new: no space left on device"},
		{memdisk.Write, syscall.ENOSPC, "write n1/raft.log.new: no space left on device"},
		{memdisk.Sync, syscall.EIO, "sync n1/raft.log.new: input/output error"},
		{memdisk.Rename, syscall.EIO, "rename n1/raft.log.new: input/output error"},
		{memdisk.Truncate, syscall.EIO, "truncate n1/raft.log: input/output error"},
	} {
		disk := memdisk.New(1)
		disk.Fault = memdisk.Nth(1, c.err, c.op)
		_, _, err := open(disk)
		require.EqualError(t, err, c.want)
		_, got := mustOpen(t, disk)
		requireContents(t, contents{}, got)
	}
}

func TestOpen_ReadErrorTruncatesNothing(t *testing.T) {
	disk := memdisk.New(1)
	want := runSteps(t, disk, saveTerm(1, 1, slices.Repeat([]int{3000}, 50)...), saveEntries(1, 51, 10))
	for n := 1; ; n++ {
		disk.Fault = memdisk.Nth(n, syscall.EIO, memdisk.Read)
		w, _, err := open(disk)
		if err == nil {
			require.Greater(t, n, 3)
			require.NoError(t, w.Close())
			break
		}
		require.ErrorIs(t, err, syscall.EIO)
		require.ErrorContains(t, err, "read n1/raft")
	}
	disk.Fault = nil
	_, got := mustOpen(t, disk)
	requireContents(t, want, got)
}

func FuzzOpen(f *testing.F) {
	f.Add([]byte(nil))
	f.Add(logFile())
	f.Add(logFile(`{"term":1,"entries":[{"index":1,"term":1},{"index":2,"term":1,"command":{"a":[]}}]}`,
		`{"term":2,"entries":[]}`, `{"entries":[{"index":2,"term":2}]}`))
	f.Add(append(logFile(`{"entries":null}`), "\n\n\x00\x00\n00000000 {}"...))
	f.Fuzz(func(t *testing.T, file []byte) {
		for _, text := range [][]byte{file, fixChecksums(file)} {
			disk := diskWithLog(t, text)
			w, c, err := open(disk)
			if err != nil {
				require.NotContains(t, err.Error(), "\n")
				continue
			}
			if c.hard.Term == math.MaxUint64 {
				continue // there's no next term
			}
			next := saveTerm(c.hard.Term+1, raft.Index(len(c.entries))+1, 5)
			require.NoError(t, next.run(w, c))
			disk.Restart(memdisk.Nothing)
			_, got := mustOpen(t, disk)
			requireContents(t, next.expect(c), got)
		}
	})
}

// fixChecksums gives each line its right checksum, so that the fuzzer gets further.
func fixChecksums(file []byte) (fixed []byte) {
	for line := range bytes.Lines(file) {
		_, text, _ := bytes.Cut(line, []byte(" "))
		fixed = append(fixed, addChecksum(append([]byte(noChecksum), text...))...)
	}
	return fixed
}

// BenchmarkSync is the least that a save can take on this disk: write 100 bytes and sync.
func BenchmarkSync(b *testing.B) {
	b.Chdir(b.TempDir())
	f, err := files.OS{}.Create("f")
	require.NoError(b, err)
	_, err = f.WriteAt(make([]byte, 16<<20), 0)
	require.NoError(b, err)
	require.NoError(b, f.Sync())
	at := int64(0)
	for b.Loop() {
		_, err := f.WriteAt(make([]byte, 100), at%(16<<20))
		require.NoError(b, err)
		require.NoError(b, f.Sync())
		at += 100
	}
}

func BenchmarkSave(b *testing.B) {
	for _, n := range []int{1, 64, 256} {
		b.Run(fmt.Sprintf("entries=%d", n), func(b *testing.B) {
			b.Chdir(b.TempDir())
			w, _ := mustOpen(b, files.OS{})
			require.NoError(b, w.Save(&raft.HardState{Term: 1}, nil))
			batch := entries(1, 1, slices.Repeat([]int{100}, n)...)
			b.ReportAllocs()
			for b.Loop() {
				require.NoError(b, w.Save(nil, batch))
				for i := range batch {
					batch[i].Index += raft.Index(n)
				}
			}
		})
	}
}

// BenchmarkOpen reads a million entries.
func BenchmarkOpen(b *testing.B) {
	for _, n := range []int{1, 64} {
		b.Run(fmt.Sprintf("entries_per_record=%d", n), func(b *testing.B) {
			file := logFile(`{"term":1,"entries":[]}`)
			for i := 0; i < 1_000_000; i += n {
				batch := entries(1, raft.Index(i+1), slices.Repeat([]int{100}, n)...)
				file = append(file, encodeLine(record{Entries: batch})...)
			}
			b.Chdir(b.TempDir())
			require.NoError(b, os.Mkdir("n1", 0o700))
			require.NoError(b, os.WriteFile(logPath, file, 0o600))
			for b.Loop() {
				w, c := mustOpen(b, files.OS{})
				require.Len(b, c.entries, 1_000_000)
				require.NoError(b, w.Close())
			}
		})
	}
}
