package trace

import (
	"fmt"
	"slices"
	"time"
)

// MaxEntries is the maximum number of entries that a running node lists in an event's "persist" or "log" line.
const MaxEntries = 8

// A Turn records what a running node does in one iteration of its event loop. End converts the record into an [Event]
// and resets the Turn for reuse. The zero Turn starts a new trace, so its event also describes the node's existing log
// and store.
type Turn struct {
	event     Event
	savedFrom uint64 // index of the first entry saved in this turn, or 0

	continues bool       // whether this turn follows an earlier one in the same trace
	reads     Reads      // the reads pending at the end of the previous turn
	progress  []Progress // the leader's progress, as of the last event
}

// Input records an input that the node received.
func (t *Turn) Input(in Input) {
	t.event.Inputs = append(t.event.Inputs, in)
}

// Decide records the reasons for the node's decisions. The first call in a turn also sets the event's Clock.
func (t *Turn) Decide(because []string) {
	if t.event.Clock.IsZero() {
		t.event.Clock = time.Now()
	}
	t.event.Because = append(t.event.Because, Reasons(because)...)
}

// PersistTerm records that the node saves its term.
func (t *Turn) PersistTerm(term uint64) {
	t.event.Persist += fmt.Sprintf("term %d ", term)
}

// PersistVote records that the node saves its vote. It does nothing if candidate is empty.
func (t *Turn) PersistVote(candidate string) {
	if candidate != "" {
		t.event.Persist += fmt.Sprintf("(votes for %s) ", Names(candidate))
	}
}

// PersistSnapshot records that the node saves a snapshot covering the log up to the given position.
func (t *Turn) PersistSnapshot(last Position) {
	t.event.Persist += fmt.Sprintf("snapshot up to %v ", last)
}

// PersistEntries records that the node saves count entries. It calls entry only for the first MaxEntries of them.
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

// Send records a message that the node sends.
func (t *Turn) Send(m Message) {
	t.event.Send = append(t.event.Send, m)
}

// Commit records the entries that the node applies.
func (t *Turn) Commit(entries []Position) {
	if len(entries) > 0 {
		t.event.Commit += Positions(entries) + " "
	}
}

// Retry records that the entry at index is a duplicate, for which its session already has a response.
func (t *Turn) Retry(index uint64) {
	t.event.Retries = append(t.event.Retries, index)
}

// A Report describes a node at the end of a turn. Its functions are called only if the event needs their results.
type Report struct {
	Uptime        time.Duration
	Before, After State
	// Changed is true if the node's status changed, possibly in a field that State doesn't include.
	Changed bool

	// Log holds the positions of the last MaxLog entries, and Entry returns the entry at Log[i].
	Log    []Position
	Entry  func(i int) Entry
	Store  func() Store
	Detail func() Detail

	Timer   Timer
	Reads   Reads
	Cluster string
}

// End finishes the turn and passes its event to explain. If the turn only handled heartbeats that changed nothing, End
// reports just the election timer, or nothing at all.
func (t *Turn) End(r Report, explain func(Event)) {
	t.Decide(nil) // sets Clock, in case the turn had nothing to decide
	e := t.event
	e.Node = r.After.Node
	e.Timer = r.Timer

	decided := e.Persist != "" || len(e.Because) > 0
	e.Minor = !r.Changed && !decided

	received := slices.ContainsFunc(e.Inputs, func(in Input) bool { return in.Message != nil })
	switch {
	case t.needsFullEvent(e, r.Reads):
		e = t.complete(e, r)
		t.progress = e.Detail.Progress
		explain(e)
	case received && e.Timer != Timer{}:
		explain(Event{Node: e.Node, Clock: e.Clock, Minor: true, Timer: e.Timer})
	}
	*t = Turn{continues: true, reads: r.Reads, progress: t.progress}
}

// needsFullEvent reports whether the player in the browser needs the turn's whole event.
func (t *Turn) needsFullEvent(e Event, reads Reads) bool {
	if !t.continues || !e.Minor {
		return true
	}
	if reads != t.reads {
		return true
	}
	if reads.Count > 0 && len(e.Inputs) > 0 {
		return true // heartbeat replies matter while reads are pending
	}
	return !e.onlyHeartbeats() || slices.ContainsFunc(e.Inputs, t.acknowledgesMore)
}

// acknowledgesMore reports whether an input may advance a matchIndex, which a core can do without recording a reason.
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

// onlyHeartbeats reports whether the event involves nothing but ticks, heartbeats and acknowledgments. Client requests
// are ignored here, because an accepted request shows up as a change to the log or the pending reads.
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
