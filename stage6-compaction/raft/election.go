package raft

// RequestVote holds the arguments of the RequestVote RPC (Figure 2).
type RequestVote struct {
	// LastLogIndex and LastLogTerm are the position of the candidate's last entry.
	LastLogIndex Index `json:"last_index"`
	LastLogTerm  Term  `json:"last_term"`
}

// RequestVoteReply is the reply to RequestVote. The voter's term is in Message.Term.
type RequestVoteReply struct {
	Granted bool `json:"granted"`
}

// tickElection starts an election when the timer runs out (Figure 2, followers, rule 2; candidates, rule 4). Until
// then, a candidate asks again at the interval of heartbeats, because requests and replies can get lost (§5.5).
func (r *Raft) tickElection() {
	r.electionElapsed++
	if r.electionElapsed >= r.electionTimeout {
		r.because("§5.2: no message from a leader for %d ms", r.electionElapsed*tickMillis)
		r.Campaign()
		return
	}

	retryDue := r.electionElapsed%r.options.HeartbeatTicks == 0
	if r.role == Candidate && retryDue {
		r.requestVotes()
	}
}

// Campaign starts an election in a new term at once. An operator may call it at any time. The node may lose.
// Campaign has no effect on the leader.
func (r *Raft) Campaign() {
	if r.role == Leader {
		return
	}

	r.becomeCandidate()
}

// requestVotes asks every node that hasn't granted its vote. It also counts the votes, because in a cluster of one
// node, the candidate's own vote is a majority.
func (r *Raft) requestVotes() {
	for _, id := range r.config.nodes {
		if r.votes[id] {
			continue
		}

		request := RequestVote{
			LastLogIndex: r.log.lastIndex(),
			LastLogTerm:  r.log.lastTerm(),
		}
		r.send(id, Message{RequestVote: &request})
	}

	r.countVotes()
}

// handleRequestVote implements the receiver's rules in the RequestVote box of Figure 2.
//
// A candidate that asks again gets the same vote again, but only the first grant restarts the election timer. Otherwise
// a candidate that hears no replies would keep its voters from ever starting an election.
func (r *Raft) handleRequestVote(m Message, v RequestVote) {
	granted := false
	switch {
	// 1. Reject a candidate from an older term (§5.1).
	case m.Term < r.currentTerm:
		r.because("1. (§5.1) term %d is older than %d", m.Term, r.currentTerm)

	// 2. Reject it if this node has voted for another one (§5.2), or if the candidate's log is
	// less up-to-date (§5.4.1).
	case r.votedFor != None && r.votedFor != m.From:
		r.because("2. (§5.2) voted for %s in term %d", r.votedFor, r.currentTerm)
	case !r.log.upToDate(v.LastLogIndex, v.LastLogTerm):
		r.because("2. (§5.4.1) a log that ends at %d@%d is less up-to-date", v.LastLogIndex, v.LastLogTerm)

	default:
		granted = true
		if r.votedFor == None {
			r.votedFor = m.From
			r.resetElectionTimer()
		}
	}

	r.send(m.From, Message{RequestVoteReply: &RequestVoteReply{Granted: granted}})
}

// handleRequestVoteReply counts a vote, if it's for the running election (§5.2). Replies can arrive late or twice.
func (r *Raft) handleRequestVoteReply(m Message, reply RequestVoteReply) {
	if r.role != Candidate || m.Term != r.currentTerm {
		return
	}

	if reply.Granted {
		r.votes[m.From] = true
		r.countVotes()
	}
}

// countVotes makes this candidate the leader once a majority has voted for it (Figure 2, candidates, rule 2).
func (r *Raft) countVotes() {
	won := r.config.hasQuorum(func(id string) bool { return r.votes[id] })
	if !won {
		return
	}

	r.because("§5.2: a majority votes for %s", r.options.ID)
	r.becomeLeader()
}

// resetElectionTimer restarts the election timer. Each timeout is random, so that two nodes rarely start an election at
// the same time and split the vote (§5.2).
func (r *Raft) resetElectionTimer() {
	r.electionElapsed = 0
	r.electionTimeout = r.options.ElectionTicks + r.options.Random(r.options.ElectionTicks)
}

// tickQuorum calls checkQuorum once per election timeout. It uses the election timer, which a leader doesn't need.
func (r *Raft) tickQuorum() {
	r.electionElapsed++
	if r.electionElapsed >= r.options.ElectionTicks {
		r.checkQuorum()
	}
}

// checkQuorum makes a leader step down if no majority has acknowledged a new round since the last check (D§6.2). Its
// clients would wait in vain, and another node may lead by now. A late reply counts too, so that a leader survives
// links that become slower than the election timeout.
func (r *Raft) checkQuorum() {
	acked := r.AckedRound()
	if acked <= r.checkedRound {
		r.because("D§6.2: no reply from a majority for %d ms", r.options.ElectionTicks*tickMillis)
		r.becomeFollower(r.currentTerm, None)
		return
	}

	r.checkedRound = acked
	r.electionElapsed = 0
}
