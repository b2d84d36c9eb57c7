package raft

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// In these tests, n3#new has the name of n3, and another disk.

// within returns a drop function that lets only these nodes talk to each other.
func within(ids ...string) func(Message) bool {
	return func(m Message) bool { return !slices.Contains(ids, m.From) || !slices.Contains(ids, m.To) }
}

// loseDisk stops a node for good, and starts its successor.
func (c *cluster) loseDisk(id string) {
	c.kill(id)
	c.startEmpty(id + "#new")
}

// waitForLeader lets time pass until a running node leads. The clocks tick in turn, so no vote is split.
func (c *cluster) waitForLeader() string {
	c.t.Helper()
	for range 200 {
		for _, o := range c.options {
			if c.down[o.ID] {
				continue
			}
			c.nodes[o.ID].Tick()
			c.deliverAll()
			if c.nodes[o.ID].role == Leader {
				return o.ID
			}
		}
	}
	require.FailNow(c.t, "no leader")
	return None
}

// The founder fails after each possible number of messages.
func TestFounding_NeedsFounderUntilSecondNodeHasEntry(t *testing.T) {
	restarts := 0
	for messages := range 25 {
		c := foundCluster(t, 5)
		c.drop = func(Message) bool {
			messages--
			return messages < 0
		}
		c.deliverAll()
		c.kill("n1")
		c.drop = nil
		if len(c.disks["n2"]) == 0 {
			c.start("n1")
			restarts++
		}

		leader := c.waitForLeader()
		c.heartbeat()
		c.requireSameLogs(leader)
	}
	require.Less(t, restarts, 25, "n2 never got entry 1")
}

// n5 commits in a later term than n2's, and loses its disk. If its successor could acknowledge in its place, n2 would
// have a majority for another entry at the same index.
func TestLostDisk_SuccessorDoesNotAcknowledge(t *testing.T) {
	c := foundCluster(t, 5)
	c.heartbeat()
	c.drop = func(m Message) bool { return m.AppendEntries != nil }
	c.forceLeader("n2")
	c.drop = within("n1", "n4", "n5")
	c.forceLeader("n5")
	require.Equal(t, noop(3, 4), lastEntry(c.applied["n5"]))

	c.loseDisk("n5")
	c.drop = within("n2", "n3")
	c.heartbeats(3)
	c.nodes["n2"].Step(Message{From: "n5#new", To: "n2", Term: 3,
		AppendEntriesReply: &AppendEntriesReply{Success: true, Index: 3}})
	c.deliverAll()
	require.Equal(t, Leader, c.nodes["n2"].role)
	require.Equal(t, noop(3, 3), lastEntry(c.disks["n3"]))
	require.Less(t, c.nodes["n2"].commitIndex, Index(3))
}

// n3 may have voted for n2 in this term, and its successor can't know.
func TestLostDisk_SuccessorDoesNotVote(t *testing.T) {
	c := foundCluster(t, 3)
	c.loseDisk("n3")
	c.nodes["n3#new"].Step(requestVote("n1", "n3", 2, 1, 1))
	require.Empty(t, ready(c.nodes["n3#new"]).Messages)
	c.nodes["n1"].Step(voteReply("n3#new", "n1", 2, true))
	require.Equal(t, Candidate, c.nodes["n1"].role)
}

// While a successor catches up, it passes configurations in which the leader's name stands for another disk.
func TestNameReuse_AllDisksReplacedInTurn(t *testing.T) {
	c := foundCluster(t, 3)
	c.deliverAll()
	c.propose("n1", "a")
	voters := "n1 n2 n3"
	for _, id := range []string{"n3", "n2", "n1"} {
		c.loseDisk(id)
		voters = strings.Replace(voters, id, id+"#new", 1)
		c.changeMembers(c.waitForLeader(), voters)
		c.requireVoters(voters)
	}
	require.Contains(t, c.applied["n1#new"], entry(3, 2, "a"))
}

func TestNameReuse_SnapshotHasLeadersPredecessor(t *testing.T) {
	snapshot := Snapshot{LastIncludedIndex: 5, LastIncludedTerm: 2, Config: votersOnly("n1 n2 n3")}
	r := restore(options("n2#new", 0), HardState{Term: 3}, snapshot, nil)
	m := appendTo("n2#new", 3, appendEntries(5, 2, entries(6, 3), 6))
	m.From = "n1#new"
	r.Step(m)
	require.Equal(t, entries(6, 3), ready(r).Committed)
}

// Only the new n2 can win, and it needs the vote of n5, which knows only the old one.
func TestNameReuse_VoterThatWasAwayElectsSuccessor(t *testing.T) {
	c := foundCluster(t, 5)
	c.deliverAll()
	c.kill("n5")
	c.loseDisk("n2")
	c.changeMembers("n1", "n1 n2#new n3 n4 n5")
	c.kill("n4")
	c.propose("n1", "a")

	c.kill("n1")
	c.kill("n3")
	c.start("n4")
	c.start("n5")
	require.Equal(t, "n2#new", c.waitForLeader())
}

// The removed n3 still runs, and its successor starts late.
func TestNameReuse_RemovedNodeIsNotPromoted(t *testing.T) {
	c := foundCluster(t, 3)
	c.deliverAll()
	c.changeMembers("n1", "n1 n2")
	c.kill("n3#new")
	c.changeMembers("n1", "n1 n2 n3#new")
	leader := c.nodes["n1"]
	leader.Step(appendSuccess("n3", 2, leader.log.lastIndex()))
	c.heartbeat()
	require.Equal(t, "members n1 n2, learners n3#new", leader.config.String())

	c.startEmpty("n3#new")
	c.heartbeats(6)
	c.requireVoters("n1 n2 n3#new")
}
