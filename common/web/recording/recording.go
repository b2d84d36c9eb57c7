// Package recording stores what happens in a cluster.
//
// A [Recording] is a list of events, each of them one JSON object. Live clusters, scenes, the simulator and golden
// traces all write the same events. Package player computes the state of the cluster at any time from them, and from
// nothing else.
package recording

import (
	"bytes"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"raftworkbook/common/node/trace"
)

// maxSize bounds the memory for events, in bytes. When it's reached, the older half is forgotten.
const maxSize = 32 << 20

// An Event is one thing that happened. Besides the time it has one other field.
type Event struct {
	// At is when it happened, in milliseconds since the recording began.
	At float64 `json:"at"`

	Cluster *Cluster `json:"cluster,omitempty"`
	Process *Process `json:"process,omitempty"`
	Step    *Step    `json:"step,omitempty"`
	Message *Message `json:"message,omitempty"`
	Command *Command `json:"command,omitempty"`
	Store   *Store   `json:"store,omitempty"`

	// Faults are all faults on links from now on: "n1>n2 cut".
	Faults []string `json:"faults,omitzero"`
}

// A Cluster says what is recorded.
type Cluster struct {
	Title string `json:"title"`
	// Commands are those that the page can run.
	Commands []string `json:"commands,omitempty"`
	// Contact is how long a follower waits for a message from the leader before it may start an election, in
	// milliseconds.
	Contact float64 `json:"contact"`
}

// A Process is a node's process. State is running, paused, dead, or gone if the node doesn't belong to the cluster any
// more.
type Process struct {
	Node  string `json:"node"`
	State string `json:"state"`
}

// A Step is an event of a node's trace.
type Step = trace.Event

// A Store is what a node stores, as far as it's shown: "x = 1".
type Store struct {
	Node   string   `json:"node"`
	Values []string `json:"values"`
}

// A Command is a line that a user or a scene ran, with its answer.
type Command struct {
	Line   string `json:"line"`
	Answer string `json:"answer"`
}

// key is empty, or names what the event is the latest state of. This must not be forgotten.
func (e Event) key() string {
	switch {
	case e.Cluster != nil:
		return "cluster"
	case e.Process != nil:
		return "process " + e.Process.Node
	case e.Step != nil:
		return "step " + e.Step.Node
	case e.Store != nil:
		return "store " + e.Store.Node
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
	changed chan struct{} // closed, and replaced, when there are more events
}

type stored struct {
	key  string
	json []byte
}

// New begins a recording.
func New(c Cluster) *Recording {
	r := &Recording{start: time.Now(), changed: make(chan struct{})}
	r.AddAt(0, Event{Cluster: &c})
	return r
}

// Add adds an event that happens now.
func (r *Recording) Add(e Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.add(time.Since(r.start), e)
}

// AddAt adds an event that happens this long after the recording began, and not before the previous event.
func (r *Recording) AddAt(now time.Duration, e Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.add(now, e)
}

func (r *Recording) add(now time.Duration, e Event) {
	e.At = milliseconds(now)
	line, err := json.Marshal(e)
	if err != nil {
		panic(err) // impossible: it has only strings and numbers
	}

	r.events = append(r.events, stored{key: e.key(), json: line})
	r.size += len(line)
	if r.size > maxSize {
		r.forget(len(r.events) / 2)
	}

	close(r.changed)
	r.changed = make(chan struct{})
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

// Now is the time since the recording began, in milliseconds.
func (r *Recording) Now() float64 { return milliseconds(time.Since(r.start)) }

// JSON returns the events from number n on as a JSON array, and the number after them.
func (r *Recording) JSON(n int) (array []byte, next int) {
	events, next, _ := r.Since(n)
	return events.Array(), next
}

// Since returns the events from number n on, the number after them, and a channel that is closed when there are more.
// The first event has the number 0.
func (r *Recording) Since(n int) (events Encoded, next int, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()

	n = max(n, r.first)
	for _, e := range r.events[n-r.first:] {
		events = append(events, e.json)
	}
	return events, r.first + len(r.events), r.changed
}

// Encoded events are one JSON object each.
type Encoded [][]byte

// Array returns a JSON array. It has no <, which could end the HTML element that it's in: json.Marshal escapes it.
func (e Encoded) Array() []byte {
	return slices.Concat([]byte("["), bytes.Join(e, []byte(",")), []byte("]"))
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
