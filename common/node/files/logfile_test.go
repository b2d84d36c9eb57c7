package files_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/files"
)

var advice = files.Advice{Lost: "give up", Foreign: files.UseOtherProgram}

// openLog opens the log in dir, creating it with the contents "old" if necessary.
func openLog(t *testing.T, sys files.System, dir string) *files.LogFile {
	t.Helper()
	l, err := files.OpenLog(sys, dir, []byte("old"), advice)
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

func readLog(t *testing.T, l *files.LogFile) string {
	t.Helper()
	text, err := l.NewReader().Rest()
	require.NoError(t, err)
	return string(text)
}

// A syncRecorder wraps the real file system and records which directories are synced.
type syncRecorder struct {
	files.OS
	synced []fs.FileInfo
}

func (r *syncRecorder) SyncDir(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	r.synced = append(r.synced, info)
	return r.OS.SyncDir(dir)
}

func TestOpenLog_SyncsParentOfAnyPath(t *testing.T) {
	skipOnWindows(t, "Windows can't sync directories")
	for _, c := range []struct{ from, path, want string }{
		{".", "a/new", "a/new"},
		{".", "a/new/", "a/new"},
		{".", "a/new//", "a/new"},
		{".", "a/b/.", "a/b"},
		{"a/b", ".", "a/b"},
		{"a/b/c", "..", "a/b"},
		{".", "link", "a/b"},
		{".", "link/../new", "a/new"},
	} {
		t.Run(c.path, func(t *testing.T) {
			root := t.TempDir()
			require.NoError(t, os.MkdirAll(filepath.Join(root, "a/b/c"), 0o700))
			require.NoError(t, os.Symlink("a/b", filepath.Join(root, "link")))
			parent, err := os.Stat(filepath.Join(root, "a"))
			require.NoError(t, err)
			t.Chdir(filepath.Join(root, c.from))

			sys := &syncRecorder{}
			openLog(t, sys, c.path)
			require.FileExists(t, filepath.Join(root, c.want, "raft.log"))
			isParent := func(dir fs.FileInfo) bool { return os.SameFile(dir, parent) }
			require.True(t, slices.ContainsFunc(sys.synced, isParent))
		})
	}
}

func TestOpenLog_ParentMayBeUnreadable(t *testing.T) {
	disk := memdisk.New(1)
	disk.Fault = func(op memdisk.Op, name string) error {
		if op == memdisk.SyncDir && filepath.Clean(name) == "." {
			return syscall.EACCES
		}
		return nil
	}

	for range 2 { // the first attempt must not leave the directory behind
		_, err := files.OpenLog(disk, "d", nil, advice)
		require.ErrorContains(t, err, "create that directory yourself")
	}
	require.NoError(t, disk.Mkdir("d"))
	openLog(t, disk, "d")
}

func TestMakeDir_MissingParentMayBeUnmountedDisk(t *testing.T) {
	err := files.MakeDir(memdisk.New(1), "disk/n1")
	require.ErrorIs(t, err, os.ErrNotExist)
	require.ErrorContains(t, err, "its disk is mounted; otherwise create the parent directory")
}

func TestMakeDir_RejectsFileAndDanglingLink(t *testing.T) {
	skipOnWindows(t, "on Windows, creating a symbolic link takes a privilege")
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("file", nil, 0o600))
	require.NoError(t, os.Symlink("unmounted", "link"))

	for _, dir := range []string{"file", "link"} {
		err := files.MakeDir(files.OS{}, dir)
		require.ErrorContains(t, err, dir+" isn't a directory; if this node has run before")
		require.ErrorContains(t, err, "its disk is mounted; otherwise choose another directory with -data")
	}
}

func TestOpenLog_RejectsLogOfAnotherProgram(t *testing.T) {
	for log, writer := range map[string]string{
		"wal":         "the etcd-raft engine",
		"wal-meta.db": "hashicorp/raft",
		"member/wal":  "etcd",
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, log)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		want := dir + " contains a log written by " + writer +
			"; use the program that wrote it; to start over with an empty store, stop all nodes, " +
			"then give each a new -data directory (in the lab, use a new -dir)"

		_, err := files.OpenLog(files.OS{}, dir, nil, advice)
		require.EqualError(t, err, want)
		_, err = files.OpenExistingLog(files.OS{}, dir, advice)
		require.EqualError(t, err, want)
		require.NoFileExists(t, filepath.Join(dir, "raft.log"))
	}
}

func TestOpenLog_RejectsLinkedLog(t *testing.T) {
	skipOnWindows(t, "on Windows, creating a symbolic link takes a privilege")
	for _, target := range []string{"../moved", "../missing"} {
		t.Chdir(t.TempDir())
		require.NoError(t, os.WriteFile("moved", []byte("old"), 0o600))
		require.NoError(t, os.Mkdir("d", 0o700))
		require.NoError(t, os.Symlink(target, "d/raft.log"))
		const want = "if it was moved while the node was stopped, put the real file back in its place, " +
			"and link or move the whole directory"

		_, err := files.OpenLog(files.OS{}, "d", []byte("new"), advice)
		require.ErrorContains(t, err, want, target)
		_, err = files.OpenExistingLog(files.OS{}, "d", advice)
		require.ErrorContains(t, err, want, target)

		link, err := os.Readlink("d/raft.log")
		require.NoError(t, err)
		require.Equal(t, target, link)
		text, err := os.ReadFile("moved")
		require.NoError(t, err)
		require.Equal(t, "old", string(text))
	}
}

func TestReplace_AcceptsLinkedDirectoryButNotLinkedLog(t *testing.T) {
	skipOnWindows(t, "on Windows, creating a symbolic link takes a privilege")
	t.Chdir(t.TempDir())
	require.NoError(t, os.Symlink(t.TempDir(), "d"))
	l := openLog(t, files.OS{}, "d")
	replace := func() error {
		draft, err := l.NewDraft(files.TakenSnapshot, []byte("new"))
		require.NoError(t, err)
		return l.Replace(draft)
	}

	require.NoError(t, replace())
	require.Equal(t, "new", readLog(t, l))

	require.NoError(t, os.Rename("d/raft.log", "d/moved")) // while the log is open
	require.NoError(t, os.Symlink("moved", "d/raft.log"))
	require.ErrorIs(t, replace(), files.ErrReplaced)
	require.True(t, files.OS{}.IsSymlink("d/raft.log"))
}

func TestSync_FailsOnceLogIsDeleted(t *testing.T) {
	skipOnWindows(t, "on Windows, an open file can't be deleted")
	dir := t.TempDir()
	l := openLog(t, files.OS{}, dir)
	require.NoError(t, l.Sync())
	require.NoError(t, os.RemoveAll(dir))
	require.EqualError(t, l.Sync(), "the log was deleted, moved or replaced while the node was running "+
		"(lstat "+l.Path()+": no such file or directory); "+
		"if it was only renamed within the same file system, rename it back; otherwise give up")
}
