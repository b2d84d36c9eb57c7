package raft_test

import (
	"fmt"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

const snapshotData = "abcdefghij"

func snapshotAt(index raft.Index, term raft.Term) raft.Snapshot {
	return raft.Snapshot{LastIncludedIndex: index, LastIncludedTerm: term, Data: []byte(snapshotData)}
}

// chunk returns a message from n2 with the bytes of a snapshot between two offsets.
func chunk(term raft.Term, s raft.Snapshot, from, to int) raft.Message {
	return raft.Message{From: "n2", To: "n1", Term: term, InstallSnapshot: &raft.InstallSnapshot{
		LastIncludedIndex: s.LastIncludedIndex,
		LastIncludedTerm:  s.LastIncludedTerm,
		Config:            voters(nodeIDs(3)...),
		Offset:            from,
		Data:              s.Data[from:to],
		Done:              to == len(s.Data),
	}}
}

// requireReceived delivers a chunk, and requires how many bytes the follower has by its reply.
func requireReceived(must rule.T, n *node, m raft.Message, want int) {
	must.Helper()
	reply := n.ask(must, m).InstallSnapshotReply
	rule.Equal(must, "the last reply's LastIncludedIndex", m.InstallSnapshot.LastIncludedIndex, reply.LastIncludedIndex)
	rule.Equal(must, "the last reply's Done", want == len(snapshotData), reply.Done)
	if !reply.Done {
		rule.Equal(must, "the last reply's Offset", want, reply.Offset)
	}
}

// requireSnapshot requires which snapshot Ready has returned last.
func requireSnapshot(must rule.T, n *node, want raft.Snapshot) {
	must.Helper()
	got := n.disk.snapshot
	rule.Equal(must, "the installed snapshot's last index", want.LastIncludedIndex, got.LastIncludedIndex)
	rule.Equal(must, "the installed snapshot's last term", want.LastIncludedTerm, got.LastIncludedTerm)
	rule.Equal(must, "the installed snapshot's data", want.Data, got.Data)
}

func TestNew_StartsFromSnapshot(t *testing.T) {
	for name, log := range map[string][]raft.Entry{
		"log after snapshot":       entriesAfter(3, "2 3"),
		"log from last entry":      entriesAfter(2, "1 2 3"),
		"log that isn't compacted": logOf("1 1 1 2 3"),
		"log with older base":      append([]raft.Entry{{Index: 2, Term: 1}}, entriesAfter(2, "1 2 3")...),
	} {
		t.Run(name, func(t *testing.T) {
			must := rule.New(t, "what a snapshot covers is committed and applied, and the log follows it (§7)").
				Given("New", "gets the snapshot 3@1, and the log %v", log)
			n := newNode(t, "n1", 3, disk{hard: raft.HardState{Term: 4}, log: log, snapshot: snapshotAt(3, 1)})
			n.handleReady()
			rule.Equal(must, "Status", raft.Status{
				ID: "n1", Term: 4,
				LastIndex: 5, LastTerm: 3,
				CommitIndex: 3, CommitTerm: 1, AppliedIndex: 3, SnapshotIndex: 3,
			}, n.Status())

			n.step(appendEntries("n2", 4, 5, 3, "", 4))
			must = must.Given("then", "entry 4 is committed")
			requireEntries(must, "Ready.Committed", entriesAfter(3, "2"), n.applied)
		})
	}
}

func TestVote_ComparesWithSnapshot(t *testing.T) {
	for log, want := range map[string]bool{"1 1 2 2": reject, "1 1 2 2 2": grant} {
		must := rule.New(t, "a log that's all in a snapshot ends where the snapshot does (§5.4.1, §7)").
			Given("voter", "the snapshot 5@2, and no entries").
			Given("candidate", "%s", log)
		n := newNode(t, "n1", 3, disk{hard: raft.HardState{Term: 4}, snapshot: snapshotAt(5, 2)})
		requireVote(must, n, requestVote("n3", 5, log), want)
	}
}

// Chunks get lost, delayed and duplicated. The follower always replies how many bytes it has.
func TestInstallSnapshot_ChunksInAnyOrder(t *testing.T) {
	s := snapshotAt(5, 2)
	older := func(from, to int) raft.Message { return chunk(4, snapshotAt(4, 1), from, to) }
	newer := func(from, to int) raft.Message { return chunk(4, s, from, to) }
	const optional = -1 // the leader ignores this reply
	for _, tt := range []struct {
		name    string
		chunks  []raft.Message
		offsets []int // in the replies
		want    raft.Snapshot
	}{
		{"in order", []raft.Message{newer(0, 4), newer(4, 8), newer(8, 10)}, []int{4, 8, 10}, s},
		{"duplicates", []raft.Message{newer(0, 4), newer(0, 4), newer(4, 8), newer(4, 8), newer(8, 10)},
			[]int{4, 4, 8, 8, 10}, s},
		{"last one early", []raft.Message{newer(0, 4), newer(8, 10), newer(4, 8), newer(8, 10)},
			[]int{4, 4, 8, 10}, s},
		{"reverse", []raft.Message{newer(8, 10), newer(4, 8), newer(0, 4)}, []int{0, 0, 4}, raft.Snapshot{}},
		{"one lost", []raft.Message{newer(0, 4), newer(8, 10)}, []int{4, 4}, raft.Snapshot{}},
		{"first one again", []raft.Message{newer(0, 4), newer(4, 8), newer(0, 4), newer(8, 10)},
			[]int{4, 8, 8, 10}, s},
		{"overlap", []raft.Message{newer(0, 4), newer(2, 10), newer(4, 10)}, []int{4, 4, 10}, s},
		{"heartbeat between", []raft.Message{newer(0, 4), newer(4, 4), newer(4, 10)}, []int{4, 4, 10}, s},
		{"older snapshot first", []raft.Message{older(0, 4), newer(4, 8), newer(0, 4), newer(4, 10)},
			[]int{4, 0, 4, 10}, s},
		{"older snapshot late", []raft.Message{older(0, 4), newer(0, 4), older(4, 8), newer(4, 10)},
			[]int{4, 4, optional, 10}, s},
		{"older snapshot installed first", []raft.Message{older(0, 10), newer(0, 10)}, []int{10, 10}, s},
		{"last one again", []raft.Message{newer(0, 10), newer(8, 10)}, []int{10, 10}, s},
	} {
		t.Run(tt.name, func(t *testing.T) {
			must := rule.New(t, "only the next chunk of the newest snapshot adds to the data (Figure 13, 2 to 5)")
			n := newFollower(t, 4, "1 1")
			for i, m := range tt.chunks {
				must = must.Given(fmt.Sprint("message ", i+1), "%v", m)
				if tt.offsets[i] == optional {
					n.step(m)
				} else {
					requireReceived(must, n, m, tt.offsets[i])
				}
			}
			requireSnapshot(must, n, tt.want)
		})
	}
}

func TestInstallSnapshot_StartsAgainInNewTerm(t *testing.T) {
	for _, index := range []raft.Index{5, 4} {
		must := rule.New(t, "the snapshots of two leaders may differ, even if they replace the same entries (§7)").
			Given("term 4", "the follower gets 8 bytes of the snapshot 5@1")
		n := newFollower(t, 4, "1 1")
		n.step(chunk(4, snapshotAt(5, 1), 0, 8))

		s := snapshotAt(index, 1)
		s.Data = []byte("0123456789")
		for _, step := range []struct{ from, to, offset int }{{8, 10, 0}, {0, 8, 8}, {8, 10, 10}} {
			m := chunk(5, s, step.from, step.to)
			m.From = "n3"
			must = must.Given("from n3", "%v", m)
			requireReceived(must, n, m, step.offset)
		}
		requireSnapshot(must, n, s)
	}
}

// Sending a snapshot may take longer than an election timeout.
func TestInstallSnapshot_ResetsElectionTimer(t *testing.T) {
	for name, m := range map[string]raft.Message{
		"chunk":                chunk(4, snapshotAt(5, 2), 0, 4),
		"heartbeat":            chunk(4, snapshotAt(5, 2), 0, 0),
		"chunk after gap":      chunk(4, snapshotAt(5, 2), 4, 8),
		"unneeded snapshot":    chunk(4, snapshotAt(1, 1), 0, 10),
		"conflicting snapshot": chunk(4, snapshotAt(1, 2), 0, 10),
	} {
		t.Run(name, func(t *testing.T) {
			follower := func() *node {
				n := newFollower(t, 4, "1", timed)
				n.step(appendEntries("n2", 4, 1, 1, "", 1))
				return n
			}
			requireTimer(t, follower(), m, restarts)

			old := m
			old.Term = 3
			requireTimer(t, follower(), old, runsOn)

			must := rule.New(t, "every InstallSnapshot from the current leader counts as a heartbeat (§5.2, §7)").
				Given("n1", "candidate in term 4").
				Given("from n2", "%v", m)
			n := newInRole(t, raft.Candidate, "1")
			n.step(m)
			n.requireRole(must, raft.Follower, 4)
			n.requireLeader(must, "n2")
		})
	}
}
