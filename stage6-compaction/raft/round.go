package raft

// beginRound starts a round: the messages of one Ready, which share a number. The leader acknowledges it at once.
func (r *Raft) beginRound() {
	r.round++
	r.progress[r.options.ID].ackedRound = r.round
}

// ackRound records that a follower has replied to a message of a round. It ignores a round that hasn't begun, because
// no correct follower replies to that.
func (r *Raft) ackRound(p *progress, round uint64) {
	if round <= r.round {
		p.ackedRound = max(p.ackedRound, round)
	}
}

// AckedRound returns the latest round of this term that a majority has acknowledged, or 0 if this node isn't the
// leader. When that round was sent, no leader of a newer term had committed anything.
// Acknowledging a round counts for all earlier ones.
func (r *Raft) AckedRound() uint64 {
	if r.role != Leader {
		return 0
	}

	acked := func(id string) Index { return Index(r.progress[id].ackedRound) }
	return uint64(r.config.quorumIndex(acked))
}
