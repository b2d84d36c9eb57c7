package raft

import (
	"cmp"
	"fmt"
	"slices"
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
	Follower:     "follower",
	Candidate:    "candidate",
	Leader:       "leader",
	PreCandidate: "precandidate",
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
	case m.TimeoutNow != nil:
		text = "campaign now"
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
	question := "for a vote"
	if v.PreVote {
		question = "whether it would get a vote"
	}

	text := fmt.Sprintf("asks %s, log=%d@%d", question, v.LastLogIndex, v.LastLogTerm)
	if v.Force {
		text += ", forced"
	}
	return text
}

func (reply *RequestVoteReply) describe() string {
	if reply.PreVote {
		if reply.Granted {
			return "would vote for it"
		}
		return "would not vote for it"
	}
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

// String describes the configuration, including any change in progress. For example, these are the steps of replacing
// n3 with n4:
//
//	members n1 n2 n3, learners n4, leaving n3
//	joint: old members n1 n2 n3, new members n1 n2 n4
//	members n1 n2 n4
func (c *Configuration) String() string {
	text := "members " + cmp.Or(ids(c.Voters), "none")
	if c.Joint {
		return "joint: old " + text + ", new members " + ids(c.Next)
	}
	if !c.changing() {
		return text
	}

	if learners := without(c.Next, c.Voters); len(learners) > 0 {
		text += ", learners " + ids(learners)
	}
	if leaving := without(c.Voters, c.Next); len(leaving) > 0 {
		text += ", leaving " + ids(leaving)
	}
	return text
}

// without returns a copy of members that omits every node in others.
func without(members, others []Member) []Member {
	return slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return has(others, m.ID) })
}

func ids(members []Member) string { return strings.Join(IDs(members), " ") }

// IDs returns the IDs of members.
func IDs(members []Member) []string {
	var all []string
	for _, m := range members {
		all = append(all, m.ID)
	}
	return all
}
