package raft

// An Inspection is the inner state that the lab shows in the browser, besides a node's status and log.
type Inspection struct {
	Config      Configuration
	ConfigIndex Index
	Progress    []Progress
	VotedFor    string
	Votes       []string

	Compacted, SnapshotIndex Index
	SnapshotReceived         int // bytes
}

// Progress is what the leader knows about one node.
type Progress struct {
	Node                  string
	NextIndex, MatchIndex Index
	AckedRound            uint64

	SnapshotOffset, SnapshotSize int // bytes
}

// Inspect returns the node's inner state, for traces.
func (r *Raft) Inspect() Inspection {
	i := Inspection{
		Config:      r.config.Configuration,
		ConfigIndex: r.config.index,
		VotedFor:    r.votedFor,

		Compacted:        r.log.base(),
		SnapshotIndex:    r.snapshot.LastIncludedIndex,
		SnapshotReceived: len(r.pendingSnapshot.Data),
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

func (p *progress) inspect(id string) Progress {
	i := Progress{Node: id, NextIndex: p.nextIndex, MatchIndex: p.matchIndex, AckedRound: p.ackedRound}
	if p.snapshot != nil {
		i.SnapshotOffset = p.snapshot.offset
		i.SnapshotSize = len(p.snapshot.snapshot.Data)
	}
	return i
}

// ElectionTimer returns the election timer in milliseconds, for traces. The leader has none.
func (r *Raft) ElectionTimer() (elapsed, timeout int) {
	if r.role == Leader {
		return 0, 0
	}
	return r.electionElapsed * tickMillis, r.electionTimeout * tickMillis
}
