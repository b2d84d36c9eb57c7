package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// An op is one put or get, as its client saw it.
type op struct {
	client     int
	put        bool   // false for a get
	value      string // what was written or read; "" means absent
	begin, end int64  // nanoseconds since the recording began
}

// never is the end of a put whose outcome is unknown.
const never = math.MaxInt64

// String returns the operation's label in the drawing.
func (o op) String() string {
	if o.put {
		return fmt.Sprintf("c%d: put %s", o.client, o.value)
	}
	return fmt.Sprintf("c%d: get → %s", o.client, cmp.Or(o.value, "absent"))
}

// model describes how one key behaves when the operations run one at a time. Its state is the key's value.
// Step ignores its third argument, the operation's output, because an op already includes its result.
//
// Porcupine compares states with ==, and returns to earlier ones when it backtracks. If you need a map or a slice in a
// state, set the model's Equal function, and let Step change only a copy.
var model = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (allowed bool, next any) {
		o := input.(op)
		if o.put {
			return true, o.value
		}
		return o.value == state, state
	},
	DescribeOperation: func(input, _ any) string { return input.(op).String() },
}

// check asks Porcupine whether the history of one key is linearizable, and gives up after the time limit, unless that
// is 0. The second result holds what Porcupine needs to draw the history.
func check(ops []op, limit time.Duration) (porcupine.CheckResult, porcupine.LinearizationInfo) {
	var history []porcupine.Operation
	for _, o := range ops {
		history = append(history, porcupine.Operation{ClientId: o.client, Input: o, Call: o.begin, Return: o.end})
	}
	return porcupine.CheckOperationsVerbose(model, history, limit)
}

// withoutUnseenPuts leaves out each put that has an unknown outcome and a value that no get returned. Such a put can
// always go last, and no get depends on it, so the verdict stays the same. But it could go almost anywhere else too,
// and twenty of them can keep Porcupine from finishing.
//
// This is only valid because a put replaces the whole value, and because nothing but a get can reveal that value.
// Remove it if you add a cas, an append or an increment, since each of those depends on the value that it finds.
func withoutUnseenPuts(ops []op) []op {
	seen := map[string]bool{}
	for _, o := range ops {
		if !o.put {
			seen[o.value] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(ops), func(o op) bool { return o.end == never && !seen[o.value] })
}
