package raft_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// A follower collects the chunks of a snapshot (Figure 13, rules 1 to 5).

func TestInstallSnapshot_RejectsOlderTerm(t *testing.T) {
	must := rule.New(t, "a follower discards a snapshot chunk from an older term and sends an empty reply (Figure 13, "+
		"rule 1)")
	n := newFollowerWithCommit(t, "1 1", 1)

	requireLogKept(must, n, sentBy("n2", "t3 snapshot 5@2, 10 bytes from 0, the last"), commitIndex(1),
		"n2: t4 has 0 bytes of snapshot 0")
}

func TestInstallSnapshot_LeaderRejectsOlderTerm(t *testing.T) {
	must := rule.New(t, "even a leader replies to a snapshot chunk from an older term, so that the sender steps down "+
		"(§5.1)")
	n := newInRole(t, raft.Leader, "")

	requireLogKept(must, n, sentBy("n2", "t3 snapshot 5@2, 4 bytes from 0"), commitIndex(0),
		"n2: t4 has 0 bytes of snapshot 0")
}

func TestInstallSnapshot_WaitsForLastChunk(t *testing.T) {
	must := rule.New(t, "until a snapshot's last chunk arrives, a follower installs nothing and replies with the "+
		"number of bytes received (Figure 13, rules 2 to 4)")

	for _, size := range []int{4, 0} {
		n := newFollowerWithCommit(t, "1", 1)

		reply := fmt.Sprintf("n2: t4 has %d bytes of snapshot 5", size)
		requireLogKept(must, n, chunk(snapshotAt(5, 2), "t4 bytes 0 to %d", size), commitIndex(1), reply)
	}
}

func TestInstallSnapshot_IgnoresChunkAfterGap(t *testing.T) {
	must := rule.New(t, "a follower accepts a snapshot chunk only if it begins where the data received so far ends")
	s := snapshotAt(5, 2)
	lastChunkAt := func(offset int) raft.Message {
		m := chunk(s, "t4 bytes 8 to 10")
		m.InstallSnapshot.Offset = offset
		return m
	}

	for _, m := range []raft.Message{
		chunk(s, "t4 bytes 4 to 8"),
		lastChunkAt(8),
		lastChunkAt(-1),
		lastChunkAt(math.MaxInt),
	} {
		requireLogKept(must, newFollowerWithCommit(t, "1", 1), m, commitIndex(1), "n2: t4 has 0 bytes of snapshot 5")
	}
}

func TestInstallSnapshot_ChunksInAnyOrder(t *testing.T) {
	must := rule.New(t, "in whatever order one leader's chunks arrive, a follower keeps a chunk only if it's the next "+
		"part of the newest snapshot that it has seen (a variant of Figure 13)")
	s := snapshotAt(5, 2)
	// These return the chunk between two offsets of a 10-byte snapshot.
	older := func(from, to int) raft.Message { return chunk(snapshotAt(4, 1), "t4 bytes %d to %d", from, to) }
	newer := func(from, to int) raft.Message { return chunk(s, "t4 bytes %d to %d", from, to) }
	const optional = -1 // marks a reply that isn't checked, because the leader ignores it
	for _, tt := range []struct {
		name    string
		chunks  []raft.Message
		offsets []int // the expected Offset of each reply
	}{
		{"in order", []raft.Message{newer(0, 4), newer(4, 8), newer(8, 10)}, []int{4, 8, 10}},
		{"duplicates", []raft.Message{newer(0, 4), newer(0, 4), newer(4, 8), newer(4, 8), newer(8, 10)},
			[]int{4, 4, 8, 8, 10}},
		{"last one early", []raft.Message{newer(0, 4), newer(8, 10), newer(4, 8), newer(8, 10)}, []int{4, 4, 8, 10}},
		{"reverse", []raft.Message{newer(8, 10), newer(4, 8), newer(0, 4)}, []int{0, 0, 4}},
		{"one lost", []raft.Message{newer(0, 4), newer(8, 10)}, []int{4, 4}},
		{"first one again", []raft.Message{newer(0, 4), newer(4, 8), newer(0, 4), newer(8, 10)}, []int{4, 8, 8, 10}},
		{"overlap", []raft.Message{newer(0, 4), newer(2, 10), newer(4, 10)}, []int{4, 4, 10}},
		{"heartbeat between", []raft.Message{newer(0, 4), newer(4, 4), newer(4, 10)}, []int{4, 4, 10}},
		{"older snapshot first", []raft.Message{older(0, 4), newer(4, 8), newer(0, 4), newer(4, 10)},
			[]int{4, 0, 4, 10}},
		{"older snapshot late", []raft.Message{older(0, 4), newer(0, 4), older(4, 8), newer(4, 10)},
			[]int{4, 4, optional, 10}},
		{"older snapshot installed first", []raft.Message{older(0, 10), newer(0, 10)}, []int{10, 10}},
		{"last one again", []raft.Message{newer(0, 10), newer(8, 10)}, []int{10, 10}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			must := must.In(t)
			n := newFollower(t, 4, "1 1")

			for i, m := range tt.chunks {
				must = must.Given(fmt.Sprint("message ", i+1), "%v", m)
				if tt.offsets[i] == optional {
					n.step(m)
				} else {
					requireReceived(must, n, m, tt.offsets[i])
				}
			}

			if complete := tt.offsets[len(tt.offsets)-1] == len(s.Data); complete {
				requireSnapshot(must, n, s)
			} else {
				requireSnapshot(must, n, raft.Snapshot{})
			}
		})
	}
}

func TestInstallSnapshot_StartsAgainInNewTerm(t *testing.T) {
	must := rule.New(t, "a follower never mixes chunks from two leaders, whose snapshots may differ (§7)").
		Given("term 4", "the follower gets 8 bytes of the snapshot 5@1")

	for _, tt := range []struct {
		index     raft.Index // the last index of the next leader's snapshot
		campaigns bool       // whether the follower starts term 5 itself
	}{{5, false}, {4, false}, {5, true}} {
		must := must.Given("term 5", "begins with its own election: %t", tt.campaigns)
		n := newFollower(t, 4, "1 1")
		n.step(sentBy("n2", "t4 snapshot 5@1, 8 bytes from 0"))
		if tt.campaigns {
			n.campaign()
		}

		s := snapshotAt(tt.index, 1)
		s.Data = []byte("0123456789")
		for _, step := range []struct{ from, to, offset int }{{8, 10, 0}, {0, 8, 8}, {8, 10, 10}} {
			m := chunk(s, "t5 bytes %d to %d", step.from, step.to)
			m.From = "n3"
			must = must.Given("from n3", "%v", m)
			requireReceived(must, n, m, step.offset)
		}
		requireSnapshot(must, n, s)
	}
}

// Sending a snapshot may take longer than an election timeout.
func TestInstallSnapshot_ResetsElectionTimer(t *testing.T) {
	must := rule.New(t, "a snapshot chunk acts as a heartbeat if and only if it's from the current leader (Figure 13)")

	for name, m := range map[string]raft.Message{
		"chunk":                sentBy("n2", "t4 snapshot 5@2, 4 bytes from 0"),
		"heartbeat":            sentBy("n2", "t4 snapshot 5@2, 0 bytes from 0"),
		"chunk after gap":      sentBy("n2", "t4 snapshot 5@2, 4 bytes from 4"),
		"unneeded snapshot":    sentBy("n2", "t4 snapshot 1@1, 10 bytes from 0, the last"),
		"conflicting snapshot": sentBy("n2", "t4 snapshot 1@2, 10 bytes from 0, the last"),
	} {
		t.Run(name, func(t *testing.T) {
			must := must.In(t)
			requireTimer(must, newFollowerWithCommit(t, "1", 1, timed), m, restarts)

			old := m
			old.Term = 3
			requireTimer(must, newFollowerWithCommit(t, "1", 1, timed), old, keepsRunning)

			must = must.Given("n1", "candidate in term 4").Given("from n2", "%v", m)
			n := newInRole(t, raft.Candidate, "1")
			n.step(m)
			n.requireRole(must, raft.Follower, 4)
			n.requireLeader(must, "n2")
		})
	}
}

func TestInstallSnapshot_ReplyRepeatsRound(t *testing.T) {
	must := rule.New(t, "the reply to a snapshot chunk echoes the chunk's round, unless the chunk is from an older "+
		"term (D§6.4)")
	s := snapshotAt(5, 1)
	n := newFollower(t, 4, "")

	for _, tt := range []struct {
		m    raft.Message
		want uint64
	}{
		{chunk(s, "t4 bytes 0 to 4"), 7},
		{chunk(s, "t4 bytes 4 to 4"), 7},  // a heartbeat
		{chunk(s, "t4 bytes 8 to 10"), 7}, // this chunk arrives too early
		{chunk(s, "t4 bytes 4 to 10"), 7},
		{chunk(s, "t4 bytes 0 to 4"), 7}, // the snapshot is already installed
		{chunk(s, "t3 bytes 0 to 4"), 0}, // an echo could be mistaken for round 7 of the current term
	} {
		tt.m.InstallSnapshot.Round = 7
		must := givenChunk(must, n, tt.m).Given("Round", "7")
		rule.Equal(must, "the reply's Round", tt.want, n.ask(must, tt.m).InstallSnapshotReply.Round)
	}
}

// What a snapshot does to a follower's log (Figure 13, rules 6 to 8).

func TestInstallSnapshot_ReplacesLog(t *testing.T) {
	must := rule.New(t,
		"if a follower's log ends before a snapshot or conflicts with it, the snapshot replaces the log and the state "+
			"machine (Figure 13, rule 7)")

	for _, tt := range []struct {
		log    string
		commit raft.Index
		term   raft.Term // the message's term
		s      raft.Snapshot
	}{
		{"", 0, 4, snapshotAt(5, 2)},
		{"1 1", 1, 4, snapshotAt(5, 2)},
		{"1 1", 1, 7, snapshotAt(5, 2)},
		{"1 1 1 1 1", 1, 4, snapshotAt(3, 2)},
		{"1 3 3 3 3", 1, 4, snapshotAt(3, 2)},
	} {
		n := newFollowerWithCommit(t, tt.log, tt.commit)
		m := chunk(tt.s, "t%d bytes 0 to 10", tt.term)
		must := givenChunk(must, n, m)
		last := positionOf(tt.s)

		n.Step(m)
		rule.Equal(must, "the log, with the position before its first entry,", []raft.Entry{last}, n.Log())

		covered := rule.New(must, "the entries that an installed snapshot covers count as committed and applied (§7)")
		rule.Equal(covered, "commitIndex", last.Index, n.Status().CommitIndex)
		rule.Equal(covered, "lastApplied, before Ready,", last.Index, n.Status().AppliedIndex)

		complete := rule.New(must, "an installed snapshot becomes the node's latest one, and is no longer pending")
		rule.Equal(complete, "the index of the node's latest snapshot", last.Index, n.Status().SnapshotIndex)
		rule.Equal(complete, "the size of the pending snapshot", 0, n.Inspect().SnapshotReceived)

		n.onReady = func(rd raft.Ready) {
			require.NotNil(must, rd.Snapshot, "Ready.Snapshot is nil; it must have the snapshot, to be saved")
			requireEntries(must, "Ready.Entries", nil, rd.Entries)
			requireEntries(must, "Ready.Committed", nil, rd.Committed)
		}
		reply := fmt.Sprintf("n2: t%d has all that snapshot %d stands for", tt.term, last.Index)
		requireSent(must, n.handleReady(), reply)
		requireSnapshot(must, n, tt.s)
		rule.Equal(must, "the saved term", tt.term, n.disk.hard.Term)
	}
}

func TestInstallSnapshot_KeepsLogWithLastEntry(t *testing.T) {
	must := rule.New(t,
		"a follower that already has a snapshot's last entry keeps its log and commits up to that entry (Figure 13, "+
			"rule 6)")

	for _, log := range []string{"1 1 2 2 3", "1 1 2"} {
		for _, size := range []int{10, 0} { // the follower needs none of the data
			n := newFollowerWithCommit(t, log, 1)

			requireLogKept(must, n, chunk(snapshotAt(3, 2), "t4 bytes 0 to %d", size), commitIndex(3),
				"n2: t4 has all that snapshot 3 stands for")
		}
	}
}

func TestInstallSnapshot_LateOneChangesNothing(t *testing.T) {
	must := rule.New(t, "a follower that has already committed everything in a snapshot keeps its log and commit "+
		"index, and replies that it needs no more chunks (Figure 13, rule 6)")

	for _, s := range []raft.Snapshot{snapshotAt(2, 1), snapshotAt(4, 2), snapshotAt(0, 0)} {
		n := newFollowerWithCommit(t, "1 1 2 2", 4)

		reply := fmt.Sprintf("n2: t4 has all that snapshot %d stands for", s.LastIncludedIndex)
		requireLogKept(must, n, chunk(s, "t4 bytes 0 to 10"), commitIndex(4), reply)
	}
}

func TestInstallSnapshot_EntriesFollow(t *testing.T) {
	must := rule.New(t, "after a snapshot, a follower saves and applies only the entries that follow it (§7)").
		Given("n1", "has installed the snapshot 5@2")
	n := newFollower(t, 0, "")
	n.step(sentBy("n2", "t4 snapshot 5@2, 10 bytes from 0, the last"))
	rule.Equal(must, "Status", raft.Status{
		ID: "n1", Term: 4, Leader: "n2",
		LastIndex: 5, LastTerm: 2,
		CommitIndex: 5, CommitTerm: 2, AppliedIndex: 5, SnapshotIndex: 5,
	}, n.Status())
	rule.Equal(must, "the snapshot that it would take", "5@2", positionOf(n.SnapshotMetadata()).String())

	for _, tt := range []struct {
		m     raft.Message
		reply string
	}{
		{sentBy("n2", "t4 append prev=5@3 [] commit=9"), "n2: t4 rejected prev=5, hint 5@2"},
		{sentBy("n2", "t4 append prev=9@2 [] commit=9"), "n2: t4 rejected prev=9, hint 5@2"},
		{sentBy("n2", "t4 append prev=5@2 [6@2 7@4] commit=6"), "n2: t4 appended 7"},
		// The snapshot already covers the first two entries of this message.
		{sentBy("n2", "t4 append prev=3@1 [4@2 5@2 6@2 7@4 8@4] commit=6"), "n2: t4 appended 8"},
	} {
		requireSent(givenAppend(must, n, tt.m), n.step(tt.m), tt.reply)
	}
	requireEntries(must, "the saved log", entriesAfter(5, "2 4 4"), n.disk.log)
	requireEntries(must, "what it has applied", entriesAfter(5, "2"), n.applied)
}

func TestReady_SnapshotThenEntries(t *testing.T) {
	must := rule.New(t, "an installed snapshot replaces even the entries that were still waiting to be saved or "+
		"applied (§7)").
		Given("before one Ready", "entry 4 arrives and 2 is committed, then the snapshot 6@4, then entries 7 and 8")
	s := snapshotAt(6, 4)
	n := newFollowerWithCommit(t, "1 1 1", 1)

	n.Step(sentBy("n2", "t4 append prev=3@1 [4@3] commit=2"))
	n.Step(chunk(s, "t4 bytes 0 to 10"))
	n.Step(sentBy("n2", "t4 append prev=6@4 [7@4 8@4] commit=7"))
	rd, _ := n.Ready()

	rule.Equal(must, "Ready.Snapshot", &s, rd.Snapshot)
	requireEntries(must, "Ready.Entries", entriesAfter(6, "4 4"), rd.Entries)
	requireEntries(must, "Ready.Committed", entriesAfter(6, "4"), rd.Committed)
	requireSent(must, rd.Messages,
		"n2: t4 appended 4",
		"n2: t4 has all that snapshot 6 stands for",
		"n2: t4 appended 8")
}

// Our design: chunks that a follower discards.

func TestInstallSnapshot_OlderThanPendingOne(t *testing.T) {
	must := rule.New(t, "while a follower is receiving a snapshot, it doesn't reply to a late chunk of an older "+
		"snapshot that was sent in the same term, unless it already has that snapshot's entries").
		Given("n1", "has 4 bytes of the snapshot 9@2")
	n := newFollowerWithCommit(t, "1 1 1", 1)
	n.step(sentBy("n2", "t4 snapshot 9@2, 4 bytes from 0"))

	requireLogKept(must, n, sentBy("n2", "t4 snapshot 5@2, 4 bytes from 0"), commitIndex(1))

	must = rule.New(must, "a follower whose log already contains a snapshot's last entry sets Done in its first "+
		"reply (Figure 13, rule 6)")
	requireLogKept(must, n, sentBy("n2", "t4 snapshot 2@1, 4 bytes from 0"), commitIndex(2),
		"n2: t4 has all that snapshot 2 stands for")
}

func TestInstallSnapshot_LateChunkKeepsPendingOne(t *testing.T) {
	must := rule.New(t, "a late chunk of an older snapshot from the same leader doesn't make a follower discard the "+
		"newer snapshot that it's receiving")

	for _, older := range []struct {
		snapshot raft.Snapshot
		inLog    string
	}{{snapshotAt(5, 2), "lacks"}, {snapshotAt(2, 1), "already has"}} {
		n := newFollowerWithCommit(t, "1 1 1", 1)
		first := chunk(snapshotAt(9, 2), "t4 bytes 0 to 4")
		late := chunk(older.snapshot, "t4 bytes 0 to 4")
		next := chunk(snapshotAt(9, 2), "t4 bytes 4 to 8")
		must := givenChunk(must, n, first).
			Given("then", "%v (n1's log %s this snapshot's last entry)", late, older.inLog).
			Given("then", "%v", next)

		n.step(first)
		n.step(late)

		requireReceived(must, n, next, 8)
	}
}

func TestInstallSnapshot_AbandonedWhenLogCatchesUp(t *testing.T) {
	must := rule.New(t, "a follower drops a partially received snapshot once its commit index reaches the snapshot's "+
		"last entry").
		Given("n1", "has 8 bytes of the snapshot 5@1")
	n := newFollowerWithCommit(t, "1 1", 1)
	n.step(sentBy("n2", "t4 snapshot 5@1, 8 bytes from 0"))

	n.step(sentBy("n2", "t4 append prev=2@1 [3@1 4@1 5@1] commit=4"))
	rule.Equal(must, "at commitIndex 4, the size of the pending snapshot", 8, n.Inspect().SnapshotReceived)

	n.step(sentBy("n2", "t4 append prev=5@1 [] commit=5"))
	rule.Equal(must, "at commitIndex 5, the size of the pending snapshot", 0, n.Inspect().SnapshotReceived)
}

func TestInstallSnapshot_IgnoresConflictWithCommitted(t *testing.T) {
	must := rule.New(t, "a snapshot that conflicts with a committed entry is ignored, without a reply (§5.4.3)")

	for _, s := range []raft.Snapshot{snapshotAt(2, 2), snapshotAt(4, 3), snapshotAt(0, 3)} {
		requireLogKept(must, newFollowerWithCommit(t, "1 1 2 2", 4), chunk(s, "t4 bytes 0 to 10"), commitIndex(4))
	}
}

func TestInstallSnapshot_IgnoredByLeaderOfTerm(t *testing.T) {
	must := rule.New(t, "a term has only one leader, so the leader ignores a chunk from its own term (§5.2)")
	n := newInRole(t, raft.Leader, "")

	requireLogKept(must, n, sentBy("n2", "t4 snapshot 9@4, 10 bytes from 0, the last"), commitIndex(0))
	n.requireRole(must, raft.Leader, 4)
}

func TestInstallSnapshot_IgnoresInvalidMessages(t *testing.T) {
	must := rule.New(t, "a snapshot is ignored if its last entry has a newer term than its sender")

	requireIgnored(must, newFollower(t, 4, ""), sentBy("n2", "t4 snapshot 5@5, 10 bytes from 0, the last"))
}

func TestInstallSnapshot_IgnoresChunkThatWasNotFilledIn(t *testing.T) {
	must := rule.New(t, "a chunk that lacks its data is ignored, so that it can't pass for a snapshot of an empty store")
	m := chunk(snapshotAt(5, 2), "t4 bytes 0 to 10")
	m.InstallSnapshot.Data = nil

	requireIgnored(must, newFollower(t, 4, ""), m)
}

// givenChunk adds a node's state and an incoming chunk to the failure report.
func givenChunk(must rule.T, n *node, m raft.Message) rule.T {
	return must.Given("n1", "%v", n).Given("from "+m.From, "%v", m)
}

// commitIndex labels a numeric argument at the call site, as in commitIndex(3).
type commitIndex = raft.Index

// requireLogKept delivers a chunk and checks that the node installs and saves nothing, has applied its log up to
// commit, and sends exactly the given replies.
func requireLogKept(must rule.T, n *node, m raft.Message, commit commitIndex, replies ...string) {
	must.Helper()
	must = givenChunk(must, n, m)
	log := n.Entries(0)

	n.Step(m)
	require.True(must, n.Status().SnapshotIndex == 0, "n1 installed the snapshot; it must keep its log")
	requireEntries(must, "the log", log, n.Entries(0))
	rule.Equal(must, "commitIndex", commit, n.Status().CommitIndex)

	n.onReady = func(rd raft.Ready) {
		saves := rd.HardState != nil || rd.Snapshot != nil || len(rd.Entries) > 0
		require.False(must, saves, "Ready has something to save; it must have nothing")
	}
	requireSent(must, n.handleReady(), replies...)
	requireEntries(must, "what n1 has applied", log[:commit], n.applied)
}

// requireReceived delivers a chunk and checks how many bytes the follower reports in its reply.
func requireReceived(must rule.T, n *node, m raft.Message, want int) {
	must.Helper()
	reply := n.ask(must, m).InstallSnapshotReply
	rule.Equal(must, "the last reply's LastIncludedIndex", m.InstallSnapshot.LastIncludedIndex, reply.LastIncludedIndex)
	rule.Equal(must, "the last reply's Done", want == len(snapshotData), reply.Done)
	if !reply.Done {
		rule.Equal(must, "the last reply's Offset", want, reply.Offset)
	}
}

// requireSnapshot checks the last snapshot that the node saved.
func requireSnapshot(must rule.T, n *node, want raft.Snapshot) {
	must.Helper()
	got := n.disk.snapshot
	rule.Equal(must, "the installed snapshot's last index", want.LastIncludedIndex, got.LastIncludedIndex)
	rule.Equal(must, "the installed snapshot's last term", want.LastIncludedTerm, got.LastIncludedTerm)
	rule.Equal(must, "the installed snapshot's data", want.Data, got.Data)
}
