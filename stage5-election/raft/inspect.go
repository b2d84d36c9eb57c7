package raft

// An inspection is what the lab's page shows of a node, besides its status and its log.
type inspection struct {
	Voters   []string            `json:"voters"`
	Progress []inspectedProgress `json:"progress"`

	VotedFor string   `json:"voted_for"`
	Votes    []string `json:"votes"`
}

type inspectedProgress struct {
	Node       string `json:"node"`
	NextIndex  Index  `json:"next_index"`
	MatchIndex Index  `json:"match_index"`
	AckedRound uint64 `json:"acked_round"`
}

// Inspect returns the node's inner state for traces, which encode it as JSON. Nothing else should depend on it.
func (r *Raft) Inspect() any {
	i := inspection{
		Voters: r.config.nodes,

		VotedFor: r.votedFor,
	}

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

func (p *progress) inspect(id string) inspectedProgress {
	i := inspectedProgress{Node: id, NextIndex: p.nextIndex, MatchIndex: p.matchIndex}
	i.AckedRound = p.ackedRound
	return i
}

// ElectionTimer returns the election timer in milliseconds, for traces. The leader has none.
func (r *Raft) ElectionTimer() (elapsed, timeout int) {
	if r.role == Leader {
		return 0, 0
	}
	return r.electionElapsed * tickMillis, r.electionTimeout * tickMillis
}
