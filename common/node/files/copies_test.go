package files_test

import (
	"io/fs"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/files"
)

// writeReadable creates a file that every user can read.
func writeReadable(t *testing.T, name, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
	require.NoError(t, os.Chmod(name, 0o644)) // regardless of the umask
}

func requireFile(t *testing.T, name, text string, mode fs.FileMode) {
	t.Helper()
	got, err := os.ReadFile(name)
	require.NoError(t, err)
	require.Equal(t, text, string(got))
	info, err := os.Stat(name)
	require.NoError(t, err)
	require.Equal(t, mode, info.Mode())
}

func TestOpenExistingLog_LeavesOtherNamesAlone(t *testing.T) {
	skipOnWindows(t, "Windows has no file modes")
	t.Chdir(t.TempDir())
	require.NoError(t, os.Mkdir("d", 0o700))
	for _, name := range []string{"raft.log", "raft.log.new"} {
		writeReadable(t, name, "old")
		require.NoError(t, os.Link(name, "d/"+name))
	}

	l, err := files.OpenExistingLog(files.OS{}, "d", advice)
	require.NoError(t, err)
	defer l.Close()
	_, err = l.WriteAt([]byte("er"), 3)
	require.NoError(t, err)

	requireFile(t, "d/raft.log", "older", 0o600)
	requireFile(t, "raft.log", "old", 0o644)
	requireFile(t, "raft.log.new", "old", 0o644)
}

// A copy would belong to whoever runs recover, and if that is root, the node couldn't open it.
func TestOpenExistingLog_KeepsFileWithOneName(t *testing.T) {
	skipOnWindows(t, "Windows has no file modes")
	dir := t.TempDir()
	writeReadable(t, files.LogPath(dir), "old")
	before, err := os.Stat(files.LogPath(dir))
	require.NoError(t, err)

	l, err := files.OpenExistingLog(files.OS{}, dir, advice)
	require.NoError(t, err)
	defer l.Close()

	after, err := os.Stat(l.Path())
	require.NoError(t, err)
	require.True(t, os.SameFile(before, after))
	requireFile(t, l.Path(), "old", 0o600)
}

// notOwner is a file system in which the existing files belong to another user.
type notOwner struct{ files.OS }

type foreignFile struct{ files.File }

func (foreignFile) MakePrivate() error { return fs.ErrPermission }

func (s notOwner) Open(name string) (files.File, error) {
	f, err := s.OS.Open(name)
	return foreignFile{f}, err
}

func TestOpenLog_MakesLogPrivate(t *testing.T) {
	skipOnWindows(t, "Windows has no file modes")
	for _, sys := range []files.System{files.OS{}, notOwner{}} {
		dir := t.TempDir()
		writeReadable(t, files.LogPath(dir), "restored")

		openLog(t, sys, dir)

		requireFile(t, files.LogPath(dir), "restored", 0o600)
	}
}

func TestKeepCopy_KeepsFirstCopy(t *testing.T) {
	skipOnWindows(t, "Windows has no file modes")
	l := openLog(t, files.OS{}, t.TempDir())

	first, err := l.KeepCopy(4, 2)
	require.NoError(t, err)
	_, err = l.WriteAt([]byte("new"), 0)
	require.NoError(t, err)
	again, err := l.KeepCopy(4, 2)
	require.NoError(t, err)
	later, err := l.KeepCopy(5, 3)
	require.NoError(t, err)

	require.Equal(t, first, again)
	requireFile(t, first, "old", 0o600)
	requireFile(t, later, "new", 0o600)
}

func TestKeepCopy_LeavesNothingOnFullDisk(t *testing.T) {
	disk := memdisk.New(1)
	l := openLog(t, disk, "d")
	disk.Fault = memdisk.Nth(1, syscall.ENOSPC, memdisk.Write)

	_, err := l.KeepCopy(4, 2)

	require.ErrorIs(t, err, syscall.ENOSPC)
	for _, name := range []string{"d/raft.log.violation-4-2", "d/raft.log.new"} {
		_, err := disk.Open(name)
		require.ErrorIs(t, err, fs.ErrNotExist)
	}
	require.Equal(t, "old", readLog(t, l))
}
