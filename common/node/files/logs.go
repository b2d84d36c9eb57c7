package files

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
)

// A Log is the name that a program gives its log in a data directory.
type Log string

// These are the logs that the workbook's programs write.
const (
	StageLog    Log = "raft.log"
	EtcdRaftLog Log = "wal"
)

var writers = []struct {
	log  Log
	name string
}{
	{log: StageLog, name: "a stage"},
	{log: EtcdRaftLog, name: "the etcd-raft engine"},
	{log: "wal-meta.db", name: "hashicorp/raft"}, // used by the benchmark's baseline
	{log: "member/wal", name: "etcd"},
}

// CheckNoOtherLog returns an error if dir contains a known kind of log other than own. Without this check, a node would
// create a second log next to the existing one and serve an empty store. The error ends with advice.
func CheckNoOtherLog(sys System, dir string, own Log, advice string) error {
	for _, writer := range writers {
		if writer.log == own {
			continue
		}

		path := join(dir, string(writer.log))
		found, err := exists(sys, path)
		if err != nil {
			return err
		}
		if found || sys.IsSymlink(path) { // a dangling link may lead to a disk that isn't mounted
			return fmt.Errorf("%s contains a log written by %s; %s", dir, writer.name, advice)
		}
	}
	return nil
}

// StartOver is the advice for giving up a cluster's data. It offers new directories only to the whole cluster, because
// a single member with an empty log could help to elect a leader that lacks acknowledged writes.
const StartOver = "to start over with an empty store, stop all nodes, " +
	"then give each a new -data directory (in the lab, use a new -dir)"

// UseOtherProgram is the advice for a log that another program wrote, in a cluster with fixed membership.
const UseOtherProgram = "use the program that wrote it; " + StartOver

// FormatError returns the error for a log whose format version this stage cannot read.
func (l *LogFile) FormatError(found, wanted int) error {
	return fmt.Errorf("%s: the log uses format %d, but this program reads format %d; %s",
		l.Path(), found, wanted, l.advice.Foreign)
}

// OwnerError returns the error for a node that was started on owner's log, in a cluster with fixed membership.
func OwnerError(path, owner, node string) error {
	return fmt.Errorf("%s: the log belongs to node %s, not to %s; "+
		"point -data at %[3]s's own directory (the one it last used), "+
		"or use -id %[2]s if this is %[2]s's current log and %[2]s isn't running; %[4]s", path, owner, node, StartOver)
}

// ErrOtherMembers means that a node's member list differs from the one that its log was created with.
var ErrOtherMembers = errors.New("the log belongs to a cluster with different members or addresses; " +
	"use the original -cluster (in the lab, -nodes); " + StartOver)

// exists reports whether the named file or directory exists.
func exists(sys System, name string) (bool, error) {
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
