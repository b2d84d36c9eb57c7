package recording

import (
	"strings"
	"time"

	"raftworkbook/common/node/trace"
)

// In a trace without times, a step takes stepTime, and a tick that changes only the timer takes tickTime.
const (
	stepTime = 500 * time.Millisecond
	tickTime = 50 * time.Millisecond
)

// A Transcript builds a recording from the trace of a simulated cluster.
type Transcript struct {
	*Recording
	isFigure bool
	now      time.Duration
	underway map[string][]time.Duration // the send times of the messages in flight, by key
}

// NewTranscript begins a transcript.
func NewTranscript(c Cluster) *Transcript {
	return &Transcript{Recording: New(c), isFigure: c.Figure, underway: map[string][]time.Duration{}}
}

// Add adds an event after the latest step.
func (t *Transcript) Add(e Event) { t.AddAt(t.now, e) }

// Step adds the next event of the trace.
func (t *Transcript) Step(e trace.Event) {
	switch {
	case e.Uptime != nil:
		t.now = *e.Uptime
	case e.Minor:
		t.now += tickTime
	default:
		t.now += stepTime
	}

	for _, in := range e.Inputs {
		t.addInput(e, in)
	}
	t.AddStep(t.now, e)

	for _, m := range e.Send {
		if m.Fate == "LOST" {
			t.AddMessage(t.now, t.now, m, true)
		} else {
			t.underway[m.Key] = append(t.underway[m.Key], t.now)
		}
	}
}

func (t *Transcript) addInput(e trace.Event, in trace.Input) {
	switch in.Kind {
	case "recv", "drop":
		t.arrive(*in.Message, in.Kind == "drop")
	case "start", "resume":
		t.Add(Event{Process: &Process{Node: e.Node, State: "running"}})
	case "pause":
		t.Add(Event{Process: &Process{Node: e.Node, State: "paused"}})
	case "crash":
		t.Add(Event{Process: &Process{Node: e.Node, State: "dead"}})
	case "lose":
		t.Add(Event{Process: &Process{Node: e.Node, State: "dead", Wiped: true}})
	default:
		// An input without a step is shown as a command, except in a figure, where it would split a caption's frame.
		if e.After.Role == "" && !t.isFigure {
			line := strings.TrimSpace(trace.Names(e.Node) + ": " + in.Kind + " " + in.Text)
			t.Add(Event{Command: &Command{Line: line}})
			t.Add(Event{Command: &Command{Line: line, Done: true}})
		}
	}
}

// arrive records the delivery or loss of the oldest in-flight message with the same key as m.
func (t *Transcript) arrive(m trace.Message, lost bool) {
	if sent := t.underway[m.Key]; len(sent) > 0 {
		t.underway[m.Key] = sent[1:]
		t.AddMessage(sent[0], t.now, m, lost)
	}
}
