package raft

// beginRound numbers the messages that the leader creates next. It acknowledges the round itself at once.
func (r *Raft) beginRound() {
	r.round++
	r.progress[r.options.ID].ackedRound = r.round
}

// ackRound records that a follower has replied to a message of a round.
func (r *Raft) ackRound(p *progress, round uint64) {
	if round > r.round {
		round = r.round // no correct follower replies to a round that hasn't begun
	}
	if round > p.ackedRound {
		p.ackedRound = round
	}
}

// AckedRound returns the latest round of this term that a majority has acknowledged, or 0 if this node isn't the
// leader. When that round was sent, no leader of a newer term had committed anything.
//
// Each node's progress has its ackedRound, the leader's own too. Acknowledging a round counts for all earlier ones,
// as with indexes in config.quorumIndex. Only a leader has r.progress.
func (r *Raft) AckedRound() uint64 {
	if r.role != Leader {
		return 0
	}

	acked := func(id string) Index { return Index(r.progress[id].ackedRound) }
	return uint64(r.config.quorumIndex(acked))
}

// detectLostEntries looks at a rejection, in which a follower says that it lacks the entry at reply.Index. If it had
// acknowledged that entry (p.matchIndex), the rejection is usually just late. But if its round began after the
// acknowledgment had arrived (in p.matchRound), the follower has lost entries. Then its matchIndex goes back to 0, and
// it's added to r.damagedFollowers. The caller takes care of nextIndex.
func (r *Raft) detectLostEntries(from string, p *progress, reply AppendEntriesReply) {
	if reply.Index <= p.matchIndex && reply.Round > p.matchRound {
		r.because("%s had acknowledged %d, and has lost it", from, p.matchIndex)
		r.damagedFollowers = append(r.damagedFollowers, from)
		p.matchIndex = 0
	}
}
