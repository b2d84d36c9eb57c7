package golden

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/trace"
)

// expect implements the "expect" command, which checks one node's state, log or configuration, or that all logs match.
func (s *script) expect(args []string) {
	if args[0] == "same" {
		s.expectSameLogs()
		return
	}

	n := s.running(args[0])
	want := args[1:]
	if len(want) == 0 {
		s.fail("missing expectation; specify part of the node's state, its log, or its members")
	}

	switch want[0] {
	case "log":
		s.expectWords(n.ID()+"'s log", want[1:], n.terms())
	case "members", "joint:":
		config, _ := n.Core().(core.Changer).Configs()
		s.expectWords(n.ID()+"'s configuration", want, strings.Fields(config.String()))
	default:
		s.expectState(n, want)
	}
}

func (s *script) expectWords(what string, want, got []string) {
	if !slices.Equal(want, got) {
		s.unexpected("%s is %s; it must be %s", what, row(got), row(want))
	}
}

func row(words []string) string { return cmp.Or(strings.Join(words, " "), "empty") }

var comments = regexp.MustCompile(`(?m)(^#.*\n)+`)

// scene returns the context to show with a failure: the script's latest comment and the current command.
func (s *script) scene() string {
	if all := comments.FindAllString(s.played, -1); len(all) > 0 {
		return all[len(all)-1] + s.line
	}
	return s.line
}

// unexpected ends the test because one of the script's expectations wasn't met.
func (s *script) unexpected(format string, args ...any) {
	s.t.Helper()
	problem := fmt.Sprintf(format, args...)
	rule.Fatal(s.t, rule.Failure{Rule: "the nodes must do what the script expects", Given: s.scene(), Problem: problem})
}

// expectState checks that each word in want appears in the node's state, as formatted in a trace.
func (s *script) expectState(n *node, want []string) {
	line := trace.Event{Node: n.ID(), After: n.Core().State()}.String()
	state := strings.Fields(line)[2:] // skip the prefix, such as "n1 after"
	for _, word := range want {
		if !slices.Contains(state, word) {
			s.unexpected("%s's state is %q; it must include %q", n.ID(), row(state), word)
		}
	}
}

// terms returns the terms of the node's entries, preceded by "after INDEX" if the log has been compacted.
func (n *node) terms() []string {
	log := n.Core().Log()
	base := n.Core().State().LastIndex - uint64(len(log))

	var words []string
	if base > 0 {
		words = append(words, "after", strconv.FormatUint(base, 10))
	}
	for _, e := range log {
		words = append(words, strconv.FormatUint(e.Term, 10))
	}
	return words
}

// expectSameLogs checks that all running nodes have the same log.
func (s *script) expectSameLogs() {
	up := slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return !n.isUp() })
	if len(up) < 2 {
		s.fail("at least two nodes must be running")
	}

	first := up[0]
	for _, n := range up[1:] {
		if !sameLog(first, n) {
			s.unexpected("%s has %s, but %s has %s; their logs must be the same",
				first.ID(), core.Positions(first.Core().Log()), n.ID(), core.Positions(n.Core().Log()))
		}
	}
}

func sameLog(a, b *node) bool {
	if a.Core().State().LastIndex != b.Core().State().LastIndex {
		return false
	}

	// Compacted entries can't be compared directly, so compare the state machines that have applied them.
	appliedA, hashA := a.Applied()
	appliedB, hashB := b.Applied()
	if appliedA == appliedB && hashA != hashB {
		return false
	}

	logA := a.Core().Log()
	logB := b.Core().Log()
	for back := 1; back <= min(len(logA), len(logB)); back++ {
		if !reflect.DeepEqual(logA[len(logA)-back], logB[len(logB)-back]) {
			return false
		}
	}
	return true
}
