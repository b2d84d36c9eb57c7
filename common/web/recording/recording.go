// Package recording stores what happens in a cluster.
//
// A [Recording] is a list of events, each of them one JSON object. Live clusters, scenes, the simulator and golden
// traces all write the same events. Package player computes the state of the cluster at any time from them, and from
// nothing else.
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

// maxSize bounds the memory for events, in bytes. When it's reached, the older half is forgotten.
const maxSize = 32 << 20

// key is empty, or names what the event is the latest state of. This must not be forgotten.
func (e Event) key() string {
	switch {
	case e.Cluster != nil:
		return "cluster"
	case e.Process != nil && e.Process.Wiped:
		return "wipe " + e.Process.Node
	case e.Process != nil:
		return "process " + e.Process.Node
	case e.Step != nil && len(e.Step.Entries) > 0: // no later step says what they hold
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
	first   int           // the number of events[0]; only the states that outlive others get new numbers
	size    int           // of all events, in bytes
	settled time.Duration // readers have the events up to here, so no new one can be earlier

	acknowledged map[link]trace.Position // by the latest reply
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

// Time returns how long after the recording's beginning a time is.
func (r *Recording) Time(t time.Time) time.Duration {
	now := time.Now() // t may come from the wall clock, which can have jumped since the beginning
	return now.Sub(r.start) - now.Sub(t)
}

// Add adds an event that happens now.
func (r *Recording) Add(e Event) { r.AddAt(time.Since(r.start), e) }

// AddAt adds an event that happens this long after the recording began.
func (r *Recording) AddAt(at time.Duration, e Event) {
	r.mu.Lock()
	defer r.mu.Unlock()

	at = max(at, r.settled)
	e.At = Milliseconds(at)
	line, err := json.Marshal(e)
	if err != nil {
		panic(err) // impossible: it has only strings and numbers
	}

	r.events = slices.Insert(r.events, r.countUntil(at), stored{at: at, key: e.key(), json: line})
	r.size += len(line)
	if r.size > maxSize {
		r.forget(len(r.events) / 2)
	}
}

// countUntil returns how many events aren't later than a time.
func (r *Recording) countUntil(t time.Duration) int {
	return sort.Search(len(r.events), func(i int) bool { return r.events[i].at > t })
}

// AddStep adds what an event of a node's trace has: the step, the store and the timer.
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

// forget drops the first n events, except for the latest of each key.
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

// JSON returns the events from number n on as a JSON array, and the number after them. The first has the number 0.
func (r *Recording) JSON(n int) (array []byte, next int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	events, next := r.read(n, r.events[len(r.events)-1].at)
	return events.Array(), next
}

// Until returns the events from number n up to a time, and the number after them. Events that are added afterwards
// count as no earlier than that time.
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

// Encoded events are one JSON object each.
type Encoded [][]byte

// Array returns a JSON array. It has no <, which could end the HTML element that it's in: json.Marshal escapes it.
func (e Encoded) Array() []byte {
	return slices.Concat([]byte("["), bytes.Join(e, []byte(",")), []byte("]"))
}

// Milliseconds returns a time as events have it.
func Milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
