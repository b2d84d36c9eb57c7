package raft

import (
	"math"
	"slices"
)

// Status summarizes a node's current state.
type Status struct {
	ID     string
	Role   Role
	Term   Term
	Leader string // None if unknown
	// Transferee is the node to which this leader is transferring its leadership, or None.
	Transferee string
	// WhyAbandoned is set if this node appended the current configuration to abandon a membership change. It names the
	// nodes that were too slow.
	WhyAbandoned string

	LastIndex   Index
	LastTerm    Term
	CommitIndex Index
	// CommitTerm is the term of the entry at CommitIndex. Until it equals Term, a new leader doesn't know which entries
	// are committed (§8).
	CommitTerm   Term
	AppliedIndex Index
	// SnapshotIndex is the last index that the latest snapshot covers.
	SnapshotIndex Index
}

// Status returns the node's role, term, leader and indices.
func (r *Raft) Status() Status {
	commitTerm, _ := r.log.term(r.commitIndex)
	return Status{
		ID:     r.options.ID,
		Role:   r.role,
		Term:   r.currentTerm,
		Leader: r.leader,

		Transferee:   r.transferee,
		WhyAbandoned: r.config.whyAbandoned,

		LastIndex:    r.log.lastIndex(),
		LastTerm:     r.log.lastTerm(),
		CommitIndex:  r.commitIndex,
		CommitTerm:   commitTerm,
		AppliedIndex: r.lastApplied,

		SnapshotIndex: r.snapshot.LastIncludedIndex,
	}
}

// Entries returns a copy of the log entries after the given index.
// Entries that have been compacted are omitted.
func (r *Raft) Entries(after Index) []Entry {
	after = max(after, r.log.base())
	return slices.Clone(r.log.slice(after+1, r.log.lastIndex(), math.MaxInt))
}

// Entry returns the entry at index, or false if the log doesn't have it or has compacted it.
func (r *Raft) Entry(index Index) (Entry, bool) {
	if index <= r.log.base() || index > r.log.lastIndex() {
		return Entry{}, false
	}
	return r.log.entries[r.log.offset(index)], true
}

// ConfigIndex returns an index after which the log has no configuration entry.
func (r *Raft) ConfigIndex() Index { return r.config.index }
