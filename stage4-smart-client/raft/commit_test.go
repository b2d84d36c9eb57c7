package raft_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage4-smart-client/raft"
)

// When a leader commits an entry (Figure 2, leaders, rule 4).

func TestCommit_NeedsMajority(t *testing.T) {
	must := rule.New(t, "an entry from the leader's term is committed once more than half of all nodes have it (§5.3)")

	for size := 1; size <= 7; size++ {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			must := must.In(t).
				Given("replies", "arrive twice")
			c, _ := newClusterWithLeader(t, size)
			c.stop(c.ids[1:]...)
			e := c.propose("n1", "a")

			for i, id := range c.ids {
				c.resume(id)
				c.heartbeats(4)
				c.deliverAgain(c.repliesOf(id))
				c.tick(1)

				if copies := i + 1; copies > size/2 {
					requireCommitted(must, c, e)
				} else {
					requireUncommitted(must, c, e)
				}
			}
		})
	}
}

func TestCommit_HighestIndexThatMajorityHas(t *testing.T) {
	must := rule.New(t,
		"a leader commits every entry of its term that a majority has, "+
			"even if the followers' logs differ in length (§5.3)").
		Given("n2", "acknowledges ten commands, and stops").
		Given("then", "n1 gets one more, n3 acknowledges all eleven, and a tick passes")
	c, _ := newClusterWithLeader(t, 5)
	c.stop("n3", "n4", "n5")
	catchUp := func(id string, e raft.Entry) {
		const patience = 200 * heartbeatTicks // enough for a leader that sends one entry per heartbeat
		for i := 0; i < patience && c.nodes[id].Status().LastIndex < e.Index; i++ {
			c.tick(1)
		}
	}

	var tenth raft.Entry
	for range 10 {
		tenth = c.propose("n1", "a")
	}
	catchUp("n2", tenth)
	c.stop("n2")

	last := c.propose("n1", "b")
	c.resume("n3")
	catchUp("n3", last)
	c.tick(1)

	requireCommitted(must, c, tenth)
}

func TestCommit_DoesNotWaitForTick(t *testing.T) {
	must := rule.New(t, "a leader commits a new entry as soon as a majority has it, without waiting for a tick").
		Given("n1", "gets a command, and all messages arrive, but no tick passes")

	for _, size := range []int{3, 1} {
		c, _ := newClusterWithLeader(t, size)

		e := c.propose("n1", "a")
		requireCommitted(must, c, e)
	}
}

func TestCommit_CountsOnlyWhatReplyCovers(t *testing.T) {
	must := rule.New(t, "a follower's reply only acknowledges the entries that its request covered (§5.3)").
		Given("n2", "gets the command a, but its replies are slow").
		Given("then", "n1 gets the command b, which reaches no follower, and n2's replies arrive")
	c, _ := newClusterWithLeader(t, 3)
	c.stop("n3")
	c.drop = func(m raft.Message) bool { return m.From == "n2" }
	c.propose("n1", "a")
	c.heartbeats(1)

	c.stop("n2")
	b := c.propose("n1", "b")
	c.heartbeats(1)
	c.deliverAgain(c.repliesOf("n2"))
	c.tick(1)

	requireUncommitted(must, c, b)
}

func TestCommit_LateSuccessTakesNothingBack(t *testing.T) {
	must := rule.New(t, "a successful reply that is delayed doesn't undo a follower's later acknowledgments "+
		"(Figure 2, state)").
		Given("n2", "acknowledges the commands a and b, and stops").
		Given("then", "a copy of its reply to a arrives, and n3 gets both commands")
	c, _ := newClusterWithLeader(t, 5)
	c.stop("n3", "n4", "n5")
	c.propose("n1", "a")
	c.heartbeats(2)
	old := c.repliesOf("n2")
	b := c.propose("n1", "b")
	c.heartbeats(2)

	c.stop("n2")
	c.deliverAgain(old)
	c.resume("n3")
	c.heartbeats(10)

	requireCommitted(must, c, b)
}

func TestCommit_CountsNothingFromEarlierTerm(t *testing.T) {
	must := rule.New(t, "acknowledgments from an earlier term don't count towards a commit (Figure 2, state)").
		Given("term 1", "n1 leads, and only n2 acknowledges its entries").
		Given("then", "n3 leads, and replaces them on n1").
		Given("then", "n1 leads again, and only n3 gets its new entry")
	c, _ := newClusterWithLeader(t, 5)
	c.stop("n3", "n4", "n5")
	for range 6 { // enough entries that n2 acknowledges the index that b will get later
		c.propose("n1", "lost")
		c.heartbeats(1)
	}

	c.stop("n1", "n2")
	c.resume("n3", "n4", "n5")
	c.makeLeader("n3")
	c.propose("n3", "a")
	c.resume("n1")
	c.awaitApplied(rule.New(t, "a leader replaces the entries that conflict with its own (§5.3)"), "a")

	c.makeLeader("n1")
	c.stop("n4", "n5")
	b := c.propose("n1", "b")
	c.heartbeats(4)
	requireUncommitted(must, c, b)

	must = rule.New(must, "a leader ignores replies to requests that it sent in an earlier term").
		Given("then", "copies of n2's replies of term 1 arrive")
	for _, m := range c.repliesOf("n2") {
		c.deliverAgain([]raft.Message{m})
		c.tick(1)
		requireUncommitted(must.Given("the last", "%v", m), c, b)
	}
}

// Entries from earlier terms, and the no-op that commits them (§5.4.2).

func TestLeader_StartsTermWithEmptyEntry(t *testing.T) {
	must := rule.New(t, "a new leader starts its term by appending a no-op, an entry without a command (§8)").
		Given("n1", "has the log 1 2, and becomes the leader of term 4")

	n := newInRole(t, raft.Leader, "1 2")

	requireEntries(must, "the log", append(logOf("1 2"), raft.Entry{Index: 3, Term: 4}), n.Entries(0))
}

func TestCluster_NewLeaderCommitsOldEntries(t *testing.T) {
	must := rule.New(t, "a new leader's no-op commits the entries before it, without waiting for a command (§8)")
	c := newCluster(t, []string{"1 1", "1 1", "1 3 3 3"})

	c.makeLeader("n1")
	c.awaitApplied(must, "1@1 2@1")
}

func TestCluster_Figure8(t *testing.T) {
	rule.Is(t,
		"an older term's entry can be lost even if a majority stores it, until a majority also stores an entry from "+
			"the leader's term (Figure 8)")

	// (a) n1 led term 2, and only n2 got its entry.
	// (b) n5 led term 3, and no other node got its entry.
	// (c) n5 is down, and n1 leads again. It replicates its old entry, but the entries from its new term are lost.
	untilC := func(t *testing.T) *cluster {
		c := newCluster(t, []string{"1 2", "1 2", "1", "1", "1 3"}, maxBatch(1))
		c.stop("n5")
		c.drop = func(m raft.Message) bool {
			return m.AppendEntries != nil && lastEntry(m.AppendEntries.Entries).Term == m.Term
		}

		c.makeLeader("n1")
		c.heartbeats(10)

		must := rule.New(t, "an entry from an older term isn't committed just because a majority stores it (§5.4.2, "+
			"Figure 8)")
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
		must := rule.New(t, "committing an entry of the current term also commits all earlier entries (Figure 8 e)")
		c := untilC(t)
		c.propose("n1", "e")
		c.awaitApplied(must, "1@1 2@2 e")

		c.stop("n1")
		c.resume("n5")
		c.makeLeader("n3") // n5 isn't eligible, because every majority now includes a more up-to-date log
		c.propose("n3", "later")

		c.resume("n1")
		c.awaitApplied(must, "1@1 2@2 e later")
	})
}

// Our design: how a leader counts the copies of an entry.

func TestCommit_OldTermsOnlyWithCurrentTerm(t *testing.T) {
	must := rule.New(t, "a leader doesn't commit entries from older terms until it commits its no-op, even if all "+
		"nodes have them (§5.4.2)").
		Given("n1", "1 1 2 5 6   (leads five nodes in term 6)")
	n := newNode(t, "n1", 5, disk{hard: raft.HardState{Term: 5}, log: logOf("1 1 2 5")})
	n.lead()

	const noOp = 5
	for index := raft.Index(1); index < noOp; index++ {
		for i, id := range nodeIDs(5)[1:] {
			n.step(sentBy(id, "t6 appended %d", index))
			must := must.Given("copies", "%d nodes have the entries up to %d", i+2, index)
			rule.Equal(must, "commitIndex", 0, n.Status().CommitIndex)
		}
	}

	must = must.Given("n2", "has the whole log")
	n.step(sentBy("n2", "t6 appended %d", noOp))
	rule.Equal(must, "commitIndex", 0, n.Status().CommitIndex)

	must = rule.New(must, "once a majority has an entry from the current term, "+
		"that entry and all earlier entries are committed (§5.4.2)").
		Given("n3", "has it too")
	n.step(sentBy("n3", "t6 appended %d", noOp))
	rule.Equal(must, "commitIndex", noOp, n.Status().CommitIndex)
	requireEntries(must, "all of Ready.Committed", n.Entries(0), n.applied)
}

func TestCommit_CausesNoMessage(t *testing.T) {
	must := rule.New(t, "committing a command triggers no message; followers learn of the commit from the next "+
		"batch or heartbeat").
		Given("n1", "the leader, has sent all of its entries").
		Given("then", "n2 acknowledges entry 2, which commits it")
	_, n := newClusterWithLeader(t, 3)
	n.propose("a")
	n.handleReady()

	sent := n.step(sentBy("n2", "t1 appended 2"))

	require.True(must, len(sent) == 0, "n1 sends %v; it must send nothing, and leave r.heartbeatDue alone", sent)
}
