package server

import (
	"slices"
	"sync/atomic"
	"time"

	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/raft"
)

// reads are the requests that don't change the store. Those that must wait do so here, and the event loop says when
// they may run. Connections run them, so a slow one doesn't hold up the event loop.
type reads struct {
	state atomic.Pointer[readState]
	stale []pendingRequest // wait until the store has applied their MinIndex

	// Linearizable reads wait for a round of messages that starts after they arrive (§8, D§6.4). Those that arrive
	// during one round share the next.
	waiting []pendingRequest
	started []pendingRequest
	round   uint64     // started reads wait until a majority has acknowledged this round,
	index   raft.Index // and the store has applied this entry
}

// A readState is what a connection must know to read the store.
type readState struct {
	readable bool
	index    raft.Index // applied
	freshAt  time.Time  // see staleness
}

// staleness returns how stale the store can be, in milliseconds, if that's known.
func (s *readState) staleness() (ms uint64, known bool) {
	return uint64((time.Since(s.freshAt) + time.Millisecond - 1).Milliseconds()), !s.freshAt.IsZero()
}

// publish tells connections how they may read the store. A leader has every committed entry, but knows the commit index
// only after an entry of its own term (§8). A follower's store may be stale. Without a commit index it may be empty.
func (n *Node) publish(s raft.Status) {
	readable := s.CommitIndex > 0
	if s.Role == raft.Leader {
		readable = s.CommitTerm == s.Term && s.AppliedIndex == s.CommitIndex
	}
	if state := (readState{readable, s.AppliedIndex, n.staleness.freshAt}); state != *n.reads.state.Load() {
		n.reads.state.Store(&state)
	}
	ready := func(p pendingRequest) bool { return raft.Index(p.request.MinIndex) <= s.AppliedIndex }
	for _, p := range n.reads.stale {
		if ready(p) {
			p.respond(api.Response{}) // the connection reads
		}
	}
	n.reads.stale = slices.DeleteFunc(n.reads.stale, ready)
}

// MustWait reports whether a read must wait for WaitToRead.
func (n *Node) MustWait(r api.Request) bool {
	return r.MaxStalenessMS == nil || raft.Index(r.MinIndex) > n.reads.state.Load().index
}

// WaitToRead calls ready once: with nil when the read may run, or with the reason why it can't. ready must not block.
func (n *Node) WaitToRead(r api.Request, ready func(*api.Error)) {
	n.submit(pendingRequest{request: r, respond: func(resp api.Response) { ready(resp.Error) }})
}

// finishRead runs a read after WaitToRead, whose result is err.
func (n *Node) finishRead(err *api.Error, r api.Request) api.Response {
	if err != nil {
		return api.ErrorResponse(r.ID, err)
	}
	if r.Op == api.Members {
		return api.Response{ID: r.ID, OK: true, Members: n.Members()}
	}
	if r.MaxStalenessMS == nil {
		return n.store.Do(r)
	}
	return n.Read(r)
}

// Read runs a stale read. The response says how stale it can be. If that's more than the request allows, it's an error.
func (n *Node) Read(r api.Request) api.Response {
	state := n.reads.state.Load()
	if !state.readable {
		return api.ErrorResponse(r.ID, api.Errorf(api.Unavailable, "%s doesn't know the commit index until a leader contacts it; retry", n.ID))
	}
	age, known := state.staleness() // before the read, which may find something newer
	switch limit := *r.MaxStalenessMS; {
	case !known:
		return api.ErrorResponse(r.ID, api.Errorf(api.Stale, "%s doesn't know how stale it is; retry, or ask the leader", n.ID))
	case age > limit:
		return api.ErrorResponse(r.ID, api.Errorf(api.Stale, "%s is too stale for this read (staleness up to %d ms, allowed %d ms); "+
			"retry, ask the leader, or allow more", n.ID, age, limit))
	}
	resp := n.store.Do(r)
	resp.Index = max(resp.Index, uint64(state.index)) // entries that write nothing count too
	resp.StalenessMS = &age
	return resp
}

// countLinearizable returns the number of linearizable reads that wait.
func (r *reads) countLinearizable() int { return len(r.waiting) + len(r.started) }

func (r *reads) all() []pendingRequest { return slices.Concat(r.stale, r.waiting, r.started) }

// addRead takes in a read that must wait.
func (n *Node) addRead(p pendingRequest) {
	switch {
	case p.request.MaxStalenessMS == nil:
		n.reads.waiting = append(n.reads.waiting, p)
	case len(n.reads.stale) >= maxWaiting: // a bound of their own: nothing may ever reach their MinIndex
		p.fail(errBusy)
	default:
		n.reads.stale = append(n.reads.stale, p)
	}
}

// advanceReads lets linearizable reads run that have waited long enough, and starts those that have arrived since. It
// reports whether the core now has messages to send.
func (n *Node) advanceReads() bool {
	r := &n.reads
	if len(r.started) > 0 && n.core.AckedRound() >= r.round && n.core.Status().AppliedIndex >= r.index {
		for _, p := range r.started {
			p.respond(api.Response{}) // the connection reads
		}
		r.started = nil
	}
	if len(r.started) > 0 || len(r.waiting) == 0 {
		return false
	}
	round, index, err := n.core.ReadIndex()
	switch err {
	case nil:
		r.round, r.index = round, index
		r.started, r.waiting = r.waiting, nil
		return true
	case raft.ErrNotLeader:
		n.rejectReads(n.notLeader())
	}
	return false
}

// rejectReads answers the linearizable reads of a node that isn't the leader any more. A read has no effect, so the
// error is definite.
func (n *Node) rejectReads(why *api.Error) {
	for _, p := range slices.Concat(n.reads.waiting, n.reads.started) {
		p.fail(why)
	}
	n.reads.waiting, n.reads.started = nil, nil
}

// expireReads answers the reads whose deadline has passed.
func (n *Node) expireReads(now time.Time) {
	n.reads.stale = expired(n.reads.stale, now, api.Stale, n.ID+" hasn't applied what this read must see; retry, or ask the leader")
	n.reads.waiting = expired(n.reads.waiting, now, api.Unavailable, n.ID+" couldn't confirm in time that it's the leader; retry")
	n.reads.started = expired(n.reads.started, now, api.Unavailable, n.ID+" couldn't confirm in time that it's the leader; retry")
}

// expired answers the requests whose deadline has passed with an error, and returns the others.
func expired(waiting []pendingRequest, now time.Time, code, why string) []pendingRequest {
	late := func(p pendingRequest) bool { return now.After(p.deadline) }
	for _, p := range waiting {
		if late(p) {
			p.fail(api.Errorf(code, "%s", why))
		}
	}
	return slices.DeleteFunc(waiting, late)
}
