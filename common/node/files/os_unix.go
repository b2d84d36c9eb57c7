//go:build unix

package files

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
)

func (OS) Lock(dir string) (io.Closer, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}

	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = errLocked
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return f, nil
}

// Rename avoids waiting for the replaced file's blocks to be freed, which is slow for a large file. The kernel frees
// them on the last close, so Rename holds the file open and closes it in the background.
func (OS) Rename(from, to string) error {
	if replaced, err := os.Open(to); err == nil {
		defer func() { go replaced.Close() }()
	}
	return os.Rename(from, to)
}

func (OS) SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (f file) MayHaveOtherName() bool {
	stat, ok := f.opened.Sys().(*syscall.Stat_t)
	return !ok || stat.Nlink > 1
}
