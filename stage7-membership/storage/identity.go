package storage

import (
	"fmt"
	"path/filepath"

	"raftworkbook/common/node/files"
	"raftworkbook/stage7-membership/raft"
)

// An Identity says who a node is. It's saved in the log, beside the votes and entries that it stands for. So a node
// that loses those loses its ID too.
type Identity struct {
	ID      string `json:"id"`      // made with the directory
	Cluster string `json:"cluster"` // empty until the node enters one
}

// Identity returns the identity that was saved last.
func (w *WAL) Identity() Identity { return w.identity }

// SaveIdentity is like Save, and changes the identity in the same record. A crash keeps all of a record or nothing, so
// the node that founds a cluster never has the cluster's ID without the entry that goes with it.
func (w *WAL) SaveIdentity(id Identity, hard raft.HardState, entries []raft.Entry) error {
	if w.err != nil {
		return w.err
	}

	w.err = w.writeRecord(record{Identity: &id, HardState: &hard, Entries: entries})
	if w.err != nil {
		return w.err
	}

	w.identity = id
	w.remember(&hard, entries)
	return nil
}

// OpenExisting is like Open, but accepts the directory of any node, and creates nothing.
func OpenExisting(sys files.System, dir string) (*WAL, State, error) {
	owner, err := readOwner(sys, dir)
	if err != nil {
		return nil, State{}, err
	}
	return Open(sys, dir, owner.Node, owner.FirstID)
}

// readOwner returns which node a directory belongs to. It needs no lock, because that never changes.
func readOwner(sys files.System, dir string) (header, error) {
	used, err := isUsed(sys, dir)
	if err != nil {
		return header{}, err
	}
	if !used {
		return header{}, fmt.Errorf("%s has no log; use the -data directory of a node", dir)
	}

	path := filepath.Join(dir, logNames[1])
	text, err := readAll(sys, path)
	if err != nil {
		return header{}, err
	}
	h, err := parseHeader(path, text)
	return h.header, err
}
