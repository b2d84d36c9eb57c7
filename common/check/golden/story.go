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

// A story is a script in short. Each comment is followed by the last decision of a shown node, and by all logs after
// the comment's commands.
type story struct {
	rule     string   // empty unless the script tells its story
	rows     []string // for [rule.Say]
	decision []string // since the last comment
	hasSteps bool     // whether a command has run since the last comment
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

// note keeps what a node was given and why it acted as it did, if it has said why.
func (s *story) note(e trace.Event) {
	if len(e.Because) == 0 || e.Minor {
		return
	}

	input, _, _ := strings.Cut(e.String(), "\n")
	s.decision = []string{"    " + strings.Join(strings.Fields(input), " ")}
	for _, reason := range e.Because {
		s.decision = append(s.decision, "       "+reason.String())
	}
}

// endSteps adds what the commands since the last comment have led to.
func (s *script) endSteps() {
	if !s.story.hasSteps {
		return
	}

	s.story.rows = slices.Concat(s.story.rows, s.story.decision, s.grid(), []string{""})
	s.story.decision = nil
	s.story.hasSteps = false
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
	rows := []string{header + "\t"}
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
	if changer, ok := n.Core().(core.Changer); ok {
		if config, _ := changer.Configs(); config.String() != "" {
			remark += ", voters " + config.String()
		}
	}
	return remark
}
