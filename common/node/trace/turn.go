package trace

import (
	"fmt"
	"slices"
	"time"
)

// MaxEntries is how many entries the text of a running node's event shows in one place.
const MaxEntries = 8

// A Turn collects what a running node does in one turn of its event loop, and makes an [Event] of it. Then it's ready
// for the next turn. The zero Turn begins a trace, so its event has all that the node holds.
type Turn struct {
	event     Event
	savedFrom uint64 // the first entry that the node saves, or 0

	continues bool       // an earlier turn has ended
	reads     Reads      // the reads that waited at the end of the previous turn
	progress  []Progress // the leader's progress, as of the last event
}

// Input adds something that the node received.
func (t *Turn) Input(in Input) {
	t.event.Inputs = append(t.event.Inputs, in)
}

// Decide notes the time at which the node has taken its inputs, and adds the reasons for what it does next.
func (t *Turn) Decide(because []string) {
	if t.event.Clock.IsZero() {
		t.event.Clock = time.Now()
	}
	t.event.Because = append(t.event.Because, Reasons(because)...)
}

// PersistTerm adds that the node saves its term.
func (t *Turn) PersistTerm(term uint64) {
	t.event.Persist += fmt.Sprintf("term %d ", term)
}

// PersistVote adds that the node saves its vote, unless the candidate's ID is empty.
func (t *Turn) PersistVote(candidate string) {
	if candidate != "" {
		t.event.Persist += fmt.Sprintf("(votes for %s) ", Names(candidate))
	}
}

// PersistSnapshot adds that the node saves a snapshot that ends at last.
func (t *Turn) PersistSnapshot(last Position) {
	t.event.Persist += fmt.Sprintf("snapshot up to %v ", last)
}

// PersistEntries adds that the node saves count entries. It asks only for those that it shows, from entry(0) on.
func (t *Turn) PersistEntries(count int, entry func(i int) Entry) {
	for i := range min(count, MaxEntries) {
		e := entry(i)
		t.event.Persist += e.String() + " "
		if t.savedFrom == 0 {
			t.savedFrom = e.Position.Index
		}
	}
	if count > MaxEntries {
		t.event.Persist += fmt.Sprintf("and %d more", count-MaxEntries)
	}
}

// Send adds a message that the node sends.
func (t *Turn) Send(m Message) {
	t.event.Send = append(t.event.Send, m)
}

// Commit adds entries that the node applies.
func (t *Turn) Commit(entries []Position) {
	if len(entries) > 0 {
		t.event.Commit += Positions(entries) + " "
	}
}

// Retry adds that the node applies an entry to which its session already has a response.
func (t *Turn) Retry(index uint64) {
	t.event.Retries = append(t.event.Retries, index)
}

// A Report describes a node at the end of a turn. Its functions are called only if the event needs their results.
type Report struct {
	Uptime        time.Duration
	Before, After State
	// Changed says that the node's status has changed, perhaps in a field that State doesn't have.
	Changed bool

	// Log has the last MaxLog positions of the log, and Entry returns the entry at Log[i].
	Log    []Position
	Entry  func(i int) Entry
	Store  func() Store
	Detail func() Detail

	Timer   Timer
	Reads   Reads
	Cluster string
}

// End ends the turn, and passes its event to explain. If heartbeats changed nothing, it passes only the timer, if any.
func (t *Turn) End(r Report, explain func(Event)) {
	t.Decide(nil) // sets Clock, in case the turn had nothing to decide
	e := t.event
	e.Node = r.After.Node
	e.Timer = r.Timer

	decided := e.Persist != "" || len(e.Because) > 0
	e.Minor = !r.Changed && !decided

	received := slices.ContainsFunc(e.Inputs, func(in Input) bool { return in.Message != nil })
	switch {
	case t.isNews(e, r.Reads):
		e = t.complete(e, r)
		t.progress = e.Detail.Progress
		explain(e)
	case received && e.Timer != Timer{}:
		explain(Event{Node: e.Node, Clock: e.Clock, Minor: true, Timer: e.Timer})
	}
	*t = Turn{continues: true, reads: r.Reads, progress: t.progress}
}

// isNews reports whether the player in the browser needs the turn's whole event.
func (t *Turn) isNews(e Event, reads Reads) bool {
	if !t.continues || !e.Minor {
		return true
	}
	if reads != t.reads {
		return true
	}
	if reads.Count > 0 && len(e.Inputs) > 0 {
		return true // reads wait for the replies to heartbeats
	}
	return !e.onlyHeartbeats() || slices.ContainsFunc(e.Inputs, t.acknowledgesMore)
}

// acknowledgesMore reports whether an input may raise a matchIndex. A core needn't give a reason for that.
func (t *Turn) acknowledgesMore(in Input) bool {
	if in.Message == nil {
		return false
	}

	isBehind := func(p Progress) bool { return p.Node == in.Message.From && p.MatchIndex < in.Message.Fields.Index }
	return slices.ContainsFunc(t.progress, isBehind)
}

// complete adds the node's state to an event.
func (t *Turn) complete(e Event, r Report) Event {
	e.Uptime = new(r.Uptime.Round(time.Millisecond))
	e.Before = r.Before
	e.After = r.After

	e.Log = Positions(last(r.Log, MaxEntries))
	e.SetDetail(r.Detail(), r.Log)
	e.Detail.Reads = r.Reads
	e.Detail.Cluster = r.Cluster

	for i, p := range r.Log {
		appended := p.Index > r.Before.LastIndex
		saved := t.savedFrom > 0 && p.Index >= t.savedFrom
		if !t.continues || appended || saved {
			e.Entries = append(e.Entries, r.Entry(i).Content())
		}
	}

	if !t.continues || r.After.AppliedIndex != r.Before.AppliedIndex {
		e.Store = new(r.Store())
	}
	return e
}

// onlyHeartbeats reports whether the node takes and sends nothing but ticks, heartbeats and acknowledgments.
// Requests don't count, because one that a node accepts changes its log or its reads.
func (e Event) onlyHeartbeats() bool {
	messages := slices.Clone(e.Send)
	for _, in := range e.Inputs {
		if in.Message != nil {
			messages = append(messages, *in.Message)
		} else if in.Kind != "tick" && in.Kind != "request" {
			return false
		}
	}

	isOther := func(m Message) bool { return !m.IsHeartbeat() && !m.Fields.Success }
	return !slices.ContainsFunc(messages, isOther)
}
