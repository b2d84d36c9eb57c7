package trace

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Bounds on what an event shows.
const (
	maxName  = 32  // characters of a name
	maxText  = 160 // characters of any other text
	maxItems = 32  // items of a list
)

// clean returns a copy of the event that's safe to print: bounded, with unprintable characters escaped. Identical
// reasons appear once. node says how to show a node: by its id, or by its name.
func (e Event) clean(node func(string) string) Event {
	e.Time, e.Node = name(e.Time), node(e.Node)
	e.Before, e.After = e.Before.clean(node), e.After.clean(node)
	e.Persist, e.Commit, e.Log = line(e.Persist), line(e.Commit), line(tail(e.Log))

	inputs, more := first(e.Inputs)
	e.Inputs = nil
	for _, in := range inputs {
		e.Inputs = append(e.Inputs, Input{name(in.Kind), node(in.From), line(in.Text)})
	}
	if more != "" {
		e.Inputs = append(e.Inputs, Input{Kind: "...", Text: more})
	}

	send, more := first(e.Send)
	e.Send = nil
	for _, m := range send {
		e.Send = append(e.Send, Message{node(m.From), node(m.To), line(m.Text), name(m.Fate)})
	}
	if more != "" {
		e.Send = append(e.Send, Message{From: e.Node, To: "...", Text: more})
	}

	var because []string
	for _, reason := range e.Because {
		if reason = line(Names(reason)); !slices.Contains(because, reason) {
			because = append(because, reason)
		}
	}
	because, more = first(because)
	if e.Because = because; more != "" {
		e.Because = append(slices.Clip(because), more)
	}
	return e
}

func (s State) clean(node func(string) string) State {
	s.Node, s.Role, s.Leader = node(s.Node), name(s.Role), node(s.Leader)
	return s
}

// first returns the first maxItems of a list, and says how many more there are.
func first[T any](items []T) (kept []T, more string) {
	if len(items) <= maxItems {
		return items, ""
	}
	return items[:maxItems], fmt.Sprintf("and %d more", len(items)-maxItems)
}

func id(s string) string   { return name(s) + randomPart.FindString(s) }
func name(s string) string { return bounded(Names(s), maxName) }
func line(s string) string { return bounded(s, maxText) }

// tail shortens a long log to its last part, which is where changes happen.
func tail(log string) string {
	if len(log) <= maxText {
		return log
	}
	_, log, _ = strings.Cut(log[len(log)-maxText+len("... "):], " ")
	return "... " + log
}

// bounded escapes unprintable characters as Go strings do, and cuts s after limit characters.
func bounded(s string, limit int) string {
	var b strings.Builder
	length := 0
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		printed := s[:size]
		switch {
		case r == utf8.RuneError && size == 1:
			printed = fmt.Sprintf(`\x%02x`, s[0])
		case !strconv.IsPrint(r):
			printed = strings.Trim(strconv.QuoteRune(r), "'")
		}
		if length += utf8.RuneCountInString(printed); length > limit {
			return b.String() + "..."
		}
		b.WriteString(printed)
		s = s[size:]
	}
	return b.String()
}
