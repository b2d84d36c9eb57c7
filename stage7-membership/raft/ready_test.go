package raft_test

import (
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// requireSaved requires that Ready has returned the node's term and its whole log to be saved.
func requireSaved(must rule.T, n *node) {
	must.Helper()
	rule.Equal(must, "the term that "+n.options.ID+" has saved", n.Status().Term, n.disk.hard.Term)
	requireEntries(must, "the log that "+n.options.ID+" has saved", n.Entries(0), n.disk.log)
}

func TestReady_SavesNewerTerm(t *testing.T) {
	for _, role := range roles {
		for _, m := range []raft.Message{heartbeat("n2", 6), appendReply("n2", 6, false)} {
			must := rule.New(t, "a node saves a newer term, and replies only after that (Figure 2, state)").
				Given("n1", "%v in term 4", role).
				Given("from n2", "%v", m)
			want := raft.HardState{Term: 6}
			n := newInRole(t, role, "")
			n.onReady = func(rd raft.Ready) {
				if len(rd.Messages) > 0 {
					rule.Equal(must, "when the reply leaves, the saved HardState", want, n.disk.hard)
				}
			}

			n.step(m)
			rule.Equal(must, "the saved HardState", want, n.disk.hard)
		}
	}
}

func TestReady_FollowerSavesBeforeReplying(t *testing.T) {
	for _, tt := range []struct {
		log  string
		m    raft.Message
		want string
	}{
		{"", appendEntries("n2", 4, 0, 0, "1 1", 1), "1 1"},
		{"1 2", appendEntries("n2", 4, 1, 1, "2 4", 1), "1 2 4"},
		{"1 2", appendEntries("n2", 4, 1, 1, "3", 1), "1 3"},
		{"1 2 2 2", appendEntries("n2", 4, 1, 1, "3", 1), "1 3"},
		{"1 2 2", appendEntries("n2", 4, 0, 0, "1 2 3 3", 1), "1 2 3 3"},
	} {
		n := newFollower(t, 4, tt.log)
		must := rule.New(t, "a follower saves new entries before it replies, also if they replace others (§5.3)")
		must = givenAppend(must, n, tt.m)
		n.onReady = func(rd raft.Ready) {
			if len(rd.Messages) > 0 {
				requireEntries(must, "when the reply leaves, the saved log", logOf(tt.want), n.disk.log)
			}
		}

		requireAppend(must, n, tt.m, accepted)
	}
}

func TestReady_SavesEntriesBeforeLaterConflict(t *testing.T) {
	n := newFollower(t, 2, "")
	must := rule.New(t, "a conflict before the next Ready leaves the entries before it still to be saved")
	for _, m := range []raft.Message{
		appendEntries("n2", 2, 0, 0, "2 2", 0),
		appendEntries("n3", 3, 1, 2, "3", 0),
	} {
		must = givenAppend(must, n, m)
		n.Step(m)
	}

	n.handleReady()
	requireEntries(must, "the saved log", logOf("2 3"), n.disk.log)
}

func TestReady_SavesAllChangesSinceTheLast(t *testing.T) {
	n := newFollower(t, 2, "1 2 2")
	must := rule.New(t, "several calls may come before one Ready, which has all their changes saved")
	for _, m := range []raft.Message{
		appendEntries("n2", 2, 3, 2, "2", 0),
		appendEntries("n3", 3, 1, 1, "3", 0),
		appendEntries("n3", 3, 2, 3, "3", 0),
	} {
		must = givenAppend(must, n, m)
		n.Step(m)
	}

	n.handleReady()
	requireEntries(must, "the log", logOf("1 3 3"), n.Entries(0))
	requireSaved(must, n)
}

func TestReady_LeaderSavesBeforeApplying(t *testing.T) {
	must := rule.New(t, "a leader's own copy counts only if it's saved (Figure 2, state)").
		Given("n1", "leads a cluster of one, and gets the command a")
	c, leader := newClusterWithLeader(t, 1)
	leader.onReady = func(rd raft.Ready) {
		if e := lastEntry(rd.Committed); e.Index > lastEntry(leader.disk.log).Index {
			must.Fatalf("Ready.Committed has %v, but the saved log is %v; Ready.Entries must have it too, or earlier",
				e, leader.disk.log)
		}
	}

	c.propose("n1", "a")
	c.awaitApplied(must, "a")
	requireSaved(must, leader)
}
