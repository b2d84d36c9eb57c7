package lab

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"raftworkbook/common/lab/wire"
	"raftworkbook/common/lab/wording"
)

// maxLog is the most entries that a node lists in one response.
const maxLog = 1000

// refusers returns the followers that know of a committed entry which their leader lacks. That takes an operator who
// has chosen the wrong leader. They don't let it replace the entry, and don't tell it so: only the lab sees both logs.
func (l *Lab) refusers(ctx context.Context, leader row, rows []row) (refusers []row) {
	if !l.byHand() || !leader.leads() {
		return nil
	}

	for _, r := range rows {
		index := r.CommitIndex.Value
		if r.Term.Value != leader.Term.Value || index <= leader.CommitIndex.Value {
			continue
		}

		term, known := l.termAt(ctx, r, index)
		fromLeader := term == leader.Term.Value // it has committed the entry since it reported its status
		if !known || fromLeader {
			continue
		}
		if other, known := l.termAt(ctx, leader, index); known && other != term {
			refusers = append(refusers, r)
		}
	}
	return refusers
}

// termAt returns the term of a node's entry, or 0 if its log ends before index.
func (l *Lab) termAt(ctx context.Context, r row, index uint64) (term uint64, known bool) {
	if r.LastIndex.Value < index {
		return 0, true
	}

	count := r.LastIndex.Value - index + 1
	resp, _ := l.admin(ctx, r.node, wire.Request{Op: "log", Limit: int(min(count, maxLog))})
	text, known := wording.Row{Log: resp.Log}.Terms()[int(index)]
	return uint64(wording.Number(text)), known
}

// explainTimeout replaces a leader's timeout with its real cause, if that's a stall. Otherwise it returns err.
func (l *Lab) explainTimeout(ctx context.Context, leader *node, r wire.Request, err error) error {
	if !hasCode(err, "timeout") {
		return err
	}
	cause, advice := l.stall(ctx, leader)
	if cause == "" {
		return err
	}

	if r.Op != "register" { // it's the write after it that matters, and that isn't sent
		cause += "; the write may or may not be applied"
	}
	return &wire.Error{Code: "timeout", Message: cause + "; " + advice}
}

// stallNote is what the lab adds to an error of the stage's own client, which can't know of a stall.
func (l *Lab) stallNote(ctx context.Context) string {
	if !l.byHand() {
		return ""
	}
	cause, advice := l.stall(ctx, l.leader(ctx))
	if cause == "" {
		return ""
	}
	return fmt.Sprintf(" (%s; %s)", cause, advice)
}

// stall says that so many followers refuse that a leader can't commit, and how to get out. Both are empty otherwise.
func (l *Lab) stall(ctx context.Context, leader *node) (cause, advice string) {
	if !l.byHand() {
		return "", ""
	}

	s := l.survey(ctx)
	refusers := s.refusers[leader]
	if len(refusers) == 0 || len(s.rows)-len(refusers) >= s.quorum(refusers[0]) {
		return "", ""
	}

	var names []string
	for _, r := range refusers {
		names = append(names, r.node.ID)
	}
	verb := "refuse"
	if len(names) == 1 {
		verb = "refuses"
	}

	cause = fmt.Sprintf("%s %s to follow %s, because it lacks a committed entry",
		strings.Join(names, " "), verb, leader.ID)
	return cause, l.wayOut(ctx, leader, s.rows, s.quorum(refusers[0]))
}

// wayOut says how to replace a leader that lacks a committed entry. Only logs without that leader's entries tell what
// may be committed, and together with the leader they must be a majority. A node that restarts doesn't know what's
// committed and would obey, so the leader has to go first.
func (l *Lab) wayOut(ctx context.Context, leader *node, rows []row, quorum int) string {
	var term uint64
	for _, r := range rows {
		if r.node == leader {
			term = r.Term.Value
		}
	}

	untouched := slices.DeleteFunc(slices.Clone(rows), func(r row) bool {
		last, _ := l.termAt(ctx, r, r.LastIndex.Value)
		return last >= term
	})
	if len(untouched) == 0 || len(untouched)+1 < quorum {
		return fmt.Sprintf("kill %s, restart the dead nodes, and compare the logs", leader.ID)
	}
	return "choose a leader that has the entry: lead " + l.mostUpToDate(ctx, untouched).node.ID
}

// mostUpToDate returns the node whose log ends in the highest term, and of those the first with the longest (§5.4.1).
func (l *Lab) mostUpToDate(ctx context.Context, rows []row) row {
	ends := map[*node][]uint64{}
	for _, r := range rows {
		index := r.LastIndex.Value
		term, _ := l.termAt(ctx, r, index)
		ends[r.node] = []uint64{term, index}
	}
	return slices.MaxFunc(rows, func(a, b row) int { return slices.Compare(ends[a.node], ends[b.node]) })
}
