package raft_test

import (
	"strings"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// Joint consensus needs two majorities (§6).

func TestJoint_LeaderNeedsBothMajorities(t *testing.T) {
	must := rule.New(t, "in joint consensus, a leader needs majorities of both the old and the new voters to commit, "+
		"read or keep leading (§6)").
		Given("configuration", "old n1 n2 n3, new n4 n5 n6")

	for replying, both := range map[string]bool{"n2 n3": false, "n4 n5 n6": false, "n2 n4 n5": true} {
		must := must.Given("replying", "%s", replying)
		n := newLeaderOf(t, joint("n1 n2 n3", "n4 n5 n6"))

		n.ack(2, replying)
		rule.Equal(must, "whether entry 2 is committed", both, n.Status().CommitIndex == 2)
		rule.Equal(must, "whether a round is acknowledged", both, n.AckedRound() > 0)

		n.tickWithAcks(2*electionTicks, 2, replying)
		rule.Equal(must, "whether n1 still leads", both, n.Status().Role == raft.Leader)
	}
}

func TestJoint_CandidateNeedsBothMajorities(t *testing.T) {
	must := rule.New(t, "in joint consensus, a candidate needs majorities of both the old and the new voters (§6)").
		Given("configuration", "old n1 n2 n3, new n1 n4")

	for granting, both := range map[string]bool{"n2 n3": false, "n4": false, "n2 n4": true} {
		must := must.Given("granting", "%s", granting)
		preCandidate := newMember(t, configLog(joint("n1 n2 n3", "n1 n4")))
		preCandidate.tick(electionTicks)
		candidate := newMember(t, configLog(joint("n1 n2 n3", "n1 n4")))
		candidate.campaign()

		for _, id := range strings.Fields(granting) {
			preCandidate.step(preVoteReply(id, 1, grant))
			candidate.step(voteReply(id, 2, grant))
		}
		rule.Equal(must, "whether the pre-vote is won", both, preCandidate.Status().Role == raft.Candidate)
		rule.Equal(must, "whether the election is won", both, candidate.Status().Role == raft.Leader)
	}
}

func TestJoint_AnyVoterMayLead(t *testing.T) {
	must := rule.New(t, "in joint consensus, either an old or a new voter may become the leader (§6)")

	for _, c := range []raft.Configuration{joint("n1", "n2"), joint("n2", "n1")} {
		n := newMember(t, configLog(raft.Configuration{Voters: c.Voters}, c))

		n.tick(electionTicks)
		n.step(preVoteReply("n2", 1, grant))
		n.step(voteReply("n2", 2, grant))
		n.requireRole(must.Given("configuration", "%v", &c), raft.Leader, 2)
	}
}

func TestJoint_NotCommittedWithoutOldMajority(t *testing.T) {
	must := rule.New(t, "the new voters can't complete a membership change without a majority of the old voters (§6)").
		Given("network", "n1 n2 | n3 n4").
		Given("change", "to n1 n2")
	c := bootstrapCluster(t, 4)
	c.deliverAll()
	side := map[string]int{"n1": 1, "n2": 1, "n3": 2, "n4": 2}
	c.drop = func(m raft.Message) bool { return side[m.To] != side[m.From] }

	c.changeMembers("n1", "n1 n2")
	c.tick(2 * latest)

	c.nodes["n1"].requireConfig(must, learners("n1 n2 n3 n4", "n1 n2"))
	rule.Equal(must, "n1's commitIndex", 2, c.nodes["n1"].Status().CommitIndex)
}

func TestJoint_EndCommitsWaitingEntries(t *testing.T) {
	must := rule.New(t, "when joint consensus ends, a majority of the new voters is enough to commit the pending "+
		"entries (§6)").
		Given("configuration", "old n1 n2 n3 n4, new n1 n2, in entry 4").
		Given("n2", "has entry 5")
	n := newLeaderInChange(t, "n1 n2 n3 n4", "n1 n2")
	n.ack(3, "n2 n3")
	n.propose("a")
	n.ack(5, "n2")
	rule.Equal(must, "commitIndex", 3, n.Status().CommitIndex)

	must = must.Given("then", "n3 has entry 4")
	n.ack(4, "n3")
	n.requireConfig(must, voters("n1 n2"))
	rule.Equal(must, "commitIndex", 5, n.Status().CommitIndex)
}

// Our design: when joint consensus begins.

// n3 is down, so if n1 and n3 became the only voters, nothing could be committed any more.
func TestChange_WaitsForMajorityOfNewVoters(t *testing.T) {
	must := rule.New(t, "before it enters joint consensus, a membership change waits for a majority of the new "+
		"voters, and can be canceled during that wait")

	for _, before := range []int{0, 2 * latest} { // ticks between n3's failure and the change
		for _, cancel := range []bool{true, false} {
			c := bootstrapCluster(t, 3)
			c.stop("n3")
			c.deliverAll()
			c.tick(before)

			c.changeMembers("n1", "n1 n3")
			c.tick(maxStalledTicks - 2*electionTicks)
			c.nodes["n1"].requireRole(must, raft.Leader, 2)
			c.nodes["n1"].requireConfig(must, learners("n1 n2 n3", "n1 n3"))

			if cancel {
				c.changeMembers("n1", "n1 n2 n3")
				c.requireVoters(must, "n1 n2 n3")
			} else {
				c.restart("n3")
				c.tick(maxStalledTicks)
				c.requireVoters(must, "n1 n3")
			}
		}
	}
}

func TestJoint_BeginsWhenNewMajorityIsReady(t *testing.T) {
	must := rule.New(t, "if a change only removes nodes and its first entry is committed, joint consensus begins "+
		"once a majority of the new voters has that entry and is still replying")
	const now, next = "n1 n2 n3 n4 n5", "n1 n4 n5"

	for _, tt := range []struct {
		have, reply string // which of n4 and n5 have the entry, and which are still replying
		want        raft.Configuration
	}{
		{"n4 n5", "n4 n5", joint(now, next)},
		{"n4", "n4", joint(now, next)},
		{"", "", learners(now, next)},
		{"n4", "", learners(now, next)},
		{"", "n4", learners(now, next)},
		{"n4", "n5", learners(now, next)},
	} {
		must := must.Given("change", "from %s to %s", now, next).
			Given("have its entry", "n1 n2 n3 %s", tt.have).
			Given("still reply", "n1 n2 n3 %s", tt.reply)
		n := newLeaderInChange(t, now, next)
		n.propose("no node needs this")
		n.ack(3, tt.have)
		n.tickWithAcks(electionTicks-1, 2, now)
		n.tick(1) // the leader checks its quorum, and from now on only new replies count

		n.ack(2, tt.reply)
		n.ack(3, "n2 n3")
		n.requireConfig(must, tt.want)
	}
}

func TestJoint_AbandonedWithoutNewMajority(t *testing.T) {
	must := rule.New(t, "once any learners have caught up, a leader abandons a membership change if it waits ten "+
		"election timeouts for the majority of new voters that it needs to enter joint consensus").
		Given("change", "from n1 n2 n3 to n1 n3, while n3 is silent")

	for lastMoment, want := range map[string]raft.Configuration{
		"n2": voters("n1 n2 n3"),
		"n3": joint("n1 n2 n3", "n1 n3"),
	} {
		n := newLeaderOf(t, voters("n1 n2 n3"))
		n.tickWithAcks(electionTicks, 2, "n2") // the time before the change doesn't count
		n.beginChange("n1 n3")
		n.handleReady()
		n.ack(3, "n2") // the wait begins once the change's first entry is committed

		n.tickWithAcks(maxStalledTicks, 3, "n2")
		n.requireConfig(must, learners("n1 n2 n3", "n1 n3"))

		n.Tick()
		n.ack(3, lastMoment)
		n.requireConfig(must.Given("then", "%s replies in the next tick", lastMoment), want)
	}
}

func TestJoint_WaitBeginsOnceLearnersHaveCaughtUp(t *testing.T) {
	must := rule.New(t, "before joint consensus, a change waits up to ten election timeouts for a majority of the new "+
		"voters, counted from when the learners have caught up").
		Given("change", "from n1 n2 n3 n4 to n4 n5, while n4 is silent").
		Given("n5", "has a slow pass, and then a fast one")
	n := newLeaderInChange(t, "n1 n2 n3 n4", "n4 n5")
	n.ack(3, "n2 n3")
	catchUp(n, "n5", electionTicks)
	catchUp(n, "n5", 1)

	n.tickWithAcks(maxStalledTicks, 3, "n2 n3 n5")
	n.requireConfig(must, learners("n1 n2 n3 n4", "n4 n5"))

	n.tick(1)
	n.requireConfig(must.Given("then", "the ten election timeouts are over"), voters("n1 n2 n3 n4"))
}

func TestJoint_NotAbandonedWhileReplyIsOnItsWay(t *testing.T) {
	must := rule.New(t, "a change isn't abandoned just because a healthy voter hasn't replied since the last quorum "+
		"check").
		Given("change", "from n1 n2 n3 to n2 n3").
		Given("n3", "is silent for ten election timeouts, and returns just after a quorum check")
	n := newLeaderInChange(t, "n1 n2 n3", "n2 n3")
	n.ack(3, "n2")
	n.tickWithAcks(maxStalledTicks-1, 3, "n2")
	n.tick(1) // the leader checks its quorum, so n2's earlier replies no longer count

	n.ack(3, "n3")
	n.tick(1)
	n.requireConfig(must, learners("n1 n2 n3", "n2 n3"))

	n.ack(3, "n2")
	n.requireConfig(must.Given("then", "n2's reply arrives"), joint("n1 n2 n3", "n2 n3"))
}
