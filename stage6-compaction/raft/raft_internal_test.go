package raft

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

func TestNew_StartsAsFollowerWithStateFromDisk(t *testing.T) {
	r := newFollower(5, entries(1, 1, 1, 4)...)
	requireReady(t, r)
	requireSame(t, Status{ID: "n2", Role: Follower, Term: 5, LastIndex: 3, LastTerm: 4}, r.Status())
}

func TestNew_AppliesLogAgainOnceCommitted(t *testing.T) {
	r := newFollower(4, entries(1, 1, 1, 4)...)
	r.Step(appendTo("n2", 4, AppendEntries{PrevLogIndex: 3, PrevLogTerm: 4, LeaderCommit: 2}))
	requireReady(t, r, Ready{
		Messages: []Message{
			{From: "n2", To: "n1", Term: 4, AppendEntriesReply: &AppendEntriesReply{Success: true, Index: 3}},
		},
		Committed: entries(1, 1, 1),
	})
}

// Figure 2, rules for all servers: "If RPC request or response contains term T > currentTerm: set currentTerm = T,
// convert to follower."
func TestStep_HigherTermMakesFollower(t *testing.T) {
	from := func(m Message) Message {
		m.From = "n3"
		m.To = "n1"
		m.Term = 6
		return m
	}
	reply := Message{From: "n1", To: "n3", Term: 6, AppendEntriesReply: &AppendEntriesReply{Success: true, Index: 2}}
	for _, tt := range []struct {
		name string
		m    Message
		want Status
		send []Message
	}{
		{"append",
			from(Message{AppendEntries: &AppendEntries{PrevLogIndex: 2, PrevLogTerm: 4}}),
			Status{
				ID:           "n1",
				Term:         6,
				Leader:       "n3",
				LastIndex:    2,
				LastTerm:     4,
				CommitIndex:  2,
				CommitTerm:   4,
				AppliedIndex: 2,
			},
			[]Message{reply}},
		{"success",
			from(Message{AppendEntriesReply: &AppendEntriesReply{Success: true, Index: 2}}),
			Status{ID: "n1", Term: 6, LastIndex: 2, LastTerm: 4, CommitIndex: 2, CommitTerm: 4, AppliedIndex: 2},
			nil},
		{"rejection",
			from(Message{AppendEntriesReply: &AppendEntriesReply{Index: 2}}),
			Status{ID: "n1", Term: 6, LastIndex: 2, LastTerm: 4, CommitIndex: 2, CommitTerm: 4, AppliedIndex: 2},
			nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			lead := newSyncedLeader(options("n1", 3), entries(1, 1)...)
			lead.Step(tt.m)
			requireSame(t, tt.want, lead.Status())
			requireReady(t, lead, Ready{HardState: &HardState{Term: 6}, Messages: tt.send})

			_, _, err := lead.Propose(command("a"))
			require.ErrorIs(t, err, ErrNotLeader)

			follow := newNode(options("n1", 3), HardState{Term: 4}, entries(1, 1, 4))
			follow.Step(tt.m)
			tt.want.CommitIndex = 0
			tt.want.CommitTerm = 0
			tt.want.AppliedIndex = 0
			requireSame(t, tt.want, follow.Status())
			requireReady(t, follow, Ready{HardState: &HardState{Term: 6}, Messages: tt.send})
		})
	}
}

func TestStep_HigherTermClearsLeader(t *testing.T) {
	r := newFollower(0)
	r.Step(appendTo("n2", 1, AppendEntries{}))
	require.Equal(t, "n1", r.Status().Leader)
	r.Step(Message{From: "n3", To: "n2", Term: 3, AppendEntriesReply: &AppendEntriesReply{}})
	require.Equal(t, None, r.Status().Leader)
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
		requireSame(t, entries(1, 1, 1), r.Entries(0))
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

func TestPropose_FollowerReturnsErrNotLeader(t *testing.T) {
	r := newFollower(1)
	_, _, err := r.Propose(command("a"))
	require.ErrorIs(t, err, ErrNotLeader)
	requireReady(t, r)
	requireSame(t, Status{ID: "n2", Term: 1}, r.Status())
}

func TestPropose_EachCommandGetsNextIndex(t *testing.T) {
	log := []Entry{noop(1, 1), noop(2, 2)}
	r := newBareLeader(3, 4, log...)
	for i := range 3 {
		must := rule.New(t, "a command goes to the end of the leader's log, with the current term (§5.3)")
		must = givenProgress(must, r).Given("command", `"a"`)
		want := entry(Index(3+i), 4, "a")
		log = append(log, want)

		index, term, err := r.Propose(want.Command)
		require.NoError(must, err)
		rule.Equal(must, "the log, as index@term,", positions(log), positions(r.Entries(0)))
		rule.Equal(must, "the new entry's command", `"a"`, string(lastEntry(r.Entries(0)).Command))
		rule.Equal(must, "the returned entry", noop(want.Index, want.Term), noop(index, term))

		must = rule.New(must, "a new command is uncommitted until a majority has it (§5.3)")
		rule.Equal(must, "commitIndex", 0, r.commitIndex)
	}
}
