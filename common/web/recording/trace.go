package recording

import (
	"strconv"
	"strings"
	"time"

	"raftworkbook/common/node/trace"
)

// stepTime is how long a step of a trace without times takes on the page.
const stepTime = 500 * time.Millisecond

// FromTrace returns the recording of a trace, such as that of a simulator.
func FromTrace(title string, events []*trace.Event) *Recording {
	r := New(Cluster{Title: title, Contact: milliseconds(4 * stepTime)})
	sent := map[trace.Message][]time.Duration{} // when messages left that haven't arrived
	arrive := func(m trace.Message, now time.Duration, lost bool) {
		if left := sent[m]; len(left) > 0 {
			sent[m] = left[1:]
			r.addMessage(m, left[0], now, lost)
		}
	}
	seen := map[string]bool{}
	for _, e := range events { // a trace may begin when the nodes run already
		if !seen[e.Node] && e.Before.Role != "" {
			r.AddAt(0, Event{Process: &Process{e.Node, "running"}})
			r.AddAt(0, Event{Step: &trace.Event{Node: e.Node, After: e.Before}})
		}
		seen[e.Node] = true
	}
	now := time.Duration(0)
	for _, e := range events {
		if t, err := time.ParseDuration(e.Time); err == nil {
			now = t
		} else {
			now += stepTime
		}
		for _, in := range e.Inputs {
			link, text, _ := strings.Cut(in.Text, " ")
			switch from, to, _ := strings.Cut(link, ">"); in.Kind {
			case "recv":
				arrive(trace.Message{From: in.From, To: e.Node, Text: in.Text}, now, false)
			case "drop":
				arrive(trace.Message{From: from, To: to, Text: text}, now, true)
			case "start", "resume":
				r.AddAt(now, Event{Process: &Process{e.Node, "running"}})
			case "pause":
				r.AddAt(now, Event{Process: &Process{e.Node, "paused"}})
			case "crash":
				r.AddAt(now, Event{Process: &Process{e.Node, "dead"}})
			case "tick":
			default:
				r.AddAt(now, Event{Command: &Command{Line: e.Node + " " + in.Kind + " " + in.Text}})
			}
		}
		if e.After.Role != "" {
			r.AddAt(now, Event{Step: e})
		}
		for _, m := range e.Send {
			if m.Fate == "LOST" {
				r.addMessage(m, now, now, true)
			} else {
				m.Fate = ""
				sent[m] = append(sent[m], now)
			}
		}
	}
	return r
}

// addMessage adds a message of which only the text is known: "t2 append prev=3@1 [4@2] commit=3".
func (r *Recording) addMessage(traced trace.Message, sent, now time.Duration, lost bool) {
	m := Message{From: traced.From, To: traced.To, Sent: milliseconds(sent), Lost: lost}
	if words := strings.Fields(traced.Text); len(words) > 1 {
		m.Type = words[1]
		m.Term, _ = strconv.ParseUint(strings.TrimPrefix(words[0], "t"), 10, 64)
	}
	refused := strings.Contains(traced.Text, " not ") || strings.Contains(traced.Text, "reject")
	_, entries, _ := strings.Cut(traced.Text, "[")
	entries, _, _ = strings.Cut(entries, "]")
	switch m.Entries = strings.Count(entries, "@"); {
	case m.Type == "append" && m.Entries == 0:
		m.Type = "heartbeat"
	case m.Type == "rejected":
		m.Type, m.Refused = "appended", true
	case strings.Contains(traced.Text, "ask") || strings.Contains(traced.Text, "request"):
		m.Type = "request_vote"
	case strings.Contains(traced.Text, "vote"):
		m.Type, m.Refused = "voted", refused
	}
	r.AddAt(now, Event{Message: &m})
}
