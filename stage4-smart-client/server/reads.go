package server

import (
	"time"

	"raftworkbook/stage4-smart-client/api"
	"raftworkbook/stage4-smart-client/raft"
)

// staleRead reads this node's store, which may lack the latest writes. The response includes a bound on its staleness.
func (n *Node) staleRead(r api.Request, deadline time.Time) api.Response {
	// 1. Wait until the store reflects everything that the client has seen (D§6.4.1). Only this step needs the lock.
	caughtUp := func(s *state) bool { return s.AppliedIndex >= raft.Index(r.MinIndex) }
	s := n.state()
	if !caughtUp(s) {
		n.mu.Lock()
		s = n.await(deadline, caughtUp)
		n.mu.Unlock()
	}

	// 2. Check that the store is fresh enough. It can only get fresher, so the bound will still hold in step 3.
	why := whyUnreadable(s)
	age := s.stalenessMS(n.clock.Now())
	limit := r.MaxStalenessMS // nil if the client accepts any staleness
	switch {
	case !caughtUp(s):
		return fail(api.Stale, "%s hasn't yet applied the entries that this read must see; retry, or ask another node",
			n.ID)
	case why != "":
		return fail(api.Unavailable, "%s %s; retry", n.ID, why)
	case limit != nil && age == nil:
		return fail(api.Stale, "%s doesn't know how stale it is; retry, or ask another node", n.ID)
	case limit != nil && *age > *limit:
		return fail(api.Stale, "%s is too stale for this read (staleness up to %d ms, allowed %d ms); "+
			"retry, ask another node, or allow more staleness", n.ID, *age, *r.MaxStalenessMS)
	}

	// 3. Read, and report the higher of two indices, because either can be behind. s.AppliedIndex misses any writes
	// applied since s was published, and the store's index counts only writes.
	resp := n.store.Do(r)
	resp.Index = max(resp.Index, uint64(s.AppliedIndex)) // include entries that aren't writes, such as no-ops
	resp.StalenessMS = age
	return resp
}

// stalenessMS returns an upper bound on the store's staleness in milliseconds, or nil if no bound is known.
func (s *state) stalenessMS(now time.Time) *uint64 {
	if s.freshAt.IsZero() {
		return nil
	}
	roundedUp := now.Sub(s.freshAt) + time.Millisecond - 1
	return new(uint64(roundedUp.Milliseconds()))
}

// whyUnreadable returns why a node can't serve stale reads yet, or "". A new leader must first catch up with the writes
// that earlier leaders acknowledged. A follower may lag behind, but until it has a commit index its store may be empty.
func whyUnreadable(s *state) string {
	isLeader := s.Role == raft.Leader
	switch {
	case isLeader && s.CommitTerm != s.Term:
		return "can't serve reads until it has committed and applied its no-op" // §8
	case s.CommitIndex == 0:
		return "doesn't know the commit index until a leader contacts it"
	default:
		return ""
	}
}
