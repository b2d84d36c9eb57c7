package server

import (
	"sync/atomic"
	"time"

	"raftworkbook/stage6-compaction/api"
	"raftworkbook/stage6-compaction/kv"
	"raftworkbook/stage6-compaction/raft"
)

// staleReads are the reads that a node answers from its own store, which may lack the latest writes. Connections
// execute them, so a slow one doesn't hold up the event loop.
type staleReads struct {
	name  string // of this node
	store *kv.Store
	state atomic.Pointer[readState] // from the event loop, for the connections

	waiting waitList // until the store has applied their MinIndex; only for the event loop
}

// A readState is what a connection must know to read the store.
type readState struct {
	readable bool
	applied  raft.Index
	freshAt  time.Time // see staleness
}

func newStaleReads(c Config, store *kv.Store) *staleReads {
	s := &staleReads{name: c.ID, store: store}
	s.state.Store(&readState{})
	return s
}

// publish tells connections how they may read the store.
func (s *staleReads) publish(status raft.Status, freshAt time.Time) {
	state := readState{
		readable: isReadable(status),
		applied:  status.AppliedIndex,
		freshAt:  freshAt,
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
// The response says how stale it can be. If that's more than the request allows, it's an error.
func (s *staleReads) execute(r api.Request) api.Response {
	state := s.state.Load()
	if !state.readable {
		err := api.Errorf(api.Unavailable, "%s doesn't know the commit index until a leader contacts it; retry", s.name)
		return api.ErrorResponse(r.ID, err)
	}

	age := state.stalenessMS() // before the read, which may find something newer
	if err := s.checkStaleness(age, r.MaxStalenessMS); err != nil {
		return api.ErrorResponse(r.ID, err)
	}

	resp := s.store.Do(r)
	resp.Index = max(resp.Index, uint64(state.applied)) // entries that write nothing count too
	resp.StalenessMS = age
	return resp
}

// stalenessMS returns how stale the store can be, in milliseconds, or nil if that's unknown.
func (s *readState) stalenessMS() *uint64 {
	if s.freshAt.IsZero() {
		return nil
	}
	roundedUp := time.Since(s.freshAt) + time.Millisecond - 1
	return new(uint64(roundedUp.Milliseconds()))
}

// checkStaleness returns an error unless the store's age is within a request's limit.
// limit isn't nil, because a read without one is linearizable and doesn't get here.
func (s *staleReads) checkStaleness(age, limit *uint64) *api.Error {
	if age == nil {
		return api.Errorf(api.Stale, "%s doesn't know how stale it is; retry, or ask the leader", s.name)
	}
	if *age > *limit {
		return api.Errorf(api.Stale, "%s is too stale for this read (staleness up to %d ms, allowed %d ms); "+
			"retry, ask the leader, or allow more", s.name, *age, *limit)
	}
	return nil
}

// appliedIndex returns the last entry that the store has applied, as far as that's published.
func (s *staleReads) appliedIndex() raft.Index { return s.state.Load().applied }

// mustWait reports whether the client has seen an entry that this store lacks.
func (s *staleReads) mustWait(r api.Request) bool {
	return raft.Index(r.MinIndex) > s.appliedIndex()
}

// add takes in a read that must wait.
func (s *staleReads) add(p *pendingRequest) {
	if len(s.waiting) >= maxWaiting { // a bound of their own, because the log may never reach their MinIndex
		p.fail(errBusy)
		return
	}
	s.waiting = append(s.waiting, p)
}

// finish allows the reads whose MinIndex the store has reached.
func (s *staleReads) finish() {
	reached := func(p *pendingRequest) bool { return !s.mustWait(p.request) }
	for _, p := range s.waiting.take(reached) {
		p.allowRead()
	}
}

// expire fails the reads whose deadline has passed.
func (s *staleReads) expire(now time.Time) {
	for _, p := range s.waiting.takeExpired(now) {
		p.fail(api.Errorf(api.Stale, "%s hasn't applied what this read must see; retry, or ask the leader", s.name))
	}
}

func (s *staleReads) failAll(err *api.Error) { s.waiting.failAll(err) }
