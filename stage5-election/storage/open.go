package storage

import (
	"bytes"
	"fmt"
	"path/filepath"

	"raftworkbook/common/node/files"
	"raftworkbook/stage5-election/raft"
)

// Open locks a node's directory and returns what was saved there. It creates the directory if its parent exists.
//
// Open repairs only what a crash can explain. Other damage is an error, and the files stay as they are. It can't notice
// a loss that looks like a crash or a first start: damage to the last record or the newline before it, a log that was
// cut short, or an empty directory.
func Open(sys files.System, dir, cluster, node string) (*WAL, raft.HardState, []raft.Entry, error) {
	owner := header{Version: logVersion, Cluster: cluster, Node: node}
	w := &WAL{sys: sys, dir: dir, header: owner}
	saved, err := w.open()
	if err != nil {
		w.Close()
		return nil, raft.HardState{}, nil, err
	}
	return w, *saved.HardState, saved.Entries, nil
}

// Repairs describes what Open has repaired, with one line for each repair.
func (w *WAL) Repairs() []string { return w.repairs }

func (w *WAL) noteRepair(path, format string, args ...any) {
	w.repairs = append(w.repairs, path+": "+fmt.Sprintf(format, args...))
}

// open checks everything before it repairs anything.
func (w *WAL) open() (record, error) {
	if err := w.prepareDirectory(); err != nil {
		return record{}, err
	}

	log, err := readLog(w.sys, filepath.Join(w.dir, logName))
	if err != nil {
		return record{}, err
	}
	if err := w.checkOwner(log); err != nil {
		return record{}, err
	}

	saved := record{HardState: new(raft.HardState)}
	if err := saved.addAll(log); err != nil {
		return record{}, err
	}

	return saved, w.resume(log)
}

// prepareDirectory locks the directory. On a node's first start, it creates the directory and the log.
func (w *WAL) prepareDirectory() (err error) {
	if err := w.sys.Mkdir(w.dir); err != nil {
		return err
	}
	w.lock, err = w.sys.Lock(w.dir)
	if err != nil {
		return err
	}

	used, err := exists(w.sys, filepath.Join(w.dir, logName))
	if err != nil {
		return err
	}
	if used {
		return nil
	}

	if err := files.CheckNoOtherLog(w.sys, w.dir, files.StageLog); err != nil {
		return err
	}
	return w.create()
}

// create creates a log with only a header.
func (w *WAL) create() error {
	// The directory may be new too, and a power failure could take its name.
	if err := w.sys.SyncDir(filepath.Dir(w.dir)); err != nil {
		return err
	}
	return w.createFile(filepath.Join(w.dir, logName), encodeLine(w.header))
}

// checkOwner returns an error if the log is another node's.
func (w *WAL) checkOwner(log parsedLog) error {
	if log.header != w.header {
		return fmt.Errorf("%s: it belongs to node %s of cluster %s, not to %s of %s; "+
			"use the -id and -cluster that it was made with, or another -data directory",
			log.path, log.Node, log.Cluster, w.header.Node, w.header.Cluster)
	}
	return nil
}

// resume opens a log file for Save. It drops a torn record, and makes sure that all others are durable.
func (w *WAL) resume(log parsedLog) (err error) {
	// Without this fsync of the directory, a power failure could lose the file's name. Do it even if the file existed:
	// the process that created it may have been killed before it got here.
	if err := w.sys.SyncDir(w.dir); err != nil {
		return err
	}
	w.file, err = w.sys.Open(log.path)
	if err != nil {
		return err
	}

	if err := w.file.Truncate(log.end); err != nil {
		return err
	}
	if log.torn {
		w.noteRepair(log.path, "dropped an incomplete last record at byte %d; "+
			"if the node didn't crash, check its disk", log.end)
	}

	// The last record may only be in the system's cache, because its fsync failed or never happened. Another fsync
	// doesn't help after a failed one, so write the record again. Earlier records were synced before it was written.
	w.line = bytes.Clone(log.lines[len(log.lines)-1])
	w.end = log.end - int64(len(w.line))
	return w.write()
}
