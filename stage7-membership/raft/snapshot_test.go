package raft_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// A node takes a snapshot (§7).

func TestSnapshotMetadata_FollowsCommitted(t *testing.T) {
	must := rule.New(t, "a snapshot records the index and term of the last applied entry (§7)").
		Given("log", "1 1 2 3").
		Given("node", "term 4, commitIndex 3")
	n := newFollower(t, 4, "1 1 2 3", maxBatch(1)) // so each Ready returns one entry
	n.Step(sentBy("n2", "t4 append prev=4@3 [] commit=3"))

	for applied, want := range []string{"0@0", "1@1", "2@1", "3@2"} {
		must := must.Given("applied", "%d of these entries", applied)
		rule.Equal(must, "index@term", want, positionOf(n.SnapshotMetadata()).String())
		n.Ready()
	}

	n.takeSnapshot(snapshotAt(2, 1), 0)
	want := snapshotAt(3, 2)
	want.Data = nil
	rule.Equal(must.Given("then", "entries 1 and 2 are compacted"), "the result", want, n.SnapshotMetadata())
}

func TestCompact_SingleNodeAfterEachEntry(t *testing.T) {
	must := rule.New(t, "a node keeps working after a snapshot has replaced its whole log (§7)")
	c, n := newClusterWithLeader(t, 1)
	for range 10 {
		e := c.propose("n1", "a")
		s := n.SnapshotMetadata()
		n.takeSnapshot(s, 0)
		requireEntries(must, "the log", nil, n.Entries(0))

		restarted := newNode(t, "n1", 1, disk{hard: n.disk.hard, snapshot: s, log: n.Log()})
		restarted.handleReady()
		requireEntries(must, "what it applies again after a restart", nil, restarted.applied)
		rule.Equal(must, "after a restart, the applied index", e.Index, restarted.Status().AppliedIndex)
		rule.Equal(must, "after a restart, the last index", e.Index, restarted.Status().LastIndex)
	}
}

func TestCompact_IgnoresOlderSnapshot(t *testing.T) {
	must := rule.New(t, "Compact ignores a snapshot that isn't newer than the node's current one").
		Given("n1", "has the snapshot 4@1, and has kept all its entries")
	n := newFollowerWithCommit(t, "1 1 1 1 1", 5)
	n.takeSnapshot(snapshotAt(4, 1), 1<<20)

	for _, index := range []raft.Index{3, 4} {
		n.takeSnapshot(snapshotAt(index, 1), 0)

		must := must.Given("then", "Compact gets the snapshot %d@1", index)
		rule.Equal(must, "the snapshot's index", 4, n.Status().SnapshotIndex)
		requireCompacted(must, n, 0)
	}
}

func TestCompact_WhileReceivingSnapshot(t *testing.T) {
	must := rule.New(t, "a node's own snapshot neither interrupts nor replaces a newer one from the leader (§7)").
		Given("n1", "takes the snapshot 3@1 between two chunks of 5@2")
	s := snapshotAt(5, 2)
	n := newFollowerWithCommit(t, "1 1 1", 3)

	n.step(chunk(s, "t4 bytes 0 to 4"))
	n.takeSnapshot(snapshotAt(3, 1), 0)
	requireCompacted(must, n, 3)
	n.step(chunk(s, "t4 bytes 4 to 10"))
	rule.Equal(must, "the installed snapshot", s, n.disk.snapshot)

	must = must.Given("then", "Compact gets the snapshot 4@1")
	n.takeSnapshot(snapshotAt(4, 1), 0)
	rule.Equal(must, "the snapshot's index", 5, n.Status().SnapshotIndex)
	requireCompacted(must, n, 5)
}

// A log that starts after a snapshot (§7).

func TestNew_StartsFromSnapshot(t *testing.T) {
	must := rule.New(t, "a restarted node treats its snapshot as committed and applied, and resumes after it (§7)")

	for _, tt := range []struct {
		log  []raft.Entry
		base raft.Entry // the position before the first entry that the node keeps
	}{
		{entriesAfter(3, "2 3"), raft.Entry{Index: 3, Term: 1}},
		{entriesAfter(2, "1 2 3"), raft.Entry{Index: 3, Term: 1}},
		{entriesAfter(1, "1 1 2 3"), raft.Entry{Index: 2, Term: 1}},
		{logOf("1 1 1 2 3"), raft.Entry{Index: 1, Term: 1}},
		{append([]raft.Entry{{}}, logOf("1 1 1 2 3")...), raft.Entry{}},
	} {
		must := must.Given("New", "gets the snapshot 3@1, and the log %v", tt.log)
		n := newNode(t, "n1", 3, disk{hard: raft.HardState{Term: 4}, log: tt.log, snapshot: snapshotAt(3, 1)})
		n.onReady = func(rd raft.Ready) { requireEntries(must, "Ready.Entries", nil, rd.Entries) }

		n.handleReady()
		rule.Equal(must, "the start of the log", tt.base, n.Log()[0])
		rule.Equal(must, "Status", raft.Status{
			ID: "n1", Term: 4,
			LastIndex: 5, LastTerm: 3,
			CommitIndex: 3, CommitTerm: 1, AppliedIndex: 3, SnapshotIndex: 3,
		}, n.Status())

		n.step(sentBy("n2", "t4 append prev=5@3 [] commit=4"))
		requireEntries(must.Given("then", "entry 4 is committed"), "Ready.Committed", entriesAfter(3, "2"), n.applied)
	}
}

func TestNew_PanicsAtGapAfterSnapshot(t *testing.T) {
	must := rule.New(t, "a node refuses to start with a log that doesn't continue its snapshot")

	for mistake, log := range map[string][]raft.Entry{
		"entry 4 is missing":          entriesAfter(4, "2"),
		"entry 4 is missing, not 3":   slices.Concat(entriesAfter(1, "2 2"), entriesAfter(4, "2")),
		"it ends before the snapshot": logOf("1 1"),
		"entry 3 has another term":    logOf("1 1 3 3"),
		"entry 4 has an older term":   entriesAfter(3, "1"),
	} {
		must := must.Given("New", "gets the snapshot 3@2, and the log %v", log)
		start := func() { newNode(t, "n1", 3, disk{log: log, snapshot: snapshotAt(3, 2)}) }
		require.Panics(must, start, "New must panic, because %s", mistake)
	}
}

func TestVote_ComparesWithSnapshot(t *testing.T) {
	must := rule.New(t, "a voter whose log is fully compacted compares a candidate's log with the snapshot's last "+
		"entry (§5.4.1, §7)").
		Given("voter", "the snapshot 5@2, and no entries")

	for log, want := range map[string]bool{"1 1 2 2": reject, "1 1 2 2 2": grant} {
		n := newNode(t, "n1", 3, disk{hard: raft.HardState{Term: 4}, snapshot: snapshotAt(5, 2)})
		requireVote(must.Given("candidate", "%s", log), n, requestVote("n3", 5, log), want)
	}
}

func TestLog_CompactedEntriesMatch(t *testing.T) {
	must := rule.New(t, "a compacted entry passes the consistency check, because it's committed (§7)").
		Given("snapshot", "up to 3@2")
	n := newNode(t, "n1", 3, disk{hard: raft.HardState{Term: 4}, snapshot: snapshotAt(3, 2)})

	for _, m := range []raft.Message{
		sentBy("n2", "t4 append prev=0@0 [] commit=0"),
		sentBy("n2", "t4 append prev=2@1 [] commit=0"),
		sentBy("n2", "t4 append prev=2@4 [] commit=0"), // the term is wrong, but n1 can no longer tell
	} {
		requireAppend(givenAppend(must, n, m), n, m, accepted)
	}

	must = rule.New(must,
		"the consistency check still applies to the snapshot's last entry, because its term is known (§7)")
	m := sentBy("n2", "t4 append prev=3@1 [] commit=0")
	requireAppend(givenAppend(must, n, m), n, m, rejected)
}

func TestLog_CompactionKeepsTheRest(t *testing.T) {
	must := rule.New(t, "from the snapshot's last entry on, a compacted log behaves like an uncompacted one (§7)")
	const row = "1 1 2 2 3 3"
	all := logOf(row)

	for _, last := range all {
		s := snapshotAt(last.Index, last.Term)
		for how, n := range followersWithSnapshot(t, row, s) {
			must := must.Given("log", "%s, %s up to %v", row, how, last)
			rule.Equal(must, "the start of the log", positionOf(s), n.Log()[0])
			requireEntries(must, "the log", all[last.Index:], n.Entries(0))

			for _, prev := range all[last.Index-1:] {
				requireEntries(must, fmt.Sprint("the log after ", prev), all[prev.Index:], n.Entries(prev.Index))
				requireAppend(must, n, sentBy("n2", "t4 append prev=%v [] commit=0", prev), accepted)
				requireAppend(must, n, sentBy("n2", "t4 append prev=%d@4 [] commit=0", prev.Index), rejected)
			}
			requireAppend(must, n, sentBy("n2", "t4 append prev=7@3 [] commit=0"), rejected)

			must = must.Given("then", "two entries of term 4 replace the others")
			var saved []raft.Entry
			n.onReady = func(rd raft.Ready) { saved = append(saved, rd.Entries...) }
			n.step(sentBy("n2", "t4 append prev=%v %v commit=0", last, entriesAfter(last.Index, "4 4")))
			requireEntries(must, "the log", entriesAfter(last.Index, "4 4"), n.Entries(0))
			requireEntries(must, "Ready.Entries", entriesAfter(last.Index, "4 4"), saved)
		}
	}
}

// Our design: which entries a compaction keeps.

func TestCompact_KeepsBytesForSlowFollowers(t *testing.T) {
	must := rule.New(t, "compaction keeps the most recent entries, so a slightly lagging follower needs no snapshot").
		Given("log", "the commands 4 to 6 of 5 bytes each, the no-op 7, and the command 8")
	log := entriesAfter(3, "1 1 1 1 1")
	log[3].Command = nil

	for _, tt := range []struct {
		snapshot raft.Index
		keep     int
		want     raft.Index // the last compacted entry
	}{
		{4, 0, 4},
		{4, 5, 3},
		{6, 0, 6},
		{6, 4, 6},
		{6, 5, 5},
		{6, 9, 5},
		{6, 10, 4},
		{6, 14, 4},
		{6, 15, 3},
		{6, 1000, 3},
		{7, 0, 6}, // a no-op has size 0
		{7, 10, 4},
	} {
		must := must.Given("Compact", "up to %d, and keep %d bytes", tt.snapshot, tt.keep)
		n := newNode(t, "n1", 3, disk{hard: raft.HardState{Term: 4}, snapshot: snapshotAt(3, 1), log: log})
		n.step(sentBy("n2", "t4 append prev=8@1 [] commit=8"))

		n.takeSnapshot(snapshotAt(tt.snapshot, 1), tt.keep)
		requireCompacted(must, n, tt.want)
		requireEntries(must, "the rest of the log", log[tt.want-3:], n.Log()[1:])
		rule.Equal(must, "the snapshot's index", tt.snapshot, n.Status().SnapshotIndex)
		_, ok := n.Ready()
		require.False(must, ok, "Ready has something to do; a compaction must leave nothing")
	}
}

func TestLog_ResultIsNeverOverwritten(t *testing.T) {
	must := rule.New(t,
		"Log returns a new slice, so the node and the caller can't overwrite each other's elements")
	n := newFollowerWithCommit(t, "1 1 1 1", 2)
	n.takeSnapshot(snapshotAt(2, 1), 0)
	log := n.Log()

	log[1].Term = 9 // before the append, which may make a copy of its own
	log = append(log, raft.Entry{Index: 99})
	n.step(sentBy("n2", "t4 append prev=4@1 [5@4] commit=0"))
	requireEntries(must, "the node's log", entriesAfter(2, "1 1 4"), n.Entries(0))
	rule.Equal(must, "the caller's log", "[2@1 3@9 4@1 99@0]", fmt.Sprint(log))
}

// followersWithSnapshot returns several followers in term 4 with the same log and snapshot, keyed by how they reached
// that state.
func followersWithSnapshot(t testing.TB, row string, s raft.Snapshot) map[string]*node {
	index := s.LastIncludedIndex
	log := logOf(row)
	restart := func(log []raft.Entry) *node {
		return newNode(t, "n1", 3, disk{hard: raft.HardState{Term: 4}, snapshot: s, log: log})
	}

	once := newFollowerWithCommit(t, row, index)
	once.takeSnapshot(s, 0)

	twice := newFollowerWithCommit(t, row, index)
	twice.takeSnapshot(snapshotAt(1, log[0].Term), 0)
	twice.takeSnapshot(s, 0)

	installed := newFollower(t, 4, "")
	installed.step(chunk(s, "t4 bytes 0 to %d", len(s.Data)))
	installed.step(sentBy("n2", "t4 append prev=0@0 %v commit=0", logOf(row)))

	return map[string]*node{
		"compacted":                 once,
		"compacted twice":           twice,
		"installed":                 installed,
		"restarted with a snapshot": restart(log[index:]),
		"restarted from Log":        restart(once.Log()),
	}
}
