package raft

// An Inspection is the inner state that the lab shows in the browser, besides a node's status and log.
type Inspection struct {
	Voters   []string
	Progress []Progress
	VotedFor string
	Votes    []string
}

// Progress is what the leader knows about one node.
type Progress struct {
	Node                  string
	NextIndex, MatchIndex Index
	AckedRound            uint64
}

// Inspect returns the node's inner state, for traces.
func (r *Raft) Inspect() Inspection {
	i := Inspection{Voters: r.config.nodes, VotedFor: r.votedFor}
	for _, id := range r.config.nodes {
		if p := r.progress[id]; p != nil {
			i.Progress = append(i.Progress, p.inspect(id))
		}
		if r.role != Follower && r.votes[id] {
			i.Votes = append(i.Votes, id)
		}
	}
	return i
}

func (p *progress) inspect(id string) Progress {
	return Progress{Node: id, NextIndex: p.nextIndex, MatchIndex: p.matchIndex, AckedRound: p.ackedRound}
}

// ElectionTimer returns the election timer in milliseconds, for traces. The leader has none.
func (r *Raft) ElectionTimer() (elapsed, timeout int) {
	if r.role == Leader {
		return 0, 0
	}
	return r.electionElapsed * tickMillis, r.electionTimeout * tickMillis
}
