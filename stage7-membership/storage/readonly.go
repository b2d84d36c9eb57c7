package storage

import "raftworkbook/common/node/files"

// Read returns what any node has saved in a data directory, or in a copy of its log. Unlike Open, it changes nothing.
func Read(path string) (Identity, State, error) {
	file, err := files.OpenLogToRead(path, backupAdvice)
	if err != nil {
		return Identity{}, State{}, err
	}
	defer file.Close()

	w := &WAL{file: file}
	saved, err := w.read(anyNode)
	return w.Identity(), saved, err
}
