package files

import (
	"fmt"
	"io"
	"os"
)

// OpenLogToRead opens a log on this machine without changing anything about it, so it also works on a read-only disk.
// path is a data directory, or a copy of its log under any name. The result can only be read and closed.
func OpenLogToRead(path string, advice Advice) (*LogFile, error) {
	info, err := os.Stat(path)
	if err == nil && info.IsDir() {
		path = LogPath(path)
		info, err = os.Stat(path)
	}
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s isn't a regular file", path)
	}

	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	noLock := io.NopCloser(nil) // a node never changes synced records in place, and replaces its log by a rename
	return &LogFile{File: file{File: f, opened: info}, path: path, lock: noLock, advice: advice}, nil
}
