package server

import (
	"raftworkbook/stage3-log-replication/api"
	"raftworkbook/stage3-log-replication/raft"
)

// staleRead reads this node's store, which may lack the latest writes. It doesn't lock the node, so it never waits for
// the disk.
func (n *Node) staleRead(r api.Request) api.Response {
	if !isReadable(n.state().Status) {
		return fail(api.Unavailable, "%s doesn't know the commit index until a leader contacts it; retry", n.ID)
	}
	return n.store.Do(r)
}

// isReadable reports whether a node knows enough to answer reads.
func isReadable(s raft.Status) bool {
	if s.Role == raft.Leader {
		// A leader has every committed entry, but knows the commit index only after an entry of its own term (§8).
		return s.CommitTerm == s.Term && s.AppliedIndex == s.CommitIndex
	}
	// A follower's store may be stale. Without a commit index it may be empty.
	return s.CommitIndex > 0
}
