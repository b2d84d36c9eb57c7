package raft_test

import (
	"fmt"
	"strings"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// One node bootstraps a new cluster.

func TestBootstrap_LogHasSortedVoters(t *testing.T) {
	must := rule.New(t, "a bootstrap node starts in term 1 with a single entry, which lists the voters sorted by ID")

	for _, row := range []string{"n1 n2 n10", "n2 n10 n1"} {
		hard, log := raft.Bootstrap(group(row))

		rule.Equal(must, "the state", raft.HardState{Term: 1}, hard)
		rule.Equal(must, "the log", configLog(voters("n1 n10 n2")), log)
	}
}

func TestBootstrap_OnlyVoterElectsItself(t *testing.T) {
	must := rule.New(t, "a bootstrap node that is the only voter elects itself and commits its first entry")
	hard, log := raft.Bootstrap(group("n1"))
	n := newNode(t, "n1", 0, disk{hard: hard, log: log}, timed)

	n.tick(electionTicks)
	n.requireRole(must, raft.Leader, 2)
	rule.Equal(must, "what it has applied", "[1@1 2@2]", fmt.Sprint(n.applied))
}

func TestBootstrap_NodeIsNeededUntilEntryIsCopied(t *testing.T) {
	must := rule.New(t, "a new cluster can survive losing its bootstrap node once another node has the first entry")
	const most = 25 // enough messages for the election and the first entries

	restarts := 0
	for messages := range most {
		must := must.Given("n1", "fails after %d messages", messages)
		c := bootstrapCluster(t, 5)
		c.drop = func(raft.Message) bool {
			messages--
			return messages < 0
		}
		c.deliverAll()

		c.stop("n1")
		c.drop = nil
		if len(c.nodes["n2"].disk.log) == 0 {
			c.restart("n1")
			restarts++
		}

		c.waitForLeader()
		c.heartbeats(1)
		c.requireVoters(must, "n1 n2 n3 n4 n5")
	}
	if restarts == most {
		must.Fatalf("n2 never got entry 1 within %d messages, so the cluster never had to continue without n1", most)
	}
}

// A node that loses its disk comes back under a new ID.

// n5 commits an entry in a later term than n2's and then loses its disk. If its replacement could acknowledge entries
// on its behalf, n2 would reach a majority for a different entry at the same index.
func TestLostDisk_SuccessorDoesNotAcknowledge(t *testing.T) {
	must := rule.New(t, "a node with a new disk can't acknowledge entries on behalf of the member that it used to be")
	c := bootstrapCluster(t, 5)
	c.heartbeats(1)
	c.drop = func(m raft.Message) bool { return m.AppendEntries != nil }
	old := c.makeLeader("n2")
	c.drop = within("n1", "n4", "n5")
	rule.Equal(must, "the last entry that n5 has applied", "3@4", lastEntry(c.makeLeader("n5").applied).String())

	c.loseDisk("n5")
	c.drop = within("n2", "n3")
	c.heartbeats(3)
	success := sentBy("n5#new", "t3 appended 3")
	success.To = "n2"
	c.deliverAgain([]raft.Message{success})

	must = c.given(must)
	old.requireRole(must, raft.Leader, 3)
	rule.Equal(must, "n3's last entry", "3@3", lastEntry(c.nodes["n3"].disk.log).String())
	if commit := old.Status().CommitIndex; commit >= 3 {
		must.Fatalf("n2's commitIndex is %d; it must not commit 3@3, where n5 has applied 3@4", commit)
	}
}

func TestLostDisk_SuccessorDoesNotVote(t *testing.T) {
	must := rule.New(t, "a node with a new disk can't vote under its old ID, "+
		"because it may already have voted with its old disk")
	c := bootstrapCluster(t, 3)
	c.loseDisk("n3")

	request := requestVote("n1", 2, "1")
	request.To = "n3"
	if sent := c.nodes["n3#new"].step(request); len(sent) > 0 {
		must.Fatalf("n3#new sent %s; it must ignore a request to n3", describe(sent))
	}

	c.nodes["n1"].step(voteReply("n3#new", 2, grant))
	c.nodes["n1"].requireRole(must, raft.Candidate, 2)
}

// While a replacement node catches up, it replays old configurations that list the leader under its previous ID.
func TestNameReuse_AllDisksReplacedInTurn(t *testing.T) {
	must := rule.New(t, "a cluster keeps its log when all of its disks are replaced, one at a time")
	c := bootstrapCluster(t, 3)
	c.deliverAll()
	c.propose("n1", "a")

	now := "n1 n2 n3"
	for _, id := range []string{"n3", "n2", "n1"} {
		c.loseDisk(id)
		now = strings.Replace(now, id, id+"#new", 1)
		c.changeMembers(c.waitForLeader(), now)
		c.requireVoters(must, now)
	}
	c.requireApplied(must, "a")
}

func TestNameReuse_SnapshotHasLeadersPredecessor(t *testing.T) {
	must := rule.New(t,
		"a node follows a leader that has a new disk, although the node's snapshot lists the leader's old ID").
		Given("n2#new", "has the snapshot 5@2, with the voters n1 n2 n3").
		Given("from n1#new", "the committed entry 6@3")
	n := newNode(t, "n2#new", 3, disk{hard: raft.HardState{Term: 3}, snapshot: snapshotAt(5, 2)})
	m := sentBy("n1#new", "t3 append prev=5@2 [6@3] commit=6")
	m.To = "n2#new"

	n.step(m)
	requireEntries(must, "Ready.Committed", entriesAfter(5, "3"), n.applied)
}

// Only the new n2 can win, and it needs a vote from n5, which has only heard of the old n2.
func TestNameReuse_VoterThatWasAwayElectsSuccessor(t *testing.T) {
	must := rule.New(t,
		"a voter that was down votes for a node with a new disk, even if it only knows that node's old ID (D§4.1)")
	c := bootstrapCluster(t, 5)
	c.deliverAll()
	c.stop("n5")
	c.loseDisk("n2")
	c.changeMembers("n1", "n1 n2#new n3 n4 n5")
	c.stop("n4")
	c.propose("n1", "a")

	c.stop("n1", "n3")
	c.restart("n4", "n5")
	rule.Equal(must, "the next leader", "n2#new", c.waitForLeader())
}

// The removed n3 is still running, and its replacement starts late.
func TestNameReuse_RemovedNodeIsNotPromoted(t *testing.T) {
	must := rule.New(t, "replies from a removed node don't help to promote a learner with the same name")
	c := bootstrapCluster(t, 3)
	c.deliverAll()
	c.changeMembers("n1", "n1 n2")
	c.startEmpty("n3#new")
	c.stop("n3#new")
	c.changeMembers("n1", "n1 n2 n3#new")

	leader := c.nodes["n1"]
	c.deliverAgain([]raft.Message{sentBy("n3", "t2 appended %d", leader.Status().LastIndex)})
	c.heartbeats(1)
	leader.requireConfig(must, learners("n1 n2", "n1 n2 n3#new"))

	c.resume("n3#new")
	c.tick(electionTicks)
	c.requireVoters(must, "n1 n2 n3#new")
}

// loseDisk stops a node permanently and starts a replacement with the same name but an empty disk and a new ID, such as
// n3#new for n3.
func (c *cluster) loseDisk(id string) {
	c.stop(id)
	c.startEmpty(id + "#new")
}
