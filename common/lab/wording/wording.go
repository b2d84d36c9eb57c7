// Package wording writes the answers to commands that the lab and the simulator have in common: tables, faults, the
// nodes' decisions, and single sentences. So a simulated cluster reads like a real one.
package wording

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/node/trace"
)

// The states of a node's process.
const (
	Running = "running"
	Paused  = "paused"
	Dead    = "dead"
)

// Afresh answers a reset.
func Afresh(nodes []string) string { return "started " + strings.Join(nodes, " ") + " afresh" }

// Leads says that a node has won.
func Leads(node string, term int) string { return fmt.Sprintf("%s leads term %d", node, term) }

// Lost says that a node is past its candidacy in a term.
func Lost(node string, term int) string {
	return fmt.Sprintf("%s lost the election of term %d", node, term)
}

// NoMajority says that a node is still a candidate. votes is empty if they're unknown.
func NoMajority(node string, term int, votes []string) string {
	text := fmt.Sprintf("%s has no majority in term %d", node, term)
	if len(votes) == 0 {
		return text
	}
	return text + ": only " + OneLine(trace.Names(strings.Join(votes, " "))) + " voted for it"
}

// ElectionIsOver reports whether the node with this status has won, or is past its candidacy in a term.
func ElectionIsOver(status map[string]any, term int) bool {
	if status["role"] == "leader" {
		return true
	}
	if current := Number(status["term"]); current != term {
		return current > term
	}
	return status["role"] != "candidate"
}

// NewLeader follows the answer to a write that another node has taken than the user expects.
func NewLeader(node string) string { return fmt.Sprintf(" (%s is the leader now)", node) }

// HasSnapshot answers the command snapshot.
func HasSnapshot(node string, index int) string {
	return fmt.Sprintf("%s has a snapshot up to index %d", node, index)
}

// Compacted is the first line of a log that begins with a snapshot.
func Compacted(index int) string { return fmt.Sprintf("snapshot up to index %d", index) }

// NewMembers follows the report of a membership change.
func NewMembers(nodes []string) string { return "; the members are " + strings.Join(nodes, " ") }

// ChangeGoesOn is the message of a membership change that has timed out.
const ChangeGoesOn = "the change isn't complete yet, and may still succeed; members shows it"

// NotMember is the error of a command that needs a member.
func NotMember(node string) error { return fmt.Errorf("%s isn't a member; members lists them", node) }

// NotName is the error for a new node's name that isn't among the first count.
func NotName(name string, count int) error {
	return fmt.Errorf("%s can't be the name of a node; use n1 to n%d", grammar.Quote(grammar.Shorten(name)), count)
}

// NothingToDo is the error of a command whose nodes are in none of the states that it needs.
func NothingToDo(states []string) error {
	return fmt.Errorf("nothing to do, because this needs a node that is %s; status shows all nodes",
		strings.Join(states, " or "))
}

// WithReason adds to an error that too few of the members run for a write, if that's so.
func WithReason(answer string, running, members int) string {
	quorum := members/2 + 1
	if running >= quorum {
		return answer
	}
	return fmt.Sprintf("%s (only %d of %d nodes run, and writes need %d; restart some)",
		answer, running, members, quorum)
}

// Lines is an answer with a line for each item.
func Lines(lines []string) string {
	if len(lines) == 0 {
		return "nothing"
	}
	return Printable(strings.Join(lines, "\n"))
}

// Number is a number in a status; 0 if there is none.
func Number(v any) int {
	n, _ := strconv.Atoi(fmt.Sprint(v))
	return n
}

// Printable escapes characters that could change the terminal or hide text, but not tabs and newlines.
func Printable(s string) string {
	var b strings.Builder
	for _, r := range s {
		isLayout := r == '\n' || r == '\t'
		if isLayout || unicode.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

// OneLine makes a single line of text that came from outside.
func OneLine(s string) string { return strings.Join(strings.Fields(Printable(s)), " ") }
