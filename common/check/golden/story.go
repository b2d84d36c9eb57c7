package golden

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/trace"
)

// A story is a script in short. Each comment is followed by one event, and by all logs after the comment's commands.
type story struct {
	rule string   // empty unless the script tells its story
	rows []string // for [rule.Say]
	grid []string // the last one in rows

	hasSteps bool         // whether a command has run since the last comment
	event    *trace.Event // since the last comment; nil if there was none
}

func (s *script) setRule(words []string) { s.story.rule = strings.Join(words, " ") }

// tell makes t tell the story, if the script has a rule.
func (s *story) tell(t testing.TB) {
	if s.rule == "" {
		return
	}

	must := rule.Tell(t, s.rule)
	for _, row := range s.rows {
		rule.Say(must, "%s", row)
	}
}

// note picks the event for the last comment: the first that cites one of a receiver's rules, or else the first.
func (s *story) note(e trace.Event) {
	if e.Minor {
		return
	}
	if s.event == nil || citesRule(e) && !citesRule(*s.event) {
		s.event = &e
	}
}

func citesRule(e trace.Event) bool {
	return slices.ContainsFunc(e.Because, func(r trace.Reason) bool { return r.Rule != "" })
}

// endSteps adds what the commands since the last comment have led to.
func (s *story) endSteps(grid []string) {
	if !s.hasSteps {
		return
	}

	if s.event != nil {
		input, _, _ := strings.Cut(s.event.String(), "\n")
		s.rows = append(s.rows, "    "+strings.Join(strings.Fields(input), " "))
		for _, reason := range s.event.Because {
			s.rows = append(s.rows, "       "+reason.String())
		}
	}
	if slices.Equal(grid, s.grid) {
		s.rows = append(s.rows, "    (all logs and roles stay as they are)")
	} else {
		s.rows = append(s.rows, grid...)
	}
	s.rows = append(s.rows, "")

	s.grid = grid
	s.hasSteps = false
	s.event = nil
}

// grid returns a row for each node, with a column for each index. A cell has the entry's term, or S if the entry is in
// the node's snapshot.
func (s *script) grid() []string {
	var last uint64
	for _, n := range s.nodes {
		if n.isUp() {
			last = max(last, n.Core().State().LastIndex)
		}
	}

	header := "    index"
	for index := range last {
		header += fmt.Sprint("\t", index+1)
	}

	var rows []string
	if last > 0 {
		rows = append(rows, header+"\t")
	}
	for _, n := range s.nodes {
		cells := make([]string, last)
		remark := n.fill(cells)
		rows = append(rows, strings.Join(slices.Concat([]string{"    " + n.ID()}, cells, []string{remark}), "\t"))
	}
	return rows
}

// fill writes the node's log into the cells of its row, and returns the remark for the row's end.
func (n *node) fill(cells []string) (remark string) {
	if !n.isUp() {
		return " down"
	}

	state := n.Core().State()
	for i := range state.LastIndex {
		cells[i] = "S"
	}
	for _, e := range n.Core().Log() {
		cells[e.Index-1] = strconv.FormatUint(e.Term, 10)
	}

	remark = fmt.Sprintf(" %s in term %d, commit index %d", state.Role, state.Term, state.CommitIndex)
	if slices.Contains(cells, "S") {
		remark += ", S is in its snapshot"
	}
	if changer, ok := n.Core().(core.Changer); ok && len(n.peers) == 0 { // its members are in its log
		if config, _ := changer.Configs(); config.String() != "" {
			remark += ", voters " + config.String()
		}
	}
	return remark
}
