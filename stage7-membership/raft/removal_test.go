package raft_test

import (
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// Nodes that have been removed (§6, D§4.2.2).

func TestRemovedLeader_LeadsUntilCommit(t *testing.T) {
	must := rule.New(t, "a leader that has appended a final configuration without itself doesn't count itself towards "+
		"a majority, and steps down once that entry is committed (§6)").
		Given("n1", "has appended the voters n2 n3 as entry 3, and then a command")
	n := newLeaderOf(t, joint("n1 n2 n3", "n2 n3"))
	n.ack(2, "n2 n3")
	n.requireConfig(must, voters("n2 n3"))
	n.requireRole(must, raft.Leader, 2)
	n.propose("a")
	n.handleReady()

	must = must.Given("then", "n3 has entry 4")
	requireSent(must, n.ack(4, "n3"))
	n.requireRole(must, raft.Leader, 2)
	rule.Equal(must, "commitIndex", 2, n.Status().CommitIndex)

	must = must.Given("then", "n2 has entry 3")
	n.ack(3, "n2")
	n.requireRole(must, raft.Follower, 2)
	rule.Equal(must, "commitIndex", 3, n.Status().CommitIndex)

	must = rule.New(must, "a node doesn't start elections once it knows that its removal is committed (D§4.2.2)")
	requireSent(must, n.tick(2*latest))
}

func TestRemovedLeader_PicksSuccessor(t *testing.T) {
	must := rule.New(t, "a removed leader tells the member with the longest log to start an election immediately")

	for longer, shorter := range map[string]string{"n2": "n3", "n3": "n2"} {
		must := must.Given("n1", "has appended the voters n2 n3 as entry 3, and then a command").
			Given("then", "%s has entry 4, and %s has entry 3", longer, shorter)
		n := newLeaderOf(t, joint("n1 n2 n3", "n2 n3"))
		n.ack(2, "n2 n3")
		n.propose("a")
		n.ack(4, longer)

		requireSent(must, n.ack(3, shorter), longer+": t2 append prev=4@2 [] commit=3", longer+": t2 campaign now")
	}
}

// The removed node may be the only one whose log is up-to-date enough to win.
func TestRemovedNode_MayLeadUntilCommit(t *testing.T) {
	must := rule.New(t, "a removed node may still be elected, as long as its removal isn't committed (D§4.2.2)").
		Given("n1's log", "members n1 n2, joint, members n2")

	for _, commit := range []raft.Index{0, 2} {
		must := must.Given("commitIndex", "%d", commit)
		n := newMember(t, configLog(voters("n1 n2"), joint("n1 n2", "n2"), voters("n2")))
		n.step(sentBy("n2", "t1 append prev=3@1 [] commit=%d", commit))

		n.tick(electionTicks)
		n.step(preVoteReply("n2", 1, grant))
		n.step(voteReply("n2", 2, grant))
		n.requireRole(must, raft.Leader, 2)
		rule.Equal(must, "commitIndex", commit, n.Status().CommitIndex)

		must = must.Given("then", "n2 has its no-op")
		n.ack(4, "n2")
		rule.Equal(must, "commitIndex", 4, n.Status().CommitIndex)
		n.requireRole(must, raft.Follower, 2)
		requireSent(must, n.tick(2*latest))
	}
}

func TestRemovedNode_OwnVoteDoesNotCount(t *testing.T) {
	must := rule.New(t, "a candidate that isn't in its own configuration doesn't count its own vote (D§4.2.2)").
		Given("n1's log", "members n1 n2 n3, joint, members n2 n3")
	n := newMember(t, configLog(voters("n1 n2 n3"), joint("n1 n2 n3", "n2 n3"), voters("n2 n3")))
	n.tick(electionTicks)

	for _, step := range []struct {
		m    raft.Message
		want raft.Role
	}{
		{preVoteReply("n2", 1, grant), raft.PreCandidate},
		{preVoteReply("n3", 1, grant), raft.Candidate},
		{voteReply("n2", 2, grant), raft.Candidate},
		{voteReply("n3", 2, grant), raft.Leader},
	} {
		must = must.Given("from "+step.m.From, "%v", step.m)
		n.step(step.m)
		rule.Equal(must, "n1's role", step.want, n.Status().Role)
	}
}

func TestRemovedNode_DoesNotDisruptCluster(t *testing.T) {
	must := rule.New(t,
		"a removed node doesn't depose the leader by timing out, even if it doesn't know that it's removed (§6)")

	for _, isolated := range []bool{true, false} {
		c := bootstrapCluster(t, 4)
		c.deliverAll()
		if isolated {
			c.drop = isolate("n4")
		}
		c.changeMembers("n1", "n1 n2 n3")

		c.drop = nil
		c.tick(4 * latest)
		c.requireVoters(must, "n1 n2 n3")
		c.nodes["n1"].requireRole(must, raft.Leader, 2)

		c.changeMembers("n1", "n1 n2 n3 n4")
		c.requireVoters(must, "n1 n2 n3 n4")
	}
}

func TestLeader_IgnoresNonMembers(t *testing.T) {
	must := rule.New(t, "the leader ignores late replies from a node that it has removed").
		Given("configuration", "members n1 n2, which n1 has just appended")
	n := newLeaderOf(t, joint("n1 n2 n3", "n1 n2"))
	n.ack(2, "n2")

	for _, m := range []raft.Message{
		sentBy("n3", "t2 appended 3"),
		sentBy("n3", "t2 rejected prev=1, hint 0@0"),
		chunkReply("n3", 2, raft.InstallSnapshotReply{Done: true}),
		chunkReply("n3", 2, raft.InstallSnapshotReply{}),
		voteReply("n3", 2, grant),
	} {
		requireIgnored(must, n, m)
	}
}
