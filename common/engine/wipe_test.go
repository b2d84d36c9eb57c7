package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab"
	"raftworkbook/common/node/files"
)

// With -dir, the lab deletes only files whose names it knows, so it must know all of this engine's.
func TestWipe_DeletesEnginesFilesAndNoOthers(t *testing.T) {
	t.Parallel()
	o := labOptions(t, 5, "-engine", "etcd-raft")
	o.Nodes = 1
	o.Dir = t.TempDir()
	l, err := lab.Start(t.Context(), o)
	require.NoError(t, err)
	defer l.Close()
	dir := l.Nodes()[0].Dir
	do := func(line string) error {
		_, err := l.Run(t.Context(), line)
		return err
	}
	require.NoError(t, do("kill n1"))

	notes := filepath.Join(dir, "wal/notes.wal")
	require.NoError(t, os.WriteFile(notes, nil, 0o600))
	require.ErrorContains(t, do("wipe n1"), "notes.wal")
	require.FileExists(t, filepath.Join(dir, "wal/raft.log"))

	require.NoError(t, os.Remove(notes))
	require.NoError(t, do("wipe n1"))
	require.NoDirExists(t, filepath.Join(dir, "wal"))

	// Each kill leaves other files behind, from an untouched directory in format 1 to a converted one.
	for killAt, converted := 1, false; !converted; killAt++ {
		old := dirWith(t, shortSegment(t))
		require.NoError(t, os.WriteFile(filepath.Join(old, "wal/0.tmp"), nil, 0o600))
		_, err := reopen(t, &watchedSystem{killAt: killAt}, old, shortCluster)
		converted = err == nil
		require.NoError(t, os.CopyFS(dir, os.DirFS(old)))

		require.NoError(t, do("wipe n1"), killAt)
		require.NoDirExists(t, filepath.Join(dir, string(files.EtcdRaftLog)), killAt)
	}
}
