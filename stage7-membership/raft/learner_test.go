package raft_test

import (
	"fmt"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// New members start as learners (D§4.2.1).

func TestLearner_DoesNotCount(t *testing.T) {
	must := rule.New(t, "learners don't count towards a majority for commits, quorum checks or elections (D§4.2.1)").
		Given("n1", "leads n1 n2 n3, and only the learners n4 and n5 reply")
	n := newLeaderInChange(t, "n1 n2 n3", "n1 n2 n3 n4 n5")
	round, _ := requireReadIndex(must, n)
	n.handleReady()

	n.ack(3, "n4 n5")
	rule.Equal(must, "commitIndex", 2, n.Status().CommitIndex)
	requireUnconfirmed(must, n, round)

	n.tickWithAcks(2*electionTicks, 3, "n4 n5")
	n.requireRole(must, raft.Follower, 2)

	requireSent(must, n.tick(electionTicks),
		"n2: t2 asks whether it would get a vote, log=3@2",
		"n3: t2 asks whether it would get a vote, log=3@2")
	n.step(preVoteReply("n4", 2, grant))
	n.step(preVoteReply("n5", 2, grant))
	n.requireRole(must, raft.PreCandidate, 2)
}

func TestChange_CommitsWhileNewMembersLearn(t *testing.T) {
	must := rule.New(t, "the old majority keeps committing while new members catch up (D§4.2.1, Figure 4.4)")
	c := bootstrapCluster(t, 3)
	c.deliverAll()
	c.startEmpty("n4", "n5", "n6")
	c.drop = within("n1", "n2")

	c.nodes["n1"].beginChange("n1 n2 n3 n4 n5 n6")
	for i := range 20 {
		requireCommitted(must, c, c.propose("n1", fmt.Sprint(i)))
		c.heartbeats(1)
	}
	c.nodes["n1"].requireRole(must, raft.Leader, 2)

	c.drop = nil
	c.tick(2 * electionTicks)
	c.requireVoters(must, "n1 n2 n3 n4 n5 n6")
}

func TestLearner_VotesButNeverCampaigns(t *testing.T) {
	must := rule.New(t, "a new node doesn't campaign until it learns that it's a voter, but it does vote, "+
		"because it may already have been promoted (D§4.1)")

	for _, c := range []raft.Configuration{{}, voters("n2 n3 n4"), learners("n2 n3 n4", "n1 n2 n3 n4")} {
		must := must.Given("n1's configuration", "%v", &c)
		n := newNode(t, "n1", 0, disk{snapshot: raft.Snapshot{Config: c}}, timed)
		n.step(heartbeat("n2", 1))

		requireSent(must.Given("then", "its leader sends TimeoutNow"), n.step(timeoutNow("n2", 1)))
		requireSent(must.Given("then", "Campaign is called"), n.campaign())
		requireIgnored(must, n, requestPreVote("n3", 1, "")) // n1 still has a leader, so it ignores the PreVote

		must = must.Given("then", "its leader falls silent")
		requireSent(must, n.tick(2*latest))
		n.requireRole(must, raft.Follower, 1)
		n.requireLeader(must, raft.None)

		requireVote(must, n, requestPreVote("n3", 1, ""), grant)
		requireVote(must, n, unforced(requestVote("n3", 2, "")), grant)
	}
}

// Only n1 has the joint configuration, so once n3 is gone, n1 needs n4's vote. If n4 had an entry from n3's term, it
// would reject n1. Meanwhile n1 would reject n2, and n4 can't campaign because its own log says that it's a learner.
// The cluster couldn't elect a leader, even with three of its four nodes running.
func TestLearner_CannotBlockElection(t *testing.T) {
	must := rule.New(t, "a leader doesn't send a learner entries that could make it block a later election")
	c := bootstrapCluster(t, 3)
	c.deliverAll()
	c.startEmpty("n4")
	c.drop = func(m raft.Message) bool { return m.From == "n1" && c.nodes["n1"].config().Joint }
	c.nodes["n1"].beginChange("n1 n2 n3 n4")
	c.heartbeats(2)
	c.nodes["n1"].requireConfig(must, joint("n1 n2 n3", "n1 n2 n3 n4"))

	c.drop = func(m raft.Message) bool { return m.AppendEntries != nil && m.To != "n4" }
	c.makeLeader("n3")
	c.stop("n3")

	c.drop = nil
	c.tick(4 * latest)
	c.requireVoters(must, "n1 n2 n3 n4")
}

// Our design: when a learner has caught up (D§4.2.1).

func TestLearner_PromotedAfterFastPass(t *testing.T) {
	must := rule.New(t, "a learner has caught up once it gets the newest entries within an election timeout (D§4.2.1)")

	for slow := range maxPasses {
		must := must.Given("n4", "takes %d passes of an election timeout, and then one of a tick less", slow)
		n := newLeaderInChange(t, "n1 n2 n3", "n1 n2 n3 n4")
		n.ack(3, "n2")

		for range slow {
			catchUp(n, "n4", electionTicks)
			n.requireConfig(must, learners("n1 n2 n3", "n1 n2 n3 n4"))
		}

		catchUp(n, "n4", electionTicks-1)
		n.requireConfig(must, joint("n1 n2 n3", "n1 n2 n3 n4"))
	}
}

func TestLearner_StaysCaughtUpWhileOthersLearn(t *testing.T) {
	must := rule.New(t, "a membership change waits for all of its learners, but each learner only has to catch up "+
		"once").
		Given("passes", "n4 has a fast one, then both have a slow one")
	n := newLeaderInChange(t, "n1 n2 n3", "n1 n2 n3 n4 n5")
	n.ack(3, "n2")

	catchUp(n, "n4", 1)
	catchUp(n, "n4 n5", electionTicks)
	n.requireConfig(must, learners("n1 n2 n3", "n1 n2 n3 n4 n5"))

	catchUp(n, "n5", 1)
	n.requireConfig(must.Given("then", "n5 has a fast one"), joint("n1 n2 n3", "n1 n2 n3 n4 n5"))
}

func TestLearner_AbandonedWhenTooSlow(t *testing.T) {
	must := rule.New(t, "a membership change is abandoned if its learner is still behind after ten catch-up passes "+
		"(D§4.2.1)")
	n := newLeaderInChange(t, "n1 n2 n3", "n1 n2 n3 n4")
	n.ack(3, "n2")

	for range maxPasses {
		catchUp(n, "n4", electionTicks)
	}
	n.requireConfig(must, voters("n1 n2 n3"))
}

func TestLearner_AbandonedWhenSilent(t *testing.T) {
	must := rule.New(t, "a membership change is abandoned if a learner that hasn't caught up yet is silent for ten "+
		"election timeouts, so that another change can begin")

	for _, replying := range []string{"n2 n3", "n2 n3 n5"} {
		must := must.Given("learners", "n4 n5").Given("replying", "%s", replying)
		n := newLeaderInChange(t, "n1 n2 n3", "n1 n2 n3 n4 n5")
		n.ack(3, "n2")

		n.tickWithAcks(maxStalledTicks, 3, replying)
		n.requireConfig(must, learners("n1 n2 n3", "n1 n2 n3 n4 n5"))

		n.tick(1)
		n.requireConfig(must, voters("n1 n2 n3"))

		must = must.Given("then", "the change is requested again, so the learners get a fresh start")
		n.ack(4, "n2")
		n.beginChange("n1 n2 n3 n4 n5")
		n.tickWithAcks(electionTicks, 5, "n2 n3")
		n.requireConfig(must, learners("n1 n2 n3", "n1 n2 n3 n4 n5"))
	}
}

func TestLearner_AbandonedWithoutProgress(t *testing.T) {
	must := rule.New(t, "a single catch-up pass has no time limit, as long as the learner keeps receiving entries "+
		"or snapshot chunks")

	for _, inSnapshot := range []bool{false, true} {
		for step, want := range []raft.Configuration{voters("n1 n2 n3"), learners("n1 n2 n3", "n1 n2 n3 n4")} {
			must := must.Given("n4", "gets %d further in ten election timeouts; in a snapshot: %t", step, inSnapshot)
			n := newLeaderInChange(t, "n1 n2 n3", "n1 n2 n3 n4")
			n.propose("a")
			n.ack(4, "n2 n3")
			if inSnapshot {
				n.step(sentBy("n4", "t2 rejected prev=2, hint 0@0"))
			}

			for i := range 3 {
				if has := 1 + i*step; inSnapshot {
					n.step(n.replyBy("n4", "has %d bytes of snapshot 1", has))
				} else {
					n.ack(raft.Index(has), "n4")
				}
				n.tickWithAcks(maxStalledTicks-1, 4, "n2 n3")
			}
			n.requireConfig(must, want)
		}
	}
}

func TestLearner_AbandonedWhenSnapshotKeepsStartingOver(t *testing.T) {
	must := rule.New(t, "a learner uses up a pass whenever its snapshot starts over, so the change can't last forever")

	for _, cause := range []string{"n4 restarts", "n1 compacts its log"} {
		must := must.Given("n4", "gets one byte of the snapshot, and then %s", cause)
		n := newLeaderInChange(t, "n1 n2 n3", "n1 n2 n3 n4")
		n.ack(3, "n2 n3")
		n.step(sentBy("n4", "t2 rejected prev=2, hint 0@0"))

		for range maxPasses {
			n.requireConfig(must, learners("n1 n2 n3", "n1 n2 n3 n4"))
			snapshot := n.Status().SnapshotIndex
			n.step(n.replyBy("n4", "has 1 bytes of snapshot %d", snapshot))

			if cause == "n4 restarts" {
				n.tickWithAcks(heartbeatTicks, 3, "n2 n3")
				n.step(n.replyBy("n4", "has 0 bytes of snapshot %d", snapshot))
				continue
			}
			for range 2 { // the first compaction keeps the entries that n4 will need
				n.ack(n.propose("a").Index, "n2 n3")
				s := n.SnapshotMetadata()
				s.Data = []byte("state")
				n.takeSnapshot(s, 0)
			}
			n.handleReady()
		}
		n.requireConfig(must, voters("n1 n2 n3"))
	}
}

func TestLearner_PassContinuesAfterSnapshot(t *testing.T) {
	must := rule.New(t, "the time that a learner spends receiving a snapshot counts towards its catch-up pass").
		Given("n4", "takes an election timeout to get the snapshot, and no time for the rest of its pass")
	n := newLeaderInChange(t, "n1 n2 n3", "n1 n2 n3 n4")
	n.ack(3, "n2 n3")
	n.step(sentBy("n4", "t2 rejected prev=2, hint 0@0"))

	n.step(n.replyBy("n4", "has 1 bytes of snapshot 1"))
	n.tickWithAcks(electionTicks, 3, "n2 n3")
	n.step(chunkReply("n4", 2, raft.InstallSnapshotReply{LastIncludedIndex: 1, Done: true}))
	catchUp(n, "n4", 0)
	n.tickWithAcks(heartbeatTicks, 3, "n2 n3")
	n.requireConfig(must, learners("n1 n2 n3", "n1 n2 n3 n4"))

	catchUp(n, "n4", 1)
	n.requireConfig(must.Given("then", "n4 has a fast pass"), joint("n1 n2 n3", "n1 n2 n3 n4"))
}

func TestChange_NotAbandonedWhileLeaderAwaitsCommit(t *testing.T) {
	must := rule.New(t, "the time that it takes to commit a change's first entry doesn't count against the new voters")

	for _, next := range []string{"n1 n2 n3 n4", "n1 n3"} {
		must := must.Given("change", "from n1 n2 n3 to %s", next)
		n := newLeaderInChange(t, "n1 n2 n3", next)
		n.tickWithAcks(2*maxStalledTicks, 2, "n2 n3") // both reply, but lack the change's entry

		n.ack(3, "n2")

		n.requireConfig(must, learners("n1 n2 n3", next))
	}
}

func TestChange_NotAbandonedWhileNewLeaderAwaitsCommit(t *testing.T) {
	must := rule.New(t, "the time that a new leader takes to commit its no-op doesn't count against the learners")
	inherited := learners("n1 n2 n3", "n1 n2 n3 n4")
	n := newLeaderOf(t, inherited)
	n.tickWithAcks(2*maxStalledTicks, 1, "n2 n3") // both reply, but lack the no-op

	n.ack(2, "n2")

	n.requireConfig(must, inherited)
}

// maxPasses is the number of passes that a learner may take to catch up. In each pass, it receives the entries that
// were in the log when the pass began.
const maxPasses = 10

// catchUp has the learners complete a pass in the given number of ticks, while a client adds another entry.
func catchUp(leader *node, learners string, ticks int) {
	last := leader.Status().LastIndex
	leader.tickWithAcks(ticks, 3, "n2 n3") // entry 3 began the change
	leader.propose("a")
	leader.handleReady()
	leader.ack(last, learners)
}
