package raft_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// Replication under a stable leader (§5.3).

func TestCluster_AppliesCommandsEverywhere(t *testing.T) {
	must := rule.New(t, "all nodes apply the leader's commands, once and in order (§5.3)").
		Given("commands", "a b c, and no message gets lost")

	for _, size := range []int{1, 3, 5} {
		c, _ := newClusterWithLeader(t, size)

		for _, text := range []string{"a", "b", "c"} {
			c.propose("n1", text)
		}

		c.awaitApplied(must, "a b c")
	}
}

func TestCluster_CommitsOnlyWithMajority(t *testing.T) {
	must := rule.New(t, "a cluster only commits while a majority is up, and a node that was down catches up (§5.3)")
	c, _ := newClusterWithLeader(t, 3)

	c.stop("n3")
	c.propose("n1", "a")
	c.awaitApplied(must, "a")

	c.stop("n2")
	b := c.propose("n1", "b")
	c.heartbeats(5)
	requireUncommitted(must, c, b)

	c.resume("n3") // n3 is missing both a and b
	c.awaitApplied(must, "a b")
	c.resume("n2")
	c.awaitApplied(must, "a b")
}

func TestCluster_IsolatedLeaderContinues(t *testing.T) {
	must := rule.New(t, "a leader commits nothing while it's briefly cut off, and resumes afterwards (§5.3)").
		Given("n1", "is cut off for a moment, and gets the command a")
	c, leader := newClusterWithLeader(t, 3)

	c.drop = isolate("n1")
	a := c.propose("n1", "a")
	c.heartbeats(1)
	requireUncommitted(must, c, a)

	c.drop = nil
	c.awaitApplied(must, "a")
	leader.requireRole(must, raft.Leader, 1)
}

func TestCluster_RecoversFromAnyMessageLoss(t *testing.T) {
	must := rule.New(t, "a leader retries until its entries arrive, no matter which messages are lost (§5.3)")

	for arrive := range 12 { // start dropping messages at the no-op or at one of the first commands
		must := must.Given("network", "delivers %d AppendEntries and replies, and then none until it heals", arrive)
		c := newCluster(t, emptyLogs(3), maxInflight(3))
		c.drop = func(m raft.Message) bool {
			if m.AppendEntries == nil && m.AppendEntriesReply == nil {
				return false
			}
			arrive--
			return arrive < 0
		}

		c.makeLeader("n1")
		for i := range 6 {
			c.propose("n1", fmt.Sprint(i))
		}

		c.drop = nil
		c.awaitApplied(must, "0 1 2 3 4 5")
	}
}

// How a new leader repairs the other logs (§5.3, Figure 7).

func TestCluster_Figure7(t *testing.T) {
	must := rule.New(t, "a leader finds where a follower's log matches its own, and replaces the rest (§5.3)")

	for _, tt := range conflicts {
		t.Run(tt.name, func(t *testing.T) {
			must := must.In(t).
				Given("n2 at first", "%s", terms(logOf(tt.follower)))
			c := newCluster(t, []string{tt.leader, tt.follower, tt.leader})
			c.makeLeader("n1") // n1 and n3 are a majority

			c.propose("n1", "a")
			c.awaitApplied(must, commands(logOf(tt.leader))+" a")
		})
	}
}

func TestCluster_UncommittedEntryCanBeReplaced(t *testing.T) {
	must := rule.New(t, "a deposed leader's uncommitted entry is overwritten and never applied if a new leader "+
		"commits a different entry at that index (§5.3)").
		Given("n1", "is cut off, and gets the command lost").
		Given("then", "n2 becomes the leader, and gets the command kept; n1 comes back")
	c, _ := newClusterWithLeader(t, 3)

	c.drop = isolate("n1")
	c.propose("n1", "lost")
	c.makeLeader("n2")
	c.propose("n2", "kept")

	c.drop = nil
	c.awaitApplied(must, "kept")
}

func TestCluster_OlderLogReplacesUncommittedEntries(t *testing.T) {
	must := rule.New(t,
		"a new leader replaces a follower's conflicting entries, even if they're newer than its own (§5.3)").
		Given("n3 at first", "1 3 3 3")
	c := newCluster(t, []string{"1 1", "1 1", "1 3 3 3"})
	c.makeLeader("n1") // n1 and n2 are a majority

	c.propose("n1", "a")
	c.awaitApplied(must, "1@1 2@1 a")
}

func TestCluster_RepairsLogOverSlowLink(t *testing.T) {
	must := rule.New(t, "a leader keeps moving nextIndex back to repair a follower's log, even if the follower's "+
		"rejections arrive late (§5.3)")
	const (
		delay    = 2   // in heartbeat intervals
		patience = 300 // in heartbeat intervals; enough for a leader that backs up one entry per heartbeat
		log      = "2 4 6 8 10 12 14 16"
	)
	must = must.Given("n1", "a new leader with the log %s", log).
		Given("n2", "its replies arrive in order, but %d heartbeats late", delay)
	c := newCluster(t, []string{log, "1 3 5 7 9 11 13 15"})

	onTheWay := make([][]raft.Message, delay)
	c.drop = func(m raft.Message) bool { return m.AppendEntriesReply != nil }
	leader := c.makeLeader("n1")
	leader.propose("a")

	for range patience {
		c.heartbeats(1)
		onTheWay = append(onTheWay, c.repliesOf("n2"))
		c.sent = nil

		for _, m := range onTheWay[0] {
			leader.Step(m)
		}
		onTheWay = onTheWay[1:]
		if c.nodes["n2"].Status().LastTerm == leader.Status().Term {
			return
		}
	}
	c.given(must).Fatalf("n2 still lacks n1's log after %d heartbeats; it must have caught up", patience)
}

func TestRejection_OfEarlierTermDoesNoHarm(t *testing.T) {
	must := rule.New(t, "a leader isn't misled by the rejection of a request that it sent in an earlier term").
		Given("n1", "leads for the second time, and copies of its first messages reach n2 and n3")

	for _, log := range []string{"", "1 1"} {
		c := newCluster(t, []string{log, log, log})
		c.makeLeader("n1")
		old := c.sent
		c.makeLeader("n2")
		c.makeLeader("n1")

		c.deliverAgain(old)
		c.propose("n1", "a")

		c.awaitApplied(must, strings.TrimSpace(commands(logOf(log))+" a"))
	}
}

func TestCluster_CatchesUpWithoutHeartbeatPerEntry(t *testing.T) {
	must := rule.New(t, "a follower that's far behind catches up much faster than one entry per heartbeat")
	const missing = 100
	must = must.Given("n1", "a new leader with %d entries of an earlier term", missing).
		Given("n3", "has an empty log").
		Given("then", "10 heartbeat intervals pass, and messages take no time")
	log := strings.Repeat("1 ", missing)
	c := newCluster(t, []string{log, log, ""})
	c.makeLeader("n1")

	c.heartbeats(10)
	if last := c.nodes["n3"].Status().LastIndex; last < missing {
		must.Fatalf("n3 has %d entries; it needs them all. After a rejection, retry sooner or back up further", last)
	}
}

func TestCluster_SkipsEntriesThatCannotMatch(t *testing.T) {
	must := rule.New(t, "a rejection's hint lets the leader skip many entries and retry immediately (§5.3)")
	const mostRoundTrips = 20
	log := "1" + strings.Repeat(" 3", 500)

	for _, tt := range []struct{ name, log string }{
		{"lacks the last 500", "1"},
		{"has 500 others, all of term 2", "1" + strings.Repeat(" 2", 500)},
	} {
		must := must.Given("n1", "a new leader with 501 entries").
			Given("n2", "%s", tt.name).
			Given("then", "messages arrive for %d round trips, but no tick passes", mostRoundTrips)
		c := newCluster(t, []string{log, tt.log})
		c.drop = func(raft.Message) bool { return c.hops > 2*(1+mostRoundTrips) } // +1 for the election

		leader := c.makeLeader("n1")
		if c.nodes["n2"].Status().LastTerm != leader.Status().Term {
			for _, m := range c.sent[max(0, len(c.sent)-4):] {
				must = must.Given(m.From+" to "+m.To, "%v", m)
			}
			must.Fatalf("those were the last messages, and n2 still lacks n1's no-op; it must have caught up")
		}
	}
}

// Our design: how fast a follower catches up.

func TestRejection_SkipsEntriesThatCannotMatch(t *testing.T) {
	must := rule.New(t, "when a batch is rejected, the leader backs up to the last entry in its log whose index and "+
		"term are no higher than the hint's (a variant of §5.3)")

	for _, tt := range []struct {
		log       string // the leader's log, without its no-op
		hintIndex raft.Index
		hintTerm  raft.Term
		next      raft.Index
		retry     string
	}{
		{"1 1 1 1", 2, 1, 3, "prev=2@1 [3@1 4@1 5@4]"},         // n2's log is shorter
		{"1 1 1 1", 0, 0, 1, "prev=0@0 [1@1 2@1 3@1 4@1 5@4]"}, // n2's log is empty
		{"1 1 3 3", 4, 2, 3, "prev=2@1 [3@3 4@3 5@4]"},         // n2 has term 2 where the leader has term 3
		{"1 2 2 3", 3, 2, 4, "prev=3@2 [4@3 5@4]"},             // both logs contain 3@2
		{"2 2 2 3", 4, 1, 1, "prev=0@0 [1@2 2@2 3@2 4@3 5@4]"}, // all of the leader's terms are above the hint's
		{"1 1 1 3", 3, 2, 4, "prev=3@1 [4@3 5@4]"},             // 3@1 is tried, as only higher terms are skipped
		{"1 1 1 3", 1 << 62, 2, 4, "prev=3@1 [4@3 5@4]"},       // the hint's index is impossibly high
	} {
		n := newInRole(t, raft.Leader, tt.log)
		m := sentBy("n2", "t4 rejected prev=4, hint %d@%d", tt.hintIndex, tt.hintTerm)
		must := must.Given("n1", "%v", n).
			Given("n2", "matchIndex 0, nextIndex 5, sentIndex 5").
			Given("from n2", "%v", m)

		sent := n.step(m)

		p := n.Inspect().Progress[1]
		rule.Equal(must, "n2's nextIndex", tt.next, p.NextIndex)
		rule.Equal(must, "n2's matchIndex", 0, p.MatchIndex)
		requireSent(must.Given("then", "nothing is in flight"), sent, "n2: t4 append "+tt.retry+" commit=0")
	}
}

// A follower in term 4 rejects a message from term 1. By the time the reply arrives, the original sender leads term 4.
func TestRejection_OfEarlierLeadershipIsIgnored(t *testing.T) {
	must := rule.New(t, "a leader resends nothing when a follower rejects a request from one of its earlier terms")
	n := newInRole(t, raft.Leader, "1 1 1")

	requireIgnored(must, n, appendReply("n2", 4, rejected))
}

func TestCluster_FindsConflictInFewRejections(t *testing.T) {
	must := rule.New(t,
		"at worst, repairing a log takes about one rejection per conflicting term, not one per entry (§5.3)")
	// Cases that aren't listed here take one rejection.
	most := map[string]int{"c": 0, "d": 0, "equal logs": 0, "alternating terms": 3}

	for _, tt := range conflicts {
		t.Run(tt.name, func(t *testing.T) {
			must := must.In(t).
				Given("n2 at first", "%s", terms(logOf(tt.follower)))
			c := newCluster(t, []string{tt.leader, tt.follower, tt.leader})

			c.makeLeader("n1")
			c.heartbeats(1)
			c.requireApplied(must, commands(logOf(tt.leader)))

			want, isListed := most[tt.name]
			if !isListed {
				want = 1
			}
			// Count each hint once, because a heartbeat may be rejected for the same reason as the batch before it.
			rejected := map[raft.Index]bool{}
			for _, m := range c.repliesOf("n2") {
				if reply := m.AppendEntriesReply; !reply.Success {
					rejected[reply.HintIndex] = true
				}
			}
			rule.Equal(must, "the number of different hints", want, len(rejected))
		})
	}
}

func TestCluster_CatchesUpInFewRoundTrips(t *testing.T) {
	must := rule.New(t, "a follower receives its missing entries in full batches, without waiting for heartbeats")
	const (
		missing = 10_000
		limit   = 64 << 10
	)
	must = must.Given("n3", "lacks %d commands of 100 bytes", missing).
		Given("MaxBatch", "%d", limit)
	log := logOf(strings.Repeat("1 ", missing))
	for i := range log {
		log[i].Command = command(fmt.Sprintf("%098d", i))
	}
	c := newCluster(t, []string{"1", "1", ""}, maxBatch(limit))
	for _, n := range c.running()[:2] {
		n.disk.log = log
		n.start()
	}

	hops := 0
	c.nodes["n3"].onReady = func(rd raft.Ready) {
		if len(rd.Entries) > 0 {
			hops = c.hops
		}
	}
	c.makeLeader("n1")

	rule.Equal(must, "n3's last index", missing+1, c.nodes["n3"].Status().LastIndex)
	// One round trip each for the vote, the rejection and the first batch, and two for the other 21 batches.
	rule.Equal(must, "the number of round trips", 5, (hops+1)/2)
	for _, a := range appendsTo("n3", c.sent) {
		requireBatch(must, a.Entries, limit)
	}

	c.heartbeats(1)
	rule.Equal(must, "after a heartbeat, n3's AppliedIndex", missing+1, c.nodes["n3"].Status().AppliedIndex)
}

func TestCluster_SplitsManyNoOpsIntoBatches(t *testing.T) {
	must := rule.New(t, "no-ops count towards a batch's size too, so that a message can't grow without limit")
	const (
		missing = 1000
		limit   = 1000 // in bytes, which is about 30 no-ops as JSON
	)
	must = must.Given("n3", "lacks %d no-ops", missing).
		Given("MaxBatch", "%d", limit)
	log := logOf(strings.Repeat("1 ", missing))
	for i := range log {
		log[i].Command = nil
	}
	c := newCluster(t, []string{"1", "1", ""}, maxBatch(limit))
	for _, n := range c.running()[:2] {
		n.disk.log = log
		n.start()
	}

	c.makeLeader("n1")

	rule.Equal(must, "n3's last index", missing+1, c.nodes["n3"].Status().LastIndex)
	for _, a := range appendsTo("n3", c.sent) {
		text, err := json.Marshal(a.Entries)
		require.NoError(t, err)
		require.LessOrEqual(must, len(text), limit, "the bytes of a message's entries, as JSON")
	}
}

func TestCluster_RepairsFollowerThatLostEntries(t *testing.T) {
	must := rule.New(t, "a follower whose disk has lost acknowledged entries gets them again from the leader").
		Given("n2", "acknowledges a and b, and restarts with an older copy of its data")
	c, _ := newClusterWithLeader(t, 3)
	follower := c.nodes["n2"]
	old := follower.disk
	c.propose("n1", "a")
	c.propose("n1", "b")

	follower.disk = old
	follower.start()
	c.heartbeats(1)

	c.requireApplied(must, "a b")
	requireSaved(must, follower)
}

// conflicts pairs a new leader's log with a follower's, for each case in Figure 7 and some harder ones.
var conflicts = []struct{ name, leader, follower string }{
	{"a", figure7, "1 1 1 4 4 5 5 6 6"},
	{"b", figure7, "1 1 1 4"},
	{"c", figure7, "1 1 1 4 4 5 5 6 6 6 6"},
	{"d", figure7, "1 1 1 4 4 5 5 6 6 6 7 7"},
	{"e", figure7, "1 1 1 4 4 4 4"},
	{"f", figure7, "1 1 1 2 2 2 3 3 3 3 3"},
	{"equal logs", figure7, figure7},
	{"empty", figure7, ""},
	{"nothing in common", "2 2 2", "1 1 1 1"},
	{"nothing in common, newer follower", "1 1 1", "2 2 2 2"},
	{"50 conflicting entries", "1" + strings.Repeat(" 3", 50), "1" + strings.Repeat(" 2", 50)},
	{"alternating terms", "1 3 3 5 5 7 7", "1 2 2 4 4 6 6"},
}

const figure7 = "1 1 1 4 4 5 5 6 6 6"
