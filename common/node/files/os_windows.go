package files

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/windows"
)

// Lock opens a lock file in dir for writing, with a sharing mode that excludes other writers.
func (OS) Lock(dir string) (io.Closer, error) {
	name := join(dir, ".lock")
	wide, err := windows.UTF16PtrFromString(name)
	if err != nil {
		return nil, err
	}

	handle, err := windows.CreateFile(wide, windows.GENERIC_WRITE, windows.FILE_SHARE_READ, nil, windows.OPEN_ALWAYS,
		windows.FILE_ATTRIBUTE_NORMAL, 0)
	if err == windows.ERROR_SHARING_VIOLATION {
		err = errLocked
	}
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return os.NewFile(uintptr(handle), name), nil
}

// Rename returns once the rename is on disk. It uses MOVEFILE_WRITE_THROUGH, which os.Rename does not.
//
// A rename fails while either file is open. Because virus scanners briefly open every new file, Rename retries, but for
// less than an election timeout.
func (OS) Rename(from, to string) error {
	const patience = 100 * time.Millisecond

	for began := time.Now(); ; time.Sleep(time.Millisecond) {
		err := moveFile(from, to)
		if err == nil {
			return nil
		}

		mayBeOpen := err == windows.ERROR_ACCESS_DENIED || err == windows.ERROR_SHARING_VIOLATION
		if !mayBeOpen || time.Since(began) > patience {
			return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
		}
	}
}

func moveFile(from, to string) error {
	wideFrom, fromErr := windows.UTF16PtrFromString(from)
	wideTo, toErr := windows.UTF16PtrFromString(to)
	if err := errors.Join(fromErr, toErr); err != nil {
		return err
	}
	return windows.MoveFileEx(wideFrom, wideTo, windows.MOVEFILE_REPLACE_EXISTING|windows.MOVEFILE_WRITE_THROUGH)
}

// SyncDir only checks that the directory exists, because Windows has no documented way to sync one. A log is always put
// in place by Rename, which is durable by itself. NTFS journals all directory changes in order, so by then the creation
// of the directory is durable too. FAT has no journal and offers no such guarantee.
func (OS) SyncDir(dir string) error {
	_, err := os.Stat(dir)
	return err
}

func (file) MayHaveOtherName() bool { return true }
