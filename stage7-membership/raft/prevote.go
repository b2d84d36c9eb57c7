package raft

// preCampaign asks whether this node would win an election, before it starts one (D§9.6). The request has the current
// term, not a new one. So a node that was partitioned and can't win doesn't depose the leader when it comes back.
func (r *Raft) preCampaign() {
	r.resetElectionTimer()
	r.becomeFollower(r.currentTerm, None) // forget the leader, which is silent
	if !r.promotable() {
		return
	}

	r.role = PreCandidate
	r.force = false
	r.votes = map[string]bool{r.options.ID: true}
	r.requestVotes()
}

// handlePreVote replies whether this node would vote for the sender in the next term (D§9.6). It hasn't voted in that
// term, so votedFor doesn't matter. The question changes neither the vote nor the election timer.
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

// handlePreVoteReply counts a pre-vote, if this node is still a pre-candidate. A candidate mustn't count it as a vote,
// because the sender is still free to vote for another node.
func (r *Raft) handlePreVoteReply(m Message, reply RequestVoteReply) {
	if r.role != PreCandidate || m.Term != r.currentTerm {
		return
	}

	if reply.Granted {
		r.votes[m.From] = true
		r.countVotes()
	}
}

// isDisruptive reports whether a message asks for a vote or a pre-vote, without Force, although there's a live leader.
// Such a candidate was partitioned, or removed from the cluster, and its term mustn't depose the leader (§6, D§4.2.3).
// A leader is live if it's this node, or if this node has heard from it less than ElectionTicks ago.
func (r *Raft) isDisruptive(m Message) bool {
	if m.RequestVote == nil || m.RequestVote.Force {
		return false
	}

	heardRecently := r.electionElapsed < r.options.ElectionTicks // always true on the leader
	return r.leader != None && heardRecently
}
