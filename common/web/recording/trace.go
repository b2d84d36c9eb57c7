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
	c := converter{
		recording: New(Cluster{Title: title, Contact: milliseconds(4 * stepTime)}),
		underway:  map[trace.Message][]time.Duration{},
	}
	c.addFirstStates(events)
	for _, e := range events {
		c.addStep(e)
	}
	return c.recording
}

// A converter turns the events of a trace into those of a recording.
type converter struct {
	recording *Recording
	now       time.Duration
	underway  map[trace.Message][]time.Duration // when messages left that haven't arrived
}

func (c *converter) add(e Event) { c.recording.AddAt(c.now, e) }

func (c *converter) addProcess(node, state string) {
	c.add(Event{Process: &Process{Node: node, State: state}})
}

// addFirstStates adds the nodes that run already when the trace begins.
func (c *converter) addFirstStates(events []*trace.Event) {
	seen := map[string]bool{}
	for _, e := range events {
		if !seen[e.Node] && e.Before.Role != "" {
			c.addProcess(e.Node, "running")
			c.add(Event{Step: &trace.Event{Node: e.Node, After: e.Before}})
		}
		seen[e.Node] = true
	}
}

func (c *converter) addStep(e *trace.Event) {
	if t, err := time.ParseDuration(e.Time); err == nil {
		c.now = t
	} else {
		c.now += stepTime
	}

	for _, in := range e.Inputs {
		c.addInput(e.Node, in)
	}
	if e.After.Role != "" {
		c.add(Event{Step: e})
	}

	for _, m := range e.Send {
		if m.Fate == "LOST" {
			c.addMessage(m, c.now, true)
		} else {
			m.Fate = "" // the receiver doesn't know it
			c.underway[m] = append(c.underway[m], c.now)
		}
	}
}

func (c *converter) addInput(node string, in trace.Input) {
	switch in.Kind {
	case "recv":
		c.arrive(trace.Message{From: in.From, To: node, Text: in.Text}, false)
	case "drop":
		ends, text, _ := strings.Cut(in.Text, " ")
		from, to, _ := strings.Cut(ends, ">")
		c.arrive(trace.Message{From: from, To: to, Text: text}, true)
	case "start", "resume":
		c.addProcess(node, "running")
	case "pause":
		c.addProcess(node, "paused")
	case "crash":
		c.addProcess(node, "dead")
	case "tick":
	default:
		c.add(Event{Command: &Command{Line: node + " " + in.Kind + " " + in.Text}})
	}
}

// arrive ends the way of the oldest such message that is underway.
func (c *converter) arrive(m trace.Message, lost bool) {
	if sent := c.underway[m]; len(sent) > 0 {
		c.underway[m] = sent[1:]
		c.addMessage(m, sent[0], lost)
	}
}

func (c *converter) addMessage(traced trace.Message, sent time.Duration, lost bool) {
	m := parseText(traced.Text)
	m.From = traced.From
	m.To = traced.To
	m.Sent = milliseconds(sent)
	m.Lost = lost
	c.add(Event{Message: &m})
}

// parseText is Parse for a message of which only the text is known: "t2 append prev=3@1 [4@2] commit=3".
func parseText(text string) (m Message) {
	if words := strings.Fields(text); len(words) > 1 {
		m.Term, _ = strconv.ParseUint(strings.TrimPrefix(words[0], "t"), 10, 64)
		m.Type = words[1]
	}

	_, entries, _ := strings.Cut(text, "[")
	entries, _, _ = strings.Cut(entries, "]")
	m.Entries = strings.Count(entries, "@")

	switch {
	case m.Type == "append" && m.Entries == 0:
		m.Type = "heartbeat"
	case m.Type == "rejected":
		m.Type = "appended"
		m.Refused = true
	case strings.Contains(text, "ask") || strings.Contains(text, "request"):
		m.Type = "request_vote"
	case strings.Contains(text, "vote"):
		m.Type = "voted"
		m.Refused = strings.Contains(text, " not ") || strings.Contains(text, "reject")
	}
	return m
}
