package raft

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReady_AnyFieldMakesItNonEmpty(t *testing.T) {
	require.True(t, (&Ready{}).empty())
	for i := range reflect.TypeFor[Ready]().NumField() {
		rd := Ready{}
		field := reflect.ValueOf(&rd).Elem().Field(i)
		if field.Kind() == reflect.Pointer {
			field.Set(reflect.New(field.Type().Elem()))
		} else {
			field.Set(reflect.MakeSlice(field.Type(), 1, 1))
		}
		name := reflect.TypeFor[Ready]().Field(i).Name
		require.Equal(t, name == "Because", rd.empty(), "%s", name)
	}
}

func TestReady_LeaderSavesEntriesBeforeSending(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	propose(t, r, "a")
	a := AppendEntries{PrevLogIndex: 1, PrevLogTerm: 1, Entries: []Entry{entry(2, 1, "a")}, LeaderCommit: 1}
	requireReady(t, r, Ready{Entries: a.Entries, Messages: []Message{appendTo("n2", 1, a), appendTo("n3", 1, a)}})
}

// Otherwise a leader that crashes could lead the same term again, with other entries.
func TestReady_LeaderSavesTermBeforeSending(t *testing.T) {
	r := newNode(options("n1", 3), HardState{}, nil)
	r.Lead()
	propose(t, r, "a")
	rd := ready(r)
	require.Equal(t, &HardState{Term: 1}, rd.HardState)
	require.Len(t, rd.Messages, 2)
}

func TestReady_BatchesAllCallsBeforeIt(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	for _, text := range []string{"a", "b", "c"} {
		propose(t, r, text)
	}
	all := []Entry{entry(2, 1, "a"), entry(3, 1, "b"), entry(4, 1, "c")}
	a := AppendEntries{PrevLogIndex: 1, PrevLogTerm: 1, Entries: all, LeaderCommit: 1}
	requireReady(t, r, Ready{Messages: []Message{appendTo("n2", 1, a), appendTo("n3", 1, a)}, Entries: all})

	f := newFollower(1, noop(1, 1))
	f.Step(appendTo("n2", 1, appendEntries(1, 1, all[:1], 1)))
	f.Step(appendTo("n2", 1, appendEntries(2, 1, all[1:], 2)))
	reply := func(index Index) Message {
		return Message{
			From:               "n2",
			To:                 "n1",
			Term:               1,
			AppendEntriesReply: &AppendEntriesReply{Success: true, Index: index},
		}
	}
	requireReady(t, f,
		Ready{Entries: all, Messages: []Message{reply(2), reply(4)}, Committed: []Entry{noop(1, 1), all[0]}})
}

func TestReady_CommitsInOrderInLimitedBatches(t *testing.T) {
	o := options("n2", 3)
	o.MaxBatch = 2*entryOverhead + len(`"1@1""2@1"`)
	long := entry(4, 1, "longer than a batch")
	log := append(append(entries(1, 1, 1, 1), long), entries(5, 1, 1)...)
	r := newNode(o, HardState{Term: 1}, log)
	commit := appendTo("n2", 1, AppendEntries{PrevLogIndex: 6, PrevLogTerm: 1, LeaderCommit: 5})
	reply := Message{From: "n2", To: "n1", Term: 1, AppendEntriesReply: &AppendEntriesReply{Success: true, Index: 6}}
	r.Step(commit)
	requireReady(t, r,
		Ready{Messages: []Message{reply}, Committed: log[:2]},
		Ready{Committed: log[2:3]},
		Ready{Committed: log[3:4]},
		Ready{Committed: log[4:5]})
	r.Step(commit)
	requireReady(t, r, Ready{Messages: []Message{reply}})

	commit.AppendEntries.LeaderCommit = 6
	r.Step(commit)
	r.Step(commit)
	requireReady(t, r, Ready{Messages: []Message{reply, reply}, Committed: log[5:]})
}

func TestEntries_ReturnsCopyAfterIndex(t *testing.T) {
	r := newFollower(1, entries(1, 1, 1, 1)...)
	requireSame(t, entries(1, 1, 1, 1), r.Entries(0))
	requireSame(t, entries(3, 1), r.Entries(2))
	require.Empty(t, r.Entries(3))
	r.Entries(0)[0].Term = 9
	requireSame(t, entries(1, 1, 1, 1), r.Entries(0))
}

func TestExplain_TurnsReasonsOnAndOff(t *testing.T) {
	rejected := appendTo("n2", 1000, AppendEntries{PrevLogIndex: 3000, PrevLogTerm: 900})
	o := options("n2", 3)
	o.Explain = true
	r := newNode(o, HardState{Term: 999}, entries(1, 900))
	r.Step(rejected)
	require.Equal(t, []string{
		"§5.1: term 1000 is newer than 999",
		"2. (§5.3) no entry 3000@900; the logs can match up to 1@900",
	}, ready(r).Because)
	require.Empty(t, ready(r).Because, "each reason comes once")

	r.Step(Message{})
	rd, ok := r.Ready()
	require.False(t, ok, "a reason alone is no Ready")
	require.Len(t, rd.Because, 1)

	o.Explain = false
	r = newNode(o, HardState{Term: 1000}, entries(1, 900))
	allocations := testing.AllocsPerRun(100, func() {
		r.messages = r.messages[:0]
		r.Step(rejected)
	})
	require.Empty(t, ready(r).Because)

	// One for the reply and one for each boxed number above 255, but none for text.
	require.LessOrEqual(t, allocations, 1.0+3)
}
