package raft

// An inspection is what the lab's page shows of a node, besides its status and its log.
type inspection struct {
	Voters   []string            `json:"voters"`
	Progress []inspectedProgress `json:"progress"`
}

type inspectedProgress struct {
	Node       string `json:"node"`
	NextIndex  Index  `json:"next_index"`
	MatchIndex Index  `json:"match_index"`
}

// Inspect returns the node's inner state for traces, which encode it as JSON. Nothing else should depend on it.
func (r *Raft) Inspect() any {
	i := inspection{
		Voters: r.config.nodes,
	}

	for _, id := range r.config.nodes {
		if p := r.progress[id]; p != nil {
			i.Progress = append(i.Progress, p.inspect(id))
		}
	}
	return i
}

func (p *progress) inspect(id string) inspectedProgress {
	i := inspectedProgress{Node: id, NextIndex: p.nextIndex, MatchIndex: p.matchIndex}
	return i
}
