package files_test

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/files"
)

const draftPath = "d/snapshot.taken"

// newDraft returns a synced draft with the text "new".
func newDraft(t *testing.T, l *files.LogFile) *files.Draft {
	t.Helper()
	d, err := l.NewDraft(files.TakenSnapshot, []byte("n"), []byte("ew"))
	require.NoError(t, err)
	require.NoError(t, d.Sync())
	return d
}

// A strictDisk refuses to rename or replace an open file, as Windows does. It also allows only two open files at a
// time.
type strictDisk struct {
	*memdisk.Disk
	open map[*strictFile]bool
}

type strictFile struct {
	files.File
	disk strictDisk
	name string
}

func (d strictDisk) Create(name string) (files.File, error) { return d.track(d.Disk.Create, name) }
func (d strictDisk) Open(name string) (files.File, error)   { return d.track(d.Disk.Open, name) }

func (d strictDisk) track(open func(string) (files.File, error), name string) (files.File, error) {
	if len(d.open) == 2 {
		return nil, syscall.EMFILE
	}
	f, err := open(name)
	if err != nil {
		return nil, err
	}

	tracked := &strictFile{File: f, disk: d, name: name}
	d.open[tracked] = true
	return tracked, nil
}

func (f *strictFile) Close() error {
	delete(f.disk.open, f)
	return f.File.Close()
}

func (d strictDisk) SyncDir(dir string) error {
	if len(d.open) == 2 {
		return syscall.EMFILE
	}
	return d.Disk.SyncDir(dir)
}

func (d strictDisk) Rename(from, to string) error {
	for f := range d.open {
		if f.name == from || f.name == to {
			return errors.New("the file is in use")
		}
	}
	return d.Disk.Rename(from, to)
}

func TestReplace_ClosesFilesFirst(t *testing.T) {
	disk := strictDisk{Disk: memdisk.New(1), open: map[*strictFile]bool{}}
	l := openLog(t, disk, "d")
	require.NoError(t, l.Replace(newDraft(t, l)))
	require.Equal(t, "new", readLog(t, l))

	require.NoError(t, l.Close())
	require.Empty(t, disk.open)
	disk.Restart(memdisk.Nothing)
	require.Equal(t, "new", readLog(t, openLog(t, disk, "d")))
}

func TestReplace_LeavesOldFileToItsReaders(t *testing.T) {
	l := openLog(t, files.OS{}, t.TempDir())
	reader, err := os.Open(l.Path())
	require.NoError(t, err)
	defer reader.Close()

	err = l.Replace(newDraft(t, l))
	if runtime.GOOS == "windows" {
		require.ErrorIs(t, err, files.ErrLogKept)
		require.Equal(t, "old", readLog(t, l))
	} else {
		require.NoError(t, err)
	}

	text := make([]byte, 3)
	_, err = reader.Read(text)
	require.NoError(t, err)
	require.Equal(t, "old", string(text))
}

func TestReplace_SaysWhetherLogIsKept(t *testing.T) {
	failing := func(op memdisk.Op) func(*memdisk.Disk) {
		return func(disk *memdisk.Disk) { disk.Fault = memdisk.Nth(1, syscall.EIO, op) }
	}
	for _, c := range []struct {
		name  string
		fault func(*memdisk.Disk)
		kept  bool
	}{
		{"rename fails", failing(memdisk.Rename), true},
		{"draft is deleted", func(disk *memdisk.Disk) { disk.Remove(draftPath) }, true},
		{"log is deleted", func(disk *memdisk.Disk) { disk.Remove("d/raft.log") }, false},
		{"sync of directory fails", failing(memdisk.SyncDir), false},
		{"open fails", failing(memdisk.Open), false},
		{"rename happens and fails", func(disk *memdisk.Disk) {
			disk.Fault = func(memdisk.Op, string) error {
				disk.Fault = nil
				return errors.Join(disk.Rename(draftPath, "d/raft.log"), syscall.EIO)
			}
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			disk := memdisk.New(1)
			l := openLog(t, disk, "d")
			d := newDraft(t, l)
			c.fault(disk)

			err := l.Replace(d)
			require.Error(t, err)
			require.Equal(t, c.kept, errors.Is(err, files.ErrLogKept), err)
			if c.kept {
				require.Equal(t, "old", readLog(t, l))
			}
			_, err = disk.Open(draftPath)
			require.ErrorIs(t, err, fs.ErrNotExist)
		})
	}
}

// A smallDisk has room for 1 MB.
type smallDisk struct{ *memdisk.Disk }

type smallFile struct{ files.File }

func (smallFile) Room() (int64, bool) { return 1 << 20, true }

func (d smallDisk) Create(name string) (files.File, error) {
	f, err := d.Disk.Create(name)
	return smallFile{f}, err
}

func TestDraft_IsNotTriedWithoutRoom(t *testing.T) {
	disk := smallDisk{memdisk.New(1)}
	l := openLog(t, disk, "d")
	newDraft(t, l).Discard()

	err := newDraft(t, l).AppendSnapshot(1<<20, "", func(io.Writer) error { return nil }, nil)
	require.ErrorIs(t, err, syscall.ENOSPC)
	_, err = disk.Open(draftPath)
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestDraft_SyncsLongFileInPieces(t *testing.T) {
	disk := memdisk.New(1)
	l := openLog(t, disk, "d")
	disk.Fault = memdisk.Nth(1, syscall.EIO, memdisk.Sync)
	_, err := l.NewDraft(files.TakenSnapshot, make([]byte, 17<<20))
	require.ErrorIs(t, err, syscall.EIO)
}

func TestDraft_SyncsAtExactly16MiB(t *testing.T) {
	for size, want := range map[int]error{16<<20 - 1: nil, 16 << 20: syscall.EIO} {
		disk := memdisk.New(1)
		l := openLog(t, disk, "d")
		disk.Fault = memdisk.Nth(1, syscall.EIO, memdisk.Sync)

		_, err := l.NewDraft(files.TakenSnapshot, make([]byte, size))

		require.ErrorIs(t, err, want, "%d bytes", size)
	}
}

func TestDraft_FailedCopyDiscardsIt(t *testing.T) {
	disk := memdisk.New(1)
	d := newDraft(t, openLog(t, disk, "d"))
	require.Error(t, d.Copy(strings.NewReader("short"), 0, 10))
	_, err := disk.Open(draftPath)
	require.ErrorIs(t, err, fs.ErrNotExist)
}
