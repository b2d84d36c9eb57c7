//go:build unix

package raft

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
)

// An object is a JSON object in an answer. Reading a field removes it, so those that remain are unknown. A field that's
// missing or wrong reads as zero, and is noted in the reader's words, which the errors of a JSON library aren't.
type object struct {
	unread   map[string]any
	problems []string // each begins with the path of a field
	sparse   bool     // it's an answer with shortcuts, which may leave out what says nothing new
}

// readObject lets read take the fields, and returns what's wrong with them.
func readObject(fields map[string]any, read func(*object)) (problems []string) {
	o := object{unread: fields}
	read(&o)

	if len(o.unread) > 0 {
		for _, name := range slices.Sorted(maps.Keys(o.unread)) {
			o.problems = append(o.problems, name+" is an unknown field")
		}
	}
	return o.problems
}

func (o *object) has(name string) bool {
	_, ok := o.unread[name]
	return ok
}

func (o *object) leavesOut(name string) bool {
	return o.sparse && !o.has(name)
}

// skipNull reads a field if it's null, and reports whether it is.
func (o *object) skipNull(name string) bool {
	if !o.has(name) || o.unread[name] != nil {
		return false
	}
	delete(o.unread, name)
	return true
}

// take reads a field of type T, which is called want.
func take[T any](o *object, name, want string) (value T, ok bool) {
	found, present := o.unread[name]
	delete(o.unread, name)

	value, ok = found.(T)
	if !present {
		o.problems = append(o.problems, name+" is missing")
	} else if !ok {
		o.wrong(name, found, want)
	}
	return value, ok
}

func (o *object) wrong(name string, found any, want string) {
	text, _ := json.Marshal(found, json.Deterministic(true)) // it came from JSON
	o.problems = append(o.problems, fmt.Sprintf("%s is %.60s, but must be %s", name, text, want))
}

func (o *object) text(name string) string {
	s, _ := take[string](o, name, "a string")
	return s
}

func (o *object) boolean(name string) bool {
	b, _ := take[bool](o, name, "true or false")
	return b
}

func (o *object) number(name string) uint64 {
	const want = "a whole number from 0 to 2^53"
	n, _ := take[float64](o, name, want)
	if n < 0 || n > 1<<53 || n != math.Trunc(n) {
		o.wrong(name, n, want)
	}
	return uint64(n)
}

func (o *object) choice(name string, allowed ...string) string {
	s, ok := take[string](o, name, "a string")
	if ok && !slices.Contains(allowed, s) {
		o.wrong(name, s, `"`+strings.Join(allowed, `" or "`)+`"`)
	}
	return s
}

func (o *object) object(name string, read func(*object)) {
	if fields, ok := take[map[string]any](o, name, "an object"); ok {
		for _, problem := range readObject(fields, read) {
			o.problems = append(o.problems, name+"."+problem)
		}
	}
}

// list reads each object of a list.
func (o *object) list(name string, read func(*object)) {
	if o.leavesOut(name) {
		return
	}

	items, _ := take[[]any](o, name, "a list")
	for i, item := range items {
		fields, ok := item.(map[string]any)
		if !ok {
			o.wrong(fmt.Sprintf("%s[%d]", name, i), item, "an object")
			continue
		}
		for _, problem := range readObject(fields, read) {
			o.problems = append(o.problems, fmt.Sprintf("%s[%d].%s", name, i, problem))
		}
	}
}
