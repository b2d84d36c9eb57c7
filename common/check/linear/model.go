package linear

import (
	"cmp"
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
	switch {
	case op.Kind == Put, op.Kind == CAS && r == op.expected():
		return register{true, op.Value}
	case op.Kind == Append:
		return register{true, r.value + op.Value}
	case op.Kind == Delete:
		return register{}
	}
	return r
}

// allows reports whether a correct store that holds r responds to op with a.
func (r register) allows(op Op, resp Response) bool {
	switch op.Kind {
	case Get:
		return r == resp.seen()
	case CAS:
		return resp.Swapped == (r == op.expected()) && (resp.Swapped || r == resp.seen())
	case Append:
		return resp.Length == len(r.value)+len(op.Value)
	case Delete:
		return resp.Found == r.found
	}
	return true
}

// expected returns what a cas replaces.
func (o Op) expected() register { return register{o.Expect != nil, valueOf(o.Expect)} }

// seen returns what a get or a failed cas found.
func (resp Response) seen() register { return register{resp.Found, resp.Value} }

// A state is where porcupine is in its search for an order.
type state struct {
	register
	responses int  // how many operations with a response haven't been placed yet
	unseen    bool // the register was written by an operation without a response, and no other has followed
}

// step puts e next in the order, and returns false if it can't be there. A write with an unknown outcome can always
// come last, where it contradicts nothing. To keep the search short, it comes earlier only if that makes a difference.
func (s state) step(e event) (bool, state) {
	next := state{s.apply(e.op), s.responses, e.response == nil}
	if e.response != nil {
		next.responses--
		return s.allows(e.op, *e.response) && !(s.unseen && e.op.Kind == Put), next
	}
	return s.responses == 0 || next.register != s.register && !(s.unseen && (e.op.Kind == Put || e.op.Kind == Delete)), next
}

// prepare returns porcupine's model for events, which are of one key, and the events as porcupine takes them.
func prepare(events []event) (porcupine.Model, []porcupine.Operation) {
	var start state
	var operations []porcupine.Operation
	for _, e := range events {
		if e.response != nil {
			start.responses++
		}
		operations = append(operations, porcupine.Operation{ClientId: e.op.Client, Input: e, Call: e.begin, Return: e.end})
	}
	return porcupine.Model{
		Init:              func() any { return start },
		Step:              func(s, e, _ any) (bool, any) { return s.(state).step(e.(event)) },
		DescribeOperation: func(e, _ any) string { return e.(event).String() },
		DescribeState:     func(s any) string { return s.(state).register.String() },
	}, operations
}

// search looks for an order that explains events, which are of one key.
func search(events []event, timeout time.Duration) Verdict {
	model, operations := prepare(withoutRedundantReads(events))
	return porcupine.CheckOperationsTimeout(model, operations, max(timeout, 1)) // 0 would mean no timeout
}

// withoutRedundantReads returns an equivalent history that is faster to check. A value with only one possible writer
// is there for one stretch of time. Two of its reads matter, the first to end and the last to begin: if both fit into
// that stretch, so do the others. Reads without a response never matter.
func withoutRedundantReads(events []event) []event {
	events = slices.DeleteFunc(slices.Clone(events), func(e event) bool { return e.op.Kind == Get && e.response == nil })
	firstEnd, lastBegin := make(map[register]int64), make(map[register]int64)
	for _, e := range events {
		if e.isRead() {
			r := e.response.seen()
			firstEnd[r] = min(e.end, cmp.Or(firstEnd[r], never))
			lastBegin[r] = max(e.begin, lastBegin[r])
		}
	}
	var rest []event
	for _, e := range events {
		if !e.isRead() || e.end == firstEnd[e.response.seen()] || e.begin == lastBegin[e.response.seen()] ||
			!hasOneWriter(e.response.seen(), events) {
			rest = append(rest, e)
		}
	}
	return rest
}

// hasOneWriter reports whether at most one event can have left r. Every key begins absent, which counts as a write.
func hasOneWriter(r register, events []event) bool {
	writers := 0
	for _, e := range events {
		deletes := e.op.Kind == Delete
		if !e.isRead() && deletes != r.found && (deletes || strings.HasSuffix(r.value, e.op.Value)) {
			writers++
		}
	}
	return writers == 0 || writers == 1 && r.found
}

// isRead reports whether e changes nothing.
func (e event) isRead() bool {
	return e.op.Kind == Get || e.op.Kind == CAS && e.response != nil && !e.response.Swapped
}
