package raft

import "errors"

// ErrNotReady is returned by a new leader until an entry of its term is committed.
var ErrNotReady = errors.New("the new leader hasn't committed an entry yet")

// ReadIndex starts a linearizable read (§8, D§6.4). Once AckedRound() >= round and the entry at index has been applied,
// the state machine may be read. Drop all pending reads when this node stops being the leader, even if it's elected
// again. Returns ErrNotLeader, or ErrNotReady until an entry of this term is committed.
//
// The round must begin after this call, without waiting for the next heartbeat. A majority that acknowledges it proves
// that no newer leader had been elected when ReadIndex was called, and so that no entry after index had been committed.
// A later Ready begins that round, so reads that arrive together share it.
func (r *Raft) ReadIndex() (round uint64, index Index, err error) {
	if r.role != Leader {
		return 0, 0, ErrNotLeader
	}
	if !r.committedInTerm() {
		return 0, 0, ErrNotReady
	}

	r.readWaits = true
	return r.round + 1, r.commitIndex, nil
}

// heartbeatForReads makes heartbeats due if a read waits for a round, unless the round for earlier reads is still
// unacknowledged. So all reads that arrive during one round share the next (D§6.4).
func (r *Raft) heartbeatForReads() {
	if r.readWaits && r.AckedRound() >= r.readRound {
		r.readWaits = false
		r.readRound = r.round
		r.heartbeatDue = true
	}
}
