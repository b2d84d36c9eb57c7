package raft

import "fmt"

// A Message is a request or reply between two nodes. Exactly one of the pointers is set.
type Message struct {
	From string `json:"from"`
	To   string `json:"to" modelcheck:"-"`
	// Term is the sender's currentTerm.
	Term Term `json:"term"`

	AppendEntries      *AppendEntries      `json:"append,omitzero"`
	AppendEntriesReply *AppendEntriesReply `json:"appended,omitzero"`
}

// AppendEntries has the RPC's arguments (Figure 2). Without entries it's a heartbeat, which is handled in the same way.
type AppendEntries struct {
	PrevLogIndex Index   `json:"prev_index"`
	PrevLogTerm  Term    `json:"prev_term"`
	Entries      []Entry `json:"entries,omitempty"`
	LeaderCommit Index   `json:"commit"`
	// Round numbers the leader's calls of Ready in its term. All messages of one call are a round. The reply repeats
	// the number, which shows that the follower hadn't seen a newer term when this message arrived.
	Round uint64 `json:"round,omitzero" modelcheck:"-"`
}

// last returns the last index at which the receiver's log is known to match the leader's, if it accepts.
func (a *AppendEntries) last() Index { return a.PrevLogIndex + Index(len(a.Entries)) }

// AppendEntriesReply is the RPC's result. In the paper it's only the term and success. This one also says which
// request it replies to, because replies may be lost, duplicated or reordered.
type AppendEntriesReply struct {
	Success bool `json:"success"`
	// Index is the last index that the request covered. If the request was rejected, it's the request's PrevLogIndex,
	// or 0 if its term was old.
	Index Index `json:"index"`
	// HintIndex and HintTerm tell the leader where to retry after a rejection: the last position where the logs may
	// match.
	HintIndex Index `json:"hint_index,omitzero"`
	HintTerm  Term  `json:"hint_term,omitzero"`
	// Round is copied from the request. It's 0 if the request's term was old, because each term counts its own rounds.
	Round uint64 `json:"round,omitzero" modelcheck:"-"`
}

// validate returns why this message would damage the receiver's log, or "". No correct node sends such a message.
func (m *Message) validate() string {
	if m.AppendEntries != nil {
		return m.AppendEntries.validate(m.Term)
	}
	return ""
}

// validate returns why the entries can't come from the log of the leader of term, or "".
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
