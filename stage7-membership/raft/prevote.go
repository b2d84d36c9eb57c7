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

// handlePreVote replies whether this node would vote for the sender in the next term. It hasn't voted in that term, so
// votedFor doesn't matter. Unlike handleRequestVote, it records nothing and leaves the election timer alone.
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

// handlePreVoteReply counts a pre-vote. Only a pre-candidate may, because the sender is still free to vote for another
// node.
func (r *Raft) handlePreVoteReply(m Message, reply RequestVoteReply) {
	if r.role != PreCandidate || m.Term != r.currentTerm {
		return
	}

	if reply.Granted {
		r.votes[m.From] = true
		r.countVotes()
	}
}

// isDisruptive reports whether a message asks for a vote although there's a live leader. Such a candidate was
// partitioned, or removed from the cluster, and its term mustn't depose the leader (D§4.2.3).
func (r *Raft) isDisruptive(m Message) bool {
	if m.RequestVote == nil || m.RequestVote.Force {
		return false
	}
	return r.hasLiveLeader()
}

// hasLiveLeader reports whether this node is the leader, or has heard from one within the minimum election timeout.
func (r *Raft) hasLiveLeader() bool {
	return r.leader != None && r.electionElapsed < r.options.ElectionTicks
}
