//go:build ignore

package raft_test

// These tests join those of stage 5's package raft_test in a build of the project. They run the simulator at each
// step's level, and check what the tasks of steps.txt demand beyond the stage's tests.

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/check/sim"
	"raftworkbook/stage5-election/raft"
)

// seeds returns how many seeds a step's simulation runs. RAFT_SEEDS in the environment asks for more.
func seeds() int {
	asked, _ := strconv.Atoi(os.Getenv("RAFT_SEEDS"))
	return max(100, asked)
}

func TestSim_Leader(t *testing.T)   { sim.RunLevel(t, algorithm, sim.Elections, seeds(), *seed) }
func TestSim_Log(t *testing.T)      { sim.RunLevel(t, algorithm, sim.OneLeader, seeds(), *seed) }
func TestSim_Repair(t *testing.T)   { sim.RunLevel(t, algorithm, sim.Repair, seeds(), *seed) }
func TestSim_Restarts(t *testing.T) { sim.RunLevel(t, algorithm, sim.Restarts, seeds(), *seed) }
func TestSim_Quorum(t *testing.T)   { sim.RunLevel(t, algorithm, sim.Quorum, seeds(), *seed) }
func TestSim_Reads(t *testing.T)    { sim.RunLevel(t, algorithm, sim.Reads, seeds(), *seed) }

// Step leader.

func TestNew_DoesNotChangeNodes(t *testing.T) {
	must := rule.New(t, "other nodes may share Options.Nodes, so a node changes only a copy of it").
		Given("New", "gets the ID n1, and the nodes n1 n2 n3")
	rule.Equal(must, "after New, Options.Nodes", nodeIDs(3), newFollower(t, 0, "").options.Nodes)
}

func TestVote_RivalChangesNothing(t *testing.T) {
	lost := newInRole(t, raft.Candidate, "")
	lost.step(heartbeat("n2", 4))
	for _, n := range []*node{newInRole(t, raft.Candidate, ""), newInRole(t, raft.Leader, ""), lost} {
		before := n.Status()
		must := rule.New(t, "a rival of the same term changes neither a node's role nor its leader (§5.2)").
			Given("n1", "has voted for itself in term 4, and is now a %v in that term", before.Role)

		for _, m := range []raft.Message{requestVote("n3", 4, ""), voteReply("n3", 4, reject)} {
			must = must.Given("from n3", "%v", m)
			n.step(m)
			n.requireRole(must, before.Role, 4)
			n.requireLeader(must, before.Leader)
		}
	}
}

func TestElectionTimeout_VariesAfterSplitVote(t *testing.T) {
	must := rule.New(t, "a candidate draws a new timeout for each election, or a split vote repeats itself (§5.2)").
		Given("n1", "is a candidate, and gets no message until it starts the next election; ten times").
		Given("ElectionTicks", "%d", electionTicks)
	n := newInRole(t, raft.Candidate, "", timed, randomized(1))

	var timeouts []int
	for range 10 {
		waited, _ := awaitElection(must, n)
		timeouts = append(timeouts, waited)
	}
	if slices.Max(timeouts)-slices.Min(timeouts) < electionTicks/5 {
		must.Fatalf("n1 waited %v ticks; it must pick each timeout with Options.Random(ElectionTicks)", timeouts)
	}
}

// Step log.

func TestStatus_AppliedIndexWaitsForReady(t *testing.T) {
	n := newFollower(t, 4, "1 4")
	m := appendEntries("n2", 4, 2, 4, "", 2)
	must := givenAppend(rule.New(t, "an entry counts as applied only once Ready has returned it"), n, m)

	n.Step(m)
	rule.Equal(must, "before the next Ready, AppliedIndex", 0, n.Status().AppliedIndex)
}

func TestCommit_HighestIndexThatMajorityHas(t *testing.T) {
	must := rule.New(t, "a leader commits all that a majority has, even if their logs differ in length (§5.3)").
		Given("n2", "acknowledges ten commands, and stops").
		Given("then", "n1 gets one more, n3 acknowledges all eleven, and a tick passes")
	c, _ := newClusterWithLeader(t, 5)
	c.stop("n3", "n4", "n5")
	catchUp := func(id string, e raft.Entry) {
		for i := 0; i < 200*heartbeatTicks && c.nodes[id].Status().LastIndex < e.Index; i++ {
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

func TestReplicate_StartsAtEndOfLogInEachTerm(t *testing.T) {
	must := rule.New(t, "nextIndex starts again after each election (Figure 2, state on leaders)").
		Given("n1", "leads term 1").
		Given("then", "n2 leads, and all nodes get its commands a b c").
		Given("then", "n1 leads again")
	c, _ := newClusterWithLeader(t, 3)
	c.makeLeader("n2")
	a := c.propose("n2", "a")
	c.propose("n2", "b")
	c.propose("n2", "c")
	c.awaitApplied(must, "a b c")

	c.sent = nil
	c.makeLeader("n1")
	c.heartbeats(2)
	for _, sent := range appendsTo("n3", c.sent) {
		if len(sent.Entries) > 0 && sent.PrevLogIndex < a.Index {
			must.Fatalf("n1 sent n3 the entries %v; nextIndex must start at the end of the log", sent.Entries)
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

// Step restarts.

func TestReady_SavesOnlyChanges(t *testing.T) {
	n := newFollower(t, 4, "1 4")
	m := appendEntries("n2", 4, 2, 4, "", 0)
	must := rule.New(t, "if nothing has changed, there's nothing to save, because each save waits for the disk").
		Given("n1", "has just started with its saved term and log")
	must = givenAppend(must, n, m)
	n.onReady = func(rd raft.Ready) {
		if rd.HardState != nil {
			must.Fatalf("Ready.HardState is %+v, which is on the disk already; it must be nil", *rd.HardState)
		}
		requireEntries(must, "Ready.Entries", nil, rd.Entries)
	}

	n.step(m)
}

func TestCluster_RepairsLogOverSlowLink(t *testing.T) {
	const (
		delay    = 2   // heartbeats
		patience = 300 // likewise
		log      = "2 4 6 8 10 12 14 16"
	)
	must := rule.New(t, "nextIndex keeps moving back, even if rejections of earlier messages still arrive (§5.3)").
		Given("n1", "a new leader with the log %s", log).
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
	c.given(must).Fatalf("n2 hasn't got n1's log after %d heartbeats; it must have caught up", patience)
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

func TestCheckQuorum_RejectionsCount(t *testing.T) {
	must := rule.New(t, "a follower that rejects entries has replied too (D§6.2)").
		Given("ElectionTicks", "%d", electionTicks).
		Given("n1", "leads two nodes, and gets a rejection from n2 in each heartbeat interval, but no success")
	c := newCluster(t, []string{"1 1", ""}, timed)
	c.drop = func(m raft.Message) bool {
		wouldMatch := m.AppendEntries != nil && m.AppendEntries.PrevLogIndex == 0
		return wouldMatch || len(c.sent) > 100 // retries may go on without a tick
	}
	leader := c.makeLeader("n1")

	for range 30 {
		c.sent = nil
		c.heartbeats(1)
		if len(c.repliesOf("n2")) == 0 && leader.Status().Role == raft.Leader {
			return // it only repeats the message that gets lost, which is fine too
		}
		leader.requireRole(must, raft.Leader, 2)
	}
}

func TestCheckQuorum_IgnoresRepliesOfEarlierTerm(t *testing.T) {
	must := rule.New(t, "a reply of an earlier term doesn't show that its sender follows this leader (D§6.2)").
		Given("ElectionTicks", "%d", electionTicks).
		Given("n1", "leader in term 4, gets only replies of term 3, for up to two ElectionTicks")
	n := newInRole(t, raft.Leader, "", timed)

	for i := 0; i < latest && n.Status().Role == raft.Leader; i++ {
		n.step(appendReply("n2", 3, true))
		n.tick(1)
	}
	n.requireRole(must, raft.Follower, 4)
}

func TestCheckQuorum_StartsAgainInEachTerm(t *testing.T) {
	for ticks := range earliest {
		must := rule.New(t, "a new leader gives its followers ElectionTicks to reply (D§6.2)").
			Given("ElectionTicks", "%d", electionTicks).
			Given("n1", "leads term 4 for %d ticks, follows n2 in term 5, and wins term 6", ticks).
			Given("then", "%d ticks pass without a reply", earliest-1)
		n := newInRole(t, raft.Leader, "", timed)
		n.tick(ticks)
		n.step(heartbeat("n2", 5))
		n.campaign()
		n.step(voteReply("n2", 6, grant))

		n.tick(earliest - 1)
		n.requireRole(must, raft.Leader, 6)
	}
}

func TestCheckQuorum_FormerLeaderIgnoresReplies(t *testing.T) {
	must := rule.New(t, "a leader that has stepped down is a follower, even though its term is the same (D§6.2)").
		Given("n1", "leads term 2, gets no replies, and steps down").
		Given("then", "the replies of n2 arrive, which lacks entries")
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

func TestAckedRound_RejectionsCount(t *testing.T) {
	must := rule.New(t, "a rejection acknowledges its round too, because it has the leader's term (D§6.4)").
		Given("n1", "leads three nodes, and gets a read").
		Given("then", "n2 is down, and only the rejections of n3 arrive, which lacks entries")
	c := newCluster(t, []string{"1 1", "1 1", ""})
	c.stop("n3")
	leader := c.makeLeader("n1")
	c.heartbeats(3)

	c.stop("n2")
	c.resume("n3")
	isSuccess := func(m raft.Message) bool { return m.AppendEntriesReply != nil && m.AppendEntriesReply.Success }
	c.drop = isSuccess
	round, _ := requireReadIndex(must, leader)
	c.heartbeats(1)
	if rejections := slices.DeleteFunc(c.repliesOf("n3"), isSuccess); len(rejections) > 0 {
		requireConfirmed(must, leader, round)
	}
}

func TestAckedRound_ZeroAfterSteppingDown(t *testing.T) {
	must := rule.New(t, "only a leader has an acknowledged round (D§6.4)").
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
	stepsDown := rule.New(must, "a leader without a majority steps down, even if it gets reads (D§6.2)")
	leader.requireRole(stepsDown, raft.Follower, 1)
	rule.Equal(must, "AckedRound", 0, leader.AckedRound())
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
