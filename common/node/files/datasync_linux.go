package files

import (
	"io/fs"
	"os"
	"syscall"
)

// datasync syncs the data and the size of a file, but not its times. That saves a write to the journal of ext4 when the
// size is unchanged.
func datasync(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		switch err {
		case nil:
			return nil
		case syscall.EINTR: // try again, like os.File.Sync
		default:
			return &fs.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
	}
}
