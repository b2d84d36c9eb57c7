package storage

import (
	"slices"

	"raftworkbook/common/node/files"
	"raftworkbook/stage7-membership/raft"
)

// An Identity holds the IDs of a node and its cluster. It's saved in the same file as the node's votes and entries, so
// a node that loses the file also loses its ID, and can't be mistaken for the member that it used to be.
type Identity struct {
	ID      string `json:"id"`      // the node's ID; once it's in a cluster, only the recover command changes it
	Cluster string `json:"cluster"` // its cluster's ID; empty until the node joins a cluster
}

// Identity returns the most recently saved identity.
func (w *WAL) Identity() Identity { return w.header.Identity }

// IDs returns every ID that the file contains, oldest first.
func (w *WAL) IDs() []string { return append(slices.Clone(w.earlierIDs), w.header.Identity.ID) }

// SaveIdentity is like Save, but also updates the identity in the same record. Records are atomic, so a crash can't
// leave a bootstrap node with a cluster ID but without the cluster's first entry.
func (w *WAL) SaveIdentity(id Identity, hard raft.HardState, entries []raft.Entry) error {
	return w.save(record{Identity: &id, HardState: &hard, Entries: entries})
}

// anyNode can be passed to load instead of a node's name, to accept any node's log.
const anyNode = ""

// backupAdvice tells the operator what to do about an unusable log that no node is about to start from.
var backupAdvice = files.Advice{
	Lost:    "use another backup or another node's log",
	Foreign: "use the program that wrote it, or choose another backup or another node's log",
}

// OpenExisting is like Open, but accepts any node's directory and fails if the log doesn't exist.
func OpenExisting(sys files.System, dir string) (*WAL, State, error) {
	file, err := files.OpenExistingLog(sys, dir, backupAdvice)
	if err != nil {
		return nil, State{}, err
	}
	return load(file, anyNode)
}
