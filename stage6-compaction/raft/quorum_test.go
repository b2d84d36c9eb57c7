package raft_test

import (
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage6-compaction/raft"
)

// A leader steps down when it has lost its majority (D§6.2).

func TestCheckQuorum_LeaderStaysWithMajority(t *testing.T) {
	must := rule.New(t, "a leader passes the quorum check as long as it hears from a majority, counting itself "+
		"(D§6.2)").
		Given("ElectionTicks", "%d", electionTicks)

	for size := 2; size <= 7; size++ {
		majority := size/2 + 1
		must := must.Given("n1", "leads %d nodes, of which %d run for %d ticks", size, majority, 2*latest)
		c, leader := newClusterWithLeader(t, size, timed)
		c.stop(c.ids[majority:]...)

		c.tick(2 * latest)
		leader.requireRole(must, raft.Leader, 1)
	}
}

func TestCheckQuorum_LeaderStepsDownWithoutMajority(t *testing.T) {
	must := rule.New(t, "a leader steps down after one to two election timeouts without a majority (D§6.2)").
		Given("ElectionTicks", "%d", electionTicks)
	const grace = earliest - heartbeatTicks - 1 // the last replies may already be one heartbeat interval old

	for size := 2; size <= 7; size++ {
		// Vary the moment at which the majority is lost, relative to both heartbeats and quorum checks.
		for ticks := latest; ticks < latest+electionTicks; ticks += heartbeatTicks - 1 {
			majority := size/2 + 1
			must := must.Given("n1", "leads %d nodes, of which %d run for %d ticks", size, majority, ticks).
				Given("then", "n2 stops too")
			c, leader := newClusterWithLeader(t, size, timed)
			c.stop(c.ids[majority:]...)
			c.tick(ticks)
			c.stop("n2")

			c.tick(grace)
			leader.requireRole(must.Given("then", "%d ticks pass", grace), raft.Leader, 1)

			for waited := grace; waited < latest && leader.Status().Role == raft.Leader; waited++ {
				c.tick(1)
			}
			must = must.Given("then", "up to %d ticks pass", latest)
			leader.requireRole(must, raft.Follower, 1)
			leader.requireLeader(must, raft.None)
		}
	}
}

func TestCheckQuorum_SlowRepliesCount(t *testing.T) {
	must := rule.New(t, "a leader passes the quorum check if its followers' replies arrive regularly, even when their "+
		"delay grows beyond the election timeout (D§6.2)")
	c, leader := newClusterWithLeader(t, 2, timed)
	must = must.Given("ElectionTicks", "%d", electionTicks).
		Given("n1", "leads two nodes; n2's replies arrive in order, but only one every two heartbeat intervals")
	c.drop = func(m raft.Message) bool { return m.From == "n2" }
	c.sent = nil

	for i := range 30 { // the last reply is five election timeouts late
		c.heartbeats(2)
		leader.requireRole(must, raft.Leader, 1)
		c.deliverAgain(c.repliesOf("n2")[i : i+1])
	}
}

func TestCheckQuorum_RejectionsCount(t *testing.T) {
	must := rule.New(t, "the quorum check treats a rejection like any other reply, because its sender still follows "+
		"the leader (D§6.2)").
		Given("ElectionTicks", "%d", electionTicks).
		Given("n1", "leads two nodes, and gets a rejection from n2 in each heartbeat interval, but no success")
	c := newCluster(t, []string{"1 1", ""}, timed)
	c.drop = func(m raft.Message) bool {
		wouldMatch := m.AppendEntries != nil && m.AppendEntries.PrevLogIndex == 0
		return wouldMatch || len(c.sent) > 100 // cap the retries, which could otherwise loop without a tick
	}
	leader := c.makeLeader("n1")

	for range 30 { // run for five election timeouts
		c.sent = nil
		c.heartbeats(1)
		if len(c.repliesOf("n2")) == 0 && leader.Status().Role == raft.Leader {
			return // this leader only resends the dropped message, which is also valid
		}
		leader.requireRole(must, raft.Leader, 2)
	}
}

func TestCheckQuorum_IgnoresRepliesOfEarlierTerm(t *testing.T) {
	must := rule.New(t, "the quorum check ignores a reply from an earlier term (D§6.2)").
		Given("ElectionTicks", "%d", electionTicks).
		Given("n1", "leader in term 4, gets only replies of term 3, for up to two ElectionTicks")
	n := newInRole(t, raft.Leader, "", timed)

	reply := appendReply("n2", 3, accepted)
	for i := 0; i < latest && n.Status().Role == raft.Leader; i++ {
		n.step(reply)
		for _, a := range appendsTo("n2", n.tick(1)) {
			reply.AppendEntriesReply.Round = a.Round // so that only its term shows that the reply is old
		}
	}
	n.requireRole(must, raft.Follower, 4)
}

func TestCheckQuorum_StartsAgainInEachTerm(t *testing.T) {
	must := rule.New(t, "a re-elected leader gives its followers a full election timeout to reply (D§6.2)")

	for ticks := range earliest {
		must := must.Given("ElectionTicks", "%d", electionTicks).
			Given("n1", "leads term 4 for %d ticks, follows n2 in term 5, and takes as long to win term 6", ticks).
			Given("then", "%d ticks pass without a reply", earliest-1)
		n := newInRole(t, raft.Leader, "", timed)
		n.tick(ticks)
		n.step(heartbeat("n2", 5))
		n.campaign()
		n.tick(ticks)
		n.step(voteReply("n2", 6, grant))

		n.tick(earliest - 1)
		n.requireRole(must, raft.Leader, 6)
	}
}

// How a leader behaves after stepping down (D§6.2).

// A vote request wouldn't show whether the node has kept its vote. No other candidate of term 4 has an entry from that
// term, so the node's no-op is reason enough to reject them all.
func TestCheckQuorum_LeaderKeepsItsVote(t *testing.T) {
	must := rule.New(t, "a leader that steps down without a change of term keeps its vote (§5.2, D§6.2)").
		Given("voter", "leader in term 4, has voted for itself").
		Given("then", "it gets no replies for up to two ElectionTicks")
	n := newInRole(t, raft.Leader, "", timed)
	for i := 0; i < latest && n.Status().Role == raft.Leader; i++ {
		n.tick(1)
	}
	n.requireRole(must, raft.Follower, 4)

	rule.Equal(must, "the saved HardState", raft.HardState{Term: 4, VotedFor: "n1"}, n.disk.hard)
}

func TestCheckQuorum_FormerLeaderIgnoresReplies(t *testing.T) {
	must := rule.New(t, "a leader that has stepped down ignores late replies, though its term is the same (D§6.2)").
		Given("n1", "leads term 2, gets no replies, and steps down").
		Given("then", "replies arrive from n2, which lacks entries")
	c := newCluster(t, []string{"1 1", ""}, timed)
	c.drop = func(m raft.Message) bool { return m.AppendEntriesReply != nil }
	old := c.makeLeader("n1")
	for i := 0; i < latest && old.Status().Role == raft.Leader; i++ {
		c.tick(1)
	}
	old.requireRole(must, raft.Follower, 2)

	for _, m := range c.repliesOf("n2") {
		if sent := old.step(m); len(appendsTo("n2", sent)) > 0 {
			must.Fatalf("n1 sent %s; only a leader handles an AppendEntriesReply", describe(sent))
		}
	}
}

func TestAckedRound_ZeroAfterSteppingDown(t *testing.T) {
	must := rule.New(t, "an isolated leader steps down even if reads keep arriving, and confirms no reads afterwards "+
		"(D§6.2)").
		Given("n1", "leads two nodes, and n2 acknowledges the round of a read").
		Given("then", "n2 stops, and n1 gets a read with each tick, for up to two ElectionTicks")
	c, leader := newClusterWithLeader(t, 2, timed)
	requireReadIndex(must, leader)
	c.heartbeats(1)

	c.stop("n2")
	for i := 0; i < latest && leader.Status().Role == raft.Leader; i++ {
		requireReadIndex(must, leader)
		c.tick(1)
	}

	stepsDown := rule.New(must, "a leader that can't reach a majority steps down, even if reads keep arriving (D§6.2)")
	leader.requireRole(stepsDown, raft.Follower, 1)
	rule.Equal(must, "AckedRound", 0, leader.AckedRound())
}

// Our design: when a leader checks that it has a majority.

func TestCheckQuorum_StartsWithTerm(t *testing.T) {
	must := rule.New(t, "a leader checks its quorum once every ElectionTicks, counting from the moment it wins").
		Given("ElectionTicks", "%d", electionTicks)
	n := newFollower(t, 0, "", timed)

	for term := raft.Term(1); term <= 2; term++ { // the second term numbers its rounds from 1 again
		must := must.Given("n1", "wins term %d after %d ticks, and gets one reply", term, electionTicks-1)
		n.campaign()
		n.tick(electionTicks - 1)
		n.step(voteReply("n2", term, grant))
		n.step(sentBy("n2", "t%d acknowledges round 1", term))

		n.tick(2*electionTicks - 1)
		n.requireRole(must.Given("then", "%d ticks pass", 2*electionTicks-1), raft.Leader, term)

		n.tick(1)
		n.requireRole(must.Given("then", "%d ticks pass", 2*electionTicks), raft.Follower, term)
	}
}

func TestCheckQuorum_LateRepliesCount(t *testing.T) {
	must := rule.New(t, "the quorum check accepts a late reply to an old heartbeat round, but ignores a duplicate "+
		"reply (D§6.2)").
		Given("ElectionTicks", "%d", electionTicks)
	n := newInRole(t, raft.Leader, "", timed)

	for round := uint64(1); round <= 2; round++ {
		must = must.Given("n1", "gets the reply to round %d, and then ElectionTicks pass", round)
		n.step(sentBy("n2", "t4 acknowledges round %d", round))
		n.tick(electionTicks)
		n.requireRole(must, raft.Leader, 4)
	}

	must = must.Given("then", "the reply to round 2 arrives again with each tick")
	for range electionTicks {
		n.step(sentBy("n2", "t4 acknowledges round 2"))
		n.tick(1)
	}
	n.requireRole(must, raft.Follower, 4)
}

func TestCheckQuorum_RestartsElectionTimer(t *testing.T) {
	must := rule.New(t, "a leader that steps down waits for a whole election timeout before it campaigns (D§6.2)").
		Given("n1", "leader that has received no reply for %d ticks", electionTicks)
	n := newInRole(t, raft.Leader, "", timed)

	n.tick(electionTicks)

	n.requireRole(must, raft.Follower, 4)
	requireTimerAt(must, n, 0)
}
