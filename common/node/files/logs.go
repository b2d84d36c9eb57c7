package files

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"
)

// A Log is the name that a program gives its log in a data directory.
type Log string

// These are the logs that the workbook's programs write.
const (
	StageLog     Log = "raft.log"
	EtcdRaftLog  Log = "wal"
	HashicorpLog Log = "wal-meta.db"
)

var writers = []struct {
	log  Log
	name string
}{
	{log: StageLog, name: "a stage"},
	{log: "baseline", name: "the benchmarks' baseline"}, // it marks a log like hashicorp-raft's
	{log: EtcdRaftLog, name: "the engine etcd-raft"},
	{log: HashicorpLog, name: "the engine hashicorp-raft"},
	{log: "member/wal", name: "etcd"},
}

// CheckNoOtherLog returns an error if dir has the log of a program other than the one that writes own. A node that
// overlooked it would begin a second log beside it, and serve an empty store.
func CheckNoOtherLog(sys System, dir string, own Log) error {
	for _, writer := range writers {
		if writer.log == own {
			continue
		}

		found, err := has(sys, filepath.Join(dir, string(writer.log)))
		if err != nil {
			return err
		}
		if found {
			return fmt.Errorf("%s has the log of %s; use the program that wrote it, or another -data directory",
				dir, writer.name)
		}
	}
	return nil
}

// has reports whether a file or a directory has this name.
func has(sys System, name string) (bool, error) {
	f, err := sys.Open(name)
	switch {
	case err == nil:
		return true, f.Close()
	case errors.Is(err, syscall.EISDIR):
		return true, nil
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return false, nil
	}
	return false, err
}
