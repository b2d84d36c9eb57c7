package server

import (
	"slices"

	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/raft"
	"raftworkbook/stage7-membership/storage"
)

// The directory of an empty node may be copied, for example into a machine image. If the node then joined a cluster
// under an ID that the copy has too, the copy could return as that member, without its votes and entries.
//
// An empty node therefore never reports the same ID twice. It saves a new one for each client that asks, which no
// earlier copy can have. It can't know which of those clients will get it into a cluster, so it answers to all these
// IDs until it has joined under one of them.

// renewID responds to a status request with renew_id. A disk error stops the node.
func (n *Node) renewID() api.Response {
	n.joining.Lock()
	defer n.joining.Unlock()

	status := n.Status()
	if n.identity.inCluster() {
		return api.Response{Status: status}
	}

	n.mu.Lock()
	defer n.mu.Unlock()

	if n.stopped() {
		return fail(api.Unavailable, "%s has stopped", n.ID)
	}
	status.ID = directoryOf(n.identity.id()) + randomID()[:renewedDigits]
	if err := n.wal.SaveIdentity(storage.Identity{ID: status.ID}, raft.HardState{}, nil); err != nil {
		n.stop(err)
		return fail(api.Unavailable, "%s couldn't save its new ID: %v", n.ID, err)
	}
	n.setID(status.ID)
	n.awaitTurn() // so that a trace shows the new ID before any configuration lists it
	return api.Response{Status: status}
}

// answerTo makes an empty node adopt one of the given IDs, if it has saved that ID. The caller holds n.joining.
func (n *Node) answerTo(ids ...string) {
	if n.identity.inCluster() {
		return
	}

	n.mu.Lock()
	defer n.mu.Unlock()

	for _, id := range n.wal.IDs() {
		if slices.Contains(ids, id) {
			n.setID(id)
		}
	}
}

// setID switches an empty node to one of its saved IDs. The caller holds n.joining and n.mu.
func (n *Node) setID(id string) {
	n.identity.saved.Store(&storage.Identity{ID: id})
	n.transport.SetID(id)
	n.core = raft.New(n.coreOptions(), raft.HardState{}, raft.Snapshot{}, nil)
}

// reportedID returns the ID for a status that hasn't renewed it, which is "" until the node has joined a cluster.
func (i *identity) reportedID() string {
	if !i.inCluster() {
		return ""
	}
	return i.id()
}

// renewedDigits is the number of digits that change at the end of an ID. The others stay, to identify the directory.
const renewedDigits = 8

// directoryOf returns the part of a valid ID that is the same for all the IDs of one directory.
func directoryOf(id string) string { return id[:len(id)-renewedDigits] }

// withLearnersIDs returns the members that a change adds, each with the ID under which c is already adding it, if any.
// A node that the leader hasn't reached yet reports a new ID each time, so a repeated change would look like a new one.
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
