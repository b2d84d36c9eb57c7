// Package raft is the Raft consensus algorithm without any I/O: no clock, network, disk, goroutine or lock.
//
// This file is provided for you. It defines the types that your code shares with the server and the tests; your job is
// to write the Raft type and its methods. The names follow the Raft paper. A reference such as §5.3 points to a section
// of the paper, and D§6.4 to a section of Ongaro's dissertation. You can ignore everything about snapshots until you
// reach the last step.
//
// Each node owns one Raft and calls its methods one at a time. The methods never block. Where the paper sends an RPC,
// you add a [Message] to the next [Ready]. The reply arrives in a later call to Step, if it arrives at all. The node's
// event loop looks like this:
//
//	r := raft.New(options, savedHardState, savedEntries)
//	for {
//		// Make one or more calls to r.Tick, r.Step, r.Campaign, r.Propose or r.ReadIndex. Then:
//		for rd, ok := r.Ready(); ok; rd, ok = r.Ready() {
//			save(rd.HardState, rd.Snapshot, rd.Entries)
//			send(rd.Messages)
//			apply(rd.Snapshot, rd.Committed)
//		}
//		// From time to time, save a snapshot of the state machine and call r.Compact(snapshot).
//	}
//
// Your code must be deterministic, so that a failure can be replayed: the same calls must always produce the same
// results. Take random numbers only from Options.Random, and don't let map iteration decide the order of your messages.
// Keep all state in the Raft struct, because all nodes in a test share one process.
package raft

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// A Term numbers a period with at most one leader (§5.1). Terms start at 1, and 0 means "before the first term".
type Term uint64

// An Index is the index of a log entry. Indexes start at 1, and 0 means "before the first entry". The type is unsigned,
// so be careful: subtracting 1 from 0 wraps around to a huge number.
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

// Options configures a node. Call WithDefaults to replace zero values with the defaults.
type Options struct {
	// ID is this node's ID.
	ID string
	// Nodes lists the IDs of all nodes, including this one. Other nodes may share the slice, so don't modify it.
	Nodes []string
	// HeartbeatTicks is the maximum number of ticks between two AppendEntries from the leader to a follower. The
	// default is 5.
	HeartbeatTicks int
	// MaxBatch limits the total size of the commands in one message, in bytes. A command that exceeds the limit is sent
	// in a message by itself. The default is 64 KiB.
	MaxBatch int
	// ElectionTicks is the minimum election timeout, in ticks. Each timeout is chosen at random between ElectionTicks
	// and twice that value. The default is 30.
	ElectionTicks int
	// Random returns a random number from 0 to n-1.
	Random func(n int) int
	// Explain is true if the caller reads Ready.Because. You can ignore it.
	Explain bool
	// Snapshot is the latest snapshot on the node's disk, or the zero value if there is none. The state machine starts
	// from this snapshot.
	Snapshot Snapshot
}

// WithDefaults returns the options with the defaults in place of zero values.
func (o Options) WithDefaults() Options {
	o.HeartbeatTicks = cmp.Or(o.HeartbeatTicks, 5)
	o.MaxBatch = cmp.Or(o.MaxBatch, 64<<10)
	o.ElectionTicks = cmp.Or(o.ElectionTicks, 30)
	return o
}

// HardState is the persistent state other than the log (Figure 2).
type HardState struct {
	// Term is the paper's currentTerm.
	Term Term `json:"term"`
	// VotedFor is the candidate that got this node's vote in Term, or None.
	VotedFor string `json:"voted_for,omitempty"`
}

// An Entry is a log entry.
type Entry struct {
	Index Index `json:"index"`
	// Term is the term of the leader that created the entry.
	Term Term `json:"term"`
	// Command is the command that was passed to Propose. In a no-op entry (§8), it must be nil rather than an empty
	// slice.
	Command json.RawMessage `json:"command,omitempty"`
}

// A Snapshot captures the state machine just after a particular entry was applied. It replaces the log up to and
// including that entry (§7). The zero Snapshot ends at index 0 and replaces nothing.
type Snapshot struct {
	LastIncludedIndex Index `json:"last_index"`
	LastIncludedTerm  Term  `json:"last_term"`
	// Data is the encoded state machine and may be empty. Pass it on unchanged; you don't need to copy it.
	Data []byte `json:"-"`
}

// A Message is a request or reply from one node to another. Exactly one of the pointer fields is set, and a node never
// sends a message to itself. Messages may be lost, duplicated, reordered or delayed by many terms, but they are never
// forged or corrupted.
type Message struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Term is the sender's currentTerm, in both requests and replies.
	Term Term `json:"term"`

	AppendEntries      *AppendEntries      `json:"append,omitzero"`
	AppendEntriesReply *AppendEntriesReply `json:"appended,omitzero"`
	RequestVote        *RequestVote        `json:"request_vote,omitzero"`
	RequestVoteReply   *RequestVoteReply   `json:"voted,omitzero"`

	InstallSnapshot      *InstallSnapshot      `json:"snapshot,omitzero"`
	InstallSnapshotReply *InstallSnapshotReply `json:"installed,omitzero"`
}

// AppendEntries holds the arguments of the AppendEntries RPC (Figure 2). Its term and leaderId are the message's Term
// and From. A request without entries is a heartbeat, which is handled like any other AppendEntries.
type AppendEntries struct {
	// PrevLogIndex and PrevLogTerm identify the entry that precedes Entries. At the start of the log both are 0
	// (written 0@0), which matches every log.
	PrevLogIndex Index   `json:"prev_index"`
	PrevLogTerm  Term    `json:"prev_term"`
	Entries      []Entry `json:"entries,omitempty"`
	LeaderCommit Index   `json:"commit"`
	// Round is needed only for linearizable reads and staleness bounds, so you can leave it at 0 until the step on
	// reads. The leader groups its messages into rounds, numbered from 1, and the number never decreases within a term.
	// The follower echoes the number in its reply, which proves that it hadn't seen a newer term when this round
	// arrived.
	Round uint64 `json:"round,omitzero"`
}

// AppendEntriesReply is the reply to AppendEntries. The paper's reply contains only the term and success. Ours also
// identifies the request, because replies may be lost, duplicated or reordered.
//
// To reject a request from an older term, send an empty AppendEntriesReply{}. The reply carries your current term, so
// if the requester has since become the leader of that term, it will mistake the reply for a current one. Leaving Index
// and Round at 0 ensures that the reply doesn't acknowledge anything.
type AppendEntriesReply struct {
	Success bool `json:"success"`
	// On success, Index is the last index that the request covered, PrevLogIndex+len(Entries), even if the follower's
	// log is longer. In a rejection, its meaning is up to you. The request's PrevLogIndex is a good choice, and traces
	// label it "prev".
	Index Index `json:"index"`
	// HintIndex and HintTerm can tell the leader where to retry after a rejection (the end of §5.3). Only your own code
	// reads them, so you choose what they mean.
	HintIndex Index `json:"hint_index,omitzero"`
	HintTerm  Term  `json:"hint_term,omitzero"`
	// Round echoes the request's Round, even if the logs don't match.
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
//
// A refusal that carries your current term may answer a request from an older term, because a voter always replies with
// its own term. That voter may still grant your current request, so don't treat a refusal as final.
type RequestVoteReply struct {
	Granted bool `json:"granted"`
}

// InstallSnapshot holds the arguments of the InstallSnapshot RPC (Figure 13). It carries the whole snapshot in one
// message, so it doesn't need the paper's offset and done fields.
type InstallSnapshot struct {
	Snapshot Snapshot
	// Round has the same meaning as in AppendEntries.
	Round uint64
}

// InstallSnapshotReply is the reply to InstallSnapshot. The paper's reply contains only the term. As with
// AppendEntries, reject a request from an older term by sending an empty InstallSnapshotReply{}.
type InstallSnapshotReply struct {
	// Index tells the leader how far the follower's log is known to match its own. The request's LastIncludedIndex is a
	// good choice, even if the follower didn't need the snapshot. You may also report a higher index, up to the
	// follower's commitIndex.
	Index Index
	// Round echoes the request's Round.
	Round uint64
}

// A Ready holds work for the node's event loop. The loop handles the fields in order and finishes each one before
// starting the next. It never modifies them, and it is done with all of them before it calls Raft again.
type Ready struct {
	// HardState must be saved, with fsync. Leave it nil if nothing has changed.
	HardState *HardState
	// Snapshot is a snapshot from the leader that this node has just installed, or nil. It replaces the state machine,
	// the saved snapshot and ALL saved entries, so Entries must then contain every entry that follows the snapshot,
	// including those that were saved before.
	Snapshot *Snapshot
	// Entries must be saved, with fsync. Saving them deletes all saved entries from Entries[0].Index onward, so the
	// slice must extend to the end of the log.
	Entries []Entry
	// Messages must be sent, but only after saving, because their receivers rely on that state surviving a crash.
	Messages []Message
	// Committed must be applied to the state machine. Return every committed entry exactly once and in order, including
	// no-ops. After New, start again from index 1. If the node starts from a snapshot or installs one, continue after
	// the snapshot's last entry.
	Committed []Entry
	// Because optionally explains the node's decisions since the last Ready, in your own words. The explanations appear
	// in traces and in the lab's live view.
	Because []string
}

// Status describes a node.
type Status struct {
	ID   string
	Role Role
	Term Term
	// Leader is the ID of the current term's leader, which may be this node. It is None if this node hasn't heard from
	// a leader in this term, or if it was the leader and has stepped down.
	Leader string

	// LastIndex and LastTerm identify the last entry in the log, whether or not it has been saved.
	LastIndex   Index
	LastTerm    Term
	CommitIndex Index
	// CommitTerm is the term of the entry at CommitIndex, or 0.
	CommitTerm Term
	// AppliedIndex is the paper's lastApplied: the index of the last entry that Ready has returned in Committed. If a
	// snapshot has replaced the state machine since then, it is that snapshot's LastIncludedIndex.
	AppliedIndex Index
	// SnapshotIndex is the LastIncludedIndex of the latest snapshot, whether it came from New, Compact or a leader. If
	// no entries follow the snapshot, LastIndex and LastTerm must report the snapshot's last entry.
	SnapshotIndex Index
}

// An Inspection holds extra details about a node for the lab's live view. None of the steps requires it, but if you
// want the view to show votes, timers and the followers' progress, add this method to Raft:
//
//	func (r *Raft) Show() Inspection
type Inspection struct {
	Voters   []string   // Options.Nodes
	Progress []Progress // on the leader: one element per node, including the leader
	VotedFor string
	Votes    []string // on a candidate: the nodes that have granted their vote

	// The election timer has been running for ElapsedTicks and expires when it reaches TimeoutTicks.
	ElapsedTicks, TimeoutTicks int
}

// Progress is the leader's view of one node.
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

// Explain does nothing. The server calls it when it starts or stops reading Ready.Because, but you are free to fill in
// that field all the time.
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
