package storage

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/files"
	"raftworkbook/stage3-log-replication/raft"
)

const logPath = "n1/raft.log"

// headerLine is the second line of n1's log. Its text is part of the file format.
const headerLine = `d09ea1fc {"version":13,"cluster":"c1","node":"n1"}` + "\n"

const (
	lost      = ", so acknowledged data may be lost; " + advice
	badHeader = "n1/raft.log: its header is damaged" + lost
)

func openState(sys files.System) (*WAL, State, error) {
	return Open(sys, "n1", "c1", "n1")
}

// open opens n1's directory. It panics if raft.New can't use what Open returns.
func open(sys files.System) (*WAL, contents, error) {
	w, s, err := openState(sys)
	if err != nil {
		return nil, contents{}, err
	}

	options := raft.Options{ID: "n1", Nodes: []string{"n1"}}
	raft.New(options, s.HardState, s.Entries)
	return w, contents{s.HardState, s.Entries}, nil
}

func mustOpen(t testing.TB, sys files.System) (*WAL, contents) {
	t.Helper()
	w, c, err := open(sys)
	require.NoError(t, err)
	return w, c
}

// openText starts a node with this log. If that fails, the error must have the advice, and nothing may have changed.
func openText(t *testing.T, text string) (contents, error) {
	t.Helper()
	disk := diskWithLog(t, []byte(text))
	var changes []memdisk.Op
	disk.Fault = func(op memdisk.Op, _ string) error {
		if slices.Contains([]memdisk.Op{memdisk.Create, memdisk.Write, memdisk.Truncate, memdisk.Remove}, op) {
			changes = append(changes, op)
		}
		return nil
	}

	_, c, err := open(disk)
	if err != nil {
		require.ErrorContains(t, err, advice)
		require.Empty(t, changes, "a start that fails must change nothing on the disk")
	}
	return c, err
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

// logFile returns a log with these records, of which none is known to be synced.
func logFile(records ...string) []byte {
	file := append(encodeSynced(syncedSize+int64(len(headerLine))), headerLine...)
	for _, r := range records {
		file = append(file, files.EncodeLine([]byte(r))...)
	}
	return file
}

// smallLog returns the log after some steps, with only a few bytes of its unused part.
func smallLog(t *testing.T, steps ...step) (string, contents) {
	disk := memdisk.New(1)
	saved := runSteps(t, disk, steps...)
	return readLines(t, disk, logPath) + "\n\n\n", saved
}

// flip returns text with some bits of one byte inverted.
func flip(text string, at int, bits byte) string {
	flipped := []byte(text)
	flipped[at] ^= bits
	return string(flipped)
}

// damageFirstLine returns a log whose first line, which says how much is synced, has a wrong checksum.
func damageFirstLine(text string) string { return flip(text, 20, 1) }

// diskWithLog returns a disk on which n1's log has this text.
func diskWithLog(t testing.TB, text []byte) *memdisk.Disk {
	t.Helper()
	disk := memdisk.New(1)
	require.NoError(t, disk.Mkdir("n1"))
	putFile(t, disk, logPath, text)
	return disk
}

func putFile(t testing.TB, disk *memdisk.Disk, name string, text []byte) {
	t.Helper()
	f, err := disk.Create(name)
	require.NoError(t, err)
	_, err = f.WriteAt(text, 0)
	require.NoError(t, err)
	disk.Restart(memdisk.All)
}

func readFile(t *testing.T, sys files.System, name string) []byte {
	t.Helper()
	f, err := sys.Open(name)
	require.NoError(t, err)
	defer f.Close()

	text, err := io.ReadAll(io.NewSectionReader(f, 0, math.MaxInt64))
	require.NoError(t, err)
	return text
}

// readLines returns a file without the newlines that fill it up.
func readLines(t *testing.T, sys files.System, name string) string {
	t.Helper()
	return strings.TrimRight(string(readFile(t, sys, name)), "\n") + "\n"
}

// tearFirstLine leaves the first line as a disk may whose power fails within a sector. memdisk's sectors never tear.
func tearFirstLine(t *testing.T, disk *memdisk.Disk) {
	t.Helper()
	f, err := disk.Open(logPath)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	require.NoError(t, err)

	_, err = f.WriteAt(encodeSynced(1 << 40)[:syncedSize/2], 0)
	require.NoError(t, err)
	disk.Restart(memdisk.All)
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

// restart ends the process, or lets the power fail.
func (c *crashTest) restart(random *rand.Rand) {
	keeps := []memdisk.Keep{memdisk.Nothing, memdisk.Some, memdisk.Some, memdisk.All, memdisk.Memory}
	keep := keeps[random.IntN(len(keeps))]
	c.disk.Restart(keep)
	if keep != memdisk.Memory && random.IntN(4) == 0 {
		tearFirstLine(c.t, c.disk)
	}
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
		c.restart(random)
	}

	require.NoError(c.t, c.run(nil))
	c.disk.Restart(memdisk.Nothing)
	require.NoError(c.t, c.run(nil))
	return true
}

// failures says how thorough testFailures is.
type failures struct {
	afterRestart int // how many of the changes after the first restart fail, each in a run of its own
	seeds        int // how many runs each pair of failures gets; the seed decides what a crash keeps
}

// testFailures makes each change of the disk fail, and each of the first few after the restart.
func testFailures(t *testing.T, steps []step, f failures) {
	t.Helper()
	for first := 1; ; first++ {
		for second := 1; second <= f.afterRestart; second++ {
			for seed := range f.seeds {
				random := rand.New(rand.NewPCG(uint64(seed), uint64(1000*first+second)))
				if !newCrashTest(t, steps, random.Uint64()).failTwice(first, second, random) {
					require.Greater(t, first, 2*len(steps), "each step has a write and an fsync that can fail")
					return
				}
			}
		}
	}
}

// testCopies copies the log from its beginning to its end, like cp, while the steps go on. Each copy must have at least
// the steps that were done when it began.
func testCopies(t *testing.T, steps []step) {
	t.Helper()
	for seed := range uint64(5 * len(steps)) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := newCrashTest(t, steps, seed)
		w, _ := mustOpen(t, c.disk)
		advance := func(n int) {
			for end := min(c.done+n, len(steps)); c.done < end; c.done++ {
				require.NoError(t, steps[c.done].run(w, c.want[c.done]))
			}
		}

		begin := int(seed) % len(steps)
		advance(begin)
		f, err := c.disk.Open(logPath)
		require.NoError(t, err)

		var copied []byte
		for err == nil {
			piece := make([]byte, syncedSize+random.IntN(2000))
			var n int
			n, err = f.ReadAt(piece, int64(len(copied)))
			copied = append(copied, piece[:n]...)
			advance(random.IntN(4))
		}
		require.Equal(t, io.EOF, err)

		_, got := mustOpen(t, diskWithLog(t, copied))
		require.True(t, slices.ContainsFunc(c.want[begin:], got.equal), "seed %d: the copy has %+v", seed, got)
	}
}
