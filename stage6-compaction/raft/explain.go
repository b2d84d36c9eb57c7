package raft

import (
	"fmt"
	"strings"
)

// tickMillis is the length of the server's tick in milliseconds. It's only used to show times in traces.
const tickMillis = 10

// Explain turns Options.Explain on or off.
func (r *Raft) Explain(on bool) { r.options.Explain = on }

// because records the reason for a decision in Ready.Because, if Options.Explain is set.
func (r *Raft) because(format string, args ...any) {
	if r.options.Explain {
		r.reasons = append(r.reasons, fmt.Sprintf(format, args...))
	}
}

var roleNames = [...]string{
	Follower:  "follower",
	Candidate: "candidate",
	Leader:    "leader",
}

// String returns the role's name in lower case.
func (r Role) String() string { return roleNames[r] }

// String returns the entry's position: 7@2 is index 7 in term 2.
func (e Entry) String() string { return fmt.Sprintf("%d@%d", e.Index, e.Term) }

// positions formats the entries' positions. A long list is shortened to its first and last entry.
func positions(entries []Entry) string {
	if n := len(entries); n > 8 {
		return fmt.Sprintf("%v ... %v", entries[0], entries[n-1])
	}

	var names []string
	for _, e := range entries {
		names = append(names, e.String())
	}
	return strings.Join(names, " ")
}

// String describes the message in one line: t2 append prev=3@1 [4@2] commit=3.
func (m Message) String() string {
	text := "nothing"
	switch {
	case m.AppendEntries != nil:
		text = m.AppendEntries.describe()
	case m.AppendEntriesReply != nil:
		text = m.AppendEntriesReply.describe()
	case m.RequestVote != nil:
		text = m.RequestVote.describe()
	case m.RequestVoteReply != nil:
		text = m.RequestVoteReply.describe()
	case m.InstallSnapshot != nil:
		text = m.InstallSnapshot.describe()
	case m.InstallSnapshotReply != nil:
		text = m.InstallSnapshotReply.describe()
	}
	return fmt.Sprintf("t%d %s", m.Term, text)
}

func (a *AppendEntries) describe() string {
	return fmt.Sprintf("append prev=%d@%d [%s] commit=%d",
		a.PrevLogIndex, a.PrevLogTerm, positions(a.Entries), a.LeaderCommit)
}

func (reply *AppendEntriesReply) describe() string {
	if reply.Success {
		return fmt.Sprintf("appended %d", reply.Index)
	}
	return fmt.Sprintf("rejected prev=%d, hint %d@%d", reply.Index, reply.HintIndex, reply.HintTerm)
}

func (v *RequestVote) describe() string {
	return fmt.Sprintf("asks for a vote, log=%d@%d", v.LastLogIndex, v.LastLogTerm)
}

func (reply *RequestVoteReply) describe() string {
	if reply.Granted {
		return "votes for it"
	}
	return "does not vote for it"
}

func (s *InstallSnapshot) describe() string {
	text := fmt.Sprintf("snapshot %d@%d, %d bytes from %d",
		s.LastIncludedIndex, s.LastIncludedTerm, max(s.Length, len(s.Data)), s.Offset)
	if s.Done {
		text += ", the last"
	}
	return text
}

func (reply *InstallSnapshotReply) describe() string {
	if reply.Done {
		return fmt.Sprintf("has all that snapshot %d stands for", reply.LastIncludedIndex)
	}
	return fmt.Sprintf("has %d bytes of snapshot %d", reply.Offset, reply.LastIncludedIndex)
}
