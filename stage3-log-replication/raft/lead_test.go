package raft_test

import (
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage3-log-replication/raft"
)

// An operator chooses the leader.

func TestLead_EachTermHasOneOwner(t *testing.T) {
	must := rule.New(t, "each term belongs to exactly one node, so no term has two leaders")

	for size := 1; size <= 7; size++ {
		must := must.Given("nodes", "%d", size)
		owner := map[raft.Term]string{}

		for _, id := range nodeIDs(size) {
			n := newNode(t, id, size, disk{})
			for range 30 {
				n.Lead()
				term := n.Status().Term
				if owner[term] != "" {
					must.Fatalf("%s leads term %d, as %s has done; it must take another", id, term, owner[term])
				}
				owner[term] = id
			}
		}

		for term := raft.Term(1); term <= 30; term++ {
			if owner[term] == "" {
				must.Fatalf("no node leads term %d; Lead must skip only the terms of other nodes", term)
			}
		}
	}
}

func TestLead_TakesNextOwnTerm(t *testing.T) {
	must := rule.New(t, "Lead picks the next term that the node owns; in a three-node cluster, n1 owns terms 1, 4, 7 "+
		"and so on")

	for _, tt := range []struct {
		id        string
		has, want raft.Term
	}{
		{"n1", 0, 1}, {"n2", 0, 2}, {"n3", 0, 3}, // the cluster is new
		{"n1", 1, 4}, {"n2", 2, 5}, {"n3", 3, 6}, // the node led its current term before it restarted
		{"n1", 3, 4}, {"n1", 5, 7}, {"n2", 6, 8}, {"n3", 4, 6},
	} {
		must := must.Given(tt.id, "starts in term %d", tt.has)
		n := newNode(t, tt.id, 3, disk{hard: raft.HardState{Term: tt.has}})
		n.requireRole(must, raft.Follower, tt.has)

		n.Lead()
		n.requireRole(must.Given("then", "Lead is called"), raft.Leader, tt.want)
	}
}

func TestLead_OnLeaderStartsNewTerm(t *testing.T) {
	must := rule.New(t, "a leader that's told to lead starts a new term and ignores replies from its previous term").
		Given("n1", "leads term 1, and Lead is called")
	_, n := newClusterWithLeader(t, 3)

	n.lead()

	n.requireRole(must, raft.Leader, 4)
	requireEntries(must, "the log", []raft.Entry{{Index: 1, Term: 1}, {Index: 2, Term: 4}}, n.Entries(0))
	requireSaved(must, n)
	requireIgnored(must, n, sentBy("n2", "t1 appended 1"))
	requireIgnored(must, n, sentBy("n3", "t1 appended 1"))
}

// n3 has led term 3, but no running node knows that. The next terms that n2 owns are 2 and 5.
func TestLead_TermMustExceedDeadLeaders(t *testing.T) {
	must := rule.New(t,
		"after a manual failover, a write is safe only if the new leader has a higher term than every earlier leader")

	for _, tt := range []struct {
		name string
		term raft.Term // the term in which n2 commits a write
		next string    // the node with the most up-to-date log after that
		want string
	}{
		{name: "lower term loses the write", term: 2, next: "n3", want: "1@1 2@3"},
		{name: "higher term keeps it", term: 5, next: "n2", want: "1@1 x"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			must := must.In(t)
			c := newCluster(t, []string{"1", "1", "1"})
			c.nodes["n3"].disk = disk{hard: raft.HardState{Term: 3}, log: logOf("1 3")}
			c.stop("n3")

			c.drop = isolate("n2")
			for c.nodes["n2"].Status().Term < tt.term {
				c.makeLeader("n2")
			}
			rule.Equal(must, "while n2 is isolated, its commitIndex", 0, c.nodes["n2"].Status().CommitIndex)

			c.drop = nil
			c.propose("n2", "x")
			c.awaitApplied(must, "1@1 x")

			c.resume("n3")
			for _, n := range c.running() {
				n.start() // restart, as if after a power failure
			}
			for _, n := range c.running() {
				if n.Status().LastTerm > c.nodes[tt.next].Status().LastTerm {
					c.given(must).Fatalf("%s's log must be the most up-to-date", tt.next)
				}
			}

			c.makeLeader(tt.next)
			for _, n := range c.running() {
				rule.Equal(c.given(must), "the list of commands on "+n.options.ID, tt.want, commands(n.Entries(0)))
			}
		})
	}
}

func TestTick_FollowerDoesNothing(t *testing.T) {
	must := rule.New(t, "a follower never takes over by itself, no matter how much time passes")
	n := newFollower(t, 1, "1")
	n.onReady = func(rd raft.Ready) { must.Fatalf("Ready returned %+v; there must be nothing to do", rd) }

	n.tick(20 * heartbeatTicks)
}
