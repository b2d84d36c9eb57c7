package raft

// An Inspection is the inner state that the lab shows in the browser, besides a node's status and log.
type Inspection struct {
	Voters   []string
	Progress []Progress
}

// Progress is what the leader knows about one node.
type Progress struct {
	Node                  string
	NextIndex, MatchIndex Index
}

// Inspect returns the node's inner state, for traces.
func (r *Raft) Inspect() Inspection {
	i := Inspection{Voters: r.config.nodes}
	for _, id := range r.config.nodes {
		if p := r.progress[id]; p != nil {
			i.Progress = append(i.Progress, p.inspect(id))
		}
	}
	return i
}

func (p *progress) inspect(id string) Progress {
	return Progress{Node: id, NextIndex: p.nextIndex, MatchIndex: p.matchIndex}
}
