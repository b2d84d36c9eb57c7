package linear

import (
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// A register models the value of a single key.
type register struct {
	found bool
	value string
}

// apply returns the register's contents after op.
func (r register) apply(op Op) register {
	switch op.Kind {
	case Put:
		return register{found: true, value: op.Value}
	case CAS:
		if r == op.expected() {
			return register{found: true, value: op.Value}
		}
	case Append:
		return register{found: true, value: r.value + op.Value}
	case Delete:
		return register{}
	}
	return r
}

// allows reports whether a correct store that holds r responds to op with resp.
func (r register) allows(op Op, resp Response) bool {
	switch op.Kind {
	case Get:
		return r == resp.seen()
	case CAS:
		if r == op.expected() {
			return resp.Swapped
		}
		return !resp.Swapped && r == resp.seen()
	case Append:
		return resp.Length == len(r.value)+len(op.Value)
	case Delete:
		return resp.Found == r.found
	}
	return true
}

// expected returns the contents that a cas requires in order to swap.
func (o Op) expected() register { return register{found: o.Expect != nil, value: valueOf(o.Expect)} }

// seen returns what a get or a failed cas found.
func (resp Response) seen() register { return register{found: resp.Found, value: resp.Value} }

// A state is the model's state at one point in porcupine's search for a valid order.
type state struct {
	register
	responses int  // how many operations with a response haven't been placed yet
	unseen    bool // the most recently placed operation is a write with an unknown outcome
}

// step places e next in the order and reports whether that is allowed. A write with an unknown outcome can always go
// last, where it contradicts nothing. To prune the search, such a write may go earlier only where it makes a
// difference.
func (s state) step(e event) (bool, state) {
	next := state{register: s.apply(e.op), responses: s.responses}
	if e.response != nil {
		next.responses--
		hidesUnseen := s.unseen && e.op.Kind == Put
		return s.allows(e.op, *e.response) && !hidesUnseen, next
	}

	next.unseen = true
	if s.responses == 0 {
		return true, next // no remaining response can contradict this write
	}
	changes := next.register != s.register
	hidesUnseen := s.unseen && (e.op.Kind == Put || e.op.Kind == Delete)
	return changes && !hidesUnseen, next
}

// plainModel is the store's model without any pruning. It accepts the same histories as the model in search, but takes
// longer. The drawing uses it, because Porcupine puts a red mark on any operation that its model rejects.
var plainModel = porcupine.Model{
	Init: func() any { return register{} },
	Step: func(s, input, _ any) (bool, any) {
		r, e := s.(register), input.(event)
		return e.response == nil || r.allows(e.op, *e.response), r.apply(e.op)
	},
	DescribeOperation: func(e, _ any) string { return e.(event).String() },
	DescribeState:     func(s any) string { return s.(register).String() },
}

// operations converts events to the form that Porcupine checks.
func operations(events []event) []porcupine.Operation {
	var ops []porcupine.Operation
	for _, e := range events {
		ops = append(ops, porcupine.Operation{ClientId: e.op.Client, Input: e, Call: e.begin, Return: e.end})
	}
	return ops
}

// search looks for a linearization of the events, which must all belong to the same key.
func search(events []event, timeout time.Duration) Verdict {
	if timeout <= 0 {
		timeout = time.Nanosecond // 0 would mean no timeout
	}
	events = withoutRedundantReads(events)

	var start state
	for _, e := range events {
		if e.response != nil {
			start.responses++
		}
	}
	model := porcupine.Model{
		Init: func() any { return start },
		Step: func(s, e, _ any) (bool, any) { return s.(state).step(e.(event)) },
	}
	return porcupine.CheckOperationsTimeout(model, operations(events), timeout)
}

// withoutRedundantReads returns an equivalent history that is faster to check. If only one write can have produced a
// value, the key holds that value for a single interval. Only two reads of the value then matter, the first to end and
// the last to begin: if both overlap the interval, so do all the others. Reads without a response never matter.
func withoutRedundantReads(events []event) []event {
	unansweredGet := func(e event) bool { return e.op.Kind == Get && e.response == nil }
	events = slices.DeleteFunc(slices.Clone(events), unansweredGet)

	firstEnd := make(map[register]int64)
	lastBegin := make(map[register]int64)
	for _, e := range events {
		if !e.isRead() {
			continue
		}
		r := e.response.seen()
		if end, ok := firstEnd[r]; !ok || e.end < end {
			firstEnd[r] = e.end
		}
		if e.begin > lastBegin[r] {
			lastBegin[r] = e.begin
		}
	}

	var rest []event
	for _, e := range events {
		if e.isRead() {
			r := e.response.seen()
			inBetween := e.end != firstEnd[r] && e.begin != lastBegin[r]
			fitsValue := r.allows(e.op, *e.response) // false for a cas that found what it expected and didn't swap
			if inBetween && fitsValue && hasOneWriter(r, events) {
				continue
			}
		}
		rest = append(rest, e)
	}
	return rest
}

// hasOneWriter reports whether at most one write can have produced r.
func hasOneWriter(r register, events []event) bool {
	writers := 0
	if !r.found {
		writers++ // the initial absence counts as a write
	}
	for _, e := range events {
		if e.mayLeave(r) {
			writers++
		}
	}
	return writers <= 1
}

// mayLeave reports whether e is a write after which the key may hold r.
func (e event) mayLeave(r register) bool {
	if e.isRead() {
		return false
	}
	if e.op.Kind == Delete {
		return !r.found
	}
	return r.found && strings.HasSuffix(r.value, e.op.Value)
}

// isRead reports whether e is a get, or a cas that is known not to have swapped.
func (e event) isRead() bool {
	if e.op.Kind == CAS {
		return e.response != nil && !e.response.Swapped
	}
	return e.op.Kind == Get
}
