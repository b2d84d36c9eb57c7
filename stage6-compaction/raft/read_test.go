package raft_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage6-compaction/raft"
)

// Which node may answer a linearizable read, and at which index (§8).

func TestReadIndex_OnlyOnLeader(t *testing.T) {
	must := rule.New(t, "a node that isn't the leader refuses a linearizable read with ErrNotLeader (§8)")

	for _, role := range []raft.Role{raft.Follower, raft.Candidate} {
		must := must.Given("n1", "%v in term 4", role)
		n := newInRole(t, role, "")

		requireReadError(must, n, raft.ErrNotLeader)
		rule.Equal(must, "AckedRound", 0, n.AckedRound())
		if sent := n.handleReady(); len(sent) > 0 {
			must.Fatalf("n1 sent %s; a refused read must have no effect", describe(sent))
		}
	}
}

func TestReadIndex_IsCommitIndex(t *testing.T) {
	must := rule.New(t, "a read waits for all committed entries, but not for uncommitted ones (D§6.4)")
	c, leader := newClusterWithLeader(t, 3)
	requireIndex := func(want raft.Index) {
		t.Helper()
		must := c.given(must)
		_, index := requireReadIndex(must, leader)
		rule.Equal(must, "the read's index", want, index)
	}

	c.stop("n2", "n3")
	c.propose("n1", "a")
	c.propose("n1", "b")
	requireIndex(1) // only the no-op is committed

	c.resume("n2")
	c.heartbeats(10)
	requireIndex(3) // now a and b are committed too
}

// A new leader has all committed entries, but doesn't know which ones are committed.
func TestReadIndex_NeedsCommitInTerm(t *testing.T) {
	must := rule.New(t, "a new leader refuses reads with ErrNotReady until an entry of its own term is committed (§8)")
	c := newCluster(t, []string{"1 1", "1 1", "1"}, maxBatch(1))

	for range 2 { // the second time, n1 starts with a commitIndex from its earlier term
		c.drop = func(m raft.Message) bool {
			return m.AppendEntries != nil && lastEntry(m.AppendEntries.Entries).Term == m.Term
		}
		leader := c.makeLeader("n1")
		requireReadError(c.given(must), leader, raft.ErrNotReady)
		c.heartbeats(3)
		requireReadError(c.given(must), leader, raft.ErrNotReady)

		c.drop = nil
		c.heartbeats(10)
		_, index := requireReadIndex(c.given(must), leader)
		rule.Equal(c.given(must), "the read's index", leader.Status().LastIndex, index)

		c.makeLeader("n2")
		c.heartbeats(3)
	}
}

func TestReadIndex_DeposedLeaderNeverAnswers(t *testing.T) {
	must := rule.New(t, "a deposed leader can't confirm a read, because it may lack the newest writes (§8)").
		Given("n1", "leads term 1, is cut off, and doesn't know that n2 has been elected").
		Given("then", "it gets a read")
	c, old := newClusterWithLeader(t, 3)
	c.drop = isolate("n1")
	c.makeLeader("n2")
	c.propose("n2", "newer")

	round, _ := requireReadIndex(must, old)
	c.heartbeats(5)
	requireUnconfirmed(must, old, round)

	must = must.Given("then", "it's connected again")
	c.drop = nil
	c.heartbeats(1)
	old.requireRole(must, raft.Follower, 2)
	rule.Equal(must, "AckedRound", 0, old.AckedRound())
}

// Which round confirms a linearizable read (D§6.4).

func TestReadIndex_NeedsMajority(t *testing.T) {
	must := rule.New(t, "a read waits until more than half of all nodes have acknowledged its heartbeat round (D§6.4)")

	for size := 2; size <= 7; size++ {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			must := must.In(t)
			c, leader := newClusterWithLeader(t, size)
			c.stop(c.ids[1:]...)
			round, _ := requireReadIndex(must, leader)

			for i, id := range c.ids {
				c.resume(id)
				c.heartbeats(2)
				c.deliverAgain(c.repliesOf(id))

				must := must.Given("since the read", "only %v of %d nodes have run", c.ids[:i+1], size).
					Given("replies", "arrive twice")
				if i+1 > size/2 {
					requireConfirmed(must, leader, round)
				} else {
					requireUnconfirmed(must, leader, round)
				}
			}
		})
	}
}

func TestReadIndex_SingleNode(t *testing.T) {
	must := rule.New(t, "a single node is its own majority, so its reads don't wait for any reply (D§6.4)").
		Given("n1", "leads a cluster of one, gets a read, and then a heartbeat interval passes")
	c, leader := newClusterWithLeader(t, 1)

	round, index := requireReadIndex(must, leader)
	rule.Equal(must, "the read's index", 1, index)

	c.heartbeats(1)
	requireConfirmed(must, leader, round)
}

func TestReadIndex_GetsUnsentRound(t *testing.T) {
	must := rule.New(t, "a read is assigned a higher round number than any heartbeat that has already been sent "+
		"(D§6.4)").
		Given("n1", "gets a read right after a Ready with heartbeats")
	_, leader := newClusterWithLeader(t, 3)
	requireReadIndex(must, leader)

	var sent []*raft.AppendEntries
	for i := 0; i < 2*heartbeatTicks && len(sent) == 0; i++ {
		leader.Tick()
		rd, _ := leader.Ready()
		sent = appendsTo("n2", rd.Appends)
	}
	if len(sent) == 0 {
		must.Fatalf("n1 has sent n2 no AppendEntries in %d ticks; it must send one", 2*heartbeatTicks)
	}

	before := sent[0].Round
	if round, _ := requireReadIndex(must, leader); round <= before {
		must.Fatalf("the read's round is %d; it must be higher than the heartbeats' round, %d", round, before)
	}
}

// Another leader may have been elected since an earlier round was sent.
func TestReadIndex_NeedsLaterRound(t *testing.T) {
	must := rule.New(t, "a read is confirmed only by replies to messages that were sent after it arrived (D§6.4)").
		Given("n1", "sends heartbeats for a first read, and then gets a second one").
		Given("then", "only the replies to those earlier heartbeats arrive")
	c, leader := newClusterWithLeader(t, 3)
	c.drop = func(m raft.Message) bool { return m.To == "n1" }
	requireReadIndex(must, leader)
	c.heartbeats(1)

	c.stop("n2", "n3")
	round, _ := requireReadIndex(must, leader)
	c.deliverAgain(c.repliesOf("n2"))
	c.deliverAgain(c.repliesOf("n3"))
	requireUnconfirmed(must, leader, round)

	must = rule.New(must,
		"if the heartbeats sent for a read are lost, a later round of heartbeats confirms the read (D§6.4)").
		Given("then", "n2 replies to the next heartbeats")
	c.drop = nil
	c.resume("n2")
	c.heartbeats(2)
	requireConfirmed(must, leader, round)
}

func TestReadIndex_DoesNotWaitForHeartbeat(t *testing.T) {
	must := rule.New(t, "unless an earlier read's round is under way, a read makes the leader start a heartbeat round "+
		"immediately, without waiting for a tick (D§6.4)")

	for _, size := range []int{3, 1} {
		must := givenSize(must, size).Given("n1", "leads %d nodes, and gets a read", size).
			Given("then", "all messages arrive, but no tick passes")
		c, leader := newClusterWithLeader(t, size)
		round, _ := requireReadIndex(must, leader)

		c.deliverAll()
		requireConfirmed(must, leader, round)
	}
}

func TestReadIndex_IgnoresRoundsOfEarlierTerm(t *testing.T) {
	must := rule.New(t, "only replies from the leader's current term can confirm a read (D§6.4)").
		Given("term 1", "n1 leads, and n2 acknowledges many rounds").
		Given("later", "n1 leads again, is cut off, and gets a read").
		Given("then", "copies of all of n2's replies arrive")
	c, leader := newClusterWithLeader(t, 3)
	for range 20 { // more rounds than the later term will have
		requireReadIndex(must, leader)
		c.heartbeats(1)
	}

	c.makeLeader("n3")
	c.heartbeats(1)
	c.makeLeader("n1")
	c.heartbeats(3)

	c.drop = isolate("n1")
	round, _ := requireReadIndex(must, leader)
	c.heartbeats(1)
	c.deliverAgain(c.repliesOf("n2"))
	requireUnconfirmed(must, leader, round)
}

// Our design: the rounds of linearizable reads.

func TestReadIndex_TakesNextRound(t *testing.T) {
	must := rule.New(t, "a read is assigned to the next heartbeat round, which the next Ready sends to all followers "+
		"unless an earlier read's round is under way (D§6.4)")
	_, n := newClusterWithLeader(t, 3)
	n.tickWithoutReady(heartbeatTicks)
	before := roundsOf(n.ready().Messages)["n2"]
	must = must.Given("n1", "has sent round %d, and then gets a read", before)

	round, _ := requireReadIndex(must, n)
	rule.Equal(must, "the read's round", before+1, round)

	// These replies can't confirm the read, because another leader may have been elected since their round was sent.
	n.Step(sentBy("n2", "t1 acknowledges round %d", before))
	n.Step(sentBy("n3", "t1 acknowledges round %d", before))
	sent := roundsOf(n.ready().Messages)
	require.True(must, len(sent) > 0, "the next Ready sent nothing; it must send the heartbeats for the read")
	require.True(must, sent["n2"] <= round, "the next Ready sent round %d; only Ready may raise r.round", sent["n2"])
	rule.Equal(must, "the round sent to each follower", map[string]uint64{"n2": round, "n3": round}, sent)
	rule.Equal(must, "before any reply to the read's round, AckedRound", before, n.AckedRound())
}

func TestReadIndex_SharesRound(t *testing.T) {
	must := rule.New(t, "reads that arrive together share one heartbeat round (D§6.4)").
		Given("n1", "has two followers, and gets 100 reads before the next Ready")
	_, n := newClusterWithLeader(t, 3)

	round, _ := requireReadIndex(must, n)
	for range 99 {
		same, _ := requireReadIndex(must, n)
		rule.Equal(must, "a further read's round", round, same)
	}
	requireSent(must, n.handleReady(), toBoth("t1 append prev=1@1 [] commit=1")...)

	next, _ := requireReadIndex(must, n)
	require.True(must, next > round, "a later read got round %d, which was already sent; it must get a new one", next)
}

func TestReadIndex_WaitsForEarlierRound(t *testing.T) {
	must := rule.New(t,
		"reads that arrive while an earlier read's round is under way wait for its replies, "+
			"and share the next round (D§6.4)")
	_, n := newClusterWithLeader(t, 3)
	first, _ := requireReadIndex(must, n)
	n.handleReady()

	second, _ := requireReadIndex(must, n)
	requireSent(must, n.handleReady())
	third, _ := requireReadIndex(must, n)
	requireSent(must, n.handleReady())

	must = must.Given("then", "n2 replies to the first round")
	sent := n.step(sentBy("n2", "t1 acknowledges round %d", first))
	requireSent(must, sent, toBoth("t1 append prev=1@1 [] commit=1")...)
	require.GreaterOrEqual(must, sent[0].Round(), max(second, third), "the heartbeats' round must confirm both reads")
}

// Round numbers start over in each term.
func TestReadIndex_ForgetsRoundOfEarlierTerm(t *testing.T) {
	must := rule.New(t, "a read doesn't wait for a round that the leader sent in an earlier term").
		Given("n1", "sends a round for a read in term 1, is deposed, and leads term 3")
	_, n := newClusterWithLeader(t, 3)
	requireReadIndex(must, n)
	n.handleReady()
	n.step(heartbeat("n2", 2))
	n.lead()
	n.step(sentBy("n2", "t3 appended 2"))

	requireReadIndex(must, n)

	requireSent(must, n.handleReady(), toBoth("t3 append prev=2@3 [] commit=2")...)
}

func TestReadIndex_ReachesFollowersWithFullWindow(t *testing.T) {
	must := rule.New(t, "the leader sends a read's heartbeat round even to a follower that hasn't acknowledged its "+
		"earlier entries (D§6.4)").
		Given("n2", "hasn't acknowledged the command a yet, but n3 has").
		Given("then", "n1 gets the command b, and a read")
	c, n := newClusterWithLeader(t, 3, maxInflight(1))
	c.stop("n2")
	c.propose("n1", "a")
	n.propose("b")

	round, _ := requireReadIndex(must, n)

	sent := roundsOf(n.handleReady())
	rule.Equal(must, "the round sent to each follower", map[string]uint64{"n2": round, "n3": round}, sent)
}

func TestReadIndex_IncludesUnappliedEntries(t *testing.T) {
	must := rule.New(t, "a read waits for committed entries that the leader hasn't applied yet (D§6.4)").
		Given("n1", "has committed 3 entries, and applied 2")
	_, n := newClusterWithLeader(t, 3, maxBatch(1)) // each Ready applies one entry
	n.propose("a")
	n.propose("b")
	n.ready()
	n.Step(sentBy("n2", "t1 appended 3"))
	n.ready()

	_, index := requireReadIndex(must, n)

	rule.Equal(must, "AppliedIndex", 2, n.Status().AppliedIndex)
	rule.Equal(must, "the read's index", 3, index)
}

// requireReadError checks that the node refuses a read.
func requireReadError(must rule.T, n *node, want error) {
	must.Helper()
	name := map[error]string{raft.ErrNotLeader: "ErrNotLeader", raft.ErrNotReady: "ErrNotReady"}[want]

	switch _, _, err := n.ReadIndex(); {
	case err == nil:
		must.Fatalf("ReadIndex accepted the read; it must fail with %s", name)
	case !errors.Is(err, want):
		must.Fatalf("ReadIndex returned the error %q; it must fail with %s", err, name)
	}
}

// requireConfirmed checks that a read that is waiting for the given round may be answered.
func requireConfirmed(must rule.T, n *node, round uint64) {
	must.Helper()
	if acked := n.AckedRound(); acked < round {
		must.Fatalf("AckedRound is %d; it must have reached the read's round, %d", acked, round)
	}
}

// requireUnconfirmed checks that a read with the given round still has to wait.
func requireUnconfirmed(must rule.T, n *node, round uint64) {
	must.Helper()
	if acked := n.AckedRound(); acked >= round {
		must.Fatalf("AckedRound is %d, and the read's round is %d; the read must still wait", acked, round)
	}
}
