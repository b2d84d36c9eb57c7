package trace

import (
	"fmt"
	"time"
)

// MaxEntries is how many entries a running node's event shows in one place.
const MaxEntries = 8

// A Turn collects what a running node does in one turn of its event loop, and makes an [Event] of it. The zero Turn is
// empty.
type Turn struct {
	event Event
}

// Input adds something that the node received.
func (t *Turn) Input(in Input) {
	t.event.Inputs = append(t.event.Inputs, in)
}

// Because adds reasons for the node's decisions.
func (t *Turn) Because(reasons []string) {
	t.event.Because = append(t.event.Because, reasons...)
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
		t.event.Persist += entry(i).String() + " "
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
	t.event.Commit += Positions(entries) + " "
}

// Notable reports whether the node has saved something or given a reason. It does neither for a plain heartbeat.
func (t *Turn) Notable() bool {
	return t.event.Persist != "" || len(t.event.Because) > 0
}

// Event returns the turn as an event. uptime is the time since the node's start, and log is the end of its log.
func (t *Turn) Event(uptime time.Duration, before, after State, log []Position) Event {
	e := t.event
	e.Time = uptime.Round(time.Millisecond).String()
	e.Node = after.Node
	e.Before = before
	e.After = after
	e.Log = Positions(log)
	return e
}
