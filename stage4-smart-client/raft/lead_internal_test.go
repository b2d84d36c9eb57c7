package raft

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

func TestLead_StartsTermWithNoop(t *testing.T) {
	r := newNode(options("n1", 3), HardState{Term: 2}, entries(1, 1, 2))
	must := rule.New(t, "a new leader begins its term with a no-op (§5.4.2, §8)").
		Given("n1", "1 2   (becomes the leader of term 4)")

	r.Lead()
	requireSame(must, Status{ID: "n1", Role: Leader, Term: 4, Leader: "n1", LastIndex: 3, LastTerm: 4}, r.Status())

	must = rule.New(must, "a new leader has no match yet, and the no-op is the next entry for each follower (Figure 2, state)")
	requireProgress(must, r, "n2", progress{nextIndex: 3, sentIndex: 2})
	requireProgress(must, r, "n3", progress{nextIndex: 3, sentIndex: 2})
	require.NotNil(must, r.progress["n1"], "the leader has no progress for itself; it needs one to count in majorities")

	first := AppendEntries{PrevLogIndex: 2, PrevLogTerm: 2, Entries: []Entry{noop(3, 4)}}
	requireReady(must, r, Ready{
		HardState: &HardState{Term: 4},
		Entries:   []Entry{noop(3, 4)},
		Messages:  []Message{appendTo("n2", 4, first), appendTo("n3", 4, first)}, // after the term is saved
	})
}

func TestLead_ReinitializesLeaderState(t *testing.T) {
	r := newBareLeader(3, 1, entries(1, 1, 1, 1)...)
	r.Step(appendSuccess("n2", 1, 1))
	r.commitTo(1)
	r.Tick()
	must := givenProgress(rule.New(t, "a leader's state starts afresh in each term (Figure 2, state)"), r, "n2").
		Given("then", "it becomes the leader of term 4")

	r.Lead()
	requireProgress(must, r, "n2", progress{nextIndex: 4, sentIndex: 3})
	rule.Equal(must, "r.heartbeatElapsed", 0, r.heartbeatElapsed)
}

// Another leader may have replaced what the followers had.
func TestLead_ResetsMatchIndex(t *testing.T) {
	r := newSyncedLeader(options("n1", 3), entries(1, 1, 1)...)
	r.Step(Message{From: "n2", To: "n1", Term: 5, AppendEntries: &AppendEntries{PrevLogIndex: 2, PrevLogTerm: 1}})
	r.Lead()
	rd, _ := r.Ready()
	first := AppendEntries{PrevLogIndex: 3, PrevLogTerm: 4, Entries: []Entry{noop(4, 7)}, LeaderCommit: 3}
	appends := slices.DeleteFunc(rd.Messages, func(m Message) bool { return m.AppendEntries == nil }) // the reply to n2
	requireSame(t, []Message{appendTo("n2", 7, first), appendTo("n3", 7, first)}, appends)
	requireProgress(t, r, "n2", progress{matchIndex: 0, nextIndex: 4, sentIndex: 4})
	for range 2 {
		propose(t, r, "a")
		requireSame(t, []Message(nil), ready(r).Messages, "no follower has replied yet")
	}
	r.Step(appendSuccess("n2", 7, 4))
	require.EqualValues(t, 4, statusAfterReady(r).CommitIndex)
}

func TestLead_OnLeaderStartsNewTerm(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	r.Lead()
	rd, _ := r.Ready()
	require.Equal(t, &HardState{Term: 4}, rd.HardState)
	require.Equal(t, []Entry{noop(2, 4)}, rd.Entries)
	r.Step(appendSuccess("n2", 1, 1)) // of the earlier term
	r.Step(appendSuccess("n3", 1, 1))
	requireReady(t, r)
	require.EqualValues(t, 1, r.Status().CommitIndex)
}
