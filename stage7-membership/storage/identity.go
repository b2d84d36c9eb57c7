package storage

import (
	"raftworkbook/common/node/files"
	"raftworkbook/stage7-membership/raft"
)

// An Identity says who a node is. It's saved in the log, beside the votes and entries that it stands for. So a node
// that loses those loses its ID too.
type Identity struct {
	ID      string `json:"id"`      // the node's ID, chosen when its directory was created
	Cluster string `json:"cluster"` // its cluster's ID; empty until the node enters a cluster
}

// Identity returns the identity that was saved last.
func (w *WAL) Identity() Identity { return w.header.Identity }

// SaveIdentity is like Save, and changes the identity in the same record. A crash keeps all of a record or nothing, so
// the node that founds a cluster never has the cluster's ID without the entry that goes with it.
func (w *WAL) SaveIdentity(id Identity, hard raft.HardState, entries []raft.Entry) error {
	return w.save(record{Identity: &id, HardState: &hard, Entries: entries})
}

// anyNode, in place of a node's name, makes load accept the log of any node.
const anyNode = ""

// OpenExisting is like Open, but accepts the directory of any node, and creates nothing.
func OpenExisting(sys files.System, dir string) (*WAL, State, error) {
	file, err := files.OpenExistingLog(sys, dir, "use another backup, or the log of another node")
	if err != nil {
		return nil, State{}, err
	}
	return load(file, anyNode)
}
