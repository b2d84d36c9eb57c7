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
// non-linearizable history of a single key. It calls check on parts of that history, in two binary searches, and if a
// check times out, it says less rather than blame the wrong response.
func explain(events []event, check func([]event) Verdict) Result {
	responses := slices.DeleteFunc(slices.Clone(events), func(e event) bool { return e.response == nil })
	slices.SortFunc(responses, func(a, b event) int { return cmp.Compare(a.end, b.end) })

	// The shortest non-linearizable prefix of the history ends with the impossible response.
	first, certain := firstViolation(len(responses)-1, func(i int) Verdict {
		return check(until(responses[i].end, events))
	})
	wrong := responses[first]
	events = until(wrong.end, events)
	if !certain {
		reason := fmt.Sprintf("no order explains the responses for %s up to %s, but the search for the first "+
			"impossible one timed out", wrong.op.Key, milliseconds(wrong.endTime))
		return Result{Verdict: Violation, Reason: reason, events: events}
	}

	// Find out how many of the earlier responses are needed to contradict it.
	known, certain := firstViolation(first, func(n int) Verdict {
		unknown := func(e event) bool { return e.end >= responses[n].end && e.end < wrong.end }
		return check(forget(events, unknown))
	})

	reason := "no order of the operations sent by then explains that result"
	if known > 0 && certain {
		reason = responses[known-1].sentence()
	}
	return Result{Verdict: Violation, Reason: wrong.sentence() + ", but " + reason, events: events}
}

// firstViolation returns the smallest i below n for which check finds a violation, or n if there is none. The result
// isn't certain if the check of i-1 timed out, because that may have been a violation too.
func firstViolation(n int, check func(i int) Verdict) (first int, certain bool) {
	verdicts := make(map[int]Verdict)
	first = sort.Search(n, func(i int) bool {
		verdicts[i] = check(i)
		return verdicts[i] == Violation
	})
	return first, first == 0 || verdicts[first-1] == Linearizable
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

// draw writes porcupine's visualization of the history to a file. It returns the end of a failure report, which
// gives the command to open the file or explains why it couldn't be written.
func (r Result) draw() string {
	f, err := os.CreateTemp("", "history-*.html")
	if err != nil {
		return "Couldn't save the drawing: " + err.Error()
	}
	defer f.Close()

	verdict, info := porcupine.CheckOperationsVerbose(plainModel, operations(r.events), time.Second)
	if err := porcupine.Visualize(plainModel, info, f); err != nil {
		return "Couldn't draw the history: " + err.Error()
	}

	advice := "To see the history: " + player.Opener() + " " + f.Name()
	if verdict == Unknown {
		return "The drawing's search timed out, so its red marks may be on correct responses.\n" + advice
	}
	return advice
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
