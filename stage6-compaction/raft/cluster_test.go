package raft_test

import (
	"fmt"
	"strings"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage6-compaction/raft"
)

// One leader.

func TestCluster_AppliesCommandsEverywhere(t *testing.T) {
	for _, size := range []int{1, 3, 5} {
		must := rule.New(t, "all nodes apply the leader's commands, once and in order (§5.3)").
			Given("commands", "a b c, and no message gets lost")
		c, _ := newClusterWithLeader(t, size)
		for _, text := range []string{"a", "b", "c"} {
			c.propose("n1", text)
		}
		c.awaitApplied(must, "a b c")
	}
}

func TestCluster_CommitsOnlyWithMajority(t *testing.T) {
	must := rule.New(t, "a cluster commits while a majority runs, and a node that was away catches up (§5.3)")
	c, _ := newClusterWithLeader(t, 3)
	c.stop("n3")
	c.propose("n1", "a")
	c.awaitApplied(must, "a")

	c.stop("n2")
	b := c.propose("n1", "b")
	c.heartbeats(5)
	requireUncommitted(must, c, b)

	c.resume("n3") // it lacks both
	c.awaitApplied(must, "a b")
	c.resume("n2")
	c.awaitApplied(must, "a b")
}

func TestCluster_IsolatedLeaderContinues(t *testing.T) {
	must := rule.New(t, "a leader tries again until its entries arrive (§5.3)").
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
	for arrive := range 12 {
		must := rule.New(t, "a leader tries again until its entries arrive, whichever messages got lost (§5.3)").
			Given("network", "delivers %d AppendEntries and replies, and loses the rest until it heals", arrive)
		c := newCluster(t, emptyLogs(3), func(o *raft.Options) { o.MaxInflight = 3 })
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

// Leaders change.

// conflicts are the logs of Figure 7 and some worse ones: the new leader's, and a follower's.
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

func TestCluster_Figure7(t *testing.T) {
	for _, tt := range conflicts {
		t.Run(tt.name, func(t *testing.T) {
			must := rule.New(t, "a leader finds where a follower's log matches its own, and replaces the rest (§5.3)").
				Given("n2 at first", "%s", terms(logOf(tt.follower)))
			c := newCluster(t, []string{tt.leader, tt.follower, tt.leader})
			c.makeLeader("n1") // n1 and n3 are a majority

			c.propose("n1", "a")
			c.awaitApplied(must, commands(logOf(tt.leader))+" a")
		})
	}
}

func TestCluster_UncommittedEntryCanBeReplaced(t *testing.T) {
	must := rule.New(t, "an entry that only a deposed leader has is replaced, and never applied (§5.3)").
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
	must := rule.New(t, "the leader's log wins, even against entries of a newer term (§5.3)").
		Given("n3 at first", "1 3 3 3")
	c := newCluster(t, []string{"1 1", "1 1", "1 3 3 3"})
	c.makeLeader("n1") // n1 and n2 are a majority

	c.propose("n1", "a")
	c.awaitApplied(must, "1@1 2@1 a")
}

// An entry of an earlier term can be replaced even if a majority has it (d). It's safe once a majority has an entry of
// the current term after it (e).
func TestCluster_Figure8(t *testing.T) {
	// (a) n1 led term 2, and only n2 got its entry. (b) n5 led term 3, and no other node got its entry.
	// (c) n5 is down, and n1 leads again. Its old entry spreads, but those of its new term get lost.
	untilC := func(t *testing.T) *cluster {
		c := newCluster(t, []string{"1 2", "1 2", "1", "1", "1 3"}, maxBatch(1))
		c.stop("n5")
		c.drop = func(m raft.Message) bool {
			return m.AppendEntries != nil && lastEntry(m.AppendEntries.Entries).Term == m.Term
		}
		c.makeLeader("n1")
		c.heartbeats(10)

		must := rule.New(t, "a majority doesn't commit an entry of an older term (§5.4.2, Figure 8)")
		requireUncommitted(must, c, raft.Entry{Index: 2, Term: 2})
		c.drop = nil
		return c
	}

	t.Run("d", func(t *testing.T) {
		must := rule.New(t, "the next leader may replace an uncommitted entry that a majority has (Figure 8 d)")
		c := untilC(t)
		c.stop("n1")
		c.resume("n5")
		c.makeLeader("n5")
		c.propose("n5", "d")

		c.resume("n1")
		c.awaitApplied(must, "1@1 2@3 d")
	})

	t.Run("e", func(t *testing.T) {
		must := rule.New(t, "an entry of the current term commits the older ones before it for good (Figure 8 e)")
		c := untilC(t)
		c.propose("n1", "e")
		c.awaitApplied(must, "1@1 2@2 e")

		c.stop("n1")
		c.resume("n5")
		if before := c.given(must); c.campaign("n5") {
			before.Fatalf("n5 has won an election; a majority must reject it, because it lacks committed entries")
		}
		c.makeLeader("n3")
		c.propose("n3", "later")

		c.resume("n1")
		c.awaitApplied(must, "1@1 2@2 e later")
	})
}

func TestCluster_NewLeaderCommitsOldEntries(t *testing.T) {
	must := rule.New(t, "a new leader's no-op commits the entries before it, without waiting for a command (§8)")
	c := newCluster(t, []string{"1 1", "1 1", "1 3 3 3"})
	c.makeLeader("n1")
	c.awaitApplied(must, "1@1 2@1")
}

func TestCluster_CatchesUpWithoutHeartbeatPerEntry(t *testing.T) {
	const missing = 100
	must := rule.New(t, "a follower that's far behind catches up in a few heartbeat intervals (§5.3)").
		Given("n1", "a new leader with %d entries of an earlier term", missing).
		Given("n3", "has an empty log").
		Given("then", "10 heartbeat intervals pass, and messages take no time")
	log := strings.Repeat("1 ", missing)
	c := newCluster(t, []string{log, log, ""})
	c.makeLeader("n1")

	c.heartbeats(10)
	if last := c.nodes["n3"].Status().LastIndex; last < missing {
		must.Fatalf("n3 has %d entries; it must have all. After a rejection, retry at once, or go back further", last)
	}
}

// Restarts.

func TestCluster_SurvivesRestartOfAllNodes(t *testing.T) {
	must := rule.New(t, "what a node has saved is all that it needs after a restart (Figure 2, state)").
		Given("n1", "commits a, and is cut off with a command that n2 then replaces by b")
	c, _ := newClusterWithLeader(t, 3)
	c.propose("n1", "a")
	c.awaitApplied(must, "a")
	c.drop = isolate("n1")
	c.propose("n1", "lost")
	c.makeLeader("n2")
	c.propose("n2", "b")
	c.drop = nil
	c.awaitApplied(must, "a b")

	for _, n := range c.running() {
		requireSaved(must, n)
		n.start()
	}
	c.makeLeader("n1")
	c.propose("n1", "c")
	c.awaitApplied(must.Given("then", "all nodes restart, and n1 leads and gets c"), "a b c")
}
