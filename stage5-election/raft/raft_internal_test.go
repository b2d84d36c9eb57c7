package raft

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNew_SavesNothingAgain(t *testing.T) {
	requireReady(t, newFollower(5, entries(1, 1, 1, 4)...))
}

func TestStep_IgnoresInvalidMessages(t *testing.T) {
	good := AppendEntries{PrevLogIndex: 2, PrevLogTerm: 1, Entries: entries(3, 4, 6)}
	for _, tt := range []struct {
		name string
		m    Message
	}{
		{"from an unknown node", Message{From: "n4", To: "n2", Term: 9, AppendEntries: &good}},
		{"without sender", Message{To: "n2", Term: 9, AppendEntries: &good}},
		{"from itself", Message{From: "n2", To: "n2", Term: 9, AppendEntries: &good}},
		{"to another node", Message{From: "n1", To: "n3", Term: 9, AppendEntries: &good}},
		{"without receiver", Message{From: "n1", Term: 9, AppendEntries: &good}},
		{"gap before the entries", appendTo("n2", 9, appendEntries(1, 1, entries(3, 4), 0))},
		{"gap between entries", appendTo("n2", 9, appendEntries(2, 1, append(entries(3, 4), entries(5, 4)...), 0))},
		{"duplicate entry", appendTo("n2", 9, appendEntries(2, 1, append(entries(3, 4), entries(3, 4)...), 0))},
		{"entry term below previous term", appendTo("n2", 9, appendEntries(2, 4, entries(3, 3), 0))},
		{"decreasing entry terms", appendTo("n2", 9, appendEntries(2, 1, entries(3, 4, 3), 0))},
		{"entry term above message term", appendTo("n2", 9, appendEntries(2, 1, entries(3, 4, 10), 0))},
		{"previous term above message term", appendTo("n2", 9, appendEntries(2, 10, nil, 0))},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newFollower(1, entries(1, 1, 1)...)
			before := r.Status()
			r.Step(tt.m)
			requireReady(t, r)
			requireSame(t, before, r.Status())
		})
	}
	r := newFollower(1, entries(1, 1, 1)...)
	r.Step(appendTo("n2", 9, good)) // valid
	requireSame(t, Status{ID: "n2", Term: 9, Leader: "n1", LastIndex: 4, LastTerm: 6}, r.Status())
}

// A reply has no progress to update if its sender isn't a member.
func TestStep_LeaderIgnoresRepliesOfNonMember(t *testing.T) {
	r := newLeader(options("n1", 3))
	r.Step(appendSuccess("n4", 1, 1))
	r.Step(appendRejection("n4", 1, 0, 0, 0))
	requireReady(t, r)
}

func TestStep_LargestIndicesDoNotOverflow(t *testing.T) {
	const most = math.MaxUint64
	for _, m := range []Message{
		appendTo("n2", 4, AppendEntries{
			PrevLogIndex: most,
			PrevLogTerm:  4,
			Entries:      []Entry{{Index: 0, Term: 4}},
			LeaderCommit: most,
		}),
		appendTo("n2", 4, AppendEntries{
			PrevLogIndex: most - 1,
			PrevLogTerm:  0,
			Entries:      []Entry{{Index: most}, {Index: 0}},
			LeaderCommit: most,
		}),
		appendTo("n2", 4, AppendEntries{PrevLogIndex: most, PrevLogTerm: 0, LeaderCommit: most}),
	} {
		r := newFollower(4, entries(1, 1, 1)...)
		r.Step(m)
		rd, _ := r.Ready()
		require.Empty(t, append(rd.Entries, rd.Committed...))
		require.False(t, rd.Messages[0].AppendEntriesReply.Success)
		requireSame(t, entries(1, 1, 1), r.log.entries)
	}
	for _, reply := range []AppendEntriesReply{
		{Success: true, Index: most},
		{Index: most, HintIndex: most, HintTerm: most},
		{Index: 3, HintIndex: most, HintTerm: most},
		{Index: 3, HintIndex: most},
		{Index: 3, HintTerm: most},
	} {
		r := newLeader(options("n1", 3), entries(1, 1, 1)...)
		r.Step(appendReply("n2", 4, reply))
		drain(r)
		requireSame(t, Status{ID: "n1", Role: Leader, Term: 4, Leader: "n1", LastIndex: 3, LastTerm: 4}, r.Status())
	}
}
