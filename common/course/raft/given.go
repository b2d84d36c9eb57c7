// Package raft is the Raft consensus algorithm without any I/O: no clock, network, disk, goroutine or lock.
//
// This file is given. It has the types that the server, the tests and your code share. You write the type Raft and its
// functions. Names are those of the Raft paper. §5.3 is a section of the paper, and D§6.4 one of Ongaro's dissertation.
// Skip all that's about snapshots until you reach the last step.
//
// Each node has one Raft, and calls its methods one at a time. None of them waits for anything. Where the paper sends
// an RPC, you put a [Message] into the next [Ready], and the reply arrives in a later call of Step, or never. The
// node's event loop is this:
//
//	r := raft.New(options, savedHardState, savedEntries)
//	for {
//		// One or more calls of r.Tick, r.Step, r.Campaign, r.Propose or r.ReadIndex. Then:
//		for rd, ok := r.Ready(); ok; rd, ok = r.Ready() {
//			save(rd.HardState, rd.Snapshot, rd.Entries)
//			send(rd.Messages)
//			apply(rd.Snapshot, rd.Committed)
//		}
//		// Now and then, once it has saved a snapshot of its state machine: r.Compact(snapshot)
//	}
//
// The same calls must always give the same results, or a failure can't be replayed. So take random numbers only from
// Options.Random, and don't send messages in the order of a map. Keep all state in Raft, because the nodes of a test
// share one process.
package raft

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// A Term has at most one leader (§5.1). The first is 1, and 0 means "before the first term".
type Term uint64

// An Index is the index of a log entry. The first is 1, and 0 means "before the first entry". It has no sign, so 0-1 is
// a huge number.
type Index uint64

// None stands in for a node's ID where there's no such node, as when the leader is unknown.
const None = ""

var (
	// ErrNotLeader is returned by calls that only the leader can serve.
	ErrNotLeader = errors.New("not the leader")
	// ErrNotReady is returned by a new leader's ReadIndex until an entry of its term is committed.
	ErrNotReady = errors.New("the new leader hasn't committed an entry yet")
)

// A Role is a node's role in its current term.
type Role int

const (
	Follower Role = iota
	Candidate
	Leader
)

// Options configure a node. Zero values stand for the defaults, which WithDefaults fills in.
type Options struct {
	// ID is this node's ID.
	ID string
	// Nodes are the IDs of all nodes, including this one. Other nodes may share the slice, so don't change it.
	Nodes []string
	// HeartbeatTicks is the most ticks that a leader lets pass between two AppendEntries to a follower. Default: 5.
	HeartbeatTicks int
	// MaxBatch limits the commands in one message, in bytes. A longer command goes alone. Default: 64 KiB.
	MaxBatch int
	// ElectionTicks is the minimum election timeout, in ticks. Each timeout is random, up to twice this. Default: 30.
	ElectionTicks int
	// Random returns a random number from 0 to n-1.
	Random func(n int) int
	// Explain says that the caller reads Ready.Because. You can ignore it.
	Explain bool
	// Snapshot is the latest one on the node's disk, or zero. The state machine starts with it.
	Snapshot Snapshot
}

// WithDefaults returns the options with the defaults in place of zero values.
func (o Options) WithDefaults() Options {
	o.HeartbeatTicks = cmp.Or(o.HeartbeatTicks, 5)
	o.MaxBatch = cmp.Or(o.MaxBatch, 64<<10)
	o.ElectionTicks = cmp.Or(o.ElectionTicks, 30)
	return o
}

// HardState is the persistent state beside the log (Figure 2).
type HardState struct {
	// Term is currentTerm.
	Term Term `json:"term"`
	// VotedFor is the candidate that got this node's vote in Term, or None.
	VotedFor string `json:"voted_for,omitempty"`
}

// An Entry is a log entry.
type Entry struct {
	Index Index `json:"index"`
	// Term is the term of the leader that created the entry.
	Term Term `json:"term"`
	// Command is what Propose was given. It's empty in a no-op (§8).
	Command json.RawMessage `json:"command,omitempty"`
}

// A Snapshot is the state machine as it was once some entry had been applied. It replaces the log up to and including
// that entry (§7). The zero Snapshot ends at 0@0, and replaces nothing.
type Snapshot struct {
	LastIncludedIndex Index `json:"last_index"`
	LastIncludedTerm  Term  `json:"last_term"`
	// Data is the encoded state machine, and may be empty. Pass it on unchanged. You needn't copy it.
	Data []byte `json:"-"`
}

// A Message is a request or reply between two nodes. Exactly one of the pointers is set. A node sends none to itself.
// Messages may be lost, duplicated, reordered, or arrive many terms later. But none is forged or damaged.
type Message struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Term is the sender's currentTerm, in a reply too.
	Term Term `json:"term"`

	AppendEntries      *AppendEntries      `json:"append,omitzero"`
	AppendEntriesReply *AppendEntriesReply `json:"appended,omitzero"`
	RequestVote        *RequestVote        `json:"request_vote,omitzero"`
	RequestVoteReply   *RequestVoteReply   `json:"voted,omitzero"`

	InstallSnapshot      *InstallSnapshot      `json:"snapshot,omitzero"`
	InstallSnapshotReply *InstallSnapshotReply `json:"installed,omitzero"`
}

// AppendEntries has the RPC's arguments (Figure 2). Without entries it's a heartbeat, which is handled in the same way.
// Its term and leaderId are the message's Term and From.
type AppendEntries struct {
	// PrevLogIndex and PrevLogTerm are the position of the entry before Entries. Every log has the position 0@0.
	PrevLogIndex Index   `json:"prev_index"`
	PrevLogTerm  Term    `json:"prev_term"`
	Entries      []Entry `json:"entries,omitempty"`
	LeaderCommit Index   `json:"commit"`
	// Round is for reads, and can be 0 before that step. The leader numbers its messages in rounds, from 1. In a
	// term, no message has a lower number than the one before it. The reply repeats the number, which shows that the
	// follower hadn't seen a newer term when this round arrived.
	Round uint64 `json:"round,omitzero"`
}

// AppendEntriesReply is the RPC's result. In the paper it's only the term and success. This one also says which
// request it replies to, because replies may be lost, duplicated or reordered.
//
// Reject a request of an older term with AppendEntriesReply{}. The reply has the receiver's term, so if the sender
// leads that term by now, it looks like a reply to that leader. With Index and Round 0, it says nothing wrong.
type AppendEntriesReply struct {
	Success bool `json:"success"`
	// Index is the last index that the request covered, PrevLogIndex+len(Entries), even if the log is longer. In a
	// rejection, only your own code reads it. The request's PrevLogIndex is a good choice, and traces call it that.
	Index Index `json:"index"`
	// HintIndex and HintTerm can tell the leader where to retry after a rejection (the end of §5.3). Only your own code
	// reads them, so you choose what they mean.
	HintIndex Index `json:"hint_index,omitzero"`
	HintTerm  Term  `json:"hint_term,omitzero"`
	// Round is the request's, also if the logs don't match.
	Round uint64 `json:"round,omitzero"`
}

// RequestVote holds the arguments of the RequestVote RPC (Figure 2). Its term and candidateId are the message's Term
// and From.
type RequestVote struct {
	// LastLogIndex and LastLogTerm are the position of the candidate's last entry, or 0@0 if its log is empty.
	LastLogIndex Index `json:"last_index"`
	LastLogTerm  Term  `json:"last_term"`
}

// RequestVoteReply is the reply to RequestVote. The voter's term is in Message.Term.
type RequestVoteReply struct {
	Granted bool `json:"granted"`
}

// InstallSnapshot has the RPC's arguments (Figure 13). It brings a whole snapshot, so it has no offset and no done.
type InstallSnapshot struct {
	Snapshot Snapshot
	// Round is the same as in AppendEntries.
	Round uint64
}

// InstallSnapshotReply is the RPC's result. In the paper it's only the term. As with AppendEntries, reject a request of
// an older term with InstallSnapshotReply{}.
type InstallSnapshotReply struct {
	// Index says that the follower's log matches the leader's up to here. The request's LastIncludedIndex is a good
	// choice, even if the follower didn't need the snapshot. It may be higher, up to the follower's commitIndex.
	Index Index
	// Round is the request's.
	Round uint64
}

// A Ready says what the node's event loop must do. It handles the fields in this order, and finishes each before the
// next. It changes none of them, and is done with them before it calls Raft again.
type Ready struct {
	// HardState must be saved, with fsync. Leave it nil if nothing has changed.
	HardState *HardState
	// Snapshot is a leader's snapshot that this node has installed, or nil. It replaces the state machine, the saved
	// snapshot and ALL saved entries. So Entries must have the whole log after it, even what has been saved before.
	Snapshot *Snapshot
	// Entries must be saved, with fsync. They replace all saved entries from the first one's index on, so they reach to
	// the end of the log.
	Entries []Entry
	// Messages must be sent, but only after saving, because their receivers rely on that state surviving a crash.
	Messages []Message
	// Committed must be applied to the state machine. Each entry comes once and in order, no-ops too. After New, they
	// begin again at index 1. With a snapshot, they go on after its last entry.
	Committed []Entry
	// Because may explain the decisions since the last Ready, in your own words. Traces and the lab's page show it.
	Because []string
}

// Status describes a node.
type Status struct {
	ID   string
	Role Role
	Term Term
	// Leader is the leader of Term, which may be this node. It's None until this node has heard from one in Term, and
	// after it has stepped down.
	Leader string

	// LastIndex and LastTerm are the position of the log's last entry, saved or not.
	LastIndex   Index
	LastTerm    Term
	CommitIndex Index
	// CommitTerm is the term of the entry at CommitIndex, or 0.
	CommitTerm Term
	// AppliedIndex is lastApplied: the index of the last entry that Ready has returned in Committed, or the end of a
	// snapshot that has replaced the state machine since.
	AppliedIndex Index
	// SnapshotIndex is the LastIncludedIndex of the latest snapshot, from New, Compact or a leader. If no entry follows
	// it, its position is also LastIndex and LastTerm.
	SnapshotIndex Index
}

// An Inspection is what the lab's picture shows of a node, besides its status and its log. No step needs it. The page
// shows no votes, timers or followers' indices unless you give Raft one more method:
//
//	func (r *Raft) Show() Inspection
type Inspection struct {
	Voters   []string   // Options.Nodes
	Progress []Progress // on the leader: one for each node, itself too
	VotedFor string
	Votes    []string // on a candidate: the nodes that have granted their vote

	// The election timer has run for ElapsedTicks, and runs out at TimeoutTicks.
	ElapsedTicks, TimeoutTicks int
}

// Progress is what the leader knows about one node.
type Progress struct {
	Node                  string
	NextIndex, MatchIndex Index
	AckedRound            uint64
}

// Inspect returns the result of Show, if Raft has that method. The server calls it for traces.
func (r *Raft) Inspect() Inspection {
	if shower, ok := any(r).(interface{ Show() Inspection }); ok {
		return shower.Show()
	}
	return Inspection{}
}

// ElectionTimer returns the election timer in milliseconds. The server calls it for traces.
func (r *Raft) ElectionTimer() (elapsed, timeout int) {
	const tickMillis = 10
	i := r.Inspect()
	return i.ElapsedTicks * tickMillis, i.TimeoutTicks * tickMillis
}

// Explain does nothing. The server calls it when it starts or stops reading Ready.Because, which you may always fill.
func (r *Raft) Explain(bool) {}

// String returns the role's name in lower case.
func (r Role) String() string {
	return [...]string{Follower: "follower", Candidate: "candidate", Leader: "leader"}[r]
}

// String returns the entry's position: 7@2 is index 7 in term 2.
func (e Entry) String() string { return fmt.Sprintf("%d@%d", e.Index, e.Term) }

// String describes the message in one line: t2 append prev=3@1 [4@2] commit=3.
func (m Message) String() string {
	text := "nothing"
	switch {
	case m.AppendEntries != nil:
		a := m.AppendEntries
		entries := strings.Trim(fmt.Sprint(a.Entries), "[]")
		if n := len(a.Entries); n > 8 {
			entries = fmt.Sprintf("%v ... %v", a.Entries[0], a.Entries[n-1])
		}
		text = fmt.Sprintf("append prev=%d@%d [%s] commit=%d", a.PrevLogIndex, a.PrevLogTerm, entries, a.LeaderCommit)
	case m.AppendEntriesReply != nil && m.AppendEntriesReply.Success:
		text = fmt.Sprintf("appended %d", m.AppendEntriesReply.Index)
	case m.AppendEntriesReply != nil:
		reply := m.AppendEntriesReply
		text = fmt.Sprintf("rejected prev=%d, hint %d@%d", reply.Index, reply.HintIndex, reply.HintTerm)
	case m.RequestVote != nil:
		text = fmt.Sprintf("asks for a vote, log=%d@%d", m.RequestVote.LastLogIndex, m.RequestVote.LastLogTerm)
	case m.RequestVoteReply != nil && m.RequestVoteReply.Granted:
		text = "votes for it"
	case m.RequestVoteReply != nil:
		text = "does not vote for it"
	case m.InstallSnapshot != nil:
		s := m.InstallSnapshot.Snapshot
		text = fmt.Sprintf("snapshot %d@%d", s.LastIncludedIndex, s.LastIncludedTerm)
	case m.InstallSnapshotReply != nil:
		text = fmt.Sprintf("has all up to %d", m.InstallSnapshotReply.Index)
	}
	return fmt.Sprintf("t%d %s", m.Term, text)
}
