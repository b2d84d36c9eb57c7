// Package linear records what the clients of a key-value store saw and checks that the history is linearizable: each
// operation must appear to happen at one instant between its call and its response. Porcupine searches for such an
// order. This package adds a recorder, a model of the store, a workload, and a one-sentence explanation of a violation.
//
// Keys are checked independently, and every key is initially absent. An operation with an unknown outcome may take
// effect at any time after its call, or never, so many such operations on one key slow down the search. For best
// results, spread the operations over several keys, write a different value each time, and finish by reading every key.
package linear

import (
	"math"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

// A Kind is the name of an operation in the client protocol.
type Kind string

const (
	Get    Kind = "get"
	Put    Kind = "put"
	CAS    Kind = "cas"
	Append Kind = "append"
	Delete Kind = "delete"
)

// An Op is a client's request.
type Op struct {
	Client int // the client's number; a client may have several operations in flight
	Kind   Kind
	Key    string
	Value  string  // what a put, cas or append writes
	Expect *string // the value that a cas expects, or nil if the key must be absent
}

// A Response is the result that a client received. Fields that don't apply to the operation's kind are ignored.
type Response struct {
	Found   bool   // for a get, delete or failed cas: whether the key had a value
	Value   string // for a get or failed cas: the key's value
	Swapped bool   // for a cas: whether the value was written
	Length  int    // for an append: the length of the new value in bytes
}

// A History records operations. It's safe for concurrent use.
type History struct {
	now      func() time.Duration
	unknowns atomic.Int64

	mu     sync.Mutex
	times  []time.Duration // when each call and response was recorded, in order
	events []*event
}

// NewHistory returns an empty history that begins now.
func NewHistory() *History {
	start := time.Now()
	return NewHistoryWithClock(func() time.Duration { return time.Since(start) })
}

// NewHistoryWithClock returns an empty history that uses now as its clock, which must be monotonic. Operations with
// equal times keep the order in which they were recorded.
func NewHistoryWithClock(now func() time.Duration) *History { return &History{now: now} }

// Begin records that op is about to be sent.
func (h *History) Begin(op Op) *Call {
	h.mu.Lock()
	defer h.mu.Unlock()

	e := &event{op: op, begin: h.tick(), end: never}
	h.events = append(h.events, e)
	return &Call{history: h, event: e}
}

// Unknowns returns the number of calls that have ended with [Call.Unknown]. A test can use it to show that its faults
// interrupted some requests.
func (h *History) Unknowns() int { return int(h.unknowns.Load()) }

// tick records the current time and returns the next position in the history. Positions are even (2, 4, 6 and so on),
// which lets ReturnStale insert a call between two of them. The caller must hold mu.
func (h *History) tick() int64 {
	h.times = append(h.times, h.now())
	return 2 * int64(len(h.times))
}

// An event is an operation and what's known of its outcome.
type event struct {
	op         Op
	begin, end int64 // positions in the history
	endTime    time.Duration
	response   *Response      // nil if the outcome is unknown, in which case end == never
	staleness  *time.Duration // nil if the response must not be stale
	failed     bool
}

const never = math.MaxInt64

// A Call is an operation in flight. Finish it by calling exactly one of its methods. An unfinished call has an unknown
// outcome.
type Call struct {
	history *History
	event   *event
}

// Return records the response.
func (c *Call) Return(resp Response) {
	h := c.history
	h.mu.Lock()
	defer h.mu.Unlock()

	if !resp.Found {
		resp.Value = "" // ignore any value reported for an absent key
	}
	c.event.response = &resp
	c.event.end = h.tick()
	c.event.endTime = h.times[len(h.times)-1]
}

// ReturnStale records the response to a get that may be stale, by at most staleness. The read is checked as if it had
// begun that much earlier: it may miss later writes, but none that had been acknowledged, or read, before then.
func (c *Call) ReturnStale(resp Response, staleness time.Duration) {
	h := c.history
	h.mu.Lock()
	began := h.times[c.event.begin/2-1]
	earlier := sort.Search(len(h.times), func(i int) bool { return h.times[i] >= began-staleness })
	c.event.begin = 2*int64(earlier) + 1 // an odd position falls between two recorded ones
	c.event.staleness = &staleness
	h.mu.Unlock()

	c.Return(resp) // last, or a concurrent check could judge the response as if it had to be fresh
}

// Failed records a definite error: the operation did not take effect and never will.
func (c *Call) Failed() {
	c.history.mu.Lock()
	defer c.history.mu.Unlock()
	c.event.failed = true
}

// Unknown records that the operation may or may not take effect, now or later.
func (c *Call) Unknown() { c.history.unknowns.Add(1) }
