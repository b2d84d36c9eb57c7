package raft

import "fmt"

// A Message is a request or reply between two nodes. Exactly one of the pointers is set.
type Message struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Term is the sender's currentTerm.
	Term Term `json:"term"`

	AppendEntries      *AppendEntries      `json:"append,omitzero"`
	AppendEntriesReply *AppendEntriesReply `json:"appended,omitzero"`
	RequestVote        *RequestVote        `json:"request_vote,omitzero"`
	RequestVoteReply   *RequestVoteReply   `json:"voted,omitzero"`

	InstallSnapshot      *InstallSnapshot      `json:"snapshot,omitzero"`
	InstallSnapshotReply *InstallSnapshotReply `json:"installed,omitzero"`
}

// Round returns the round of a leader's message, or 0 for other messages.
func (m *Message) Round() uint64 {
	switch {
	case m.AppendEntries != nil:
		return m.AppendEntries.Round
	case m.InstallSnapshot != nil:
		return m.InstallSnapshot.Round
	}
	return 0
}

// AppendEntries holds the arguments of the AppendEntries RPC (Figure 2). A heartbeat is simply an AppendEntries with no
// entries, and goes through the same checks.
type AppendEntries struct {
	PrevLogIndex Index   `json:"prev_index"`
	PrevLogTerm  Term    `json:"prev_term"`
	Entries      []Entry `json:"entries,omitempty"`
	LeaderCommit Index   `json:"commit"`
	// Round identifies the call to Ready that produced this message, counting from the start of the leader's term. The
	// follower echoes it in the reply, which proves that it hadn't seen a newer term when this message arrived.
	Round uint64 `json:"round,omitzero"`
}

// last returns the last index that the message covers. If the receiver accepts the message, its log matches the
// leader's up to that index.
func (a *AppendEntries) last() Index { return a.PrevLogIndex + Index(len(a.Entries)) }

// AppendEntriesReply is the reply to AppendEntries. In the paper it only carries a term and a success flag. Ours also
// identifies the request, because replies may be lost, duplicated or reordered.
type AppendEntriesReply struct {
	Success bool `json:"success"`
	// On success, Index is the last index that the request covered. In a rejection, it's the request's PrevLogIndex, or
	// 0 if the request came from an older term.
	Index Index `json:"index"`
	// HintIndex and HintTerm help the leader to decide where to retry after a rejection. They name a position in the
	// follower's log beyond which the two logs can't match.
	HintIndex Index `json:"hint_index,omitzero"`
	HintTerm  Term  `json:"hint_term,omitzero"`
	// Round is copied from the request. It's 0 if the request came from an older term, because round numbers start over
	// in each term.
	Round uint64 `json:"round,omitzero"`
}

// validate checks for a malformed message that would corrupt the receiver's log, which no correct node sends. It
// returns a description of the problem, or "" if there is none.
func (m *Message) validate() string {
	if m.AppendEntries != nil {
		return m.AppendEntries.validate(m.Term)
	}
	if s := m.InstallSnapshot; s != nil && s.LastIncludedTerm > m.Term {
		return fmt.Sprintf("(a snapshot of term %d in a message of term %d)", s.LastIncludedTerm, m.Term)
	}
	if s := m.InstallSnapshot; s != nil && len(s.Data) < s.Length {
		return "(a chunk whose data hasn't been filled in)"
	}
	return ""
}

// validate checks that a leader of the given term could have sent these entries. It returns a description of the
// problem, or "" if there is none.
func (a *AppendEntries) validate(term Term) string {
	prev := Entry{Index: a.PrevLogIndex, Term: a.PrevLogTerm}
	for _, e := range a.Entries {
		if !e.follows(prev) {
			return fmt.Sprintf("(%v after %v)", e, prev)
		}
		prev = e
	}

	if prev.Term > term {
		return fmt.Sprintf("(an entry of term %d in a message of term %d)", prev.Term, term)
	}
	return ""
}
