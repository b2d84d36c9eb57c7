package server

import (
	"sync/atomic"

	"raftworkbook/stage3-log-replication/api"
	"raftworkbook/stage3-log-replication/kv"
	"raftworkbook/stage3-log-replication/raft"
)

// staleReads are the reads that a node answers from its own store, which may lack the latest writes. Connections
// execute them, so a slow one doesn't hold up the event loop.
type staleReads struct {
	name  string // of this node
	store *kv.Store
	state atomic.Pointer[readState] // from the event loop, for the connections
}

// A readState is what a connection must know to read the store.
type readState struct {
	readable bool
}

func newStaleReads(c Config, store *kv.Store) *staleReads {
	s := &staleReads{name: c.ID, store: store}
	s.state.Store(&readState{})
	return s
}

// publish tells connections how they may read the store.
func (s *staleReads) publish(status raft.Status) {
	state := readState{
		readable: isReadable(status),
	}
	if state != *s.state.Load() {
		s.state.Store(new(state))
	}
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

// execute reads the store.
func (s *staleReads) execute(r api.Request) api.Response {
	state := s.state.Load()
	if !state.readable {
		err := api.Errorf(api.Unavailable, "%s doesn't know the commit index until a leader contacts it; retry", s.name)
		return api.ErrorResponse(r.ID, err)
	}

	return s.store.Do(r)
}
