package storage

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/stage7-membership/raft"
)

var update = flag.Bool("update", false, "write testdata/crash-during-snapshot.txt")

// A snapshotTest is a node that's about to take a snapshot. Its log has entries 1 to 3 in the older file, and 4 to 6
// in the newer one.
type snapshotTest struct {
	must  rule.T // gets a row for each change on the disk
	disk  *memdisk.Disk
	w     *WAL
	saved contents
	step  string // the operation that has failed, if any
}

func newSnapshotTest(t *testing.T, text string, previous raft.Index) *snapshotTest {
	s := &snapshotTest{disk: memdisk.New(1)}
	s.must = rule.New(t, text).
		Given("before", "snapshot up to entry %d, log files with 1 to 3 and with 4 to 6", previous)
	runSteps(t, s.disk, saveTerm(1, 1, 0, 3, 3), takeSnapshot(previous), saveEntries(1, 4, 3, 3, 3))
	s.w, s.saved = mustOpen(t, s.disk)
	return s
}

// takeWithFault takes a snapshot up to entry 5, and fails the nth change on the disk. It reports whether there is one.
func (s *snapshotTest) takeWithFault(n int, cause error) bool {
	fault := memdisk.Nth(n, cause)
	s.must = s.must.Given("takes", "a snapshot up to entry 5")
	s.disk.Fault = func(op memdisk.Op, name string) error {
		step := fmt.Sprintf("%-7s %s", op, name)
		err := fault(op, name)
		if err != nil {
			s.step = step
			step += " fails: " + err.Error()
		}
		s.must = s.must.Given("", "%s", step)
		return err
	}

	err := takeSnapshot(5).run(s.w, s.saved)
	s.disk.Fault = nil
	if s.step == "" {
		require.NoError(s.must, err, "the disk works, so the snapshot must succeed")
		return false
	}
	require.True(s.must, errors.Is(err, cause), "the result is %v; it must be the disk's error", err)
	return true
}

// restart lets the power fail, and describes what the node finds afterwards.
func (s *snapshotTest) restart(keep memdisk.Keep) string {
	s.disk.Restart(keep)
	w, state, err := openState(s.disk)
	require.True(s.must, err == nil, "the node must be able to start again, but says:\n%v", err)
	require.NoError(s.must, w.Close())
	require.True(s.must, s.saved.equal(flatten(state)), "the node finds %s; it must have all entries", describe(state))
	return describe(state)
}

func TestReplaceSnapshot_SurvivesPowerFailure(t *testing.T) {
	for _, name := range []string{takenName, receivedName} {
		must := rule.New(t, "a snapshot is saved only once its new name is durable too (Figure 13, 5)").
			Given("written", "n1/%s, up to entry 2", name)
		disk := memdisk.New(1)
		runSteps(t, disk, saveTerm(1, 1, 3, 3, 3))
		w, saved := mustOpen(t, disk)
		s := snapshotOf(saved.entries[:2])
		require.NoError(t, w.writeSnapshotFile(name, s))

		var ops []memdisk.Op
		disk.Fault = func(op memdisk.Op, _ string) error {
			ops = append(ops, op)
			return nil
		}
		require.NoError(must, w.replaceSnapshot(name, s), "replaceSnapshot must succeed, with paths in w.dir")
		must = must.Given("operations", "%v", ops)
		require.False(must, slices.Contains(ops, memdisk.Remove),
			"a crash after the remove would leave no snapshot; the rename must replace the old one")
		rule.Equal(must, "w.snapshotSize", int64(len(s.Data)), w.snapshotSize)

		disk.Restart(memdisk.Nothing)
		must = must.Given("then", "replaceSnapshot returns, and a power failure undoes what wasn't synced")
		found, _ := exists(disk, snapshotPath)
		require.True(must, found, "the directory has no %s; it must have the new snapshot", snapshotPath)
	}
}

func TestUseSnapshot_ReplacesOnlyCoveredFile(t *testing.T) {
	for _, c := range []struct {
		last raft.Index
		want string
	}{
		{5, "snapshot up to entry 5, log from 4 to 6"},
		{3, "snapshot up to entry 3, log from 4 to 6"},
		{2, "snapshot up to entry 2, log from 1 to 6"},
	} {
		s := newSnapshotTest(t, "the older log file goes if, and only if, the snapshot covers all of it (§7)", 1)
		s.must = s.must.Given("takes", "a snapshot up to entry %d", c.last)
		require.NoError(s.must, takeSnapshot(c.last).run(s.w, s.saved), "the disk works, so the snapshot must succeed")
		rule.Equal(s.must, "what a restart finds", c.want, s.restart(memdisk.Nothing))

		must := rule.New(s.must, "after each snapshot, the log's growth counts from the final w.end (D§5.1.2)")
		rule.Equal(must, "w.snapshotEnd", s.w.end, s.w.snapshotEnd)
	}
}

// Unlike a power failure, an error leaves the changes before it on the disk, and lets the node make more.
func TestSnapshot_ErrorAtEachStepLosesNothing(t *testing.T) {
	failed := true
	for n := 1; failed; n++ {
		s := newSnapshotTest(t, "whichever step fails, the error is returned, and the disk still has every entry", 2)
		failed = s.takeWithFault(n, syscall.EIO)
		s.restart(memdisk.Memory)
	}
}

// The file shows what a crash leaves at each change that a snapshot makes on disk, and what the next start finds.
func TestSnapshot_CrashAtEachStepLosesNothing(t *testing.T) {
	var table strings.Builder
	crashed := true
	for n := 1; crashed; n++ {
		s := newSnapshotTest(t, "the log loses entries only after a snapshot that covers them is durable (§7)", 2)
		crashed = s.takeWithFault(n, memdisk.ErrPowerFailure)
		fmt.Fprintf(&table, "%2d  %-26s  %s\n", n, cmp.Or(s.step, "no crash"), s.restart(memdisk.Nothing))
	}

	const file = "testdata/crash-during-snapshot.txt"
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(table.String()), 0o644))
	}
	want, err := os.ReadFile(file)
	require.NoError(t, err)
	must := rule.New(t, "a snapshot needs one rename and one fsync of the directory for each file that it replaces")
	rule.Equal(must, "the list of steps", string(want), table.String())
}

func describe(s State) string {
	snapshot := "no snapshot"
	if s.Snapshot.LastIncludedIndex > 0 {
		snapshot = fmt.Sprintf("snapshot up to entry %d", s.Snapshot.LastIncludedIndex)
	}
	return fmt.Sprintf("%s, log from %d to %d", snapshot, s.Entries[0].Index, s.Entries[len(s.Entries)-1].Index)
}
