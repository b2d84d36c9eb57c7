package golden

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/trace"
)

// A story summarizes a script. Each comment is followed by at most one event, and by the nodes' logs after the
// commands under that comment.
type story struct {
	rule      string   // the last line: the text of the "rule" command, or else the script's title
	rows      []string // the rows to pass to [rule.Say]
	grid      []string // the grid of logs most recently added to rows
	unmatched []string // the highlights that matched no event

	highlight string       // the text of the "highlight" command under the last comment, or ""
	hasSteps  bool         // whether a command has run since the last comment
	event     *trace.Event // the event chosen for the last comment, or nil
}

func (s *script) setRule(words []string) { s.story.rule = strings.Join(words, " ") }

// noEvent is the highlight for a comment that no event illustrates.
const noEvent = "nothing"

func (s *script) setHighlight(words []string) {
	if s.story.highlight != "" {
		s.fail("there can be only one highlight under each comment")
	}
	s.story.highlight = strings.Join(words, " ")
	s.story.event = nil
}

// highlights reports whether a piece of the trace contains the current highlight, ignoring padding.
func (s *story) highlights(text string) bool {
	return s.highlight != "" && s.highlight != noEvent && strings.Contains(withoutPadding(text), s.highlight)
}

// tell adds the story to the test's output.
func (s *story) tell(t testing.TB) {
	must := rule.Tell(t, s.rule)
	for _, row := range s.rows {
		rule.Say(must, "%s", row)
	}
}

// note considers e as the event to show for the last comment. It keeps the first event that matches the highlight.
// Without a highlight it has to guess, so it keeps the first event that cites a rule, or the first event if none does.
func (s *story) note(e trace.Event) {
	better := s.event == nil || citesRule(e) && !citesRule(*s.event)
	if s.highlight != "" {
		better = s.event == nil && s.highlights(e.String())
	}
	if better && !e.Minor {
		s.event = &e
	}
}

func citesRule(e trace.Event) bool {
	return slices.ContainsFunc(e.Because, func(r trace.Reason) bool { return r.Rule != "" })
}

// savedVote matches the line in which a node saves its vote. A story includes it, because the grid shows no votes.
var savedVote = regexp.MustCompile(`^ +persist .*vote for`)

// endSteps adds the outcome of the commands since the last comment to the story.
func (s *story) endSteps(grid []string) {
	if !s.hasSteps {
		return
	}

	if s.event != nil {
		for i, line := range strings.Split(s.event.String(), "\n") {
			if i == 0 || reasons.MatchString(line+"\n") || savedVote.MatchString(line) || s.highlights(line) {
				s.rows = append(s.rows, "    "+line)
			}
		}
	} else if s.highlight != "" && s.highlight != noEvent {
		s.unmatched = append(s.unmatched, s.highlight)
	}
	if slices.Equal(grid, s.grid) {
		s.rows = append(s.rows, "    (all logs and roles stay as they are)")
	} else {
		s.rows = append(s.rows, grid...)
	}
	s.rows = append(s.rows, "")

	s.grid = grid
	s.highlight = ""
	s.hasSteps = false
	s.event = nil
}

// grid returns a row for each node, with a column for each index, and a remark at the end.
func (s *script) grid() []string {
	width := 0
	for _, n := range s.nodes {
		width = max(width, len(n.cells()))
	}

	var rows []string
	if width > 0 {
		header := "    index\t"
		for i := range width {
			header += fmt.Sprint(i+1, "\t")
		}
		rows = append(rows, header)
	}
	for _, n := range s.nodes {
		cells := make([]string, width)
		copy(cells, n.cells())
		row := slices.Concat([]string{"    " + n.ID()}, cells, []string{" " + n.remark()})
		rows = append(rows, strings.Join(row, "\t"))
	}
	return rows
}

// inSnapshot marks a compacted entry in the grid.
const inSnapshot = "S"

// cells returns the node's cells in the grid: the term of each entry, or inSnapshot if it has been compacted.
func (n *node) cells() []string {
	if !n.isUp() {
		return nil
	}

	log := n.Core().Log()
	compacted := int(n.Core().State().LastIndex) - len(log)
	cells := slices.Repeat([]string{inSnapshot}, max(compacted, 0))
	for _, e := range log {
		cells = append(cells, fmt.Sprint(e.Term))
	}
	return cells
}

func (n *node) remark() string {
	if !n.isUp() {
		return "down"
	}

	state := n.Core().State()
	remark := fmt.Sprintf("%s in term %d, commit index %d", state.Role, state.Term, state.CommitIndex)
	if slices.Contains(n.cells(), inSnapshot) {
		remark += ", " + inSnapshot + " is in its snapshot"
	}

	changer, canChange := n.Core().(core.Changer)
	if canChange && len(n.peers) == 0 { // the node wasn't started with a fixed list of members
		if config, _ := changer.Configs(); len(config.Voters) > 0 {
			remark += ", " + config.String()
		}
	}
	return remark
}
