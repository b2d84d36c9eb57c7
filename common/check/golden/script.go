package golden

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/rule"
	"raftworkbook/common/check/sim"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/recording"
)

// A script runs commands against a cluster and writes the trace. Messages stay in flight until the script delivers
// them. A command that can't run fails the test, and so does a violation of a property, unless the script has declared
// it.
type script struct {
	t        testing.TB
	played   string          // the script lines played so far
	line     string          // the current command
	declared []core.Property // the properties that the script violates on purpose

	algorithm core.Algorithm
	options   core.Options
	cluster   *sim.Manual
	nodes     []*node

	inFlight []core.Message  // oldest first
	held     []core.Message  // held back by the "delay" and "duplicate" commands
	cut      map[string]bool // the set of links that are cut

	shown []string // the nodes whose events are written, or "all"
	out   strings.Builder

	title   string            // the figure's title
	figure  []recording.Event // the events of all nodes, even nodes not listed in shown
	caption []string          // the words of the comments since the last command
	story   story
}

func newScript(t testing.TB, a core.Algorithm) *script {
	s := &script{
		t:         t,
		algorithm: a,
		options: core.Options{
			HeartbeatTicks: 1,
			MaxBatch:       1 << 20,
			MaxInflight:    8,
			ElectionTicks:  10,
			Random:         func(int) int { return 0 },
		},
		cut:   map[string]bool{},
		shown: []string{"all"},
	}
	s.reset(nil)
	return s
}

// run executes one line of the script.
func (s *script) run(line string) {
	if title, isTitle := strings.CutPrefix(line, "## "); isTitle {
		s.title = strings.TrimSpace(title)
		return
	}
	s.played += strings.TrimSpace(line) + "\n"

	words := strings.Fields(line)
	if len(words) == 0 || strings.HasPrefix(words[0], "#") {
		s.comment(line)
		return
	}
	s.endCaption()
	s.story.hasSteps = true
	s.line = strings.Join(words, " ")

	c, ok := commands[words[0]]
	if !ok {
		s.fail("unknown command; the commands are %s", strings.Join(slices.Sorted(maps.Keys(commands)), ", "))
	}
	args := words[1:]
	if len(args) < c.min || len(args) > c.max {
		s.fail("%s takes %s", words[0], c.usage)
	}
	c.run(s, args)

	for _, v := range s.cluster.Violations() {
		if !slices.Contains(s.declared, v.Property) {
			rule.Fatal(s.t, rule.Failure{
				Rule:  fmt.Sprintf("%s is violated: %s", v.Property, v.Text),
				Given: s.scene(),
			})
		}
	}
}

func (s *script) declare(words []string) {
	s.declared = append(s.declared, core.Property(strings.Join(words, " ")))
}

// end finishes the story and checks that every declared violation has occurred.
func (s *script) end() {
	s.story.rule = cmp.Or(s.story.rule, s.title, "the nodes do what the script expects")
	s.story.endSteps(s.grid())
	for _, p := range s.declared {
		violated := slices.ContainsFunc(s.cluster.Violations(), func(v sim.Violation) bool { return v.Property == p })
		if !violated {
			s.t.Fatalf("violates %s: the script never violates this property", p)
		}
	}
}

// fail ends the test with an error about the current command.
func (s *script) fail(format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("%s: %s", s.line, fmt.Sprintf(format, args...))
}

// number parses an argument as a non-negative integer.
func (s *script) number(arg string) int {
	n, err := strconv.Atoi(arg)
	if err != nil || n < 0 {
		s.fail("%s isn't a non-negative integer", arg)
	}
	return n
}

// optionalNumber parses the first argument, or returns the given default if there are no arguments.
func (s *script) optionalNumber(args []string, otherwise int) int {
	if len(args) == 0 {
		return otherwise
	}
	return s.number(args[0])
}

func (s *script) show(args []string) { s.shown = args }

// Record adds an event to the figure, and also to the trace if its node is being shown.
func (s *script) Record(e trace.Event) {
	s.draw(e)
	if s.shown[0] == "all" || slices.Contains(s.shown, e.Node) {
		s.out.WriteString(e.String())
		s.story.note(e)
	}
}
