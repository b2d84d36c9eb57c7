//go:build ignore

package raft_test

// These tests are added to stage 6's package raft_test when the project is built. The stage's own snapshot tests depend
// on its particular chunks and replies, whereas these accept any design that the task allows, including stage 6's core.

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage6-compaction/raft"
)

// A log that begins after a snapshot (§7).

func TestCompact_DeletesCoveredEntries(t *testing.T) {
	must := rule.New(t, "Compact deletes the entries that a snapshot covers, and the remaining entries keep their "+
		"indices (§7)").
		Given("n1", "follower with the log 1 1 2 2 3, all of it applied")
	n := newFollowerWithCommit(t, "1 1 2 2 3", 5)
	log := logOf("1 1 2 2 3")

	for _, last := range []raft.Entry{log[1], log[2], log[4]} {
		must = must.Given("then", "Compact gets the snapshot %v", last)
		n.takeSnapshot(snapshotAt(last.Index, last.Term), 0)

		requireIndices(must, n, indices{snapshot: last.Index, commit: log[4], last: log[4]})
		for after := range raft.Index(7) {
			want := log[min(max(after, last.Index), 5):]
			requireEntries(must, fmt.Sprintf("Entries(%d)", after), want, n.Entries(after))
		}
		requireNothingNew(must, n)
	}
}

func TestCompact_NeverGoesBack(t *testing.T) {
	must := rule.New(t, "Compact ignores an outdated snapshot, because a newer one may have arrived from the leader").
		Given("n1", "follower with the log 1 1 1 1 1, all of it applied, and then compacted up to 4@1")
	n := newFollowerWithCommit(t, "1 1 1 1 1", 5)
	n.takeSnapshot(snapshotAt(4, 1), 0)

	for _, index := range []raft.Index{4, 2} {
		must := must.Given("then", "Compact gets the snapshot %d@1", index)
		n.takeSnapshot(snapshotAt(index, 1), 0)

		requireIndices(must, n, indices{snapshot: 4, commit: at(5, 1), last: at(5, 1)})
		requireEntries(must, "Entries(0)", entriesAfter(4, "1"), n.Entries(0))
	}
}

func TestNew_ContinuesAfterSnapshot(t *testing.T) {
	must := rule.New(t, "after a restart, the entries in the snapshot count as saved, committed and applied (§7)")

	for row, last := range map[string]raft.Entry{"": at(3, 2), "2 3": at(5, 3)} {
		log := entriesAfter(3, row)
		must := must.Given("New", "gets the snapshot 3@2 in its Options, and the entries %v", log)
		n := newNode(t, "n1", 3, disk{hard: raft.HardState{Term: 4}, snapshot: snapshotAt(3, 2), log: log})

		requireIndices(must, n, indices{snapshot: 3, commit: at(3, 2), last: last})
		requireEntries(must, "Entries(0)", log, n.Entries(0))
		requireNothingNew(must, n)

		m := sentBy("n2", "t4 append prev=%v [] commit=%d", last, last.Index)
		must = must.Given("from n2", "%v", m)
		requireAppend(must, n, m, accepted)
		requireEntries(must, "Ready.Committed", log, n.applied)
	}
}

func TestAppendEntries_AfterSnapshot(t *testing.T) {
	must := rule.New(t, "from the snapshot's last entry onward, a compacted log behaves like a complete log (§7)").
		Given("n1", "follower with the log 1 1 2 2 3, applied and compacted up to 3@2")

	for _, tt := range []struct {
		message string
		want    bool
		log     string // the expected terms after the snapshot
	}{
		{"prev=5@3 [6@4] commit=3", accepted, "2 3 4"},
		{"prev=3@2 [] commit=3", accepted, "2 3"},
		{"prev=3@2 [4@2 5@4] commit=3", accepted, "2 4"},
		{"prev=3@2 [4@4] commit=3", accepted, "4"},
		{"prev=4@3 [] commit=3", rejected, "2 3"}, // the search for a hint reaches the snapshot
		{"prev=6@4 [] commit=3", rejected, "2 3"},
	} {
		m := sentBy("n2", "t4 append %s", tt.message)
		must := must.Given("from n2", "%v", m)
		n := newCompactedFollower(t, "1 1 2 2 3", at(3, 2))

		requireAppend(must, n, m, tt.want)
		requireLogAfter(must, n, 3, entriesAfter(3, tt.log))
	}
}

func TestAppendEntries_PrevInsideSnapshot(t *testing.T) {
	must := rule.New(t, "a follower copes with an AppendEntries that starts inside its snapshot (§7)").
		Given("n1", "follower with the log 1 1 2 2, applied and compacted up to 3@2")

	for message, merged := range map[string]string{
		"prev=0@0 [] commit=3":                "2",
		"prev=1@1 [2@1] commit=3":             "2",
		"prev=2@1 [3@2] commit=3":             "2",
		"prev=1@1 [2@1 3@2 4@2 5@4] commit=3": "2 4",
		"prev=2@1 [3@2 4@4] commit=3":         "4",
	} {
		m := sentBy("n2", "t4 append %s", message)
		must := must.Given("from n2", "%v", m)
		n := newCompactedFollower(t, "1 1 2 2", at(3, 2))
		n.onReady = func(raft.Ready) {
			if terms(n.Entries(3)) != "2" {
				requireLogAfter(must, n, 3, entriesAfter(3, merged))
			}
		}

		reply := n.ask(must, m).AppendEntriesReply

		// A follower may also skip the message's entries, as long as its reply acknowledges nothing beyond the
		// snapshot.
		if reply.Success && reply.Index > 3 {
			covered := m.AppendEntries.PrevLogIndex + raft.Index(len(m.AppendEntries.Entries))
			requireMatch(must, reply.Index, max(covered, 3))
			must := must.Given("its reply", "a success with the Index %d", reply.Index)
			requireLogAfter(must, n, 3, entriesAfter(3, merged))
		}
	}
}

func TestCampaign_NamesSnapshot(t *testing.T) {
	must := rule.New(t, "a candidate with a fully compacted log names its snapshot's last entry in its vote requests "+
		"(§5.4.1, §7)").
		Given("n1", "has the log 1 1 2, applied and compacted up to 3@2").
		Given("then", "Campaign is called")
	n := newCompactedFollower(t, "1 1 2", at(3, 2))

	sent := n.campaign()

	requireRequests(must, sent, 5)
	request := sent[0].RequestVote
	rule.Equal(must, "the last entry in its requests", "3@2", at(request.LastLogIndex, request.LastLogTerm).String())
}

// A follower receives a snapshot (Figure 13).

func TestInstallSnapshot_ReplacesOtherLog(t *testing.T) {
	must := rule.New(t, "a follower that lacks a snapshot's last entry replaces its log and state machine (Figure 13)")

	for _, log := range []string{"1", "1 1 1", "1 1 1 1 1"} {
		n := newFollowerWithCommit(t, log, 1)
		s := snapshotAt(3, 2)
		must := givenSnapshot(must, n, install(4, s))

		requireInstallReply(must, n, install(4, s), 3)

		requireInstalled(must, n, s)
		requireLogAfter(must, n, 3, nil)
		requireIndices(must, n, indices{snapshot: 3, commit: at(3, 2), last: at(3, 2)})
		requireEntries(must, "everything returned in Ready.Committed", logOf("1"), n.applied)

		m := sentBy("n2", "t4 append prev=3@2 [4@4] commit=4")
		must = rule.New(must, "the entries after a snapshot are saved and applied like any others (§7)").
			Given("then", "%v", m)
		n.applied = nil
		n.onReady = func(rd raft.Ready) { requireNoSnapshot(must, rd, "each snapshot is returned once") }
		requireAppend(must, n, m, accepted)
		requireLogAfter(must, n, 3, entriesAfter(3, "4"))
		requireEntries(must, "Ready.Committed", entriesAfter(3, "4"), n.applied)
	}
}

func TestInstallSnapshot_KeepsLaterEntries(t *testing.T) {
	must := rule.New(t,
		"a follower whose log contains the snapshot's last entry keeps the entries after it (Figure 13)")
	n := newFollowerWithCommit(t, "1 1 2 2 4", 1)
	m := install(4, snapshotAt(3, 2))
	must = givenSnapshot(must, n, m)

	requireInstallReply(must, n, m, 3)
	requireLogAfter(must, n, 3, entriesAfter(3, "2 4"))

	must = rule.New(must, "the state machine receives each entry once, either directly or in a snapshot (§7)").
		Given("then", "entry 5 is committed")
	n.step(sentBy("n2", "t4 append prev=5@4 [] commit=5"))
	want := logOf("1 1 2 2 4")
	if n.disk.snapshot.LastIncludedIndex > 0 {
		must = must.Given("Ready.Snapshot", "was %v", positionOf(n.disk.snapshot))
		want = slices.Delete(want, 1, 3)
	}
	requireEntries(must, "everything returned in Ready.Committed", want, n.applied)
}

func TestInstallSnapshot_NeverGoesBack(t *testing.T) {
	must := rule.New(t, "a late or duplicated snapshot that ends at or before commitIndex changes neither the log "+
		"nor the state machine (§7)").
		Given("n1", "follower with the log 1 1 2 2 4, applied up to 4@2, and compacted up to 2@1")

	for _, last := range logOf("1 1 2 2") {
		n := newFollowerWithCommit(t, "1 1 2 2 4", 4)
		n.compact(snapshotAt(2, 1))
		m := install(4, snapshotAt(last.Index, last.Term))
		must := must.Given("from n2", "%v", m)
		n.onReady = func(rd raft.Ready) { requireNoSnapshot(must, rd, "its entries are already applied") }

		n.Step(m)

		requireIndices(must, n, indices{snapshot: 2, commit: at(4, 2), last: at(5, 4)})
		n.handleReady()
		requireEntries(must, "everything returned in Ready.Committed", logOf("1 1 2 2"), n.applied)
		requireInstallReply(must, n, m, 4)
	}
}

func TestInstallSnapshot_OfOlderTermIsRejected(t *testing.T) {
	must := rule.New(t, "a snapshot from an older term changes nothing and gets an empty reply (Figure 13, rule 1)")
	n := newFollowerWithCommit(t, "1 1", 1)
	m := install(3, snapshotAt(5, 2))
	must = givenSnapshot(must, n, m)
	n.onReady = func(rd raft.Ready) { requireNoSnapshot(must, rd, "its sender's term is over") }

	reply := n.ask(must, m)

	requireIndices(must, n, indices{commit: at(1, 1), last: at(2, 1)})
	rule.Equal(must, "the reply's term", 4, reply.Term)
	rule.Equal(must, "the reply's Index", 0, reply.InstallSnapshotReply.LastIncludedIndex)
	rule.Equal(must, "the reply's Round", 0, reply.InstallSnapshotReply.Round)
}

func TestInstallSnapshot_CountsAsHeartbeat(t *testing.T) {
	must := rule.New(t, "a snapshot from the leader counts as a heartbeat, even if it isn't needed (Figure 13)")

	for _, s := range []raft.Snapshot{snapshotAt(5, 2), snapshotAt(1, 1)} {
		m := install(4, s)
		requireTimer(must, newFollowerWithCommit(t, "1", 1, timed), m, restarts)

		must := must.Given("n1", "candidate in term 4").Given("from n2", "%v", m)
		n := newInRole(t, raft.Candidate, "1")
		n.step(m)
		n.requireRole(must, raft.Follower, 4)
		n.requireLeader(must, "n2")
	}
}

func TestInstallSnapshot_BetweenOtherMessages(t *testing.T) {
	must := rule.New(t, "an installed snapshot replaces the entries that it covers, even if they are still waiting "+
		"to be saved or applied (§7)")
	n := newFollowerWithCommit(t, "1 1", 1)
	must = must.Given("n1", "%v", n)

	for _, m := range []raft.Message{
		sentBy("n2", "t4 append prev=2@1 [3@1] commit=2"),
		install(4, snapshotAt(5, 2)),
		install(4, snapshotAt(6, 4)),
		sentBy("n2", "t4 append prev=6@4 [7@4 8@4] commit=7"),
		install(4, snapshotAt(5, 2)),
	} {
		must = must.Given("from n2", "%v", m)
		n.Step(m)
	}
	must = must.Given("then", "Ready is called, only after all of these messages")
	n.onReady = func(rd raft.Ready) {
		if rd.Snapshot != nil {
			n.applied = nil
		}
	}
	n.handleReady()

	requireInstalled(must, n, snapshotAt(6, 4))
	requireLogAfter(must, n, 6, entriesAfter(6, "4 4"))
	requireEntries(must, "Ready.Committed, from that snapshot on,", entriesAfter(6, "4"), n.applied)
}

// The leader sends a snapshot (§7).

func TestLeader_SendsSnapshotForDeletedEntries(t *testing.T) {
	must := rule.New(t, "a follower that needs a deleted entry gets the snapshot, and then the entries after it (§7)")

	for _, missed := range []string{"a b c", "a", ""} {
		c := newLaggingCluster(t, missed)
		must := must.Given("n3", "was down while n1 committed [%s], compacted its whole log, and committed [z]", missed)

		requireCatchUp(must, c)
	}
}

func TestLeader_SendsLostSnapshotAgain(t *testing.T) {
	must := rule.New(t, "a follower catches up even if a snapshot or its reply gets lost (§7)").
		Given("n3", "was down while n1 committed [a b], compacted its whole log, and committed [z]")

	for what, isLost := range map[string]func(raft.Message) bool{
		"InstallSnapshot":      func(m raft.Message) bool { return m.InstallSnapshot != nil },
		"InstallSnapshotReply": func(m raft.Message) bool { return m.InstallSnapshotReply != nil },
	} {
		c := newLaggingCluster(t, "a b")
		lost := 0
		c.drop = func(m raft.Message) bool {
			if isLost(m) {
				lost++
			}
			return isLost(m) && lost == 1
		}

		requireCatchUp(must.Given("lost", "the first %s", what), c)
	}
}

func TestLeader_SendsSnapshotFromAnySource(t *testing.T) {
	must := rule.New(t, "a node keeps any snapshot that it starts from or installs, so it can send it as leader (§7)").
		Given("n3", "is empty")
	s := raft.Snapshot{LastIncludedIndex: 3, LastIncludedTerm: 2, Data: []byte("a b")}

	for _, source := range []string{"New", "InstallSnapshot"} {
		c := newCluster(t, emptyLogs(3), timed)
		n := c.nodes["n1"]
		n.step(install(2, s))
		if source == "New" {
			n.start()
		}
		c.stop("n2")
		n.Campaign()

		requireCatchUp(must.Given("n1", "has the snapshot 3@2 from %s, and starts an election", source), c)
	}
}

func TestLeader_GetsPastFollowersSnapshot(t *testing.T) {
	must := rule.New(t, "a follower catches up even if the leader's messages begin inside its snapshot (§7)")

	for what, isLost := range map[string]func(raft.Message) bool{
		"from n3": func(m raft.Message) bool { return m.From == "n3" },
		"to n3":   func(m raft.Message) bool { return m.To == "n3" },
	} {
		c, leader := newClusterWithLeader(t, 3, timed)
		c.drop = isLost
		c.propose("n1", "a")
		c.propose("n1", "b")
		c.heartbeats(2)
		if what == "to n3" {
			c.drop = nil
			c.heartbeats(3)
		}

		c.nodes["n3"].compactAll()
		c.drop = nil
		for _, m := range c.repliesOf("n3") {
			if !m.AppendEntriesReply.Success {
				c.deliver(m)
			}
		}
		leader.propose("z")

		requireCatchUp(must.
			Given("lost", "for a while, the messages %s, as n1 committed [a b]", what).
			Given("n3", "has compacted everything that it has applied").
			Given("then", "n1 gets late copies of any rejections from n3, and the command z"), c)
	}
}

func TestLeader_CountsOnlyWhatSnapshotReplyCovers(t *testing.T) {
	must := rule.New(t, "an InstallSnapshotReply advances matchIndex to the reply's Index, not to the end of the "+
		"leader's latest snapshot (§7)").
		Given("n3", "was down while n1 committed [a b], compacted its whole log, and committed [z]").
		Given("then", "n3 installs the snapshot of [a b], and n1 compacts [z] too before the reply arrives")
	c := newLaggingCluster(t, "a b")
	c.drop = func(m raft.Message) bool {
		if m.InstallSnapshotReply != nil {
			c.nodes["n1"].compactAll()
		}
		return false
	}

	requireCatchUp(must, c)
}

func TestCheckQuorum_SnapshotRepliesCount(t *testing.T) {
	must := rule.New(t, "the quorum check treats an InstallSnapshotReply like an AppendEntriesReply (D§6.2)").
		Given("ElectionTicks", "%d", electionTicks)
	const silence = electionTicks - 2*heartbeatTicks

	// the quorum check may be periodic, so vary the timing
	for wait := 0; wait < electionTicks; wait += heartbeatTicks {
		c := newLaggingCluster(t, "a b")
		isReply := func(m raft.Message) bool { return m.InstallSnapshotReply != nil }
		c.drop = isReply
		c.tickCompacted(must, 2*electionTicks+wait)
		first := slices.IndexFunc(c.sent, isReply)
		if first < 0 {
			c.givenTraffic(must).Fatalf("n3 needs a snapshot, but hasn't sent an InstallSnapshotReply")
		}

		c.drop = func(raft.Message) bool { return true }
		c.tickCompacted(must, silence)
		reply := c.sent[first]
		reply.InstallSnapshotReply.Round = latestRound(c.sent) // a core may ignore replies to old rounds
		c.deliver(reply)
		c.tickCompacted(must, electionTicks-1)

		must := must.Given("n1", "leads three nodes, and hears nothing for %d ticks", silence).
			Given("from n3", "%v", reply).
			Given("then", "it hears nothing for %d ticks", electionTicks-1)
		c.nodes["n1"].requireRole(must, raft.Leader, 1)
	}
}

func at(index raft.Index, term raft.Term) raft.Entry { return raft.Entry{Index: index, Term: term} }

// latestRound returns the highest round of any AppendEntries in sent.
func latestRound(sent []raft.Message) (round uint64) {
	for _, m := range sent {
		if m.AppendEntries != nil {
			round = max(round, m.AppendEntries.Round)
		}
	}
	return round
}

// someRound is the arbitrary round number that install puts in its messages.
const someRound = 7

// install returns an InstallSnapshot from n2 that carries all of s.
func install(term raft.Term, s raft.Snapshot) raft.Message {
	m := chunk(s, "t%d bytes 0 to %d", term, len(s.Data))
	m.InstallSnapshot.Round = someRound
	return m
}

func givenSnapshot(must rule.T, n *node, m raft.Message) rule.T {
	return must.Given("n1", "%v", n).Given("from n2", "%v", m)
}

// compact saves a snapshot and compacts the log, as the server does after taking a snapshot.
func (n *node) compact(s raft.Snapshot) {
	n.disk.snapshot = s
	n.disk.log = slices.DeleteFunc(n.disk.log, func(e raft.Entry) bool { return e.Index <= s.LastIncludedIndex })
	n.takeSnapshot(s, 0)
}

// compactAll snapshots and compacts everything that the node has applied.
func (n *node) compactAll() {
	s := n.SnapshotMetadata()
	s.Data = []byte(n.stateMachine())
	n.compact(s)
}

// stateMachine returns the commands that a node has applied, including those in its snapshot, separated by spaces.
func (n *node) stateMachine() string {
	isCovered := func(e raft.Entry) bool { return e.Index <= n.disk.snapshot.LastIncludedIndex }
	later := slices.DeleteFunc(slices.Clone(n.applied), isCovered)
	return strings.TrimSpace(string(n.disk.snapshot.Data) + " " + commands(later))
}

// newCompactedFollower returns n1 as a follower in term 4, with the given log applied and compacted up to last.
func newCompactedFollower(t testing.TB, log string, last raft.Entry) *node {
	n := newFollowerWithCommit(t, log, last.Index)
	n.compact(snapshotAt(last.Index, last.Term))
	return n
}

// newLaggingCluster returns a three-node cluster in which n3 has just come back up. While it was down, the leader n1
// committed the commands in missed, compacted its log, and accepted one more command.
func newLaggingCluster(t testing.TB, missed string) *cluster {
	c, leader := newClusterWithLeader(t, 3, timed)
	c.stop("n3")
	for text := range strings.FieldsSeq(missed) {
		c.propose("n1", text)
	}
	c.heartbeats(1)

	leader.compactAll()
	leader.propose("z")
	c.tickCompacted(rule.New(t, "a leader keeps working after Compact (§7)"), heartbeatTicks)
	c.resume("n3")
	return c
}

// tickCompacted is like tick, but skips checkSafety, which can't handle compacted logs.
func (c *cluster) tickCompacted(must rule.T, ticks int) {
	must.Helper()
	const mostHops = 100

	for range ticks {
		for _, n := range c.running() {
			n.Tick()
		}
		for hops := 0; c.deliverOnce(); hops++ {
			if hops == mostHops {
				c.givenTraffic(rule.New(must, "without further ticks, the nodes eventually stop sending messages")).
					Fatalf("the nodes have replied %d times in a row; each exchange must make progress", hops)
			}
		}
	}
}

// deliverOnce delivers the nodes' pending messages and reports whether there were any.
func (c *cluster) deliverOnce() bool {
	var inFlight []raft.Message
	for _, n := range c.running() {
		inFlight = append(inFlight, n.handleReady()...)
	}

	c.sent = append(c.sent, inFlight...)
	for _, m := range inFlight {
		if dropped := c.drop != nil && c.drop(m); !dropped {
			c.deliver(m)
		}
	}
	return len(inFlight) > 0
}

// givenTraffic adds each node's state and n3's most recent messages to the situation that a failure shows.
func (c *cluster) givenTraffic(must rule.T) rule.T {
	const shown = 6

	for _, n := range c.running() {
		s := n.Status()
		must = must.Given(s.ID+" now", "%v in term %d, SnapshotIndex %d, entries %v, commitIndex %d",
			s.Role, s.Term, s.SnapshotIndex, n.Entries(0), s.CommitIndex)
	}
	traffic := slices.DeleteFunc(slices.Clone(c.sent), func(m raft.Message) bool { return !isolate("n3")(m) })
	for _, m := range traffic[max(0, len(traffic)-shown):] {
		must = must.Given(m.From+" to "+m.To, "%v", m)
	}
	return must
}

// requireCatchUp checks that n3 applies n1's whole log without a new election, and that n1 then stops sending
// snapshots.
func requireCatchUp(must rule.T, c *cluster) {
	must.Helper()
	const patience = 4 * electionTicks
	leader, follower := c.nodes["n1"], c.nodes["n3"]
	term := leader.Status().Term

	for range patience {
		c.tickCompacted(must, 1)
		if follower.Status().Term > term {
			c.givenTraffic(rule.New(must, "a follower waiting for a snapshot still needs heartbeats (§5.2)")).
				Fatalf("n3 has started an election; n1 must send it a message at least every HeartbeatTicks")
		}
	}
	if got, want := follower.Status().AppliedIndex, leader.Status().LastIndex; got != want {
		c.givenTraffic(must).Fatalf("after %d ticks, n3 has applied up to %d; it must reach %d", patience, got, want)
	}
	if got, want := follower.stateMachine(), leader.stateMachine(); got != want {
		c.givenTraffic(must).Fatalf("n3's state machine has [%s], but n1's has [%s]; a snapshot must keep its Data",
			got, want)
	}

	c.sent = nil
	c.tickCompacted(must, electionTicks)
	if slices.ContainsFunc(c.sent, func(m raft.Message) bool { return m.InstallSnapshot != nil }) {
		c.givenTraffic(must).Fatalf("n3 has caught up, but n1 still sends snapshots; its reply must move nextIndex")
	}
}

// indices holds the positions that Status should report for a node that has applied all of its committed entries.
type indices struct {
	snapshot     raft.Index
	commit, last raft.Entry
}

func requireIndices(must rule.T, n *node, want indices) {
	must.Helper()
	s := n.Status()
	rule.Equal(must, "Status.SnapshotIndex", want.snapshot, s.SnapshotIndex)
	rule.Equal(must, "Status.LastIndex", want.last.Index, s.LastIndex)
	rule.Equal(must, "Status.LastTerm", want.last.Term, s.LastTerm)
	rule.Equal(must, "Status.CommitIndex", want.commit.Index, s.CommitIndex)
	rule.Equal(must, "Status.CommitTerm", want.commit.Term, s.CommitTerm)
	rule.Equal(must, "Status.AppliedIndex", want.commit.Index, s.AppliedIndex)
}

// requireLogAfter checks that the entries after index equal want, both in memory and on disk.
func requireLogAfter(must rule.T, n *node, index raft.Index, want []raft.Entry) {
	must.Helper()
	requireEntries(must, fmt.Sprintf("Entries(%d)", index), want, n.Entries(index))

	must = rule.New(must, "saving Ready.Snapshot deletes all saved entries, "+
		"so Ready.Entries must hold every entry that still has to be saved")
	saved := slices.DeleteFunc(slices.Clone(n.disk.log), func(e raft.Entry) bool { return e.Index <= index })
	requireEntries(must, fmt.Sprintf("the saved log after index %d", index), want, saved)
}

// requireNothingNew checks that the next Ready contains no snapshot and no entries to save or apply.
func requireNothingNew(must rule.T, n *node) {
	must.Helper()
	rd, _ := n.Ready()
	requireNoSnapshot(must, rd, "Ready returns only snapshots received from a leader")
	requireEntries(must, "Ready.Entries", nil, rd.Entries)
	requireEntries(must, "Ready.Committed", nil, rd.Committed)
}

func requireNoSnapshot(must rule.T, rd raft.Ready, why string) {
	must.Helper()
	if rd.Snapshot != nil {
		must.Fatalf("Ready.Snapshot is %v; it must be nil, because %s", positionOf(*rd.Snapshot), why)
	}
}

// requireInstalled checks that want is the last snapshot that Ready has returned.
func requireInstalled(must rule.T, n *node, want raft.Snapshot) {
	must.Helper()
	got := n.disk.snapshot
	if got.LastIncludedIndex == 0 {
		must.Fatalf("Ready.Snapshot was never set; it must return %v for the server to save and load", positionOf(want))
	}
	rule.Equal(must, "Ready.Snapshot", positionOf(want).String(), positionOf(got).String())
	rule.Equal(must, "the Data of Ready.Snapshot", want.Data, got.Data)
}

// requireInstallReply delivers a snapshot from term 4 and checks the reply, whose Index must not exceed most.
func requireInstallReply(must rule.T, n *node, m raft.Message, most raft.Index) {
	must.Helper()
	reply := n.ask(must, m)

	must = rule.New(must, "an InstallSnapshotReply carries its sender's term, the request's Round, "+
		"and an Index up to which the logs are known to match")
	rule.Equal(must, "the reply's term", 4, reply.Term)
	rule.Equal(must, "the reply's Round", someRound, reply.InstallSnapshotReply.Round)
	requireMatch(must, reply.InstallSnapshotReply.LastIncludedIndex, most)
}

func requireMatch(must rule.T, index, most raft.Index) {
	must.Helper()
	if index > most {
		must.Fatalf("the reply's Index is %d, but n1 knows only that the logs match up to %d", index, most)
	}
}
