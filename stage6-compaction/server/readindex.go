package server

import (
	"slices"
	"time"

	"raftworkbook/stage6-compaction/api"
	"raftworkbook/stage6-compaction/raft"
)

// isLinearizable reports whether a request is a read that allows no staleness.
func isLinearizable(r api.Request) bool {
	return r.Kind() == api.Read && r.MaxStalenessMS == nil
}

// readIndex holds the linearizable reads (§8, D§6.4). Each waits for a round of messages that starts after it has
// arrived. Those that arrive during one round share the next.
type readIndex struct {
	name    string // of this node
	members *membership

	waiting waitList   // for the next round
	started waitList   // with the current round
	round   uint64     // started reads wait until a majority has acknowledged this round,
	index   raft.Index // and the store has applied this entry
}

func (r *readIndex) count() int { return len(r.waiting) + len(r.started) }

func (r *readIndex) add(p *pendingRequest) { r.waiting = append(r.waiting, p) }

// startRound starts a round for the reads that wait, unless one is under way. It reports whether it did.
func (r *readIndex) startRound(core *raft.Raft) bool {
	if len(r.waiting) == 0 || len(r.started) > 0 {
		return false
	}

	round, index, err := core.ReadIndex()
	if err == raft.ErrNotLeader {
		r.failAll(r.members.notLeader(core.Status().Leader))
		return false
	}
	if err != nil {
		return false // a new leader doesn't know the commit index yet, so the reads keep waiting
	}

	r.round = round
	r.index = index
	r.started = r.waiting.takeAll()
	return true
}

// finishRound allows the reads of the current round, if they have waited long enough.
func (r *readIndex) finishRound(core *raft.Raft) {
	if len(r.started) == 0 {
		return
	}
	if core.AckedRound() < r.round {
		return // there may be a newer leader
	}
	if core.Status().AppliedIndex < r.index {
		return // the store lacks committed writes
	}

	for _, p := range r.started.takeAll() {
		p.allowRead()
	}
}

// expire fails the reads whose deadline has passed.
func (r *readIndex) expire(now time.Time) {
	expired := slices.Concat(r.waiting.takeExpired(now), r.started.takeExpired(now))
	for _, p := range expired {
		p.fail(api.Errorf(api.Unavailable, "%s couldn't confirm in time that it's the leader; retry", r.name))
	}
}

// failAll fails every read. A read has no effect, so the error can be definite.
func (r *readIndex) failAll(err *api.Error) {
	r.waiting.failAll(err)
	r.started.failAll(err)
}
