package linear

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"raftworkbook/common/check/rule"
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

	events []event // the key's history up to the offending response, for the drawing
}

// requireTimeout is the time limit for Require's check. The tests' histories normally take milliseconds.
var requireTimeout = 20 * time.Second

// Require fails the test if h isn't linearizable or the check times out. The failure message gives the path of a
// drawing of the history, an HTML file that is left in the system's temporary directory.
//
// A store that never responds is trivially linearizable, so Require also checks that h contains an acknowledged write,
// and that every key was read after its last acknowledged write.
func Require(t testing.TB, h *History) {
	t.Helper()
	r := h.Check(requireTimeout)
	if r.Verdict != Linearizable {
		sentence := strings.Replace(r.Reason, ", but ", ",\nbut ", 1) // a line for each of the two responses
		rule.Fatal(t, rule.Failure{Rule: "linearizability check failed", Problem: sentence + "\n" + r.draw()})
	} else if err := h.checkComplete(); err != nil {
		t.Fatalf("linearizability check is inconclusive: %v", err)
	}
}

// checkComplete returns an error if the history is too incomplete to reveal a lost write.
func (h *History) checkComplete() error {
	written := false
	keys := h.byKey()
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		writeEnd, readBegin := lastCompleted(keys[key])
		if readBegin < writeEnd {
			return fmt.Errorf("%s wasn't read after its last acknowledged write", key)
		}
		if writeEnd > 0 {
			written = true
		}
	}

	if !written {
		return errors.New("no write was acknowledged")
	}
	return nil
}

// lastCompleted returns the positions at which the last completed write ended and the last completed read began. Each
// is 0 if there is no such operation.
func lastCompleted(events []event) (writeEnd, readBegin int64) {
	for _, e := range events {
		if e.response == nil {
			continue
		}
		if e.isRead() {
			readBegin = max(readBegin, e.begin)
		} else {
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
			return explain(events, func(part []event) Verdict { return search(part, timeout/20) }) // about 20 checks
		case Unknown:
			reason := fmt.Sprintf("the check of %s, with %d operations, timed out after %v; "+
				"spread the operations over more keys", key, len(events), timeout)
			return Result{Verdict: Unknown, Reason: reason, events: events}
		}
	}
	return Result{Verdict: Linearizable}
}

// byKey groups the operations by key, leaving out those that definitely failed.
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
