package main

import "slices"

// This is the solution to the exercise in common/docs/histories.md. It's in a test file because only the tests use it:
// the search is too slow for a real history, so the program calls check instead.

// linearizable reports whether ops can be put in an order that respects their times and explains every get, if the key
// starts out with the given value.
func linearizable(value string, ops []op) bool {
	for i, o := range ops {
		endedBefore := func(other op) bool { return other.end < o.begin }
		mayGoFirst := !slices.ContainsFunc(ops, endedBefore)
		allowed := o.put || o.value == value

		rest := slices.Concat(ops[:i], ops[i+1:])
		if mayGoFirst && allowed && linearizable(o.value, rest) {
			return true
		}
	}
	return len(ops) == 0
}
