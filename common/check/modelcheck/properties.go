package modelcheck

import (
	"fmt"
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A commit is an entry that some node has applied, and the term of that node then.
type commit struct {
	trace.Position
	config *core.Config
	in     uint64
}

// histories are all lists of committed entries. Their number 0 is the empty one.
type histories struct {
	all    [][]commit
	number map[uint64]int32 // by the number before and the new entry
}

func newHistories() histories { return histories{make([][]commit, 1), map[uint64]int32{}} }

// commit adds the entries that a node has applied. It returns what that violates, if anything.
func (h *histories) commit(history int32, by *local, applied []core.Entry) (int32, string) {
	for _, e := range applied {
		c := commit{trace.Position{Index: e.Index, Term: e.Term}, e.Config, by.state.Term}
		all := h.all[history]
		if n := len(all); n > 0 && all[n-1].Index >= c.Index {
			if old := all[c.Index-all[0].Index]; old.Position != c.Position {
				return history, fmt.Sprintf("State Machine Safety (§5.4.3): %s applies %v, but %v was committed.", by.id, c.Position, old.Position)
			}
			continue
		}
		key := mix(mix(mix(uint64(history), c.Index), c.Term), c.in)
		next, known := h.number[key]
		if !known {
			next = int32(len(h.all))
			h.all, h.number[key] = append(h.all, append(slices.Clip(all), c)), next
		}
		history = next
	}
	return history, ""
}

// reached says whether a history has the goal.
func (h *histories) reached(history int32, g Goal) bool {
	terms, term, voters := 0, uint64(0), g.Voters == nil
	for _, c := range h.all[history] {
		if c.in > term {
			terms, term = terms+1, c.in
		}
		voters = voters || c.config != nil && c.config.Next == nil && slices.Equal(c.config.Voters, g.Voters)
	}
	return terms >= g.Terms && voters
}

// check returns what a state violates, if anything, after something has happened on one node.
func (x *explorer) check(s *state, node int) string {
	n := x.locals[s.nodes[node]]
	for i, number := range s.nodes[:x.Nodes] {
		other := x.locals[number]
		if i == node {
			continue
		}
		if n.state.Role == "leader" && other.state.Role == "leader" && n.state.Term == other.state.Term {
			return fmt.Sprintf("Election Safety (§5.2): %s and %s are both leaders of term %d.", other.id, n.id, n.state.Term)
		}
		if at := mismatch(n, other); at != (trace.Position{}) {
			return fmt.Sprintf("Log Matching (§5.3): %s and %s both have %v, but not the same entries before it.", other.id, n.id, at)
		}
	}
	if n.state.Role == "leader" {
		for _, c := range x.histories.all[s.committed] {
			if c.in < n.state.Term && !n.has(c.Position) {
				return fmt.Sprintf("Leader Completeness (§5.4): %s leads term %d but lacks %v, which was committed in term %d.", n.id, n.state.Term, c.Position, c.in)
			}
		}
	}
	return ""
}

// has says whether the log has an entry, perhaps in a snapshot.
func (l *local) has(p trace.Position) bool {
	base := l.base()
	return p.Index <= base || p.Index <= l.state.LastIndex && l.log[p.Index-base-1].Term == p.Term
}

// mismatch returns a position that both logs have, if they differ before it.
func mismatch(a, b *local) (same trace.Position) {
	for index := min(a.state.LastIndex, b.state.LastIndex); index > max(a.base(), b.base()); index-- {
		e, f := a.log[index-a.base()-1], b.log[index-b.base()-1]
		switch {
		case e.Term == f.Term:
			same = trace.Position{Index: index, Term: e.Term}
		case same != trace.Position{}:
			return same
		}
	}
	return trace.Position{}
}
