// Package recording records what happens in a cluster.
//
// A [Recording] is a list of events, each encoded as a JSON object. Live clusters, scenes, the simulator and golden
// traces all use the same format. Package player reconstructs the cluster's state at any time from these events alone.
package recording

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"sort"
	"sync"
	"time"

	"raftworkbook/common/node/trace"
)

// maxSize limits the total size of the events, in bytes. When it's exceeded, the older half is compacted (see forget).
const maxSize = 32 << 20

// key identifies the piece of state that the event updates, or is empty if there is none. When old events are
// discarded, the latest event for each key is kept.
func (e Event) key() string {
	switch {
	case e.Cluster != nil:
		return "cluster"
	case e.Process != nil && e.Process.Wiped:
		return "wipe " + e.Process.Node
	case e.Process != nil:
		return "process " + e.Process.Node
	case e.Step != nil && len(e.Step.Entries) > 0: // later steps don't repeat the entries' contents
		return fmt.Sprint("entries ", trace.Names(e.Step.Node), " ", e.Step.After.LastIndex%trace.MaxLog)
	case e.Step != nil:
		return "step " + trace.Names(e.Step.Node)
	case e.Store != nil:
		return "store " + trace.Names(e.Store.Node)
	case e.Faults != nil:
		return "faults"
	}
	return ""
}

// A Recording collects events. It's safe for concurrent use.
type Recording struct {
	start time.Time

	mu      sync.Mutex
	events  []stored
	first   int           // the sequence number of events[0]; forget renumbers the old events that it keeps
	size    int           // the total size of the events, in bytes
	settled time.Duration // events up to this time have been read, so none may be inserted before it

	acknowledged map[link]trace.Position // the position most recently acknowledged on each link
}

type stored struct {
	at   time.Duration
	key  string
	json []byte
}

// New begins a recording.
func New(c Cluster) *Recording {
	r := &Recording{start: time.Now(), acknowledged: map[link]trace.Position{}}
	r.AddAt(0, Event{Cluster: &c})
	return r
}

// Time converts t to an offset from the start of the recording.
func (r *Recording) Time(t time.Time) time.Duration {
	// Measure t relative to now, because t may be a wall-clock time, and that clock may have jumped since the start.
	now := time.Now()
	return now.Sub(r.start) - now.Sub(t)
}

// Add records an event at the current time.
func (r *Recording) Add(e Event) { r.AddAt(time.Since(r.start), e) }

// AddAt records an event at the given offset from the start of the recording. If a reader has already read past that
// offset, the event is moved forward to the time that the reader has reached.
func (r *Recording) AddAt(at time.Duration, e Event) {
	r.mu.Lock()
	defer r.mu.Unlock()

	at = max(at, r.settled)
	e.At = Milliseconds(at)
	line, err := json.Marshal(e)
	if err != nil {
		panic(err) // can't happen, because events contain only plain data
	}

	r.events = slices.Insert(r.events, r.countUntil(at), stored{at: at, key: e.key(), json: line})
	r.size += len(line)
	if r.size > maxSize {
		r.forget(len(r.events) / 2)
	}
}

// countUntil returns the number of events at or before t.
func (r *Recording) countUntil(t time.Duration) int {
	return sort.Search(len(r.events), func(i int) bool { return r.events[i].at > t })
}

// AddStep records a node's trace event as up to three events: the step, the store and the timer.
func (r *Recording) AddStep(at time.Duration, e trace.Event) {
	if e.After.Role != "" {
		step := trace.Event{
			Node:    e.Node,
			Inputs:  e.Inputs,
			Before:  e.Before,
			After:   e.After,
			Because: e.Because,
			Send:    e.Send,
			Persist: e.Persist,
			Detail:  e.Detail,
			Entries: e.Entries,
			Retries: e.Retries,
		}
		r.AddAt(at, Event{Step: new(step.Clean())})
	}

	if e.Store != nil && e.Store.Pairs != nil {
		r.AddAt(at, Event{Store: &Store{Node: e.Node, Store: *e.Store}})
	}
	if e.Timer.Timeout > 0 {
		r.AddAt(at, Event{Timer: &Timer{Node: e.Node, Timer: e.Timer}})
	}
}

// forget drops the first n events, except for the latest event with each key.
func (r *Recording) forget(n int) {
	latest := map[string]int{}
	for i, e := range r.events[:n] {
		latest[e.key] = i
	}

	var kept []stored
	for i, e := range r.events[:n] {
		if e.key != "" && latest[e.key] == i {
			kept = append(kept, e)
		} else {
			r.size -= len(e.json)
		}
	}

	r.first += n - len(kept)
	r.events = append(kept, r.events[n:]...)
}

// JSON returns the events starting at sequence number n as a JSON array, along with the next number to read. Sequence
// numbers start at 0.
func (r *Recording) JSON(n int) (array []byte, next int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	events, next := r.read(n, r.events[len(r.events)-1].at)
	return events.Array(), next
}

// Until returns the events from sequence number n up to the given time, along with the next number to read. Events
// added afterwards get a timestamp no earlier than that time.
func (r *Recording) Until(n int, until time.Duration) (events Encoded, next int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.read(n, until)
}

func (r *Recording) read(n int, until time.Duration) (events Encoded, next int) {
	r.settled = max(r.settled, until)

	end := r.first + r.countUntil(until)
	for next = max(n, r.first); next < end; next++ {
		events = append(events, r.events[next-r.first].json)
	}
	return events, next
}

// Encoded is a list of events, each encoded as a JSON object.
type Encoded [][]byte

// Array joins the events into a JSON array. It's safe to embed in a script element, because json.Marshal escapes "<".
func (e Encoded) Array() []byte {
	return slices.Concat([]byte("["), bytes.Join(e, []byte(",")), []byte("]"))
}

// Milliseconds converts d to fractional milliseconds, the unit used in events.
func Milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
