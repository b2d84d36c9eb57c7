package linear

import (
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// A register is what the store holds for one key.
type register struct {
	found bool
	value string
}

// apply returns what the register holds after op.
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

// expected returns what a cas replaces.
func (o Op) expected() register { return register{found: o.Expect != nil, value: valueOf(o.Expect)} }

// seen returns what a get or a failed cas found.
func (resp Response) seen() register { return register{found: resp.Found, value: resp.Value} }

// A state is where porcupine is in its search for an order.
type state struct {
	register
	responses int  // how many operations with a response haven't been placed yet
	unseen    bool // the register was written by an operation without a response, and no other has followed
}

// step puts e next in the order, and returns false if it can't be there. A write with an unknown outcome can always
// come last, where it contradicts nothing. To keep the search short, it comes earlier only if that makes a difference.
func (s state) step(e event) (bool, state) {
	next := state{register: s.apply(e.op), responses: s.responses}
	if e.response != nil {
		next.responses--
		hidesUnseen := s.unseen && e.op.Kind == Put
		return s.allows(e.op, *e.response) && !hidesUnseen, next
	}

	next.unseen = true
	if s.responses == 0 {
		return true, next // it comes last
	}
	changes := next.register != s.register
	hidesUnseen := s.unseen && (e.op.Kind == Put || e.op.Kind == Delete)
	return changes && !hidesUnseen, next
}

// prepare returns porcupine's model for events, which are of one key, and the events as porcupine takes them.
func prepare(events []event) (porcupine.Model, []porcupine.Operation) {
	var start state
	var operations []porcupine.Operation
	for _, e := range events {
		if e.response != nil {
			start.responses++
		}
		operations = append(operations, porcupine.Operation{
			ClientId: e.op.Client,
			Input:    e,
			Call:     e.begin,
			Return:   e.end,
		})
	}

	model := porcupine.Model{
		Init:              func() any { return start },
		Step:              func(s, e, _ any) (bool, any) { return s.(state).step(e.(event)) },
		DescribeOperation: func(e, _ any) string { return e.(event).String() },
		DescribeState:     func(s any) string { return s.(state).register.String() },
	}
	return model, operations
}

// search looks for an order that explains events, which are of one key.
func search(events []event, timeout time.Duration) Verdict {
	if timeout <= 0 {
		timeout = time.Nanosecond // 0 would mean no timeout
	}
	model, operations := prepare(withoutRedundantReads(events))
	return porcupine.CheckOperationsTimeout(model, operations, timeout)
}

// withoutRedundantReads returns an equivalent history that is faster to check. A value with only one possible writer
// is there for one stretch of time. Two of its reads matter, the first to end and the last to begin: if both fit into
// that stretch, so do the others. Reads without a response never matter.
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
			if inBetween && hasOneWriter(r, events) {
				continue
			}
		}
		rest = append(rest, e)
	}
	return rest
}

// hasOneWriter reports whether at most one write can have left r.
func hasOneWriter(r register, events []event) bool {
	writers := 0
	if !r.found {
		writers++ // every key begins absent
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

// isRead reports whether e changes nothing.
func (e event) isRead() bool {
	if e.op.Kind == CAS {
		return e.response != nil && !e.response.Swapped
	}
	return e.op.Kind == Get
}
