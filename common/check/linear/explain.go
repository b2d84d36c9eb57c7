package linear

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"

	"raftworkbook/common/web/player"
)

// explain finds the first impossible response and the earlier response that contradicts it. The events must be a
// non-linearizable history of a single key.
func explain(events []event, timeout time.Duration) Result {
	responses := slices.DeleteFunc(slices.Clone(events), func(e event) bool { return e.response == nil })
	slices.SortFunc(responses, func(a, b event) int { return cmp.Compare(a.end, b.end) })
	step := timeout / 20 // the time limit for each check in the two binary searches below

	// The shortest non-linearizable prefix of the history ends with the impossible response.
	first := sort.Search(len(responses)-1, func(i int) bool {
		return search(until(responses[i].end, events), step) == Violation
	})
	wrong := responses[first]
	events = until(wrong.end, events)

	// Find out how many of the earlier responses are needed to contradict it.
	known := sort.Search(first, func(n int) bool {
		unknown := func(e event) bool { return e.end >= responses[n].end && e.end < wrong.end }
		return search(forget(events, unknown), step) == Violation
	})

	reason := "no order of the operations sent by then explains that result"
	if known > 0 {
		reason = responses[known-1].sentence()
	}
	return Result{Verdict: Violation, Reason: wrong.sentence() + ", but " + reason, events: events}
}

// until returns the events as they were known at the given position in the history.
func until(end int64, events []event) []event {
	var known []event
	for _, e := range events {
		sent := e.begin <= end
		pendingGet := e.op.Kind == Get && e.end > end // an unanswered get constrains nothing
		if sent && !pendingGet {
			known = append(known, e)
		}
	}
	return forget(known, func(e event) bool { return e.end > end })
}

// forget returns a copy of events in which the matching operations never received a response.
func forget(events []event, match func(event) bool) []event {
	events = slices.Clone(events)
	for i, e := range events {
		if match(e) {
			events[i].response = nil
			events[i].end = never
		}
	}
	return events
}

// draw writes porcupine's visualization of the history to a file. It returns a line for a failure report, which
// gives the command to open the file or explains why it couldn't be written.
func (r Result) draw() string {
	f, err := os.CreateTemp("", "history-*.html")
	if err != nil {
		return "Couldn't save the drawing: " + err.Error()
	}
	defer f.Close()

	model, operations := prepare(r.events)
	_, info := porcupine.CheckOperationsVerbose(model, operations, time.Second)
	if err := porcupine.Visualize(model, info, f); err != nil {
		return "Couldn't draw the history: " + err.Error()
	}
	return "To see the history: " + player.Opener() + " " + f.Name()
}

// sentence describes the response and its time, for example: c2 read x = "1" at 412 ms.
func (e event) sentence() string {
	s := fmt.Sprintf("%v at %s", e, milliseconds(e.endTime))
	if e.staleness != nil {
		s += fmt.Sprintf(" (at most %s stale)", milliseconds(*e.staleness))
	}
	return s
}

func milliseconds(d time.Duration) string { return fmt.Sprint(float64(d.Microseconds())/1000, " ms") }

// String describes the operation and its response.
func (e event) String() string {
	op := e.op
	value := register{found: true, value: e.op.Value}
	switch {
	case e.response == nil:
		return fmt.Sprintf("c%d's %s %s %v has an unknown outcome", op.Client, op.Kind, op.Key, value)
	case op.Kind == Get:
		return fmt.Sprintf("c%d read %s = %v", op.Client, op.Key, e.response.seen())
	case op.Kind == Put:
		return fmt.Sprintf("c%d's write %s = %v had been acknowledged", op.Client, op.Key, value)
	case op.Kind == Append:
		return fmt.Sprintf("c%d's append of %v to %s returned length %d", op.Client, value, op.Key, e.response.Length)
	case op.Kind == Delete:
		return fmt.Sprintf("c%d's delete of %s returned found=%v", op.Client, op.Key, e.response.Found)
	case e.response.Swapped:
		return fmt.Sprintf("c%d's cas replaced %s = %v with %v", op.Client, op.Key, op.expected(), value)
	}
	return fmt.Sprintf("c%d's cas found %s = %v instead of %v", op.Client, op.Key, e.response.seen(), op.expected())
}

// String returns the quoted value, eliding the middle if the value is long.
func (r register) String() string {
	switch {
	case !r.found:
		return "absent"
	case len(r.value) > 60:
		return fmt.Sprintf("%q…%q", r.value[:20], r.value[len(r.value)-20:])
	}
	return fmt.Sprintf("%q", r.value)
}
