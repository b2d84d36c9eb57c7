package storage

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"path/filepath"

	"raftworkbook/common/node/files"
)

// newLogName is the name of a log file until its header is durable.
const newLogName = "raft.log.new"

// createFile creates a file of which a crash leaves all or nothing.
func (w *WAL) createFile(path string, text []byte) error {
	temporary := filepath.Join(w.dir, newLogName)
	if err := writeFile(w.sys, temporary, text); err != nil {
		return err
	}
	return w.sys.Rename(temporary, path)
}

// writeFile creates and syncs a file. Rename it afterwards: a file that is written under its final name is incomplete
// after a crash.
func writeFile(sys files.System, path string, text []byte) error {
	f, err := sys.Create(path)
	if err != nil {
		return err
	}

	_, err = f.WriteAt(text, 0)
	if err == nil {
		err = f.Sync()
	}
	err = errors.Join(err, f.Close())
	if err != nil {
		sys.Remove(path) // the disk may be full
	}
	return err
}

func exists(sys files.System, path string) (bool, error) {
	f, err := sys.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, f.Close()
}

// readAll returns what's in a file that must exist.
func readAll(sys files.System, path string) ([]byte, error) {
	f, err := sys.Open(path)
	if err != nil {
		return nil, err
	}

	text, err := io.ReadAll(io.NewSectionReader(f, 0, math.MaxInt64))
	return text, errors.Join(err, f.Close())
}
