package files_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/node/files"
)

func TestCheckNoOtherLog_NamesTheWriter(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "member"), nil, 0o600))
	require.NoError(t, files.CheckNoOtherLog(files.OS{}, dir, files.StageLog, ""), "other files don't matter")

	require.NoError(t, os.Mkdir(filepath.Join(dir, "wal"), 0o700))
	require.NoError(t, files.CheckNoOtherLog(files.OS{}, dir, files.EtcdRaftLog, ""))
	require.ErrorContains(t, files.CheckNoOtherLog(files.OS{}, dir, files.StageLog, ""), "by the etcd-raft engine")

	require.NoError(t, os.WriteFile(filepath.Join(dir, "raft.log"), nil, 0o600))
	require.ErrorContains(t, files.CheckNoOtherLog(files.OS{}, dir, files.EtcdRaftLog, ""), "log written by a stage")
}

func TestCheckNoOtherLog_CountsDanglingLink(t *testing.T) {
	skipOnWindows(t, "on Windows, creating a symbolic link takes a privilege")
	for own, other := range map[files.Log]string{files.StageLog: "wal", files.EtcdRaftLog: "raft.log"} {
		dir := t.TempDir()
		require.NoError(t, os.Symlink("unmounted", filepath.Join(dir, other)))
		require.ErrorContains(t, files.CheckNoOtherLog(files.OS{}, dir, own, ""), "contains a log written by", other)
	}
}
