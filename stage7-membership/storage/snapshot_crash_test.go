package storage

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memdisk"
)

var update = flag.Bool("update", false, "write testdata/crash-during-snapshot.txt")

// The file shows what a crash leaves at each change that a snapshot makes on disk, and what the next start finds.
func TestSnapshot_CrashAtEachStepLosesNothing(t *testing.T) {
	var table strings.Builder
	crashed := true
	for n := 1; crashed; n++ {
		disk := memdisk.New(1)
		saved := runSteps(t, disk, saveTerm(1, 1, 0, 3, 3), takeSnapshot(2), saveEntries(1, 4, 3, 3, 3))
		w, c := mustOpen(t, disk)
		fault := memdisk.Nth(n, memdisk.ErrPowerFailure)
		step := "no crash"
		disk.Fault = func(op memdisk.Op, name string) error {
			err := fault(op, name)
			if err != nil {
				step = fmt.Sprintf("%-7s %s", op, name)
			}
			return err
		}
		crashed = takeSnapshot(5).run(w, c) != nil
		disk.Restart(memdisk.Nothing)
		w, state, err := openState(disk)
		require.NoError(t, err)
		require.NoError(t, w.Close())
		requireContents(t, saved, flatten(state))
		fmt.Fprintf(&table, "%2d  %-26s  %s\n", n, step, describe(state))
	}
	const file = "testdata/crash-during-snapshot.txt"
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(table.String()), 0o644))
	}
	want, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(want), table.String())
}

func describe(s State) string {
	snapshot := "no snapshot"
	if s.Snapshot.LastIncludedIndex > 0 {
		snapshot = fmt.Sprintf("snapshot up to entry %d", s.Snapshot.LastIncludedIndex)
	}
	return fmt.Sprintf("%s, log from %d to %d", snapshot, s.Entries[0].Index, s.Entries[len(s.Entries)-1].Index)
}
