package linear

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// A Verdict is the outcome of a check.
type Verdict = porcupine.CheckResult

const (
	Linearizable = porcupine.Ok
	Violation    = porcupine.Illegal
	Unknown      = porcupine.Unknown // the check timed out, which proves nothing
)

// A Result is a verdict with its reason.
type Result struct {
	Verdict Verdict
	Reason  string // one sentence; empty if the history is linearizable

	events []event // what to draw: the history of the key, up to the response that can't be right
}

// requireTimeout is how long Require lets a check take. The histories of the tests take milliseconds.
var requireTimeout = 20 * time.Second

// Require fails the test unless h is linearizable. If the check times out, the test fails too. The message names a
// drawing of the history, an HTML file in the system's temporary directory. It's not deleted.
//
// A store that never responds is linearizable too. So h must have an acknowledged write, and each key must have been
// read after its last one.
func Require(t testing.TB, h *History) {
	t.Helper()
	if r := h.Check(requireTimeout); r.Verdict != Linearizable {
		t.Fatalf("linearizability check failed: %s (drawing: %s)", r.Reason, r.draw())
	} else if err := h.checkComplete(); err != nil {
		t.Fatalf("linearizability check proves nothing: %v", err)
	}
}

// checkComplete returns an error if a lost write wouldn't show in the history.
func (h *History) checkComplete() error {
	written := false
	keys := h.byKey()
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		writeEnd, readBegin := lastCompleted(keys[key])
		if readBegin < writeEnd {
			return fmt.Errorf("%s wasn't read after its last acknowledged write", key)
		}
		written = written || writeEnd > 0
	}
	if !written {
		return errors.New("no write was acknowledged")
	}
	return nil
}

// lastCompleted returns where the last write with a response ended, and where the last read with one began, or 0.
func lastCompleted(events []event) (writeEnd, readBegin int64) {
	for _, e := range events {
		switch {
		case e.response == nil:
		case e.isRead():
			readBegin = max(readBegin, e.begin)
		default:
			writeEnd = max(writeEnd, e.end)
		}
	}
	return writeEnd, readBegin
}

// Check checks everything recorded so far. It takes at most timeout, and as long again to explain a violation. Don't
// call it in a synctest bubble, where the timeouts don't work.
func (h *History) Check(timeout time.Duration) Result {
	deadline := time.Now().Add(timeout)
	keys := h.byKey()
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		events := keys[key]
		switch search(events, time.Until(deadline)) {
		case Violation:
			return explain(events, timeout)
		case Unknown:
			return Result{Unknown, fmt.Sprintf("the check of %s, with %d operations, timed out after %v; spread the operations over more keys",
				key, len(events), timeout), events}
		}
	}
	return Result{Verdict: Linearizable}
}

// byKey returns the operations that may have taken effect.
func (h *History) byKey() map[string][]event {
	h.mu.Lock()
	defer h.mu.Unlock()
	keys := make(map[string][]event)
	for _, e := range h.events {
		if !e.failed {
			keys[e.op.Key] = append(keys[e.op.Key], *e)
		}
	}
	return keys
}

// explain finds the first response that can't be right, and the earlier one that rules it out. The events are of one
// key, and not linearizable.
func explain(events []event, timeout time.Duration) Result {
	responses := slices.DeleteFunc(slices.Clone(events), func(e event) bool { return e.response == nil })
	slices.SortFunc(responses, func(a, b event) int { return cmp.Compare(a.end, b.end) })
	step := timeout / 20 // enough for two binary searches
	first := sort.Search(len(responses)-1, func(i int) bool {
		return search(until(responses[i].end, events), step) == Violation
	})
	wrong := responses[first]
	events = until(wrong.end, events)
	known := sort.Search(first, func(n int) bool {
		unknown := func(e event) bool { return e.end >= responses[n].end && e.end < wrong.end }
		return search(forget(events, unknown), step) == Violation
	})
	reason := "no order of the operations sent by then explains that"
	if known > 0 {
		reason = responses[known-1].sentence()
	}
	return Result{Violation, wrong.sentence() + ", but " + reason, events}
}

// until returns what was known of events at the given position in the history.
func until(end int64, events []event) []event {
	known := slices.DeleteFunc(slices.Clone(events), func(e event) bool { return e.begin > end || e.op.Kind == Get && e.end > end })
	return forget(known, func(e event) bool { return e.end > end })
}

// forget returns events as if the responses that match had not arrived.
func forget(events []event, match func(event) bool) []event {
	events = slices.Clone(events)
	for i, e := range events {
		if match(e) {
			events[i].response, events[i].end = nil, never
		}
	}
	return events
}

// draw has porcupine draw the history, and returns the path of the file, or the error.
func (r Result) draw() string {
	f, err := os.CreateTemp("", "history-*.html")
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	model, operations := prepare(r.events)
	_, info := porcupine.CheckOperationsVerbose(model, operations, time.Second)
	if err := porcupine.Visualize(model, info, f); err != nil {
		return err.Error()
	}
	return f.Name()
}

// sentence says what the client was told, and when: c2 read x = "1" at 412 ms.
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
	op, value := e.op, register{true, e.op.Value}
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

// String returns the value in quotes, without its middle if it's long.
func (r register) String() string {
	switch {
	case !r.found:
		return "absent"
	case len(r.value) > 60:
		return fmt.Sprintf("%q…%q", r.value[:20], r.value[len(r.value)-20:])
	}
	return fmt.Sprintf("%q", r.value)
}
