package raft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

// What the rules leave open: the hints, the reply to an older term, and which entries are saved. The follower is in
// term 4, and its first entry is committed.
func TestAppendEntries_ExactReady(t *testing.T) {
	const (
		older     = "a message of an older term gets a zero AppendEntriesReply (step 1, §5.1)"
		hint      = "a rejection has PrevLogIndex, and its hint is the last position where the logs may match (§5.3)"
		saved     = "matching entries stay, so only new ones are saved before the reply (steps 3 and 4)"
		committed = "a follower ignores a message that conflicts with a committed entry (§5.4)"
	)
	ok := func(index Index, saved ...Entry) Ready {
		return Ready{Entries: saved, Messages: []Message{appendSuccess("n2", 4, index)}}
	}
	reject := func(index, hint Index, hintTerm Term) Ready {
		return Ready{Messages: []Message{appendRejection("n2", 4, index, hint, hintTerm)}}
	}
	for _, tt := range []struct {
		name string
		rule string
		log  []Term
		term Term // of the message
		a    AppendEntries
		want Ready
	}{
		{"older term", older, []Term{1, 1}, 3, appendEntries(2, 1, entries(3, 3), 2), reject(0, 0, 0)},
		{"heartbeat of older term", older, []Term{1, 1}, 3, appendEntries(2, 1, nil, 2), reject(0, 0, 0)},

		{"empty log", hint, nil, 4, appendEntries(3, 1, entries(4, 4), 0), reject(3, 0, 0)},
		{"gap", hint, []Term{1, 1}, 4, appendEntries(5, 1, entries(6, 4), 6), reject(5, 2, 1)},
		{"heartbeat after gap", hint, []Term{1, 1}, 4, appendEntries(3, 1, nil, 3), reject(3, 2, 1)},
		{"other term", hint, []Term{1, 2, 2}, 4, appendEntries(3, 3, entries(4, 4), 4), reject(3, 3, 2)},
		{"heartbeat after other term", hint, []Term{1, 2, 2}, 4, appendEntries(3, 3, nil, 3), reject(3, 3, 2)},
		{"hint skips newer terms", hint, []Term{1, 1, 3, 3}, 4, appendEntries(4, 2, nil, 4), reject(4, 2, 1)},

		{"heartbeat", saved, []Term{1, 2, 2, 4}, 4, appendEntries(1, 1, nil, 1), ok(1)},
		{"no new entries", saved, []Term{1, 2, 2}, 4, appendEntries(1, 1, entries(2, 2, 2), 1), ok(3)},
		{"some new entries", saved, []Term{1, 2, 2}, 4, appendEntries(0, 0, entries(1, 1, 2, 2, 4), 1),
			ok(4, entries(4, 4)...)},
		{"conflict", saved, []Term{1, 2, 2, 3, 3}, 4, appendEntries(1, 1, entries(2, 2, 2, 4, 4, 4), 1),
			ok(6, entries(4, 4, 4, 4)...)},

		{"conflict with committed entry", committed, []Term{1, 2}, 4, appendEntries(0, 0, entries(1, 3, 4), 2),
			Ready{}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newFollower(4, entries(1, tt.log...)...)
			r.commitTo(min(1, r.log.lastIndex()))
			r.Ready()
			m := appendTo("n2", tt.term, tt.a)
			must := givenAppend(rule.New(t, tt.rule), r, m)
			before := terms(r.Entries(0))

			r.Step(m)
			if len(tt.want.Entries) == 0 {
				rule.Equal(must, "the follower's log", before, terms(r.Entries(0)))
			}
			requireSame(must, tt.want, ready(r))
			requireReady(must, r)
		})
	}
}

func TestAppendEntries_KeepsArrayOfDeletedEntries(t *testing.T) {
	must := rule.New(t, "messages may still use the log's array, so its entries are never overwritten").
		Given("follower", "1 1 1").
		Given("message", "replaces entry 2 by 2@4")
	r := newFollower(4, entries(1, 1, 1, 1)...)
	sent := r.log.after(0, 3)

	r.Step(appendTo("n2", 4, appendEntries(1, 1, entries(2, 4), 0)))
	require.True(must, terms(sent) == "1 1 1" && r.log.stable == 1,
		"the old array has %s, and log.stable is %d; entries must be deleted with r.log.truncate",
		terms(sent), r.log.stable)
}

// givenAppend adds a node and the AppendEntries message that it gets to the situation.
func givenAppend(must rule.T, r *Raft, m Message) rule.T {
	a := m.AppendEntries
	return must.
		Given(r.role.String(), "%s   (term %d, commitIndex %d)", terms(r.Entries(0)), r.currentTerm, r.commitIndex).
		Given("message", "from %s, term %d, previous entry %d@%d, entries %v, LeaderCommit %d",
			m.From, m.Term, a.PrevLogIndex, a.PrevLogTerm, a.Entries, a.LeaderCommit)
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
	m := Message{From: "n2", To: "n1", Term: 1, AppendEntries: new(appendEntries(1, 1, entries(2, 1), 2))}
	must := givenAppend(rule.New(t, "a term has one leader, so that leader ignores a second one (§5.2)"), r, m)

	r.Step(m)
	requireSame(must, before, r.Status())
	requireReady(must, r)
}

func TestLeader_RejectsLeaderOfOlderTerm(t *testing.T) {
	r := newBareLeader(3, 4, entries(1, 1, 4)...)
	m := Message{From: "n2", To: "n1", Term: 2, AppendEntries: &AppendEntries{}}
	must := givenAppend(rule.New(t, "a leader, too, replies to a message of an older term (step 1, §5.1)"), r, m)

	r.Step(m)
	reply := Message{From: "n1", To: "n2", Term: 4, AppendEntriesReply: &AppendEntriesReply{}}
	requireReady(must, r, Ready{Messages: []Message{reply}})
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
	require.Len(t, rd.Messages, 1)
	require.NotNil(t, rd.Messages[0].AppendEntriesReply)
}

// What a leader sends.

func TestHeartbeat_OncePerInterval(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	toBoth := func(a AppendEntries) []Message { return []Message{appendTo("n2", 1, a), appendTo("n3", 1, a)} }

	must := rule.New(t, "an idle leader sends heartbeats once per interval (Figure 2, leaders, rule 1)").
		Given("HeartbeatTicks", "5")
	for now := 1; now <= 15; now++ {
		r.Tick()
		must := must.Given("now", "tick %d", now)
		if now%5 == 0 {
			requireReady(must, r, Ready{Messages: toBoth(appendEntries(1, 1, nil, 1))})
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
	requireReady(must, r, Ready{Messages: toBoth(a), Entries: a.Entries})
	r.Step(appendSuccess("n2", 1, 2))
	requireSame(must, a.Entries, ready(r).Committed)

	// A follower that lacks the new entry rejects this heartbeat.
	must = rule.New(must, "a heartbeat stays due until Ready sends it, and follows the last entry sent (§5.2)").
		Given("leader", "%s", terms(r.log.entries)).
		Given("now", "6 ticks after the last Ready")
	for range 6 {
		r.Tick()
	}
	requireReady(must, r, Ready{Messages: toBoth(appendEntries(2, 1, nil, 2))})
}

func TestReplicate_OneBatchAtATime(t *testing.T) {
	r := newSyncedLeader(options("n1", 2))
	r.options.MaxInflight = 1
	must := rule.New(t, "entries wait for the reply to the batch before them, and then go together (§5.3)")
	a, b, c := entry(2, 1, "a"), entry(3, 1, "b"), entry(4, 1, "c")
	toN2 := func(prev, commit Index, entries ...Entry) []Message {
		return []Message{appendTo("n2", 1, appendEntries(prev, 1, entries, commit))}
	}

	propose(must, r, "a")
	requireSame(must, toN2(1, 1, a), ready(r).Messages)
	requireProgress(must, r, "n2", progress{matchIndex: 1, nextIndex: 2, sentIndex: 2})

	propose(must, r, "b")
	propose(must, r, "c")
	requireSame(must, []Message{}, ready(r).Messages, "before the reply:")
	requireSame(must, toN2(2, 1), sendHeartbeat(r), "at the next heartbeat:")

	r.Step(appendSuccess("n2", 1, 2))
	requireSame(must, toN2(2, 2, b, c), ready(r).Messages, "after the reply:")

	r.Step(appendSuccess("n2", 1, 2))
	requireSame(must, []Message{}, ready(r).Messages, "after the reply to the heartbeat:")
}

func TestReplicate_HeartbeatFindsLostBatch(t *testing.T) {
	r := newSyncedLeader(options("n1", 2))
	follower := newFollower(1, noop(1, 1))
	must := rule.New(t, "a follower rejects the heartbeat after a lost batch, and gets that batch again (§5.3)")

	propose(must, r, "a")
	lost := ready(r).Messages

	follower.Step(sendHeartbeat(r)[0])
	r.Step(ready(follower).Messages[0])
	requireSame(must, lost, ready(r).Messages)
}

func TestReplicate_SendsWhatFollowerLacks(t *testing.T) {
	const (
		lacks     = "a follower gets the entries from its nextIndex on, at once (§5.3)"
		idle      = "an empty message goes out only if a heartbeat is due and there's nothing else to send (§5.2)"
		batch     = "only one batch, of at most MaxBatch bytes, is in flight to a follower"
		heartbeat = "a heartbeat is empty, and its previous entry is the last one sent (§5.2)"
	)
	log := entries(1, 1, 1, 2, 4, 4)
	after := func(prev, last Index) []Message {
		return []Message{appendTo("n2", 4, appendEntries(prev, lastEntry(log[:prev]).Term, log[prev:last], 0))}
	}
	for _, tt := range []struct {
		name       string
		rule       string
		next, sent Index
		due        bool
		want       []Message
		wantSent   Index
	}{
		{"one entry", lacks, 5, 4, false, after(4, 5), 5},
		{"two entries", lacks, 4, 3, false, after(3, 5), 5},
		{"nothing", idle, 6, 5, false, nil, 5},
		{"heartbeat", heartbeat, 6, 5, true, after(5, 5), 5},
		{"entries replace heartbeat", idle, 5, 4, true, after(4, 5), 5},
		{"more than a batch", batch, 1, 0, false, after(0, 2), 2},
		{"batch in flight", batch, 1, 2, false, nil, 2},
		{"one entry in flight", batch, 3, 3, false, nil, 3},
		{"heartbeat behind a batch", heartbeat, 2, 3, true, after(3, 3), 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newBareLeader(2, 4, log...)
			r.options.MaxBatch = 2 * (entryOverhead + len(log[0].Command))
			r.progress["n2"] = &progress{nextIndex: tt.next, sentIndex: tt.sent}
			r.options.MaxInflight = 1
			if tt.sent >= tt.next {
				r.progress["n2"].inflight = []Index{tt.sent}
			}
			r.heartbeatDue = tt.due
			must := givenProgress(rule.New(t, tt.rule), r, "n2").
				Given("MaxBatch", "holds two entries").
				Given("heartbeatDue", "%t", tt.due)

			r.replicate()
			requireSame(must, tt.want, r.messages)

			must = rule.New(must, "sentIndex moves when entries are sent, and nextIndex only with the reply (Figure 2)")
			requireProgress(must, r, "n2", progress{nextIndex: tt.next, sentIndex: tt.wantSent})

			must = rule.New(must, "what has been sent isn't sent again by the next call")
			rule.Equal(must, "r.heartbeatDue", false, r.heartbeatDue)
			r.messages = nil
			r.replicate()
			requireSame(must, []Message{}, r.messages, "in a second call of replicate:")
		})
	}
}

func TestReplicate_ReachesEachFollowerInOrder(t *testing.T) {
	r := newBareLeader(9, 1, entries(1, 1)...)
	r.progress["n2"] = &progress{nextIndex: 1}
	r.heartbeatDue = true
	must := rule.New(t, "a heartbeat reaches all other nodes (§5.2), in the order of r.config.nodes").
		Given("nodes", "n1 to n9; n1 is the leader, and only n2 lacks an entry").
		Given("heartbeatDue", "true")

	r.replicate()
	var receivers []string
	for _, m := range r.messages {
		receivers = append(receivers, m.To)
	}
	rule.Equal(must, "the list of receivers", nodeIDs(9)[1:], receivers)
}

func TestBacklog_SplitByMaxBatch(t *testing.T) {
	o := options("n1", 2)
	o.MaxBatch = 2*entryOverhead + 10
	r := newSyncedLeader(o)
	for _, text := range []string{"1234", "12", "1", "much too long", "1", "2"} {
		propose(t, r, text)
	}
	var got []string
	for range 4 {
		for _, m := range ready(r).Messages {
			a := m.AppendEntries
			got = append(got, positions(a.Entries))
			r.Step(appendSuccess("n2", 1, a.last()))
		}
	}
	require.Equal(t, []string{
		"2@1 3@1", // 6 and 4 bytes
		"4@1",
		"5@1", // too long to share a batch
		"6@1 7@1",
	}, got)
}

// A wrong nextIndex costs messages, but never correctness.
func TestReplicate_RecoversFromWrongNextIndex(t *testing.T) {
	log := entries(1, 1, 1, 1, 1, 1)
	for next := Index(1); next <= 7; next++ {
		for _, probing := range []bool{true, false} {
			r := newLeader(options("n1", 2), log...)
			follower := newFollower(1, log[:3]...)
			r.progress["n2"] = &progress{nextIndex: next, sentIndex: next - 1, probing: probing}
			propose(t, r, "a")

			for range 2 {
				for _, m := range sendHeartbeat(r) {
					follower.Step(m)
					r.Step(ready(follower).Messages[0])
				}
			}
			requireSame(t, r.Entries(0), follower.Entries(0), "after nextIndex %d:", next)
			require.EqualValues(t, 7, r.progress["n2"].matchIndex)
		}
	}
}

// What a leader learns from replies (Figure 2, leaders, rule 3). n2 has acknowledged 2@1. The leader has sent it 3@1 and
// 4@1, but not 5@1.
func TestAppendReply_UpdatesProgress(t *testing.T) {
	const (
		success   = "a success acknowledges up to its index, and nextIndex is the entry after that (§5.3)"
		monotonic = "a late or repeated success takes nothing back (Figure 2, state on leaders)"
		foreign   = "a reply counts only if it's to a message of this leader and term (§5.1)"
		rejection = "after a rejection, the leader goes back by the hint, and nothing is in flight (§5.3)"
		forward   = "a hint may show that more has arrived than was acknowledged"
		lost      = "the leader believes a rejection even below matchIndex, because a disk can lose entries"
		found     = "a success counts even if the leader has given up on its batch (§5.3)"
	)
	ack := func(index Index) Message { return appendSuccess("n2", 1, index) }
	reject := func(index, hint Index) Message { return appendRejection("n2", 1, index, hint, 1) }
	state := func(match, next, sent Index) progress {
		return progress{matchIndex: match, nextIndex: next, sentIndex: sent}
	}
	unchanged := state(2, 3, 4)

	for _, tt := range []struct {
		name    string
		rule    string
		replies []Message
		want    progress
	}{
		{"success", success, []Message{ack(4)}, state(4, 5, 4)},
		{"success of a part", success, []Message{ack(3)}, state(3, 4, 4)},
		{"out of order", monotonic, []Message{ack(4), ack(3)}, state(4, 5, 4)},
		{"duplicate", monotonic, []Message{ack(2)}, unchanged},
		{"older term", foreign, []Message{appendSuccess("n2", 0, 4)}, unchanged},
		{"beyond log", foreign, []Message{ack(6)}, unchanged},

		{"rejection of heartbeat", rejection, []Message{reject(4, 2)}, state(2, 3, 2)},
		{"rejection of batch", lost, []Message{reject(2, 1)}, state(1, 2, 1)},
		{"rejection with hint before match", lost, []Message{reject(4, 0)}, state(0, 1, 0)},
		{"rejection with hint after nextIndex", forward, []Message{reject(4, 3)}, state(2, 4, 3)},
		{"rejection of older term", foreign, []Message{appendRejection("n2", 0, 4, 2, 1)}, unchanged},
		{"duplicate rejection", rejection, []Message{reject(4, 2), reject(4, 2)}, state(2, 3, 2)},
		{"rejection before older success", found, []Message{reject(4, 2), ack(4)}, state(4, 5, 4)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newBareLeader(3, 1, entries(1, 1, 1, 1, 1, 1)...)
			r.progress["n2"] = new(unchanged)

			var must rule.T // has the situation before the last reply
			for _, m := range tt.replies {
				must = givenReply(rule.New(t, tt.rule), r, m)
				r.Step(m)
			}
			requireProgress(must, r, "n2", tt.want)
			rule.Equal(must, "commitIndex", tt.want.matchIndex, statusAfterReady(r).CommitIndex)
		})
	}
}

// givenReply adds a leader and the reply that it gets to the situation.
func givenReply(must rule.T, r *Raft, m Message) rule.T {
	must = givenProgress(must, r, m.From)
	reply := m.AppendEntriesReply
	if reply.Success {
		return must.Given("reply", "term %d, success, index %d", m.Term, reply.Index)
	}
	return must.Given("reply", "term %d, rejection, index %d, hint %d@%d",
		m.Term, reply.Index, reply.HintIndex, reply.HintTerm)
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
		m := appendRejection("n2", r.currentTerm, last.Index, tt.hint, tt.term)
		must := rule.New(t, "the leader starts again after the last of its own entries that can match the hint (§5.3)")
		must = givenReply(must, r, m)

		r.Step(m)
		requireProgress(must, r, "n2", progress{nextIndex: tt.next, sentIndex: tt.next - 1})

		log = append(log, noop(last.Index+1, r.currentTerm))
		want := appendEntries(tt.next-1, lastEntry(log[:tt.next-1]).Term, log[tt.next-1:], 0)
		requireReady(must, r, Ready{Messages: []Message{appendTo("n2", r.currentTerm, want)}})
	}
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

// requireCommit requires that the leader's next Ready raises commitIndex to want, or leaves it there.
func requireCommit(must rule.T, r *Raft, want Index) {
	must.Helper()
	log := r.Entries(0)
	must = must.Given("leader", "%s   (term %d, commitIndex %d)", terms(log), r.currentTerm, r.commitIndex)
	for _, id := range r.config.nodes[1:] {
		must = must.Given(id, "%s", terms(log[:r.progress[id].matchIndex]))
	}

	applied := r.lastApplied
	rd := ready(r)
	rule.Equal(must, "commitIndex", want, r.commitIndex)
	rule.Equal(must, "Ready.Committed", log[applied:want], rd.Committed)
}

func TestCommit_CountsLeaderOnce(t *testing.T) {
	for _, own := range []Index{0, 2} {
		must := rule.New(t, "the leader counts as one copy, whatever its own matchIndex says (§5.3)").
			Given("n1", "matchIndex %d", own)
		r := newBareLeader(3, 1, entries(1, 1, 1)...)
		r.progress["n1"].matchIndex = own
		r.Step(appendSuccess("n2", 1, 1))
		requireCommit(must, r, 1)
	}
}

func TestCommit_CausesNoMessage(t *testing.T) {
	must := rule.New(t, "in this design, followers learn of a commit with the next batch or regular heartbeat").
		Given("n1", "the leader, has sent all of its entries").
		Given("then", "n2 acknowledges entry 2, which commits it")
	r := newSyncedLeader(options("n1", 3))
	propose(t, r, "a")
	drain(r)

	r.Step(appendSuccess("n2", r.currentTerm, 2))
	sent := ready(r).Messages
	require.True(must, len(sent) == 0, "n1 sends %v; it must send nothing, and leave r.heartbeatDue alone", sent)
}

func TestCommit_ReachesHighestIndexOnMajority(t *testing.T) {
	r := newBareLeader(5, 1, entries(1, 1, 1, 1, 1, 1)...)
	r.Step(appendSuccess("n2", 1, 2))
	r.Step(appendSuccess("n3", 1, 5))
	r.Step(appendSuccess("n4", 1, 1))
	r.Step(appendSuccess("n5", 1, 4))
	requireCommit(rule.New(t, "the leader commits all that a majority has, and counts itself too (§5.3)"), r, 4)

	r.progress["n5"].matchIndex = 0
	requireCommit(rule.New(t, "commitIndex never decreases (Figure 2, state)"), r, 4)
}

func TestCommit_OldTermsOnlyWithCurrentTerm(t *testing.T) {
	r := newBareLeader(5, 6, entries(1, 1, 1, 2, 2, 6)...)
	must := rule.New(t, "a majority doesn't commit an entry of an older term (§5.4.2, Figure 8)")
	for index := Index(1); index <= 4; index++ {
		for _, id := range []string{"n2", "n3", "n4", "n5"} {
			r.Step(appendSuccess(id, 6, index))
			requireCommit(must, r, 0)
		}
	}
	r.Step(appendSuccess("n2", 6, 5))
	requireCommit(must, r, 0)

	r.Step(appendSuccess("n3", 6, 5))
	requireCommit(rule.New(t, "an entry of the current term commits the older ones before it (§5.4.2)"), r, 5)
}
