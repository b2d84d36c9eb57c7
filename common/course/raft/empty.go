//go:build ignore

package raft

import "encoding/json"

// A Raft is the consensus state of one node. Its fields are up to you. given.go has all other types.
type Raft struct{}

// New starts a node as a follower. It continues with the state and log from its disk, which are empty for a new node.
// The entries have the indices 1, 2, 3 and so on. In the last step, they begin right after o.Snapshot.
func New(o Options, hard HardState, entries []Entry) *Raft {
	return &Raft{}
}

// Tick is called at a fixed interval. All timeouts count ticks.
func (r *Raft) Tick() {
}

// Step handles a message from another node. Each request gets a reply, in Ready.Messages.
func (r *Raft) Step(m Message) {
}

// Campaign starts an election in a new term at once, as if the election timer had run out. It has no effect on the
// leader.
func (r *Raft) Campaign() {
}

// Propose appends a command to the leader's log, and returns the entry's index and term. On any other node it changes
// nothing, and returns ErrNotLeader.
func (r *Raft) Propose(command json.RawMessage) (Index, Term, error) {
	return 0, 0, nil
}

// Ready returns what must be saved, sent and applied now, each thing once. ok says whether there's any of that. The
// caller calls it again until ok is false.
func (r *Raft) Ready() (rd Ready, ok bool) {
	return Ready{}, false
}

// Status describes the node as it is now, even before the next Ready. It changes nothing.
func (r *Raft) Status() Status {
	return Status{}
}

// Entries returns a copy of the log's entries after an index, saved or not. Entries(0) is the whole log. There are
// none after the last index, or after a higher one. Those that a snapshot has replaced are left out.
func (r *Raft) Entries(after Index) []Entry {
	return nil
}

// ReadIndex starts a linearizable read (§8, D§6.4). It returns commitIndex, and a round of which no Ready has returned
// a message yet. That round goes to all followers without waiting for a tick. The caller reads its state machine once
// AckedRound() >= round and it has applied the entry at index, if this node still leads the same term.
//
// It returns ErrNotLeader, or on the leader ErrNotReady until an entry of its term is committed.
func (r *Raft) ReadIndex() (round uint64, index Index, err error) {
	return 0, 0, nil
}

// AckedRound returns the latest round that a majority has acknowledged in this term. It's 0 if there's none, or if this
// node isn't the leader. A reply acknowledges its round and all earlier ones, even if it's a rejection. The leader
// counts too, and has acknowledged every round that it has begun.
func (r *Raft) AckedRound() uint64 {
	return 0
}

// Compact deletes the entries that a snapshot covers, and keeps the snapshot for followers that need them (§7). The
// caller has taken it of entries that Ready has returned in Committed, and has saved it. So Ready doesn't return it.
// Compact ignores a snapshot that's no newer than the one that the node has.
func (r *Raft) Compact(s Snapshot) {
}
