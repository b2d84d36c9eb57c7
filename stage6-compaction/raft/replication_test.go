package raft

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

// The receiver's steps in the AppendEntries box of Figure 2. The follower is in term 4. Its first entry is committed.
func TestAppendEntries_ReceiverSteps(t *testing.T) {
	ok := func(index Index) *AppendEntriesReply { return &AppendEntriesReply{Success: true, Index: index} }
	reject := func(index, hint Index, hintTerm Term) *AppendEntriesReply {
		return &AppendEntriesReply{Index: index, HintIndex: hint, HintTerm: hintTerm}
	}
	for _, tt := range []struct {
		name   string
		log    []Term
		term   Term // of the message
		a      AppendEntries
		reply  *AppendEntriesReply // nil for none
		want   []Term              // the log after the message
		saved  Index               // the first entry to save; 0 for none
		commit Index
	}{
		{"1 older term", []Term{1, 1}, 3, appendEntries(2, 1, entries(3, 3), 2), reject(0, 0, 0), []Term{1, 1}, 0, 1},
		{"1 heartbeat of older term", []Term{1, 1}, 3, appendEntries(2, 1, nil, 2),
			reject(0, 0, 0), []Term{1, 1}, 0, 1},

		{"2 gap", []Term{1, 1}, 4, appendEntries(5, 1, entries(6, 4), 6), reject(5, 2, 1), []Term{1, 1}, 0, 1},
		{"2 heartbeat after gap", []Term{1, 1}, 4, appendEntries(3, 1, nil, 3), reject(3, 2, 1), []Term{1, 1}, 0, 1},
		{"2 other term", []Term{1, 2, 2}, 4, appendEntries(3, 3, entries(4, 4), 4),
			reject(3, 3, 2), []Term{1, 2, 2}, 0, 1},
		{"2 heartbeat after other term", []Term{1, 2, 2}, 4, appendEntries(3, 3, nil, 3),
			reject(3, 3, 2), []Term{1, 2, 2}, 0, 1},
		{"2 hint skips newer terms", []Term{1, 1, 3, 3}, 4, appendEntries(4, 2, nil, 4),
			reject(4, 2, 1), []Term{1, 1, 3, 3}, 0, 1},

		{"3 conflict deletes the rest", []Term{1, 2, 2, 2, 2}, 4,
			appendEntries(1, 1, entries(2, 3), 1), ok(2), []Term{1, 3}, 2, 1},
		{"3 entries before conflict stay", []Term{1, 2, 2, 3, 3},
			4, appendEntries(1, 1, entries(2, 2, 2, 4, 4, 4), 1), ok(6), []Term{1, 2, 2, 4, 4, 4}, 4, 1},
		{"3 older entry replaces newer", []Term{1, 3, 3}, 4,
			appendEntries(1, 1, entries(2, 2), 1), ok(2), []Term{1, 2}, 2, 1},

		{"4 new entries", []Term{1}, 4, appendEntries(1, 1, entries(2, 4, 4), 1), ok(3), []Term{1, 4, 4}, 2, 1},
		{"4 no new entries", []Term{1, 2, 2}, 4, appendEntries(1, 1, entries(2, 2, 2), 1),
			ok(3), []Term{1, 2, 2}, 0, 1},
		{"4 some new entries", []Term{1, 2, 2}, 4, appendEntries(0, 0, entries(1, 1, 2, 2, 4), 1),
			ok(4), []Term{1, 2, 2, 4}, 4, 1},
		{"4 entries beyond message stay", []Term{1, 2, 2, 4}, 4,
			appendEntries(1, 1, entries(2, 2), 1), ok(2), []Term{1, 2, 2, 4}, 0, 1},
		{"4 entries beyond heartbeat stay", []Term{1, 2, 2, 4}, 4,
			appendEntries(1, 1, nil, 1), ok(1), []Term{1, 2, 2, 4}, 0, 1},

		{"5 commit", []Term{1, 2}, 4, appendEntries(2, 2, entries(3, 4, 4), 3), ok(4), []Term{1, 2, 4, 4}, 3, 3},
		{"5 commit by heartbeat", []Term{1, 2, 4}, 4, appendEntries(3, 4, nil, 3), ok(3), []Term{1, 2, 4}, 0, 3},
		{"5 no commit beyond log", []Term{1, 2}, 4,
			appendEntries(2, 2, entries(3, 4), 9), ok(3), []Term{1, 2, 4}, 3, 3},
		{"5 no commit beyond heartbeat", []Term{1, 2, 3, 3}, 4,
			appendEntries(2, 2, nil, 4), ok(2), []Term{1, 2, 3, 3}, 0, 2},
		{"5 no commit beyond message", []Term{1, 2, 3, 3}, 4,
			appendEntries(1, 1, entries(2, 2), 4), ok(2), []Term{1, 2, 3, 3}, 0, 2},
		{"5 commit index never decreases", []Term{1, 2}, 4, appendEntries(2, 2, nil, 0), ok(2), []Term{1, 2}, 0, 1},

		{"conflict with committed entry", []Term{1, 2}, 4,
			appendEntries(0, 0, entries(1, 3, 4), 2), nil, []Term{1, 2}, 0, 1},
		{"empty log", nil, 7, appendEntries(3, 1, entries(4, 7), 0), reject(3, 0, 0), nil, 0, 0},
		{"first entries", nil, 7, appendEntries(0, 0, entries(1, 1, 7), 1), ok(2), []Term{1, 7}, 1, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newFollower(4, entries(1, tt.log...)...)
			if len(tt.log) > 0 {
				r.Step(appendTo("n2", 4, appendEntries(1, 1, nil, 1)))
			}
			r.Ready()
			before := r.Status()

			r.Step(appendTo("n2", tt.term, tt.a))
			want := Ready{}
			log := entries(1, tt.want...)
			if tt.term > 4 {
				want.HardState = &HardState{Term: tt.term}
			}
			if tt.reply != nil {
				want.Messages = []Message{{From: "n2", To: "n1", Term: max(4, tt.term), AppendEntriesReply: tt.reply}}
			}
			if tt.saved > 0 {
				want.Entries = log[tt.saved-1:]
			}
			want.Committed = log[before.CommitIndex:tt.commit]
			requireSame(t, want, ready(r))
			requireReady(t, r)
			requireSame(t, log, r.Entries(0))
			require.Equal(t, tt.commit, r.Status().CommitIndex)
		})
	}
}

// Messages arrive in every possible order, some of them twice. The follower's log is always a prefix of the leader's,
// and never loses an acknowledged entry.
func TestAppendEntries_AnyOrder(t *testing.T) {
	log := entries(1, 1, 1, 1, 1, 1)
	messages := []AppendEntries{
		appendEntries(0, 0, log[:1], 0),
		appendEntries(1, 1, log[1:3], 1),
		appendEntries(1, 1, log[1:5], 2),
		appendEntries(3, 1, log[3:5], 3),
		appendEntries(5, 1, nil, 5),
	}
	var permute func(order, rest []AppendEntries)
	permute = func(order, rest []AppendEntries) {
		for i := range rest {
			permute(append(order, rest[i]), slices.Delete(slices.Clone(rest), i, i+1))
		}
		if len(rest) > 0 {
			return
		}
		r := newFollower(1)
		var applied []Entry
		acked := Index(0)
		for _, a := range slices.Concat(order, order[:2], messages) {
			before := r.Status().CommitIndex
			r.Step(appendTo("n2", 1, a))
			rd := ready(r)
			applied = append(applied, rd.Committed...)
			if reply := rd.Messages[0].AppendEntriesReply; reply.Success {
				acked = max(acked, reply.Index)
			}
			require.GreaterOrEqual(t, r.Status().CommitIndex, before)
			require.GreaterOrEqual(t, r.Status().LastIndex, acked)
			requireSame(t, log[:r.Status().LastIndex], r.Entries(0))
		}
		requireSame(t, log, applied)
	}
	permute(nil, messages)
}

func TestFollower_IgnoresReplies(t *testing.T) {
	r := newFollower(1, entries(1, 1)...)
	r.Step(Message{From: "n1", To: "n2", Term: 1, AppendEntriesReply: &AppendEntriesReply{Success: true, Index: 1}})
	r.Step(Message{From: "n3", To: "n2", Term: 1, AppendEntriesReply: &AppendEntriesReply{Index: 1}})
	requireReady(t, r)
	requireSame(t, Status{ID: "n2", Term: 1, LastIndex: 1, LastTerm: 1}, r.Status())
}

func TestLeader_IgnoresSecondLeaderOfTerm(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	before := r.Status()
	a := appendEntries(1, 1, entries(2, 1), 2)
	r.Step(Message{From: "n2", To: "n1", Term: 1, AppendEntries: &a})
	requireReady(t, r)
	requireSame(t, before, r.Status())
}

func TestLeader_StepsDownAfterReplyOfNewerTerm(t *testing.T) {
	follower := newFollower(5, entries(1, 1)...)
	follower.Step(appendTo("n2", 4, appendEntries(1, 1, nil, 0)))
	r := newSyncedLeader(options("n1", 3), entries(1, 1)...)
	r.Step(ready(follower).Messages[0])
	require.Equal(t, Follower, r.Status().Role)
	require.EqualValues(t, 5, r.Status().Term)
}

// All calls between two Readys count together.
func TestLeader_SendsNothingAfterStepDown(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	propose(t, r, "a")
	for range r.options.HeartbeatTicks {
		r.Tick()
	}
	r.Step(Message{From: "n2", To: "n1", Term: 5, AppendEntries: &AppendEntries{}})
	rd := ready(r)
	require.Empty(t, rd.Appends)
	require.Len(t, rd.Messages, 1)
	require.NotNil(t, rd.Messages[0].AppendEntriesReply)
}

// What a leader sends.

func TestHeartbeat_SentWhenIdle(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	toBoth := func(a AppendEntries) []Message { return []Message{appendTo("n2", 1, a), appendTo("n3", 1, a)} }

	must := rule.New(t, "an idle leader sends heartbeats once per interval (Figure 2, leaders, rule 1)").
		Given("HeartbeatTicks", "5")
	for now := 1; now <= 15; now++ {
		r.Tick()
		must := must.Given("now", "tick %d", now)
		if now%5 == 0 {
			requireReady(must, r, Ready{Appends: toBoth(appendEntries(1, 1, nil, 1))})
		} else {
			requireReady(must, r)
		}
	}

	must = rule.New(must, "a message with entries takes the place of a heartbeat (§5.2)")
	for range 5 {
		r.Tick()
	}
	propose(must, r, "a")
	a := appendEntries(1, 1, []Entry{entry(2, 1, "a")}, 1)
	requireReady(must, r, Ready{Appends: toBoth(a), Entries: a.Entries})
	r.Step(appendSuccess("n2", 1, 2))
	requireReady(must, r, Ready{Committed: a.Entries})

	// A follower that lacks the new entry rejects this heartbeat.
	must = rule.New(must, "a heartbeat stays due until Ready sends it, and follows the last entry sent (§5.2)").
		Given("leader", "%s", terms(r.log.entries)).
		Given("now", "6 ticks after the last Ready")
	for range 6 {
		r.Tick()
	}
	requireReady(must, r, Ready{Appends: toBoth(appendEntries(2, 1, nil, 2))})
}

func TestPipeline_StopsAtMaxInflight(t *testing.T) {
	o := options("n1", 2)
	o.MaxInflight = 3
	r := newSyncedLeader(o)
	next := func() []Message {
		propose(t, r, "a")
		return ready(r).Appends
	}
	sent := func(prev Index, n int, commit Index) []Message {
		var all []Entry
		for i := range Index(n) {
			all = append(all, entry(prev+1+i, 1, "a"))
		}
		return []Message{appendTo("n2", 1, appendEntries(prev, 1, all, commit))}
	}
	for i := range Index(3) {
		requireSame(t, sent(1+i, 1, 1), next())
	}
	for range 3 { // entries 5 to 7
		require.Empty(t, next())
	}
	for range 5 {
		r.Tick()
	}
	requireSame(t, sent(4, 0, 1), ready(r).Appends, "heartbeats are always sent")

	r.Step(appendSuccess("n2", 1, 3)) // acknowledges two messages; the entries that waited go together
	requireSame(t, sent(4, 3, 3), ready(r).Appends)
	requireSame(t, sent(7, 1, 3), next())
	require.Empty(t, next())

	r.Step(appendSuccess("n2", 1, 3))
	require.Empty(t, ready(r).Appends, "a duplicate acknowledges nothing more")

	r.Step(appendSuccess("n2", 1, 8)) // the reply to a heartbeat acknowledges everything before it
	requireSame(t, sent(8, 1, 8), ready(r).Appends)
}

func TestProbe_OneMessageAtATime(t *testing.T) {
	r := newLeader(options("n1", 2), entries(1, 1)...) // has sent 2@3
	for i := range 3 {
		propose(t, r, fmt.Sprint(i))
		require.Empty(t, ready(r).Appends)
	}
	r.Step(appendReply("n2", 3, AppendEntriesReply{Index: 1}))
	log := []Entry{entry(1, 1, "1@1"), noop(2, 3), entry(3, 3, "0"), entry(4, 3, "1"), entry(5, 3, "2")}
	requireSame(t, []Message{appendTo("n2", 3, appendEntries(0, 0, log, 0))}, ready(r).Appends)

	propose(t, r, "3")
	require.Empty(t, ready(r).Appends)
	r.Step(appendSuccess("n2", 3, 5)) // the logs match
	requireSame(t, []Message{appendTo("n2", 3, appendEntries(5, 3, []Entry{entry(6, 3, "3")}, 5))}, ready(r).Appends)

	propose(t, r, "4")
	requireSame(t, []Message{appendTo("n2", 3, appendEntries(6, 3, []Entry{entry(7, 3, "4")}, 5))}, ready(r).Appends)

	// the first of the two got lost
	r.Step(appendReply("n2", 3, AppendEntriesReply{Index: 6, HintIndex: 5, HintTerm: 3}))
	lost := []Entry{entry(6, 3, "3"), entry(7, 3, "4")}
	requireSame(t, []Message{appendTo("n2", 3, appendEntries(5, 3, lost, 5))}, ready(r).Appends)
	propose(t, r, "5")
	require.Empty(t, ready(r).Appends)
}

func TestBacklog_SplitByMaxBatch(t *testing.T) {
	o := options("n1", 2)
	o.MaxBatch = 10
	r := newSyncedLeader(o)
	for _, text := range []string{"1234", "12", "1", "much too long", "1", "2"} {
		propose(t, r, text)
	}
	var got []string
	for _, m := range ready(r).Appends {
		got = append(got, m.String())
	}
	require.Equal(t, []string{
		"t1 append prev=1@1 [2@1 3@1] commit=1", // 6 and 4 bytes
		"t1 append prev=3@1 [4@1] commit=1",
		"t1 append prev=4@1 [5@1] commit=1", // a longer command goes alone
		"t1 append prev=5@1 [6@1 7@1] commit=1",
	}, got)
}

// What a leader learns from replies (Figure 2, leaders, rule 3). It has sent 2@1 and 3@1, one after the other, but not
// 4@1.
func TestAppendReply_UpdatesProgress(t *testing.T) {
	ack := func(index Index) Message { return appendSuccess("n2", 1, index) }
	reject := func(index, hint Index) Message {
		return appendReply("n2", 1, AppendEntriesReply{Index: index, HintIndex: hint, HintTerm: 1})
	}
	for _, tt := range []struct {
		name    string
		replies []Message
		match   Index
		next    Index
	}{
		{"none", nil, 1, 4},
		{"first", []Message{ack(2)}, 2, 4},
		{"both", []Message{ack(2), ack(3)}, 3, 4},
		{"second only", []Message{ack(3)}, 3, 4},
		{"out of order", []Message{ack(3), ack(2)}, 3, 4},
		{"duplicate", []Message{ack(2), ack(2)}, 2, 4},
		{"older term", []Message{appendSuccess("n2", 0, 3)}, 1, 4},
		{"beyond log", []Message{ack(5)}, 1, 4},

		{"rejection", []Message{reject(2, 1)}, 1, 2},
		{"rejection with hint before match", []Message{reject(2, 0)}, 1, 2},
		{"rejection before match", []Message{reject(1, 0)}, 1, 4},
		{"rejection after newer success", []Message{ack(2), reject(2, 1)}, 2, 4},
		{"rejection of unsent entry", []Message{reject(4, 1)}, 1, 4},
		{"rejection of older term",
			[]Message{appendReply("n2", 0, AppendEntriesReply{Index: 2, HintIndex: 1, HintTerm: 1})}, 1, 4},
		{"duplicate rejection", []Message{reject(3, 1), reject(3, 1)}, 1, 2},
		{"rejection before older success", []Message{reject(3, 1), ack(2)}, 2, 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newSyncedLeader(options("n1", 3))
			for range 2 {
				propose(t, r, "a")
				require.Len(t, ready(r).Appends, 2)
			}
			propose(t, r, "a")
			for _, m := range tt.replies {
				r.Step(m)
			}
			require.Equal(t, tt.match, r.progress["n2"].matchIndex)
			require.Equal(t, tt.next, r.progress["n2"].nextIndex)
			require.Equal(t, tt.match, statusAfterReady(r).CommitIndex, "n1 and n2 are a majority")
		})
	}
}

func TestRejection_SkipsEntriesThatCannotMatch(t *testing.T) {
	for _, tt := range []struct {
		log  []Term // the leader's
		hint Index  // of the follower that rejected the last entry
		term Term
		next Index
	}{
		{[]Term{1, 1, 1, 1}, 2, 1, 3},       // a shorter log
		{[]Term{1, 1, 1, 1}, 0, 0, 1},       // an empty log
		{[]Term{1, 1, 3, 3}, 4, 2, 3},       // term 2 where the leader has term 3
		{[]Term{1, 2, 2, 3}, 3, 2, 4},       // both have term 2
		{[]Term{2, 2, 2, 3}, 4, 1, 1},       // the leader has nothing that old
		{[]Term{1, 1, 1, 3}, 3, 2, 4},       // 3@1 may match; the next rejection will tell
		{[]Term{1, 1, 1, 3}, 1 << 62, 2, 4}, // an impossible hint
	} {
		log := entries(1, tt.log...)
		r := newLeader(options("n1", 3), log...)
		last := lastEntry(log)
		r.Step(appendReply("n2", r.currentTerm,
			AppendEntriesReply{Index: last.Index, HintIndex: tt.hint, HintTerm: tt.term}))
		log = append(log, noop(last.Index+1, r.currentTerm))
		want := appendEntries(tt.next-1, lastEntry(log[:tt.next-1]).Term, log[tt.next-1:], 0)
		requireReady(t, r, Ready{Appends: []Message{appendTo("n2", r.currentTerm, want)}})
	}
}

// A follower starts again with an older copy of its data.
func TestRejection_FollowerHasLostEntries(t *testing.T) {
	r := newSyncedLeader(options("n1", 3), entries(1, 1, 1, 1)...)
	last := r.log.lastIndex()
	lost := AppendEntriesReply{Index: last, HintIndex: 1, HintTerm: 1, Round: r.progress["n2"].matchRound}
	r.Step(appendReply("n2", r.currentTerm, lost))
	requireReady(t, r) // it may have sent this before it acknowledged the entries

	lost.Round++
	r.Step(appendReply("n2", r.currentTerm, lost))
	rd := ready(r)
	require.Equal(t, []string{"n2"}, rd.DamagedFollowers)
	require.EqualValues(t, 1, rd.Appends[0].AppendEntries.PrevLogIndex, "it gets them again")
	require.Zero(t, r.progress["n2"].matchIndex, "and counts only then")
	r.Step(appendSuccess("n2", r.currentTerm, last))
	require.Equal(t, last, r.progress["n2"].matchIndex)
}

// A follower rejects a message of term 4 in term 7. By then, the sender leads term 7.
func TestRejection_OfEarlierLeadershipIsIgnored(t *testing.T) {
	log := append(entries(1, 1, 1), noop(3, 4))
	follower := newFollower(7, log...)
	follower.Step(appendTo("n2", 4, appendEntries(2, 1, []Entry{noop(3, 4)}, 0)))
	r := newLeader(options("n1", 3), log...)
	r.Step(ready(follower).Messages[0])
	requireReady(t, r)
}

// What a leader commits (Figure 2, leaders, rule 4).

func TestCommit_NeedsMajority(t *testing.T) {
	for _, tt := range []struct{ size, followers int }{{1, 0}, {2, 1}, {3, 1}, {4, 2}, {5, 2}, {6, 3}, {7, 3}} {
		t.Run(fmt.Sprint(tt.size), func(t *testing.T) {
			r := newSyncedLeader(options("n1", tt.size))
			propose(t, r, "a")
			require.Empty(t, ready(r).Committed, "the leader hasn't saved it")
			for acks := range tt.size {
				if acks > 0 {
					r.Step(appendSuccess(nodeIDs(tt.size)[acks], 1, 2))
					r.Step(appendSuccess(nodeIDs(tt.size)[acks], 1, 2))
				}
				committed := ready(r).Committed
				if acks == tt.followers {
					requireSame(t, []Entry{entry(2, 1, "a")}, committed)
				} else {
					require.Empty(t, committed, "%d followers have it", acks)
				}
			}
		})
	}
}

// §5.4.2 and Figure 8: an entry of an older term is committed only by an entry of the current term that follows it.
func TestCommit_OldTermsOnlyWithCurrentTerm(t *testing.T) {
	log := entries(1, 1, 1, 2, 2)
	r := newLeader(options("n1", 5), log...)
	term := r.currentTerm
	for index := Index(1); index <= 4; index++ {
		for _, id := range []string{"n2", "n3", "n4", "n5"} {
			r.Step(appendSuccess(id, term, index))
			require.Zero(t, statusAfterReady(r).CommitIndex, "%s has entry %d", id, index)
		}
	}
	r.Step(appendSuccess("n2", term, 5))
	require.Zero(t, statusAfterReady(r).CommitIndex)
	r.Step(appendSuccess("n3", term, 5))
	requireReady(t, r, Ready{Committed: append(log, noop(5, term))})
}
