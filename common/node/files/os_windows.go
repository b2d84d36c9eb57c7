package files

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/windows"
)

// Lock opens a file for writing, and lets others only read it.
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

// Rename returns once the new name is on the disk (MOVEFILE_WRITE_THROUGH), which os.Rename doesn't ask for.
//
// It fails while either file is open. Virus scanners open each new file for a moment, so it tries again, but not for as
// long as an election timeout.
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

// SyncDir only checks that the directory exists, because Windows documents no way to sync one. A log gets its name by
// Rename, which is durable by itself. NTFS writes all changes of names to one journal, in order, so the directory's
// name is durable by then, too. FAT has no journal, and gives no such promise.
func (OS) SyncDir(dir string) error {
	_, err := os.Stat(dir)
	return err
}
