package raft_test

import (
	"fmt"
	"strings"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// In these tests, groups of nodes are strings such as "n1 n2 n3".

// foundCluster creates a cluster as the program does: n1 has the configuration and is a candidate for term 2, the
// others are empty. No message has been delivered yet.
func foundCluster(t *testing.T, size int) *cluster {
	c := newCluster(t, nil)
	c.startEmpty(nodeIDs(size)...)

	founder := c.nodes["n1"]
	founder.disk.hard, founder.disk.log = raft.Bootstrap(members(nodeIDs(size)...))
	founder.start()
	founder.Campaign()
	return c
}

// startEmpty starts nodes with empty disks. They don't know any members.
func (c *cluster) startEmpty(ids ...string) {
	for _, id := range ids {
		c.ids = append(c.ids, id)
		c.nodes[id] = newNode(c.t, id, 0, disk{}, timed)
	}
}

// restart starts nodes again with what is on their disks.
func (c *cluster) restart(ids ...string) {
	for _, id := range ids {
		c.nodes[id].start()
	}
	c.resume(ids...)
}

// beginChange requires that the leader accepts these voters.
func (c *cluster) beginChange(leader, next string) {
	c.t.Helper()
	if err := c.nodes[leader].ChangeMembers(members(strings.Fields(next)...)); err != nil {
		c.given(rule.New(c.t, "the leader accepts a change if no other is under way (§6)")).
			Fatalf("%s's ChangeMembers(%s) returned the error %q; it must accept the change", leader, next, err)
	}
	c.deliverAll()
}

// changeMembers changes the voters, and gives the cluster time to complete the change.
func (c *cluster) changeMembers(leader, next string) {
	c.t.Helper()
	c.beginChange(leader, next)
	c.heartbeats(6)
}

// config returns the configuration that a node uses.
func (n *node) config() *raft.Configuration {
	config, _ := n.Configuration()
	return &config
}

// requireVoters requires that these are the voters, and that all of them that are running know it and have applied the
// same.
func (c *cluster) requireVoters(must rule.T, want string) {
	must.Helper()
	must = c.given(must)
	var applied []raft.Entry
	for _, id := range strings.Fields(want) {
		if c.down[id] {
			continue
		}

		config, committed := c.nodes[id].Configuration()
		rule.Equal(must, id+"'s configuration", "members "+want, config.String())
		rule.Equal(must, "whether "+id+" knows that it's committed", true, committed)
		if applied == nil {
			applied = c.nodes[id].applied
		}
		requireEntries(must, "what "+id+" has applied", applied, c.nodes[id].applied)
	}
}

// Changes.

func TestChange_ReplacesVoters(t *testing.T) {
	for _, tt := range []struct{ now, next string }{
		{"n1", "n1 n2"},
		{"n1 n2", "n1"},
		{"n1 n2", "n2"}, // n1 is the leader
		{"n1 n2 n3", "n1 n2 n3 n4"},
		{"n1 n2 n3", "n2 n3"},
		{"n1 n2 n3", "n1 n2 n3 n4 n5"},
		{"n1 n2 n3", "n4 n5 n6"},
		{"n1 n2 n3 n4 n5", "n1"},
		{"n1 n2 n3 n4 n5", "n5"},
	} {
		t.Run(tt.now+" to "+tt.next, func(t *testing.T) {
			must := rule.New(t, "a change goes through learners and a joint configuration to the new voters (§6)")
			now, next := strings.Fields(tt.now), strings.Fields(tt.next)
			c := foundCluster(t, len(now))
			for _, id := range next {
				if c.nodes[id] == nil {
					c.startEmpty(id)
				}
			}
			c.deliverAll()
			c.propose("n1", "a")

			c.changeMembers("n1", tt.next)
			c.heartbeats(10)
			c.requireVoters(must, tt.next)

			var got []raft.Configuration
			for _, e := range c.nodes[next[len(next)-1]].applied {
				if e.Config != nil {
					got = append(got, *e.Config)
				}
			}
			rule.Equal(must, "the list of applied configurations", []raft.Configuration{
				voters(now...),
				{Voters: members(now...), Next: members(next...)},
				{Voters: members(now...), Next: members(next...), Joint: true},
				voters(next...),
			}, got)
		})
	}
}

func TestChange_ReplacesFailedMember(t *testing.T) {
	must := rule.New(t, "a majority can replace a node that's down (§6)")
	c := foundCluster(t, 3)
	c.deliverAll()
	c.stop("n3")
	c.startEmpty("n4")

	c.changeMembers("n1", "n1 n2 n3 n4")
	c.requireVoters(must, "n1 n2 n3 n4")
	c.changeMembers("n1", "n1 n2 n4")
	c.requireVoters(must, "n1 n2 n4")
}

func TestChange_ShrinksToOneAndGrowsAgain(t *testing.T) {
	must := rule.New(t, "only the current voters count, and a removed node may come back (§6)")
	c := foundCluster(t, 3)
	c.deliverAll()
	c.changeMembers("n1", "n1")
	c.stop("n2", "n3")
	requireCommitted(must, c, c.propose("n1", "a"))

	c.restart("n2", "n3")
	c.changeMembers("n1", "n1 n2 n3")
	c.requireVoters(must, "n1 n2 n3")
}

// n3 is down. With n1 and n3 as the only voters, nothing could be committed any more.
func TestChange_WaitsForMajorityOfNewVoters(t *testing.T) {
	must := rule.New(t, "a change waits until a majority of the new voters runs, and can be cancelled until then")
	for _, before := range []int{0, 20} { // heartbeats between n3's failure and the change
		for _, cancel := range []bool{true, false} {
			c := foundCluster(t, 3)
			c.stop("n3")
			c.deliverAll()
			c.heartbeats(before)
			c.changeMembers("n1", "n1 n3")
			c.heartbeats(50)
			c.nodes["n1"].requireRole(must, raft.Leader, 2)
			rule.Equal(must, "n1's configuration", "members n1 n2 n3, leaving n2", c.nodes["n1"].config().String())

			if cancel {
				c.changeMembers("n1", "n1 n2 n3")
				c.requireVoters(must, "n1 n2 n3")
			} else {
				c.restart("n3")
				c.heartbeats(50)
				c.requireVoters(must, "n1 n3")
			}
		}
	}
}

func TestChange_CommitsWhileNewMembersLearn(t *testing.T) {
	must := rule.New(t, "learners don't count, so the old majority commits while they catch up (D§4.2.1, Figure 4.4)")
	c := foundCluster(t, 3)
	c.deliverAll()
	c.startEmpty("n4", "n5", "n6")
	c.drop = func(m raft.Message) bool { return m.To >= "n3" }
	c.beginChange("n1", "n1 n2 n3 n4 n5 n6")
	for i := range 20 {
		requireCommitted(must, c, c.propose("n1", fmt.Sprint(i)))
		c.heartbeats(1)
	}
	c.nodes["n1"].requireRole(must, raft.Leader, 2)

	c.drop = nil
	c.heartbeats(8)
	c.requireVoters(must, "n1 n2 n3 n4 n5 n6")
}

func TestChange_NewMemberWithHighTerm(t *testing.T) {
	must := rule.New(t, "a new member's higher term deposes the leader, and the next one continues (§5.1, §6)").
		Given("n4", "joins in term 50")
	c := foundCluster(t, 3)
	c.deliverAll()
	c.startEmpty("n4")
	c.nodes["n4"].disk.hard.Term = 50
	c.restart("n4")

	c.beginChange("n1", "n1 n2 n3 n4")
	leader := c.waitForLeader()
	c.heartbeats(40)
	if c.nodes[leader].config().String() == "members n1 n2 n3" {
		c.changeMembers(leader, "n1 n2 n3 n4")
	}
	c.requireVoters(must, "n1 n2 n3 n4")
	if term := c.nodes["n4"].Status().Term; term <= 50 {
		must.Fatalf("n4 is in term %d; it must follow a leader of a later term", term)
	}
}

// Only n1 has the joint configuration, so it needs the vote of n4 once n3 is gone. If n4 had an entry of n3's term, it
// would reject n1. n1 would reject n2, and n4 is a learner by its own log: three of four nodes couldn't elect a leader.
func TestLearner_CannotBlockElection(t *testing.T) {
	must := rule.New(t, "a learner gets only entries that can't keep the voters from electing a leader")
	c := foundCluster(t, 3)
	c.deliverAll()
	c.startEmpty("n4")
	c.drop = func(m raft.Message) bool { return m.From == "n1" && c.nodes["n1"].config().Joint }
	c.beginChange("n1", "n1 n2 n3 n4")
	c.heartbeats(2)
	rule.Equal(must, "whether n1's configuration is joint", true, c.nodes["n1"].config().Joint)

	c.drop = func(m raft.Message) bool { return m.AppendEntries != nil && m.To != "n4" }
	c.makeLeader("n3")
	c.stop("n3")

	c.drop = nil
	c.heartbeats(50)
	c.requireVoters(must, "n1 n2 n3 n4")
}

func TestJoint_NotCommittedWithoutOldMajority(t *testing.T) {
	must := rule.New(t, "the new voters can't complete a change without a majority of the old ones (§6)").
		Given("network", "n1 n2 | n3 n4").
		Given("change", "to n1 n2")
	c := foundCluster(t, 4)
	c.deliverAll()
	side := map[string]int{"n1": 1, "n2": 1, "n3": 2, "n4": 2}
	c.drop = func(m raft.Message) bool { return side[m.To] != side[m.From] }

	c.changeMembers("n1", "n1 n2")
	c.heartbeats(20)
	rule.Equal(must, "n1's configuration", "members n1 n2 n3 n4, leaving n3 n4", c.nodes["n1"].config().String())
	rule.Equal(must, "n1's commitIndex", 2, c.nodes["n1"].Status().CommitIndex)
}

// Nodes that could disrupt a cluster.

func TestRemovedNode_DoesNotDisruptCluster(t *testing.T) {
	must := rule.New(t, "a removed node doesn't depose the leader, even if it doesn't know that it's removed (§6)")
	for _, isolated := range []bool{true, false} {
		c := foundCluster(t, 4)
		c.deliverAll()
		if isolated {
			c.drop = isolate("n4")
		}
		c.changeMembers("n1", "n1 n2 n3")

		c.drop = nil
		c.heartbeats(50)
		c.requireVoters(must, "n1 n2 n3")
		c.nodes["n1"].requireRole(must, raft.Leader, 2)

		c.changeMembers("n1", "n1 n2 n3 n4")
		c.requireVoters(must, "n1 n2 n3 n4")
	}
}

func TestPreVote_IsolatedNodeDoesNotDeposeLeader(t *testing.T) {
	must := rule.New(t, "a node that can't win keeps its term, so it doesn't depose the leader when it's back (D§9.6)")
	c := foundCluster(t, 3)
	c.deliverAll()
	c.drop = isolate("n3")
	c.heartbeats(50)
	rule.Equal(must, "the isolated node's term", 2, c.nodes["n3"].Status().Term)

	c.propose("n1", "a")
	c.drop = nil
	c.heartbeats(5)
	c.requireApplied(must, "a")
	c.nodes["n1"].requireRole(must, raft.Leader, 2)
}

func TestVote_ForUnknownMember(t *testing.T) {
	must := rule.New(t, "a voter judges a candidate by its log, even if it doesn't know it as a member (D§4.1)").
		Given("voter", "1")
	n := newFollower(t, 4, "1")
	request := func(term raft.Term, log string) raft.Message {
		m := requestVote("n9", term, log)
		m.RequestVote.Force = false
		return m
	}

	requireVote(must.Given("n9", "1"), n, request(5, "1"), grant)
	requireVote(must.Given("n9", "(empty)"), n, request(6, ""), reject)
}

// Leadership transfer (D§3.10).

func TestTransfer_ElectsTransfereeAtOnce(t *testing.T) {
	c := foundCluster(t, 3)
	c.deliverAll()
	c.propose("n1", "a")
	for i, tt := range []struct{ from, to string }{{"n1", "n2"}, {"n2", "n1"}, {"n1", "n3"}} {
		must := rule.New(t, "a transfer makes the transferee the leader without waiting for a timeout (D§3.10)").
			Given("transfer", "from %s to %s", tt.from, tt.to)
		rule.Equal(must, "the error", nil, c.nodes[tt.from].TransferLeadership(tt.to))

		c.deliverAll()
		c.nodes[tt.to].requireRole(must, raft.Leader, raft.Term(3+i))
		c.nodes[tt.from].requireRole(must, raft.Follower, raft.Term(3+i))
	}
	c.propose("n3", "b")
}
