package sim

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"raftworkbook/common/check/core"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wording"
)

// stores give meaning to the nodes' state machines, which are only hashes. So a node's keys and values follow from what
// that node has applied or got in a snapshot, even if a wiped disk has made the nodes disagree.
type stores struct {
	applied map[uint64]appliedEntry // by the hash of a machine right after it
	writes  map[string]grammar.Call // of the user, by their commands in the log
}

// An appliedEntry is an entry, and the hash of the machine that has applied it.
type appliedEntry struct {
	entry  core.Entry
	before uint64
}

func newStores() stores {
	return stores{applied: map[uint64]appliedEntry{}, writes: map[string]grammar.Call{}}
}

func (c *Cluster) noteApplied(m machine, e core.Entry) {
	c.stores.applied[extendHash(m.hash, e)] = appliedEntry{entry: e, before: m.hash}
}

// entries returns all that a machine has applied, from index 1 on.
func (s stores) entries(m machine) []core.Entry {
	entries := make([]core.Entry, m.Index)
	hash := m.hash
	for i := range slices.Backward(entries) {
		entries[i] = s.applied[hash].entry
		hash = s.applied[hash].before
	}
	return entries
}

// at returns the store that a machine had at an index.
func (s stores) at(m machine, index uint64) store {
	values := store{}
	for _, e := range s.entries(m)[:min(index, m.Index)] {
		values.execute(s.writes[string(e.Command)])
	}
	return values
}

// A store has the values by their keys.
type store map[string]string

// execute executes a read or a write, and returns the lab's answer for it.
func (s store) execute(call grammar.Call) string {
	switch call.Name {
	case "get":
		return s.get(call.Key)
	case "list":
		return s.list(call.Prefix, call.Delimiter)
	case "put":
		s[call.Key] = call.Value
	case "append":
		s[call.Key] += call.Value
		return strconv.Itoa(len(s[call.Key]))
	case "cas":
		if !s.matches(call.Key, call.Expect) {
			return "not swapped: " + s.get(call.Key)
		}
		s[call.Key] = call.Value
		return "swapped"
	case "delete":
		if s.matches(call.Key, nil) {
			return "absent"
		}
		delete(s, call.Key)
	}
	return "ok"
}

func (s store) get(key string) string {
	value, found := s[key]
	if !found {
		return "absent"
	}
	return grammar.Quote(value)
}

// matches reports whether a key has the expected value. nil expects none.
func (s store) matches(key string, expect *string) bool {
	value, found := s[key]
	if expect == nil {
		return !found
	}
	return found && value == *expect
}

// list has the keys with a prefix, and then the groups of those that have the delimiter after it.
func (s store) list(prefix, delimiter string) string {
	var keys, groups []string
	for _, key := range slices.Sorted(maps.Keys(s)) {
		rest, wanted := strings.CutPrefix(key, prefix)
		level, _, deeper := strings.Cut(rest, delimiter)
		switch {
		case wanted && deeper && delimiter != "":
			groups = append(groups, grammar.Quote(prefix+level+delimiter))
		case wanted:
			keys = append(keys, grammar.Quote(key))
		}
	}
	return wording.Lines(append(keys, slices.Compact(groups)...))
}
