//go:build ignore

// Package raft is the bridge. In a build of the project, it takes the place of stage 6's core, and passes each call on
// to the reader's. That one is in stage 5's package for all steps, so none of the names here can clash with its own.
//
// Stage 6 has more than snapshots. The bridge leaves out the rest: it has no Appends that are sent before saving, keeps
// no entries for slow followers, and makes each snapshot a single chunk.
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

// Options are the reader's, with MaxInflight, which is ignored.
type Options struct {
	ID                                                   string
	Nodes                                                []string
	HeartbeatTicks, ElectionTicks, MaxBatch, MaxInflight int
	Random                                               func(n int) int
	Explain                                              bool
}

// A Raft is the reader's, with stage 6's methods where they differ.
type Raft struct {
	*reader.Raft
	applied Entry // the position of the state machine
}

// New gives the reader's core only the entries after the snapshot, although a disk may have earlier ones.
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

// A Ready is the reader's, with stage 6's messages.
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
		rd.Snapshot = new(*rd.Snapshot) // the simulator keeps it, but it may point at a field of the core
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

func (r *Raft) Compact(s Snapshot, keep int) (leftBehind []string) {
	r.Raft.Compact(s)
	return nil
}

// Log begins with a placeholder for the last compacted entry. New drops that, so it needs no term.
func (r *Raft) Log() []Entry {
	entries := r.Entries(0)
	return append([]Entry{{Index: r.Status().LastIndex - Index(len(entries))}}, entries...)
}

// An Inspection is the reader's, with what the page shows of snapshots.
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

// A Message is written as in stage 6, so that the lab can show it.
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
