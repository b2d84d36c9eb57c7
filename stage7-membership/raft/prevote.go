package raft

// preCampaign asks the voters whether this node would win an election before it starts a real one (D§9.6). Asking
// doesn't increment the term, so a partitioned node doesn't come back with a higher term that would depose the leader.
func (r *Raft) preCampaign() {
	r.resetElectionTimer()
	r.becomeFollower(r.currentTerm, None) // forget the leader, since it has gone silent
	if !r.promotable() {
		return
	}

	r.role = PreCandidate
	r.force = false
	r.votes = map[string]bool{r.options.ID: true}
	r.requestVotes()
}

// handlePreVote tells the sender whether this node would vote for it in the next term (D§9.6). The request carries
// the sender's current term, so the next one hasn't begun for either node, and votedFor is irrelevant. The answer isn't
// a promise, and changes neither the vote nor the election timer.
func (r *Raft) handlePreVote(m Message, v RequestVote) {
	granted := false
	switch {
	case m.Term < r.currentTerm:
		r.because("1. (§5.1) term %d is older than %d", m.Term, r.currentTerm)
	case !r.log.upToDate(v.LastLogIndex, v.LastLogTerm):
		r.because("2. (§5.4.1) a log that ends at %d@%d is less up-to-date", v.LastLogIndex, v.LastLogTerm)
	default:
		granted = true
	}

	r.send(m.From, Message{RequestVoteReply: &RequestVoteReply{Granted: granted, PreVote: true}})
}

// handlePreVoteReply counts a pre-vote if this node is still a pre-candidate. A pre-vote must never count as a real
// vote, because the sender is still free to vote for another node.
func (r *Raft) handlePreVoteReply(m Message, reply RequestVoteReply) {
	if r.role != PreCandidate || m.Term != r.currentTerm {
		return
	}

	if reply.Granted {
		r.votes[m.From] = true
		r.countVotes()
	}
}

// isDisruptive reports whether m requests a vote or pre-vote, without Force, while there is a live leader. The sender
// has probably been partitioned or removed from the cluster, and adopting its term would depose a working leader (§6,
// D§4.2.3). The leader counts as live if it's this node, or if this node heard from it less than ElectionTicks ago.
func (r *Raft) isDisruptive(m Message) bool {
	if m.RequestVote == nil {
		return false
	}
	if m.RequestVote.Force {
		return false
	}

	heardRecently := r.electionElapsed < r.options.ElectionTicks // always true on the leader
	return r.leader != None && heardRecently
}
