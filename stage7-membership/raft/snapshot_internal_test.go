package raft

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

// snapshotData is sent in three chunks if MaxBatch is 4.
const snapshotData = "abcdefghij"

func snapshotAt(index Index, term Term) Snapshot {
	return Snapshot{index, term, voters(nodeIDs(3)...), []byte(snapshotData)}
}

// chunk returns the bytes of a snapshot between two offsets.
func chunk(s Snapshot, from, to int) InstallSnapshot {
	return InstallSnapshot{
		LastIncludedIndex: s.LastIncludedIndex, LastIncludedTerm: s.LastIncludedTerm, Config: s.Config, Offset: from,
		Data: s.Data[from:to], Done: to == len(s.Data)}
}

// installTo returns a message from n1, the leader.
func installTo(to string, term Term, s InstallSnapshot) Message {
	return Message{From: "n1", To: to, Term: term, InstallSnapshot: &s}
}

func installReply(by string, term Term, reply InstallSnapshotReply) Message {
	return Message{From: by, To: "n1", Term: term, InstallSnapshotReply: &reply}
}

// newFollowerWithCommit returns n2 in term 4, which has applied this log up to commit.
func newFollowerWithCommit(commit Index, log ...Entry) *Raft {
	r := newFollower(4, log...)
	if commit > 0 {
		r.Step(appendTo("n2", 4, appendEntries(commit, log[commit-1].Term, nil, commit)))
	}
	drain(r)
	return r
}

// newLeaderWithSnapshot returns n1, the leader of term 4. A snapshot has replaced the first four of its six entries. n2
// has all of them, and n3 has replied that its log is empty.
func newLeaderWithSnapshot(o testOptions) *Raft {
	r := newLeader(o, entries(1, 1, 1, 1, 1, 1)...)
	r.Step(appendSuccess("n2", 4, 6))
	drain(r)
	r.Compact(snapshotAt(4, 1), 0)
	r.Step(appendRejection("n3", 4, 5, 0, 0))
	return r
}

func smallBatches() testOptions {
	o := options("n1", 3)
	o.MaxBatch = 4
	return o
}

func messagesTo(id string, messages []Message) (all []Message) {
	for _, m := range messages {
		if m.To == id {
			all = append(all, m)
		}
	}
	return all
}

// requireChunksSent requires that n1, the leader of term 4, sends n3 these chunks and nothing else.
func requireChunksSent(t testing.TB, r *Raft, want ...InstallSnapshot) {
	t.Helper()
	var messages, sent []Message
	for _, s := range want {
		messages = append(messages, installTo("n3", 4, s))
	}

	for rd, ok := r.Ready(); ok && len(sent) <= len(want); rd, ok = r.Ready() {
		for _, m := range slices.Concat(rd.Appends, rd.Messages) {
			if m.InstallSnapshot != nil {
				rule.Equal(t, "InstallSnapshot.Round", r.round, m.InstallSnapshot.Round)
			}
			if m.To != "n2" {
				sent = append(sent, m)
			}
		}
	}
	requireSame(t, messages, sent, "what the leader sends:")
}

// sendingRule returns a rule for newLeaderWithSnapshot(smallBatches()).
func sendingRule(t testing.TB, text string) rule.T {
	return rule.New(t, text).Given("leader", "term 4, snapshot 4@1 of 10 bytes, MaxBatch 4")
}

// requireInstallReply returns the only message in a Ready, which must be a reply to InstallSnapshot.
func requireInstallReply(t testing.TB, rd Ready) InstallSnapshotReply {
	t.Helper()
	rule.Equal(t, "the number of replies", 1, len(rd.Messages))
	reply := rd.Messages[0].InstallSnapshotReply
	require.NotNil(t, reply, "the follower sent %v; it must send an InstallSnapshotReply", rd.Messages[0])
	return *reply
}

// ackSnapshot delivers n3's reply to the latest round: it has this many bytes of the snapshot.
func ackSnapshot(r *Raft, index Index, offset int) {
	r.Step(installReply("n3", 4, InstallSnapshotReply{LastIncludedIndex: index, Offset: offset, Round: r.round}))
}

// A receiverCase is a follower in term 4 that gets one chunk.
type receiverCase struct {
	name   string
	log    []Term
	commit Index
	term   Term // of the message
	s      InstallSnapshot
	reply  *InstallSnapshotReply // nil for none
	base   Index                 // the snapshot that replaced the log; 0 for none
	want   []Term                // the log after it
	after  Index                 // commitIndex and lastApplied after the message
}

func testReceiver(t *testing.T, text string, cases []receiverCase) {
	for _, tt := range cases {
		t.Run(tt.name, func(t *testing.T) {
			log := entries(1, tt.log...)
			m := installTo("n2", tt.term, tt.s)
			must := rule.New(t, text).
				Given("follower", "log %s, term 4, commitIndex %d", terms(log), tt.commit).
				Given("message", "%v", m)

			r := newFollowerWithCommit(tt.commit, log...)
			r.Step(m)

			if tt.base > 0 {
				requireInstalled(must, r, Entry{Index: tt.base, Term: tt.s.LastIncludedTerm})
			} else {
				require.True(must, r.log.base() == 0, "the follower installed the snapshot; it must keep its log")
			}
			rule.Equal(must, "the log", entries(tt.base+1, tt.want...), r.Entries(0))
			rule.Equal(must, "commitIndex", tt.after, r.commitIndex)
			rule.Equal(must, "lastApplied, before Ready,", max(tt.commit, tt.base), r.lastApplied)

			requireSame(must, tt.wantReady(), ready(r))
			requireReady(must, r)
		})
	}
}

// requireInstalled requires that a follower continues from a snapshot that ends at the position last.
func requireInstalled(t testing.TB, r *Raft, last Entry) {
	t.Helper()
	require.True(t, r.log.base() > 0, "the follower kept its log, which has no entry %d of term %d; it must replace it",
		last.Index, last.Term)
	rule.Equal(t, "the position at the start of the log", last, r.log.entries[0])
	rule.Equal(t, "log.stable, the last index that needn't be saved,", last.Index, r.log.stable)
	rule.Equal(t, "the position of r.snapshot", last, r.snapshot.position())
	rule.Equal(t, "the position of r.pendingSnapshot", Entry{}, r.pendingSnapshot.position())
	require.True(t, cap(r.pendingSnapshot.Data) == 0,
		"r.pendingSnapshot.Data still has an array, which the next chunks would use; it must be nil")
}

func (tt receiverCase) wantReady() (want Ready) {
	if tt.term > 4 {
		want.HardState = &HardState{Term: tt.term}
	}
	if tt.reply != nil {
		want.Messages = []Message{{From: "n2", To: "n1", Term: max(4, tt.term), InstallSnapshotReply: tt.reply}}
	}
	if tt.base > 0 {
		s := snapshotAt(tt.s.LastIncludedIndex, tt.s.LastIncludedTerm)
		want.Snapshot = &s
		want.Config = &s.Config
	} else {
		want.Committed = entries(1, tt.log...)[tt.commit:tt.after]
	}
	return want
}

// The receiver's steps in Figure 13.
func TestInstallSnapshot_ReceiverSteps(t *testing.T) {
	partial := func(index Index, offset int) *InstallSnapshotReply {
		return &InstallSnapshotReply{LastIncludedIndex: index, Offset: offset}
	}
	hasAll := func(index Index) *InstallSnapshotReply {
		return &InstallSnapshotReply{LastIncludedIndex: index, Done: true}
	}
	whole := func(index Index, term Term) InstallSnapshot {
		return chunk(snapshotAt(index, term), 0, len(snapshotData))
	}
	part := func(from, to int) InstallSnapshot { return chunk(snapshotAt(5, 2), from, to) }
	invalid := func(offset int) InstallSnapshot {
		return InstallSnapshot{LastIncludedIndex: 5, LastIncludedTerm: 2, Offset: offset, Data: []byte("x"), Done: true}
	}

	testReceiver(t, "a chunk from an older term only gets an empty reply (Figure 13, 1)",
		[]receiverCase{
			{"1 older term", []Term{1, 1}, 1, 3, whole(5, 2), partial(0, 0), 0, []Term{1, 1}, 1},
		})

	testReceiver(t, "until the last chunk, the follower only replies how much it has (Figure 13, 2 to 4)",
		[]receiverCase{
			{"4 first chunk", []Term{1}, 1, 4, part(0, 4), partial(5, 4), 0, []Term{1}, 1},
			{"4 heartbeat", []Term{1}, 1, 4, part(0, 0), partial(5, 0), 0, []Term{1}, 1},
		})

	testReceiver(t, "a chunk counts only if it begins where the received data ends (Figure 13, 3)",
		[]receiverCase{
			{"3 missing chunk before", []Term{1}, 1, 4, part(4, 8), partial(5, 0), 0, []Term{1}, 1},
			{"3 missing chunk before last", []Term{1}, 1, 4, part(4, 10), partial(5, 0), 0, []Term{1}, 1},
			{"3 negative offset", []Term{1}, 1, 4, invalid(-1), partial(5, 0), 0, []Term{1}, 1},
			{"3 huge offset", []Term{1}, 1, 4, invalid(math.MaxInt), partial(5, 0), 0, []Term{1}, 1},
		})

	testReceiver(t, "a complete snapshot replaces the whole log and the state machine (Figure 13, 7 and 8)",
		[]receiverCase{
			{"7 empty log", nil, 0, 4, whole(5, 2), hasAll(5), 5, nil, 5},
			{"7 shorter log", []Term{1, 1}, 1, 4, whole(5, 2), hasAll(5), 5, nil, 5},
			{"7 newer term", []Term{1, 1}, 1, 7, whole(5, 2), hasAll(5), 5, nil, 5},
			{"7 conflicting log", []Term{1, 1, 1, 1, 1}, 1, 4, whole(3, 2), hasAll(3), 3, nil, 3},
			{"7 conflicting newer log", []Term{1, 3, 3, 3, 3}, 1, 4, whole(3, 2), hasAll(3), 3, nil, 3},
		})

	testReceiver(t, "a log that has the snapshot's last entry stays, and is committed up to there (Figure 13, 6)",
		[]receiverCase{
			{"6 entries after snapshot stay", []Term{1, 1, 2, 2, 3}, 1, 4,
				whole(3, 2), hasAll(3), 0, []Term{1, 1, 2, 2, 3}, 3},
			{"6 log ends with snapshot", []Term{1, 1, 2}, 1, 4, whole(3, 2), hasAll(3), 0, []Term{1, 1, 2}, 3},
			{"6 without data", []Term{1, 1, 2}, 1, 4, chunk(snapshotAt(3, 2), 0, 0), hasAll(3), 0, []Term{1, 1, 2}, 3},
		})

	testReceiver(t, "a late snapshot changes nothing, but the leader hears that it's done (Figure 13, 6)",
		[]receiverCase{
			{"older than commit index", []Term{1, 1, 2, 2}, 4, 4, whole(2, 1), hasAll(2), 0, []Term{1, 1, 2, 2}, 4},
			{"at commit index", []Term{1, 1, 2, 2}, 4, 4, whole(4, 2), hasAll(4), 0, []Term{1, 1, 2, 2}, 4},
			{"empty", []Term{1, 1}, 1, 4, InstallSnapshot{Done: true}, hasAll(0), 0, []Term{1, 1}, 1},
		})

	testReceiver(t, "a snapshot that conflicts with a committed entry is ignored, without a reply (§5.4.3)",
		[]receiverCase{
			{"conflict with committed entry", []Term{1, 1, 2, 2}, 4, 4, whole(2, 2), nil, 0, []Term{1, 1, 2, 2}, 4},
			{"conflict at commit index", []Term{1, 1, 2, 2}, 4, 4, whole(4, 3), nil, 0, []Term{1, 1, 2, 2}, 4},
			{"index 0 with a term", []Term{1, 1}, 1, 4,
				InstallSnapshot{LastIncludedTerm: 3, Done: true}, nil, 0, []Term{1, 1}, 1},
		})
}

func TestInstallSnapshot_OlderThanPendingOne(t *testing.T) {
	r := newFollowerWithCommit(1, entries(1, 1, 1, 1)...)
	r.Step(installTo("n2", 4, chunk(snapshotAt(9, 2), 0, 4)))
	drain(r)
	must := rule.New(t, "a snapshot that ends before the pending one gets no reply").
		Given("follower", "log 1 1 1, commitIndex 1, has 4 bytes of the snapshot 9@2")

	r.Step(installTo("n2", 4, chunk(snapshotAt(5, 2), 0, 4)))
	requireReady(must.Given("message", "a chunk of the snapshot 5@2"), r)

	must = rule.New(must, "if the log has a snapshot's last entry, the reply is Done at once (Figure 13, 6)").
		Given("message", "a chunk of the snapshot 2@1")
	r.Step(installTo("n2", 4, chunk(snapshotAt(2, 1), 0, 4)))
	rule.Equal(must, "the reply's Done", true, requireInstallReply(must, ready(r)).Done)
}

func TestInstallSnapshot_LeaderRejectsOlderTerm(t *testing.T) {
	must := rule.New(t, "a leader too replies to a chunk from an older term, so that its sender steps down (§5.1)").
		Given("n1", "the leader of term 4").
		Given("message", "a chunk from n2, in term 3")
	r := newInRole(Leader)

	r.Step(Message{From: "n2", To: "n1", Term: 3, InstallSnapshot: new(chunk(snapshotAt(5, 2), 0, 4))})
	requireReady(must, r, Ready{Messages: []Message{
		{From: "n1", To: "n2", Term: 4, InstallSnapshotReply: &InstallSnapshotReply{}},
	}})
}

func TestInstallSnapshot_AbandonedWhenLogCatchesUp(t *testing.T) {
	r := newFollowerWithCommit(1, entries(1, 1, 1)...)
	r.Step(installTo("n2", 4, chunk(snapshotAt(5, 1), 0, 8)))
	r.Step(appendTo("n2", 4, appendEntries(2, 1, entries(3, 1, 1, 1), 4)))
	require.Len(t, r.pendingSnapshot.Data, 8, "entry 5 isn't committed")
	r.Step(appendTo("n2", 4, appendEntries(5, 1, nil, 5)))
	require.Zero(t, r.pendingSnapshot)
}

func TestInstallSnapshot_EntriesFollow(t *testing.T) {
	s := snapshotAt(5, 2)
	r := newFollower(0)
	r.Step(installTo("n2", 4, chunk(s, 0, 10)))
	requireReady(t, r, Ready{
		HardState: &HardState{Term: 4},
		Snapshot:  &s,
		Messages: []Message{{From: "n2", To: "n1", Term: 4,
			InstallSnapshotReply: &InstallSnapshotReply{LastIncludedIndex: 5, Offset: 10, Done: true}}},
		Config: &s.Config,
	})
	requireSame(t, Status{
		ID: "n2", Term: 4, Leader: "n1", LastIndex: 5, LastTerm: 2, CommitIndex: 5, CommitTerm: 2, AppliedIndex: 5,
		SnapshotIndex: 5}, r.Status())

	reply := func(index Index) []Message {
		return []Message{
			{From: "n2", To: "n1", Term: 4, AppendEntriesReply: &AppendEntriesReply{Success: true, Index: index}},
		}
	}
	r.Step(appendTo("n2", 4, appendEntries(5, 2, entries(6, 2, 4), 6)))
	requireReady(t, r, Ready{Entries: entries(6, 2, 4), Messages: reply(7), Committed: entries(6, 2)})

	// the snapshot has replaced the first two
	r.Step(appendTo("n2", 4, appendEntries(3, 1, entries(4, 2, 2, 2, 4, 4), 6)))
	requireReady(t, r, Ready{Entries: entries(8, 4), Messages: reply(8)})

	for _, a := range []AppendEntries{appendEntries(5, 3, nil, 9), appendEntries(9, 2, nil, 9)} { // other term, gap
		r := restore(options("n2", 3), HardState{Term: 4}, s, nil)
		r.Step(appendTo("n2", 4, a))
		requireSame(t, &AppendEntriesReply{Index: a.PrevLogIndex, HintIndex: 5, HintTerm: 2},
			ready(r).Messages[0].AppendEntriesReply)
		require.EqualValues(t, 5, r.Status().CommitIndex)
	}
}

func TestReady_SnapshotThenEntries(t *testing.T) {
	r := newFollowerWithCommit(1, entries(1, 1, 1, 1)...)
	r.Step(appendTo("n2", 4, appendEntries(3, 1, entries(4, 3), 2)))
	r.Step(installTo("n2", 4, chunk(snapshotAt(6, 4), 0, 10)))
	r.Step(appendTo("n2", 4, appendEntries(6, 4, entries(7, 4, 4), 7)))
	s := snapshotAt(6, 4)
	reply := func(m Message) Message {
		m.From = "n2"
		m.To = "n1"
		m.Term = 4
		return m
	}
	requireReady(t, r, Ready{
		Snapshot: &s,
		Entries:  entries(7, 4, 4),
		Messages: []Message{
			reply(Message{AppendEntriesReply: &AppendEntriesReply{Success: true, Index: 4}}),
			reply(Message{InstallSnapshotReply: &InstallSnapshotReply{LastIncludedIndex: 6, Offset: 10, Done: true}}),
			reply(Message{AppendEntriesReply: &AppendEntriesReply{Success: true, Index: 8}}),
		},
		Committed: entries(7, 4), // not entry 2, which the snapshot includes
		Config:    &s.Config,
	})
}

func TestInstallSnapshot_IgnoresInvalidMessages(t *testing.T) {
	s := InstallSnapshot{LastIncludedIndex: 5, Done: true}
	for name, m := range map[string]Message{
		"snapshot of newer term": installTo("n2", 4, chunk(snapshotAt(5, 5), 0, 10)),
		"from itself":            {From: "n2", To: "n2", Term: 4, InstallSnapshot: &s},
	} {
		r := newFollower(4)
		r.Step(m)
		must := rule.New(t, "an invalid message is ignored").Given("message", "%s", name)
		requireReady(must, r)
		rule.Equal(must, "commitIndex", 0, r.Status().CommitIndex)
	}

	must := rule.New(t, "a term has only one leader, so the leader ignores a chunk of its own term (§5.2)").
		Given("n1", "the leader of term 4").
		Given("message", "a snapshot from n2, in term 4")
	r := newLeaderWithSnapshot(options("n1", 3))
	r.Ready()
	r.Step(Message{
		From:            "n2",
		To:              "n1",
		Term:            4,
		InstallSnapshot: &InstallSnapshot{LastIncludedIndex: 9, LastIncludedTerm: 4, Done: true},
	})
	rule.Equal(must, "the role of n1", Leader, r.Status().Role)
	requireReady(must, r)
}

// The node's own snapshots.

func TestNew_PanicsAtGapAfterSnapshot(t *testing.T) {
	requireReady(t, restore(options("n2", 3), HardState{Term: 4}, snapshotAt(3, 1), entries(4, 3)))
	require.Panics(t, func() { restore(options("n2", 3), HardState{Term: 4}, snapshotAt(3, 1), entries(5, 3)) },
		"entry 4 is missing")
}

func TestSnapshotMetadata_FollowsCommitted(t *testing.T) {
	o := options("n2", 3)
	o.MaxBatch = 5 // each Ready returns one entry
	log := entries(1, 1, 1, 2, 3)
	r := newNode(o, HardState{Term: 4}, log)
	r.Step(appendTo("n2", 4, appendEntries(4, 3, nil, 3)))

	must := rule.New(t, "a snapshot has the index and term of the last applied entry (§7)").
		Given("log", "%s", terms(log)).
		Given("node", "term 4, commitIndex 3")
	for applied, want := range []string{"0@0", "1@1", "2@1", "3@2"} {
		s := r.SnapshotMetadata()
		rule.Equal(must.Given("applied", "%d of these entries", applied), "index@term", want, s.position().String())
		r.Ready()
	}

	r.Compact(snapshotAt(2, 1), 0)
	want := snapshotAt(3, 2)
	want.Data = nil
	requireSame(must.Given("then", "entries 1 and 2 are compacted"), want, r.SnapshotMetadata())
}

func TestCompact_KeepsBytesForSlowFollowers(t *testing.T) {
	for _, tt := range []struct {
		keep int
		base Index
	}{{0, 4}, {4, 4}, {5, 3}, {10, 2}, {20, 0}, {1 << 20, 0}} {
		r := newSyncedLeader(options("n1", 3), entries(1, 1, 1, 1, 1, 1)...)
		// older ones have no effect
		for _, s := range []Snapshot{snapshotAt(4, 1), snapshotAt(3, 1), snapshotAt(4, 1)} {
			r.Compact(s, tt.keep)
			require.Equal(t, tt.base, r.log.base(), "%d bytes", tt.keep)
			require.EqualValues(t, 4, r.Status().SnapshotIndex)
			require.EqualValues(t, 6, r.Status().LastIndex)
		}
		log := r.Log()
		require.Equal(t, r.log.entries[0], log[0])
		requireSame(t, append(entries(tt.base+1, 1, 1, 1, 1, 1)[:5-tt.base], noop(6, 4)), log[1:])
		r.Compact(snapshotAt(6, 4), tt.keep)
		require.EqualValues(t, 6, r.Status().LastIndex)
		requireReady(t, r)
	}
}

func TestCompact_WhileReceivingSnapshot(t *testing.T) {
	r := newFollowerWithCommit(3, entries(1, 1, 1, 1)...)
	r.Step(installTo("n2", 4, chunk(snapshotAt(5, 2), 0, 4)))
	r.Compact(snapshotAt(3, 1), 0)
	require.EqualValues(t, 3, r.log.base())
	r.Step(installTo("n2", 4, chunk(snapshotAt(5, 2), 4, 10)))
	s := snapshotAt(5, 2)
	requireSame(t, &s, ready(r).Snapshot)

	r.Compact(snapshotAt(4, 1), 0)
	r.Compact(Snapshot{LastIncludedIndex: 5, LastIncludedTerm: 2}, 0)
	requireSame(t, s, r.snapshot, "neither is newer than the received snapshot")
	require.EqualValues(t, 5, r.log.base())
	requireReady(t, r)
}

func TestCompact_SingleNodeAfterEachEntry(t *testing.T) {
	o := options("n1", 1)
	r := newLeader(o)
	drain(r)
	for i := range Index(10) {
		propose(t, r, "a")
		drain(r)
		s := r.SnapshotMetadata()
		require.Equal(t, i+2, s.LastIncludedIndex)
		r.Compact(s, 0)
		require.Empty(t, r.Entries(0))
		restarted := restore(o, HardState{1, "n1"}, s, r.Log())
		requireReady(t, restarted)
		require.Equal(t, i+2, restarted.Status().AppliedIndex)
		require.Equal(t, i+2, restarted.Status().LastIndex)
	}
}

func TestLog_ResultIsNeverOverwritten(t *testing.T) {
	r := newSyncedLeader(options("n1", 3), entries(1, 1, 1, 1)...)
	r.Compact(snapshotAt(2, 1), 0)
	log := r.Log()
	_ = append(log, entries(99, 9)...)
	propose(t, r, "a")
	require.Len(t, log, 3)
	requireSame(t, entry(5, 4, "a"), r.log.entries[3])
}

// A leader that sends snapshots.

func TestSnapshot_SentOnlyIfEntriesAreGone(t *testing.T) {
	for hint := Index(0); hint <= 5; hint++ { // n3's last entry
		for _, keep := range []int{0, 10} {
			r := newLeader(options("n1", 3), entries(1, 1, 1, 1, 1, 1)...)
			r.Step(appendSuccess("n2", 4, 6))
			drain(r)
			r.Compact(snapshotAt(4, 1), keep)
			r.Step(appendRejection("n3", 4, 5, hint, 1))
			want := installTo("n3", 4, chunk(snapshotAt(4, 1), 0, 10))
			if hint >= r.log.base() {
				log := append(entries(1, 1, 1, 1, 1, 1), noop(6, 4))
				want = appendTo("n3", 4, appendEntries(hint, lastEntry(log[:hint]).Term, log[hint:], 6))
			}
			requireSame(t, []Message{want}, messagesTo("n3", ready(r).Messages), "hint %d, keep %d", hint, keep)
		}
	}
}

func TestSnapshot_SentByNewLeader(t *testing.T) {
	s := snapshotAt(5, 2)
	restarted := restore(options("n1", 3), HardState{Term: 3}, s, nil)
	received := newNode(options("n1", 3), HardState{Term: 3}, entries(1, 1))
	received.Step(Message{From: "n2", To: "n1", Term: 3, InstallSnapshot: new(chunk(s, 0, 10))})
	drain(received)
	for _, r := range []*Raft{restarted, received} {
		winElection(r)
		r.Ready()
		r.Step(appendRejection("n3", 4, 5, 0, 0))
		requireChunksSent(t, r, chunk(s, 0, 10))
	}
}

func TestSnapshot_OneChunkAtATimeThenEntries(t *testing.T) {
	must := sendingRule(t, "the leader sends one chunk at a time, and marks the last one (Figure 13, arguments)")
	s := snapshotAt(4, 1)
	r := newLeaderWithSnapshot(smallBatches())
	requireChunksSent(must.Given("n3", "has nothing, and doesn't reply yet"), r, chunk(s, 0, 4))

	waiting := must.Given("n3", "hasn't replied to the first chunk")
	propose(t, r, "a")
	requireChunksSent(waiting, r)
	rule.Equal(waiting, "the offset in its snapshotProgress", 0, r.progress["n3"].snapshot.offset)

	ackSnapshot(r, 4, 4)
	requireChunksSent(must.Given("n3", "replies that it has 4 bytes"), r, chunk(s, 4, 8))
	ackSnapshot(r, 4, 8)
	requireChunksSent(must.Given("n3", "replies that it has 8 bytes"), r, chunk(s, 8, 10))

	r.Step(installReply("n3", 4, InstallSnapshotReply{LastIncludedIndex: 4, Offset: 10, Done: true, Round: r.round}))
	require.EqualValues(t, 4, r.progress["n3"].matchIndex)
	require.False(t, r.progress["n3"].probing)
	require.Nil(t, r.progress["n3"].snapshot)

	var sent []Entry
	for _, m := range messagesTo("n3", ready(r).Messages) {
		require.Equal(t, 4+Index(len(sent)), m.AppendEntries.PrevLogIndex)
		sent = append(sent, m.AppendEntries.Entries...)
	}
	requireSame(t, append(entries(5, 1), noop(6, 4), entry(7, 4, "a")), sent)
}

func TestSnapshot_LastChunkMayBeFull(t *testing.T) {
	must := rule.New(t, "the chunk that reaches the snapshot's end is the last (Figure 13, arguments)").
		Given("leader", "snapshot 4@1 of 10 bytes, MaxBatch 10")
	o := options("n1", 3)
	o.MaxBatch = 10
	requireChunksSent(must, newLeaderWithSnapshot(o), chunk(snapshotAt(4, 1), 0, 10))
}

func TestSnapshot_LostChunkIsSentAgain(t *testing.T) {
	s := snapshotAt(4, 1)
	for lost := 0; lost < 12; lost += 4 {
		must := sendingRule(t, "while a chunk is in flight, heartbeats without data find out whether it got lost (§7)")
		r := newLeaderWithSnapshot(smallBatches())
		end := min(lost+4, 10)
		for at := 0; at < lost; at += 4 {
			requireChunksSent(must, r, chunk(s, at, at+4))
			ackSnapshot(r, 4, at+4)
		}
		sent := r.round + 1
		requireChunksSent(must, r, chunk(s, lost, end))

		must = must.Given("in flight", "the chunk from byte %d, sent in round %d", lost, sent).
			Given("then", "a heartbeat is due")
		for range 3 {
			r.heartbeatDue = true
			requireChunksSent(must, r, chunk(s, lost, lost))
			rule.Equal(must, "sentRound", sent, r.progress["n3"].snapshot.sentRound)
		}
		r.Step(installReply("n3", 4, InstallSnapshotReply{LastIncludedIndex: 4, Offset: lost, Round: sent}))
		requireChunksSent(must.Given("n3", "lacks the chunk in round %d, but may still get it", sent), r)

		must = must.Given("n3", "replies to the heartbeat that it has %d bytes", lost)
		reply := installReply("n3", 4, InstallSnapshotReply{LastIncludedIndex: 4, Offset: lost, Round: r.round})
		r.Step(reply)
		requireChunksSent(must, r, chunk(s, lost, end))
		r.Step(reply)
		requireChunksSent(must.Given("then", "a copy of that reply arrives"), r)
	}
}

func TestSnapshot_StartsAgainAfterFollowerRestart(t *testing.T) {
	s := snapshotAt(4, 1)
	r := newLeaderWithSnapshot(smallBatches())
	requireChunksSent(t, r, chunk(s, 0, 4))
	ackSnapshot(r, 4, 4)
	requireChunksSent(t, r, chunk(s, 4, 8))
	sendHeartbeat(r)
	ackSnapshot(r, 4, 0)
	requireChunksSent(t, r, chunk(s, 0, 4))
}

func TestInstallReply_IgnoredIfInvalid(t *testing.T) {
	s := snapshotAt(4, 1)
	for name, m := range map[string]Message{
		"older snapshot": installReply("n3", 4,
			InstallSnapshotReply{LastIncludedIndex: 3, Offset: 8, Round: math.MaxUint64}),
		"newer snapshot": installReply("n3", 4, InstallSnapshotReply{LastIncludedIndex: 5, Offset: 8, Done: true}),
		"impossible index": installReply("n3", 4,
			InstallSnapshotReply{LastIncludedIndex: math.MaxUint64, Done: true}),
		"negative offset": installReply("n3", 4,
			InstallSnapshotReply{LastIncludedIndex: 4, Offset: -1, Round: math.MaxUint64}),
		"offset beyond end": installReply("n3", 4,
			InstallSnapshotReply{LastIncludedIndex: 4, Offset: 11, Round: math.MaxUint64}),
		"older term":         installReply("n3", 3, InstallSnapshotReply{LastIncludedIndex: 4, Offset: 8, Done: true}),
		"empty":              installReply("n3", 4, InstallSnapshotReply{}),
		"other follower":     installReply("n2", 4, InstallSnapshotReply{LastIncludedIndex: 4, Offset: 4}),
		"non-member":         installReply("n4", 4, InstallSnapshotReply{LastIncludedIndex: 4, Done: true}),
		"duplicate":          installReply("n3", 4, InstallSnapshotReply{LastIncludedIndex: 4, Offset: 4}),
		"late":               installReply("n3", 4, InstallSnapshotReply{LastIncludedIndex: 4, Offset: 0}),
		"rejection of entry": appendRejection("n3", 4, 5, 0, 0),
	} {
		t.Run(name, func(t *testing.T) {
			r := newLeaderWithSnapshot(smallBatches())
			requireChunksSent(t, r, chunk(s, 0, 4))
			ackSnapshot(r, 4, 4)
			requireChunksSent(t, r, chunk(s, 4, 8))

			r.Step(m)
			requireChunksSent(t, r)
			require.Equal(t, 4, r.progress["n3"].snapshot.offset)
			require.Zero(t, r.progress["n3"].matchIndex)

			ackSnapshot(r, 4, 8)
			requireChunksSent(t, r, chunk(s, 8, 10))
		})
	}
}

func TestInstallReply_AcknowledgesRound(t *testing.T) {
	r := newLeaderWithSnapshot(smallBatches())
	r.Ready()
	before := r.AckedRound()
	ackSnapshot(r, 4, 4)
	require.Equal(t, r.round, r.AckedRound())
	require.Greater(t, r.AckedRound(), before)

	follower := newFollower(4)
	for _, tt := range []struct {
		term Term
		s    InstallSnapshot
		want uint64
	}{
		{4, chunk(snapshotAt(5, 1), 0, 4), 7},
		{4, chunk(snapshotAt(5, 1), 4, 4), 7},  // a heartbeat
		{4, chunk(snapshotAt(5, 1), 8, 10), 7}, // too early
		{4, chunk(snapshotAt(5, 1), 4, 10), 7},
		{4, chunk(snapshotAt(5, 1), 0, 4), 7}, // not needed
		{3, chunk(snapshotAt(5, 1), 0, 4), 0}, // the current term may have a round 7 too
	} {
		tt.s.Round = 7
		follower.Step(installTo("n2", tt.term, tt.s))
		must := rule.New(t, "a reply repeats the round of a chunk, unless that's from an older term").
			Given("follower", "term 4, commitIndex %d afterwards", follower.commitIndex).
			Given("round 7", "%v", installTo("n2", tt.term, tt.s))
		rule.Equal(must, "the reply's Round", tt.want, requireInstallReply(must, ready(follower)).Round)
	}
}

// The leader keeps the entries that follow the snapshot, as long as the follower makes progress.
func TestCompact_KeepsEntriesWhileSnapshotAdvances(t *testing.T) {
	must := sendingRule(t, "a follower gets all its chunks from one snapshot, and then the entries after it (§7)")
	r := newLeaderWithSnapshot(smallBatches())
	requireChunksSent(must, r, chunk(snapshotAt(4, 1), 0, 4))

	for i, newer := range []Snapshot{snapshotAt(5, 1), snapshotAt(6, 4)} {
		has := 4 * (i + 1)
		must = must.Given("then", "the leader takes snapshot %v, and n3 has %d bytes of 4@1", newer.position(), has)
		newer.Data = []byte("0123456789")
		r.Compact(newer, 0)
		rule.Equal(must, "the last compacted index", 4, r.log.base())

		ackSnapshot(r, 4, has)
		requireChunksSent(must, r, chunk(snapshotAt(4, 1), has, min(has+4, 10)))
	}

	r.Step(installReply("n3", 4, InstallSnapshotReply{LastIncludedIndex: 4, Done: true}))
	require.EqualValues(t, 4, r.progress["n3"].matchIndex)
	requireSame(t, appendTo("n3", 4, appendEntries(4, 1, entries(5, 1), 6)), messagesTo("n3", ready(r).Messages)[0])
}

func TestCompact_AbandonsStuckSnapshot(t *testing.T) {
	r := newLeaderWithSnapshot(smallBatches())
	requireChunksSent(t, r, chunk(snapshotAt(4, 1), 0, 4))
	r.Compact(snapshotAt(5, 1), 0)
	require.EqualValues(t, 4, r.log.base())

	sendHeartbeat(r)
	ackSnapshot(r, 4, 0) // a reply, but no progress
	requireChunksSent(t, r, chunk(snapshotAt(4, 1), 0, 4))
	r.Compact(snapshotAt(6, 4), 0)
	require.EqualValues(t, 5, r.log.base(), "entry 6 is empty, and so it's kept")
	requireChunksSent(t, r, chunk(snapshotAt(6, 4), 0, 4))

	ackSnapshot(r, 4, 8) // late, about the previous snapshot
	requireChunksSent(t, r)
	r.Step(installReply("n3", 4, InstallSnapshotReply{LastIncludedIndex: 4, Done: true}))
	requireChunksSent(t, r)
	require.EqualValues(t, 4, r.progress["n3"].matchIndex)
	require.NotNil(t, r.progress["n3"].snapshot, "n3 still needs entry 5")

	r.Step(installReply("n3", 4, InstallSnapshotReply{LastIncludedIndex: 6, Done: true}))
	require.Nil(t, r.progress["n3"].snapshot)
	require.False(t, r.progress["n3"].probing)
	propose(t, r, "a")
	requireSame(t, []Message{appendTo("n3", 4, appendEntries(6, 4, []Entry{entry(7, 4, "a")}, 6))},
		messagesTo("n3", ready(r).Messages))
}

func TestCompact_RestartsSlowSnapshot(t *testing.T) {
	r := newLeaderWithSnapshot(smallBatches())
	drain(r)
	for i := range maxCompactions + 1 {
		require.EqualValues(t, 4, r.log.base())
		ackSnapshot(r, 4, i+1) // one byte further
		propose(t, r, "a")
		drain(r)
		r.Step(appendSuccess("n2", 4, r.log.lastIndex()))
		drain(r)
		r.Compact(r.SnapshotMetadata(), 0)
	}
	require.Equal(t, r.log.lastIndex(), r.log.base())
	require.Nil(t, r.progress["n3"].snapshot)
}

// newLeaderAfterSnapshot returns a leader whose follower n3 has just installed the snapshot 4@1. It has only one entry
// in flight to n3, so the others must stay in its log.
func newLeaderAfterSnapshot() *Raft {
	o := smallBatches()
	o.MaxInflight = 1
	r := newLeaderWithSnapshot(o)
	drain(r)
	r.Step(installReply("n3", 4, InstallSnapshotReply{LastIncludedIndex: 4, Done: true}))
	drain(r)
	return r
}

// writeAndCompact commits two entries with the help of n2, and takes a snapshot that keeps none.
func writeAndCompact(t *testing.T, r *Raft) (leftBehind []string) {
	propose(t, r, "a")
	propose(t, r, "b")
	drain(r)
	r.Step(appendSuccess("n2", 4, r.log.lastIndex()))
	drain(r)
	return r.Compact(r.SnapshotMetadata(), 0)
}

func TestCompact_KeepsEntriesUntilFollowerCatchesUp(t *testing.T) {
	must := rule.New(t, "after its snapshot, the log stays for a follower until that has caught up (§7)")
	r := newLeaderAfterSnapshot()

	for _, has := range []Index{4, 5, 7} {
		r.Step(appendSuccess("n3", 4, has))
		require.Empty(must, writeAndCompact(t, r))
		rule.Equal(must.Given("n3", "has the entries up to %d", has), "the last compacted index", has, r.log.base())
	}

	// Once a Compact finds that it has caught up, it's a follower like any other.
	r.Step(appendSuccess("n3", 4, r.log.lastIndex()))
	propose(t, r, "c")
	drain(r)
	r.Step(appendSuccess("n3", 4, r.log.lastIndex()))
	drain(r)
	require.Empty(must, r.Compact(r.SnapshotMetadata(), 0))
	writeAndCompact(t, r)
	rule.Equal(must.Given("n3", "had caught up"), "the last compacted index", r.log.lastIndex(), r.log.base())
}

func TestCompact_LeavesStuckFollowerBehind(t *testing.T) {
	must := rule.New(t, "the log doesn't stay for a follower that has got nothing new since the last Compact")
	r := newLeaderAfterSnapshot()
	require.Empty(must, writeAndCompact(t, r))

	r.Step(appendSuccess("n3", 4, 4)) // a reply, but no progress

	rule.Equal(must, "who is left behind", []string{"n3"}, writeAndCompact(t, r))
	rule.Equal(must, "the last compacted index", r.log.lastIndex(), r.log.base())
}

func TestCompact_LeavesSlowFollowerBehind(t *testing.T) {
	must := rule.New(t, "the log stays for a follower through at most maxCompactions compactions").
		Given("n3", "gets one entry for every two that are written")
	r := newLeaderAfterSnapshot()
	for i := range Index(maxCompactions) {
		require.Empty(must, writeAndCompact(t, r))
		r.Step(appendSuccess("n3", 4, 5+i))
	}

	rule.Equal(must, "who is left behind", []string{"n3"}, writeAndCompact(t, r))
	rule.Equal(must, "the last compacted index", r.log.lastIndex(), r.log.base())
}

func TestCompact_CannotKeepWhatIsGone(t *testing.T) {
	must := rule.New(t, "Compact keeps what's left for a follower that has lost its snapshot again")
	r := newLeaderAfterSnapshot()
	r.Step(Message{From: "n3", To: "n1", Term: 4, AppendEntriesReply: &AppendEntriesReply{Index: 4, Round: r.round}})
	require.Zero(t, r.progress["n3"].matchIndex)

	r.Compact(snapshotAt(5, 1), 0)

	rule.Equal(must, "the last compacted index", 4, r.log.base())
}

func TestSnapshot_AbandonedByDeposedLeader(t *testing.T) {
	r := newLeaderWithSnapshot(smallBatches())
	requireChunksSent(t, r, chunk(snapshotAt(4, 1), 0, 4))
	r.Step(Message{From: "n2", To: "n1", Term: 5, AppendEntries: &AppendEntries{PrevLogIndex: 6, PrevLogTerm: 4}})
	drain(r)
	r.Step(installReply("n3", 4, InstallSnapshotReply{LastIncludedIndex: 4, Offset: 4}))
	requireReady(t, r)
	winElection(r)
	drain(r)
	require.Nil(t, r.progress["n3"].snapshot)
	r.Compact(snapshotAt(6, 4), 0)
	require.EqualValues(t, 5, r.log.base())
}

func TestSnapshot_WithoutData(t *testing.T) {
	r := newLeader(smallBatches(), entries(1, 1, 1)...)
	r.Step(appendSuccess("n2", 4, 3))
	drain(r)
	r.Compact(Snapshot{LastIncludedIndex: 2, LastIncludedTerm: 1}, 0)
	r.Step(appendRejection("n3", 4, 2, 0, 0))
	s := InstallSnapshot{LastIncludedIndex: 2, LastIncludedTerm: 1, Done: true}
	must := rule.New(t, "the chunk that reaches the snapshot's end is the last (Figure 13, arguments)")
	requireChunksSent(must.Given("leader", "snapshot 2@1 of 0 bytes"), r, s)

	follower := newFollower(3)
	follower.Step(installTo("n2", 3, s))
	requireSame(t, &Snapshot{LastIncludedIndex: 2, LastIncludedTerm: 1}, ready(follower).Snapshot)
}
