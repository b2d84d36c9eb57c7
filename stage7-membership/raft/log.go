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
	// Config is set in entries that change the members (§6). They have no command.
	Config *Configuration `json:"config,omitzero"`
}

// Size returns the size of the entry's content in bytes.
func (e *Entry) Size() int {
	if e.Config != nil {
		return e.Config.size()
	}
	return len(e.Command)
}

// position returns the entry's index and term, without its content.
func (e *Entry) position() Entry { return Entry{Index: e.Index, Term: e.Term} }

// follows reports whether e can come right after prev in a log: indices have no gaps, and terms never decrease.
func (e *Entry) follows(prev Entry) bool {
	return e.Index == prev.Index+1 && e.Term >= prev.Term
}

// A log holds entries in memory.
// Its beginning may have been compacted, because a snapshot covers it.
//
// Messages point into its array, so entries are never overwritten: after truncate, the next append copies the log.
type log struct {
	// entries[0] is a placeholder with the index and term of the last compacted entry, or zeros if there's none. So
	// entries[1] is the log's first entry.
	entries []Entry
	stable  Index // the last index that Ready has returned to be saved; it's on disk by the next call of Ready
}

// newLog returns a log with the entries from disk.
// snapshot has the index and term of the last entry that the snapshot covers. The entries may begin before that one.
func newLog(snapshot Entry, entries []Entry) log {
	base := snapshot
	if len(entries) > 0 && entries[0].Index <= snapshot.Index {
		base = entries[0].position()
		entries = entries[1:]
	}

	prev := base
	for _, e := range entries {
		if !e.follows(prev) {
			panic(fmt.Sprintf("raft: gap in the log: entry %v follows %v", e, prev))
		}
		prev = e
	}

	l := log{entries: append([]Entry{base}, entries...)}
	if !l.has(snapshot.Index, snapshot.Term) {
		panic(fmt.Sprintf("raft: the snapshot ends at %v, which isn't in the log up to %d", snapshot, l.lastIndex()))
	}
	l.stable = l.lastIndex()
	return l
}

// base returns the index of the last compacted entry.
func (l *log) base() Index { return l.entries[0].Index }

func (l *log) lastIndex() Index { return l.entries[len(l.entries)-1].Index }

func (l *log) lastTerm() Term {
	term, _ := l.term(l.lastIndex())
	return term
}

// offset returns where the entry at index is in l.entries.
func (l *log) offset(index Index) int { return int(index - l.base()) }

// term returns the term of the entry at index.
// Of the compacted entries, only the last one's term is still known.
func (l *log) term(index Index) (term Term, ok bool) {
	if index < l.base() {
		return 0, false
	}
	if index > l.lastIndex() {
		return 0, false
	}
	return l.entries[l.offset(index)].Term, true
}

// has reports whether the log has an entry with this index and term. Two logs that have such an entry are equal up to
// that index (Log Matching, §5.3).
func (l *log) has(index Index, term Term) bool {
	if index < l.base() {
		return true // a compacted entry is committed, so it matches the leader's
	}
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
		size += entryOverhead + e.Size()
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

// configuration returns the configuration in the entry at index, or nil.
func (l *log) configuration(index Index) *Configuration { return l.entries[l.offset(index)].Config }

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
// If it reaches the compacted entries, it returns an index below base.
func (l *log) findConflictByTerm(index Index, term Term) (Index, Term) {
	index = min(index, l.lastIndex())
	for {
		if index < l.base() {
			return index, term
		}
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

// compact removes the entries up to index, which is between l.base() and l.stable. Only the position of the last one
// stays, as l.entries[0] (§7). It copies the rest, so that the old array can be freed, and doesn't change that array,
// because messages may still use it.
func (l *log) compact(index Index) {
	l.entries = slices.Clone(l.entries[l.offset(index):])
	l.entries[0] = l.entries[0].position()
}

// compactIndex returns how far to compact the log, so that the last limit bytes of commands up to index stay.
func (l *log) compactIndex(index Index, limit int) Index {
	size := 0
	for index > l.base() {
		size += l.entries[l.offset(index)].Size()
		if size > limit {
			break
		}
		index--
	}
	return index
}

// restore replaces the log by an empty one that continues a snapshot.
func (l *log) restore(snapshot Entry) {
	l.entries = []Entry{snapshot}
	l.stable = snapshot.Index
}
