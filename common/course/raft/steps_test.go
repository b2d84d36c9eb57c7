//go:build ignore

package raft_test

// These tests join those of stage 5's package raft_test in a build of the project. They run the simulator at each
// step's level, and check what the tasks of steps.txt demand beyond the stage's tests.

import (
	"slices"
	"strings"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/check/sim"
	"raftworkbook/stage5-election/raft"
)

const seedsPerStep = 100

func TestSim_Leader(t *testing.T)   { sim.RunLevel(t, algorithm, sim.Elections, seedsPerStep, *seed) }
func TestSim_Log(t *testing.T)      { sim.RunLevel(t, algorithm, sim.OneLeader, seedsPerStep, *seed) }
func TestSim_Repair(t *testing.T)   { sim.RunLevel(t, algorithm, sim.Repair, seedsPerStep, *seed) }
func TestSim_Restarts(t *testing.T) { sim.RunLevel(t, algorithm, sim.Restarts, seedsPerStep, *seed) }
func TestSim_Quorum(t *testing.T)   { sim.RunLevel(t, algorithm, sim.Quorum, seedsPerStep, *seed) }
func TestSim_Reads(t *testing.T)    { sim.RunLevel(t, algorithm, sim.Reads, seedsPerStep, *seed) }

// Step repair.

func TestReplicate_WaitingMessageKeepsItsEntries(t *testing.T) {
	must := rule.New(t, "a message keeps the entries that it was made with, so it needs its own copy of them").
		Given("n1", "leads term 1, and gets commands and ticks").
		Given("then", "before the next Ready, the leader of term 2 replaces the last command")
	for count := 1; count <= 8; count++ { // whether append overwrites an array depends on its length
		_, leader := newClusterWithLeader(t, 3)
		var last raft.Entry
		for range count {
			last = leader.propose("a")
		}
		for range heartbeatTicks {
			leader.Tick()
		}

		prevTerm := lastEntry(leader.Entries(0)[:last.Index-1]).Term
		for _, a := range appendsTo("n3", leader.step(appendEntries("n2", 2, last.Index-1, prevTerm, "2", 0))) {
			if lastEntry(a.Entries).Term == 2 {
				must.Fatalf("n1 sent the entries %v to n3; it must send only those that it had as the leader", a.Entries)
			}
		}
	}
}

func TestRejection_OfEarlierTermDoesNoHarm(t *testing.T) {
	for _, log := range []string{"", "1 1"} {
		c := newCluster(t, []string{log, log, log})
		c.makeLeader("n1")
		old := c.sent
		c.makeLeader("n2")
		c.makeLeader("n1")
		must := rule.New(t, "a leader survives the rejection of a request that it sent in an earlier term").
			Given("n1", "leads for the second time, and copies of its first messages reach n2 and n3")

		c.deliverAgain(old)
		c.propose("n1", "a")
		c.awaitApplied(must, strings.TrimSpace(commands(logOf(log))+" a"))
	}
}

// Step quorum.

func TestCheckQuorum_SlowRepliesCount(t *testing.T) {
	c, leader := newClusterWithLeader(t, 2, timed)
	must := rule.New(t, "a leader stays as long as replies keep coming, however old they are (D§6.2)").
		Given("ElectionTicks", "%d", electionTicks).
		Given("n1", "leads two nodes; the replies of n2 arrive in order, but only one in two heartbeat intervals")
	c.drop = func(m raft.Message) bool { return m.From == "n2" }
	c.sent = nil

	for i := range 30 {
		c.heartbeats(2)
		leader.requireRole(must, raft.Leader, 1)
		c.deliverAgain(c.repliesOf("n2")[i : i+1])
	}
}

// Step reads.

func TestAckedRound_NeverDecreases(t *testing.T) {
	must := rule.New(t, "a late reply doesn't take back a later round (D§6.4)").
		Given("n1", "leads two nodes, and n2 acknowledges the round of a read").
		Given("then", "a copy of an older reply arrives")
	c, leader := newClusterWithLeader(t, 2)
	old := c.repliesOf("n2")
	round, _ := requireReadIndex(must, leader)
	c.heartbeats(1)

	leader.Step(old[0])
	requireConfirmed(must, leader, round)
}

// Step server.

func TestCommit_DoesNotWaitForTick(t *testing.T) {
	for _, size := range []int{3, 1} {
		must := rule.New(t, "a leader commits as soon as a majority has an entry, without waiting for a tick").
			Given("n1", "gets a command, and all messages arrive, but no tick passes")
		c, _ := newClusterWithLeader(t, size)
		requireCommitted(must, c, c.propose("n1", "a"))
	}
}

func TestCluster_SkipsEntriesThatCannotMatch(t *testing.T) {
	const mostRoundTrips = 20
	log := "1" + strings.Repeat(" 3", 500)
	for _, tt := range []struct{ name, log string }{
		{"lacks the last 500", "1"},
		{"has 500 others, all of term 2", "1" + strings.Repeat(" 2", 500)},
	} {
		must := rule.New(t, "a rejection's hint skips many entries at once, and the retry waits for no tick (§5.3)").
			Given("n1", "a new leader with 501 entries").
			Given("n2", "%s", tt.name).
			Given("then", "messages arrive for %d round trips, but no tick passes", mostRoundTrips)
		c := newCluster(t, []string{log, tt.log})
		c.drop = func(raft.Message) bool { return c.hops > 2*(1+mostRoundTrips) } // the election takes one

		leader := c.makeLeader("n1")
		if c.nodes["n2"].Status().LastTerm != leader.Status().Term {
			for _, m := range c.sent[max(0, len(c.sent)-4):] {
				must = must.Given(m.From+" to "+m.To, "%v", m)
			}
			must.Fatalf("those were the last messages, and n2 still lacks n1's no-op; it must have caught up")
		}
	}
}

func TestAckedRound_RisesWithoutReads(t *testing.T) {
	for _, size := range []int{3, 1} {
		must := rule.New(t, "a leader's first messages are a round, even if no read waits for one").
			Given("n1", "wins an election among %d nodes, and all messages arrive", size)
		if newCluster(t, emptyLogs(size)).makeLeader("n1").AckedRound() == 0 {
			must.Fatalf("AckedRound is 0; it must be at least 1")
		}
	}
}

func TestVoteRequest_RepeatedUntilAnswered(t *testing.T) {
	must := rule.New(t, "a candidate asks again at least every HeartbeatTicks, until it has a reply (§5.1)").
		Given("n1", "candidate in term 4, whose requests get lost")
	n := newInRole(t, raft.Candidate, "")
	for range 3 {
		must = must.Given("then", "%d ticks pass", heartbeatTicks)
		requireRequests(must, n.tick(heartbeatTicks), 4)
	}
}

func TestElectionTimer_RunsOnAfterRepeatedVote(t *testing.T) {
	must := rule.New(t, "only the first vote in a term restarts the election timer").
		Given("ElectionTicks", "%d", electionTicks).
		Given("n1", "votes for n2, which hears no reply and asks again with each tick")
	n := newFollower(t, 4, "", timed)
	for range latest {
		n.step(requestVote("n2", 4, ""))
		n.tick(1)
	}

	if n.Status().Term == 4 {
		must.Fatalf("n1 has started no election in %d ticks; a repeated vote must not restart its timer", latest)
	}
}

func TestEntries_ReturnsCopyOfLog(t *testing.T) {
	must := rule.New(t, "Entries returns a copy, because the server reads it while the core goes on").
		Given("n1", "has the log 1 1, and the caller changes what Entries(0) has returned")
	n := newFollower(t, 2, "1 1")

	slices.Reverse(n.Entries(0))
	requireEntries(must, "the log", logOf("1 1"), n.Entries(0))
}
