package raft

// An Inspection holds the internal state that the lab's live view shows in addition to a node's status and log.
type Inspection struct {
	Config      Configuration
	ConfigIndex Index
	Progress    []Progress
	VotedFor    string
	Votes       []string

	Compacted, SnapshotIndex Index
	SnapshotReceived         int // in bytes
}

// Progress describes how far the leader has replicated its log to one node.
type Progress struct {
	Node                  string
	NextIndex, MatchIndex Index
	AckedRound            uint64

	SnapshotOffset, SnapshotSize int // in bytes
}

// Inspect returns the node's internal state, for use in traces.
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
		i.SnapshotSize = p.snapshot.size
	}
	return i
}

// ElectionTimer returns the election timer's elapsed time and timeout in milliseconds, for use in traces. Both are 0 on
// the leader.
func (r *Raft) ElectionTimer() (elapsed, timeout int) {
	if r.role == Leader {
		return 0, 0
	}
	return r.electionElapsed * tickMillis, r.electionTimeout * tickMillis
}
