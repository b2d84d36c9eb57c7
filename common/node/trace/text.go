package trace

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// Widths of the first two columns.
const (
	nodeWidth  = 5
	labelWidth = 10
)

// String is the event as text. The first line starts with the node's name.
func (e Event) String() string {
	e = e.clean(name)
	t := text{node: e.Node, width: max(nodeWidth, utf8.RuneCountInString(e.Node)+1)}
	t.field("time", e.Time)
	for i, times := 0, 0; i < len(e.Inputs); i += times {
		for times = 1; i+times < len(e.Inputs) && e.Inputs[i+times] == e.Inputs[i]; {
			times++
		}
		in, repeated := e.Inputs[i], ""
		if times > 1 {
			repeated = fmt.Sprintf("(%d times)", times)
		}
		t.line(in.Kind, in.From, in.Text, repeated)
	}
	if e.Before == e.After {
		t.field("unchanged", e.After.words()...)
	} else {
		before, after := align(e.Before.words(), e.After.words())
		t.field("before", before...)
		t.field("after", after...)
	}
	for _, reason := range e.Because {
		t.field("because", reason)
	}
	t.field("persist", e.Persist)
	for _, m := range e.Send {
		t.field("send", m.To, m.Text, m.Fate)
	}
	t.field("commit", e.Commit)
	t.field("log", e.Log)
	return t.String()
}

// words are the fields of a state, all empty for the zero State.
func (s State) words() []string {
	if s == (State{}) {
		return make([]string, 6)
	}
	leader := ""
	if s.Leader != "" {
		leader = "leader=" + s.Leader
	}
	return []string{s.Role, fmt.Sprintf("t%d", s.Term), leader, "last=" + Position{s.LastIndex, s.LastTerm}.String(),
		fmt.Sprintf("commit=%d", s.CommitIndex), fmt.Sprintf("applied=%d", s.AppliedIndex)}
}

// align pads the words of two lines, so that they form columns.
func align(before, after []string) (above, below []string) {
	for i := range before {
		width := max(utf8.RuneCountInString(before[i]), utf8.RuneCountInString(after[i]))
		above, below = append(above, pad(before[i], width)), append(below, pad(after[i], width))
	}
	return above, below
}

// A text builds lines of columns. Only the first line names the node.
type text struct {
	strings.Builder
	node  string
	width int
}

// line adds a line, even if it has only a label.
func (t *text) line(label string, words ...string) {
	line := pad(t.node, t.width) + pad(label, labelWidth) + join(words)
	t.WriteString(strings.TrimRight(line, " ") + "\n")
	t.node = ""
}

// field adds a line unless all its words are empty.
func (t *text) field(label string, words ...string) {
	if strings.TrimSpace(join(words)) != "" {
		t.line(label, words...)
	}
}

// join puts spaces between words and skips the empty ones.
func join(words []string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(words), func(w string) bool { return w == "" }), " ")
}

func pad(s string, width int) string {
	return s + strings.Repeat(" ", max(0, width-utf8.RuneCountInString(s)))
}
