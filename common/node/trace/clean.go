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
	return Event{
		Time:    name(e.Time),
		Node:    node(e.Node),
		Inputs:  e.cleanInputs(node),
		Before:  e.Before.clean(node),
		After:   e.After.clean(node),
		Because: e.cleanReasons(),
		Persist: line(e.Persist),
		Send:    e.cleanMessages(node),
		Commit:  line(e.Commit),
		Log:     line(tail(e.Log)),
	}
}

func (e Event) cleanInputs(node func(string) string) []Input {
	kept, more := first(e.Inputs)

	var inputs []Input
	for _, in := range kept {
		inputs = append(inputs, Input{Kind: name(in.Kind), From: node(in.From), Text: line(in.Text)})
	}
	if more != "" {
		inputs = append(inputs, Input{Kind: "...", Text: more})
	}
	return inputs
}

func (e Event) cleanMessages(node func(string) string) []Message {
	kept, more := first(e.Send)

	var messages []Message
	for _, m := range kept {
		messages = append(messages, Message{From: node(m.From), To: node(m.To), Text: line(m.Text), Fate: name(m.Fate)})
	}
	if more != "" {
		messages = append(messages, Message{From: node(e.Node), To: "...", Text: more})
	}
	return messages
}

func (e Event) cleanReasons() []string {
	var distinct []string
	for _, reason := range e.Because {
		reason = line(Names(reason))
		if !slices.Contains(distinct, reason) {
			distinct = append(distinct, reason)
		}
	}

	reasons, more := first(distinct)
	if more != "" {
		reasons = append(reasons, more)
	}
	return reasons
}

func (s State) clean(node func(string) string) State {
	s.Node = node(s.Node)
	s.Role = name(s.Role)
	s.Leader = node(s.Leader)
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

	end := log[len(log)-maxText+len("... "):]
	_, end, _ = strings.Cut(end, " ") // its first word may be cut
	return "... " + end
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

		length += utf8.RuneCountInString(printed)
		if length > limit {
			return b.String() + "..."
		}
		b.WriteString(printed)
		s = s[size:]
	}
	return b.String()
}
