package storage

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/files"
	"raftworkbook/stage7-membership/raft"
)

// A node's identity on disk.

func TestIdentity_IsCreatedWithDirectory(t *testing.T) {
	rule.Is(t, "a node gets its ID when its directory is created, and keeps it across restarts")

	disk := memdisk.New(1)
	for _, newID := range []string{"n1#1", "n1#2"} {
		w, _, err := Open(disk, "n1", "n1", newID)
		require.NoError(t, err)
		require.Equal(t, Identity{ID: "n1#1"}, w.Identity())
		disk.Restart(memdisk.Nothing)
	}
}

func TestIdentity_CrashKeepsAllOrNothing(t *testing.T) {
	rule.Is(t, "a crash during bootstrap keeps all or none of the cluster ID, the term and the first entry")

	crashed := true
	for nth := 1; crashed; nth++ {
		for seed := range uint64(20) {
			disk := memdisk.New(seed)
			w, _ := mustOpen(t, disk)
			disk.Fault = memdisk.Nth(nth, memdisk.ErrPowerFailure)
			crashed = w.SaveIdentity(bootstrapped, raft.HardState{Term: 1}, firstEntry) != nil
			disk.Restart(memdisk.Some)

			w, state, err := openState(disk)
			require.NoError(t, err)
			if crashed && w.Identity() == (Identity{ID: "n1#1"}) {
				require.Zero(t, state, "without its cluster, the node must have no term and no entry")
				continue
			}
			require.Equal(t, bootstrapped, w.Identity())
			require.Equal(t, State{HardState: raft.HardState{Term: 1}, Entries: firstEntry}, state)
		}
	}
}

func TestIdentity_SurvivesNewLogFiles(t *testing.T) {
	rule.Is(t, "the most recently saved identity survives snapshots and restarts")

	recovered := Identity{ID: "n1#2", Cluster: "c2"}
	steps := []walStep{
		saveIdentity(bootstrapped, 1, firstEntry), saveIdentity(recovered, 2, entries(2, 2, 0)),
		takeSnapshot(2), saveEntries(2, 3, 1), takeSnapshot(3), saveEntries(2, 4, 1), takeSnapshot(4),
	}

	for restart := range steps {
		disk := memdisk.New(1)
		runSteps(t, disk, steps[:restart]...)
		want := runSteps(t, disk, steps[restart:]...)

		w, state, err := Open(disk, "n1", "n1", "n1#3")
		require.NoError(t, err)
		require.Equal(t, recovered, w.Identity())
		requireContents(t, want, flatten(state))
	}
}

// Opening a directory for recovery.

func TestOpenExisting_ReturnsWhatWasSaved(t *testing.T) {
	rule.Is(t, "OpenExisting locks a directory and returns its contents without knowing the node's name")

	disk := memdisk.New(1)
	want := runSteps(t, disk, saveIdentity(bootstrapped, 1, firstEntry), takeSnapshot(1))

	w, state, err := OpenExisting(disk, "n1")
	require.NoError(t, err)
	require.Equal(t, bootstrapped, w.Identity())
	requireContents(t, want, flatten(state))

	_, _, err = OpenExisting(disk, "n1")
	require.ErrorContains(t, err, "another process is using this directory")
}

func TestOpenExisting_CreatesNothing(t *testing.T) {
	rule.Is(t, "OpenExisting fails on a directory without a log, and creates nothing")

	empty := t.TempDir()
	for _, dir := range []string{empty, filepath.Join(empty, "missing")} {
		_, _, err := OpenExisting(files.OS{}, dir)
		require.EqualError(t, err, dir+" has no log; specify a data directory or backup that contains raft.log")
	}

	created, err := os.ReadDir(empty)
	require.NoError(t, err)
	require.Empty(t, created, "the recovery must create no file")
}

func TestOpenExisting_RejectsOtherFormat(t *testing.T) {
	rule.Is(t, "OpenExisting rejects a log in another format, and suggests another log rather than a new directory")

	other := append(encodeSynced(0), files.EncodeLine([]byte(`{"version":99}`))...)

	_, _, err := OpenExisting(diskWithLog(t, other), "n1")
	require.ErrorContains(t, err, "the log uses format 99")
	require.ErrorContains(t, err, "use the program that wrote it, or choose another backup or another node's log")
}

// One damaged log doesn't mean that the whole cluster needs recovery, so the error must not suggest that. For a damaged
// backup, on the other hand, there is no node to replace.
func TestDamage_ErrorSuggestsRemedy(t *testing.T) {
	rule.Is(t,
		"the error for a damaged log suggests replacing the node, and the error for a damaged backup suggests using "+
			"another backup")

	damaged := bytes.Replace(logFile(), []byte("node"), []byte("nose"), 1)

	_, _, err := openState(diskWithLog(t, damaged))
	require.ErrorContains(t, err, "replace it")
	require.NotContains(t, err.Error(), "recover")

	_, _, err = OpenExisting(diskWithLog(t, damaged), "n1")
	require.ErrorContains(t, err, "use another backup")
}

// These are n1's identity and log right after it has bootstrapped a cluster.
var (
	bootstrapped = Identity{ID: "n1#1", Cluster: "c1"}
	firstEntry   = []raft.Entry{{Index: 1, Term: 1, Config: &raft.Configuration{Voters: []raft.Member{
		{ID: "n1#1", Peer: strings.Repeat("p", 600)}, // longer than a sector, so that a crash can tear it
	}}}}
)

func saveIdentity(id Identity, term raft.Term, entries []raft.Entry) walStep {
	hard := raft.HardState{Term: term}
	s := save(&hard, entries...)
	s.run = func(w *WAL, _ contents) error { return w.SaveIdentity(id, hard, entries) }
	return s
}
