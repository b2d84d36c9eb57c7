//go:build ignore

// Package raft adapts the learner's core to stage 6. When the project is built, this file replaces stage 6's core and
// forwards each call to the learner's code. That code always stays in stage 5's package, so its names can't clash with
// the names defined here.
//
// Of stage 6's features, the bridge supports only basic snapshots. It doesn't send Appends before saving, doesn't
// retain entries for slow followers, and sends each snapshot as a single chunk.
package raft

import (
	"slices"

	reader "raftworkbook/stage5-election/raft"
)

type (
	Term               = reader.Term
	Index              = reader.Index
	Role               = reader.Role
	Entry              = reader.Entry
	HardState          = reader.HardState
	Snapshot           = reader.Snapshot
	Status             = reader.Status
	AppendEntries      = reader.AppendEntries
	AppendEntriesReply = reader.AppendEntriesReply
	RequestVote        = reader.RequestVote
	RequestVoteReply   = reader.RequestVoteReply
)

const (
	None      = reader.None
	Follower  = reader.Follower
	Candidate = reader.Candidate
	Leader    = reader.Leader
)

var (
	ErrNotLeader = reader.ErrNotLeader
	ErrNotReady  = reader.ErrNotReady
)

// Options mirrors the learner's Options. It adds stage 6's MaxInflight, which is ignored.
type Options struct {
	ID                                                   string
	Nodes                                                []string
	HeartbeatTicks, ElectionTicks, MaxBatch, MaxInflight int
	Random                                               func(n int) int
	Explain                                              bool
}

// A Raft wraps the learner's Raft and overrides the methods that differ in stage 6.
type Raft struct {
	*reader.Raft
	applied Entry // the position of the last applied entry
}

// New starts the learner's core. The disk may still hold entries that the snapshot covers, so New filters them out.
func New(o Options, hard HardState, s Snapshot, entries []Entry) *Raft {
	options := reader.Options{
		ID:             o.ID,
		Nodes:          o.Nodes,
		HeartbeatTicks: o.HeartbeatTicks,
		ElectionTicks:  o.ElectionTicks,
		MaxBatch:       o.MaxBatch,
		Random:         o.Random,
		Explain:        o.Explain,
		Snapshot:       s,
	}
	entries = slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool { return e.Index <= s.LastIncludedIndex })
	return &Raft{Raft: reader.New(options, hard, entries), applied: lastIncluded(s)}
}

func lastIncluded(s Snapshot) Entry {
	return Entry{Index: s.LastIncludedIndex, Term: s.LastIncludedTerm}
}

func (r *Raft) Step(m Message) { r.Raft.Step(m.forReader()) }

// A Ready wraps the learner's Ready, with the messages converted to stage 6's type.
type Ready struct {
	reader.Ready
	Appends, Messages []Message
}

func (r *Raft) Ready() (rd Ready, ok bool) {
	rd.Ready, ok = r.Raft.Ready()
	for _, m := range rd.Ready.Messages {
		rd.Messages = append(rd.Messages, fromReader(m))
	}

	if rd.Snapshot != nil {
		rd.Snapshot = new(*rd.Snapshot) // copied because the simulator keeps it and the core may change it
		r.applied = lastIncluded(*rd.Snapshot)
	}
	if len(rd.Committed) > 0 {
		r.applied = rd.Committed[len(rd.Committed)-1]
	}
	return rd, ok
}

func (r *Raft) SnapshotMetadata() Snapshot {
	return Snapshot{LastIncludedIndex: r.applied.Index, LastIncludedTerm: r.applied.Term}
}

// Compact gives the learner's core a snapshot of the right size. That core expects to hold the data, but stage 6's
// server has written it straight to a file. Blank data will do, because the server fills in every chunk from that file.
func (r *Raft) Compact(s Snapshot, size, keep int) {
	s.Data = make([]byte, size)
	r.Raft.Compact(s)
}

func (r *Raft) SlowFollowers(previous Index) []string { return nil }

// SendsSnapshotTo returns false, because the learner's core always sends its latest snapshot, in a single message.
func (r *Raft) SendsSnapshotTo(id string) bool { return false }

// Log returns the log, starting with a placeholder for the last compacted entry. The placeholder needs no term, because
// New discards it.
func (r *Raft) Log() []Entry {
	entries := r.Entries(0)
	return append([]Entry{{Index: r.Status().LastIndex - Index(len(entries))}}, entries...)
}

// An Inspection adds the snapshot details that the live view shows to the learner's Inspection.
type Inspection struct {
	Voters, Votes            []string
	VotedFor                 string
	Progress                 []Progress
	Compacted, SnapshotIndex Index
	SnapshotReceived         int
}

type Progress struct {
	Node                         string
	NextIndex, MatchIndex        Index
	AckedRound                   uint64
	SnapshotOffset, SnapshotSize int
}

func (r *Raft) Inspect() Inspection {
	shown := r.Raft.Inspect()
	index := r.Status().SnapshotIndex
	i := Inspection{Voters: shown.Voters, Votes: shown.Votes, VotedFor: shown.VotedFor}
	i.Compacted = index
	i.SnapshotIndex = index

	for _, p := range shown.Progress {
		progress := Progress{Node: p.Node, NextIndex: p.NextIndex, MatchIndex: p.MatchIndex, AckedRound: p.AckedRound}
		i.Progress = append(i.Progress, progress)
	}
	return i
}

// A Message uses stage 6's wire format, so that the lab can display it.
type Message struct {
	From string `json:"from"`
	To   string `json:"to"`
	Term Term   `json:"term"`

	AppendEntries        *AppendEntries        `json:"append,omitzero"`
	AppendEntriesReply   *AppendEntriesReply   `json:"appended,omitzero"`
	RequestVote          *RequestVote          `json:"request_vote,omitzero"`
	RequestVoteReply     *RequestVoteReply     `json:"voted,omitzero"`
	InstallSnapshot      *InstallSnapshot      `json:"snapshot,omitzero"`
	InstallSnapshotReply *InstallSnapshotReply `json:"installed,omitzero"`
}

type InstallSnapshot struct {
	LastIncludedIndex Index  `json:"last_index"`
	LastIncludedTerm  Term   `json:"last_term"`
	Offset            int    `json:"offset"`
	Length            int    `json:"length"`
	Data              []byte `json:"data"`
	Done              bool   `json:"done"`
	Round             uint64 `json:"round"`
}

type InstallSnapshotReply struct {
	LastIncludedIndex Index  `json:"last_index"`
	Offset            int    `json:"offset"`
	Done              bool   `json:"done"`
	Round             uint64 `json:"round"`
}

func (m Message) String() string { return m.forReader().String() }

func (m Message) Round() uint64 {
	switch {
	case m.AppendEntries != nil:
		return m.AppendEntries.Round
	case m.InstallSnapshot != nil:
		return m.InstallSnapshot.Round
	}
	return 0
}

func (m Message) forReader() reader.Message {
	out := reader.Message{
		From:               m.From,
		To:                 m.To,
		Term:               m.Term,
		AppendEntries:      m.AppendEntries,
		AppendEntriesReply: m.AppendEntriesReply,
		RequestVote:        m.RequestVote,
		RequestVoteReply:   m.RequestVoteReply,
	}
	if i := m.InstallSnapshot; i != nil {
		s := Snapshot{LastIncludedIndex: i.LastIncludedIndex, LastIncludedTerm: i.LastIncludedTerm, Data: i.Data}
		out.InstallSnapshot = &reader.InstallSnapshot{Snapshot: s, Round: i.Round}
	}
	if reply := m.InstallSnapshotReply; reply != nil {
		out.InstallSnapshotReply = &reader.InstallSnapshotReply{Index: reply.LastIncludedIndex, Round: reply.Round}
	}
	return out
}

func fromReader(m reader.Message) Message {
	out := Message{
		From:               m.From,
		To:                 m.To,
		Term:               m.Term,
		AppendEntries:      m.AppendEntries,
		AppendEntriesReply: m.AppendEntriesReply,
		RequestVote:        m.RequestVote,
		RequestVoteReply:   m.RequestVoteReply,
	}
	if i := m.InstallSnapshot; i != nil {
		out.InstallSnapshot = &InstallSnapshot{
			LastIncludedIndex: i.Snapshot.LastIncludedIndex,
			LastIncludedTerm:  i.Snapshot.LastIncludedTerm,
			Length:            len(i.Snapshot.Data),
			Data:              i.Snapshot.Data,
			Done:              true,
			Round:             i.Round,
		}
	}
	if reply := m.InstallSnapshotReply; reply != nil {
		out.InstallSnapshotReply = &InstallSnapshotReply{
			LastIncludedIndex: reply.Index,
			Done:              reply.Index > 0,
			Round:             reply.Round,
		}
	}
	return out
}
