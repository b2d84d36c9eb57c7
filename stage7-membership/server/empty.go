package server

import (
	"slices"

	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/raft"
	"raftworkbook/stage7-membership/storage"
)

// The directory of a node that isn't in a cluster yet may be copied, for example into a machine image. If the node then
// joined under an ID that the copy has too, the copy could return as that member, without its votes and entries.
//
// An empty node therefore takes a new ID when it restarts, and when a client is about to name it in an init or a
// change. It still answers to all its earlier IDs, because a configuration may already list one of them.

// renewedDigits is the number of digits that change at the end of an ID. The others stay, to identify the directory.
const renewedDigits = 8

// directoryOf returns the part of a valid ID that is the same for all the IDs of one directory.
func directoryOf(id string) string { return id[:len(id)-renewedDigits] }

// renewID gives the node a new ID, unless it's in a cluster. The caller holds n.mu.
func (n *Node) renewID() error {
	if n.identity.inCluster() {
		return nil
	}

	id := directoryOf(n.identity.id()) + randomID()[:renewedDigits]
	return n.identity.save(n.wal, storage.Identity{ID: id}, storage.State{})
}

// renewIDForClient calls renewID for a status request. A disk error stops the node.
func (n *Node) renewIDForClient() {
	n.mu.Lock()
	defer n.mu.Unlock()

	if n.stopped() {
		return
	}
	if err := n.renewID(); err != nil {
		n.stop(err)
	}
}

// answersTo reports whether id is this node's ID, or an earlier one under which it may still join a cluster.
func (n *Node) answersTo(id string) bool {
	if n.identity.inCluster() {
		return id == n.identity.id()
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Contains(n.wal.IDs(), id)
}

// withLearnersIDs returns the members that a change adds, each with the ID under which c is already adding it, if any.
// A node that the leader hasn't reached yet may have renewed its ID, and a repeated change would look like a new one.
func withLearnersIDs(c raft.Configuration, add []api.Member) []api.Member {
	add = slices.Clone(add)
	for i, m := range add {
		for _, next := range c.Next {
			isLearner := !c.Joint && !hasMember(c.Voters, next.ID)
			if isLearner && checkNodeID(m.ID) == nil && directoryOf(m.ID) == directoryOf(next.ID) {
				add[i].ID = next.ID
			}
		}
	}
	return add
}
