package raft

import (
	"encoding/json"
	"fmt"
	"slices"
)

// An Index is the index of a log entry. The first is 1, and 0 means "before the first entry".
type Index uint64

// An Entry is a log entry.
type Entry struct {
	Index Index `json:"index"`
	// Term is the term of the leader that created the entry.
	Term Term `json:"term"`
	// Command is what Propose was given. It's empty in the first entry of each term, the no-op.
	Command json.RawMessage `json:"command,omitempty"`
}

// follows reports whether e can come right after prev in a log: indices have no gaps, and terms never decrease.
func (e *Entry) follows(prev Entry) bool {
	return e.Index == prev.Index+1 && e.Term >= prev.Term
}

// A log holds entries in memory.
//
// Messages point into its array, so entries are never overwritten: after truncate, the next append copies the log.
type log struct {
	entries []Entry // entries[0] has index 1
	stable  Index   // the last index that Ready has returned to be saved
}

// newLog returns a log with the entries from disk.
func newLog(entries []Entry) log {
	var prev Entry // the first entry follows index 0 in term 0
	for _, e := range entries {
		if !e.follows(prev) {
			panic(fmt.Sprintf("raft: gap in the log: entry %v follows %v", e, prev))
		}
		prev = e
	}

	l := log{entries: slices.Clone(entries)}
	l.stable = l.lastIndex()
	return l
}

func (l *log) lastIndex() Index { return Index(len(l.entries)) }

func (l *log) lastTerm() Term {
	term, _ := l.term(l.lastIndex())
	return term
}

// offset returns where the entry at index is in l.entries.
func (l *log) offset(index Index) int { return int(index - 1) }

// term returns the term of the entry at index.
// Index 0, before the first entry, has term 0.
func (l *log) term(index Index) (term Term, ok bool) {
	if index == 0 {
		return 0, true
	}
	if index > l.lastIndex() {
		return 0, false
	}
	return l.entries[l.offset(index)].Term, true
}

// has reports whether the log has an entry with this index and term. Two logs that have such an entry are equal up to
// that index (Log Matching, §5.3).
func (l *log) has(index Index, term Term) bool {
	t, ok := l.term(index)
	return ok && t == term
}

// entryOverhead is about how many bytes an entry takes in a message beside its command, even if that's empty.
const entryOverhead = 40

// slice returns the entries from first to last, but at most limit bytes of them. A larger entry is returned alone.
func (l *log) slice(first, last Index, limit int) []Entry {
	last = min(last, l.lastIndex())
	if first > last {
		return nil
	}

	entries := l.after(first-1, last)
	size := 0
	for i, e := range entries {
		size += entryOverhead + len(e.Command)
		if size > limit && i > 0 {
			return slices.Clip(entries[:i])
		}
	}
	return entries
}

// after returns the entries from index+1 to last. Appending to the result doesn't change the log.
func (l *log) after(index, last Index) []Entry {
	start := l.offset(index + 1)
	end := l.offset(last + 1)
	return slices.Clip(l.entries[start:end])
}

func (l *log) append(entries ...Entry) { l.entries = append(l.entries, entries...) }

// truncate removes the entry at index and all after it.
func (l *log) truncate(index Index) {
	l.entries = slices.Clip(l.entries[:l.offset(index)])
	l.stable = min(l.stable, index-1)
}

// takeUnstable returns the entries that must be saved, and counts them as stable from now on.
func (l *log) takeUnstable() []Entry {
	unstable := l.after(l.stable, l.lastIndex())
	l.stable = l.lastIndex()
	return unstable
}

// findConflictByTerm returns the last position where this log may match another log, whose entry at index has the given
// term. It skips the entries of newer terms, because terms never decrease along a log. So one rejected append usually
// finds the conflict (§5.3).
func (l *log) findConflictByTerm(index Index, term Term) (Index, Term) {
	index = min(index, l.lastIndex())
	for {
		if t, _ := l.term(index); t <= term {
			return index, t
		}
		index--
	}
}

// upToDate reports whether a log that ends at index and term is at least as up-to-date as this one. The later last term
// wins, then the longer log (§5.4.1).
func (l *log) upToDate(index Index, term Term) bool {
	if term != l.lastTerm() {
		return term > l.lastTerm()
	}
	return index >= l.lastIndex()
}
