package raft_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

func TestNew_StartsAsFollower(t *testing.T) {
	must := rule.New(t, "a node starts as a follower in the term from its disk, and knows no leader (§5.1)").
		Given("New", "gets the ID n1, and the term 5")
	n := newFollower(t, 5, "")

	rule.Equal(must, "Status().ID", "n1", n.Status().ID)
	n.requireRole(must, raft.Follower, 5)
	n.requireLeader(must, raft.None)
	if sent := n.handleReady(); len(sent) > 0 {
		must.Fatalf("n1 sent %s; a follower only replies", describe(sent))
	}
}

func TestNew_StartsAsFollowerWithStateFromDisk(t *testing.T) {
	must := rule.New(t, "a node starts with its log, but doesn't know what's committed (Figure 2, state)").
		Given("New", "gets the term 5, and the log 1 1 4")
	n := newFollower(t, 5, "1 1 4")
	n.handleReady()

	rule.Equal(must, "Status", raft.Status{ID: "n1", Term: 5, LastIndex: 3, LastTerm: 4}, n.Status())
	requireEntries(must, "Ready.Committed", nil, n.applied)
}

func TestNew_AppliesLogAgainOnceCommitted(t *testing.T) {
	n := newFollower(t, 4, "1 1 4")
	m := appendEntries("n2", 4, 3, 4, "", 2)
	must := rule.New(t, "the state machine isn't on disk, so a node applies its log from the start (Figure 2, state)")
	must = givenAppend(must, n, m)

	n.step(m)
	requireEntries(must, "Ready.Committed", logOf("1 1"), n.applied)
}

func TestEntries_ReturnsLogAfterIndex(t *testing.T) {
	must := rule.New(t, "Entries returns the entries after an index").Given("New", "gets the log 1 1 2")
	n := newFollower(t, 2, "1 1 2")
	for after := range raft.Index(4) {
		requireEntries(must, fmt.Sprintf("Entries(%d)", after), logOf("1 1 2")[after:], n.Entries(after))
	}
	requireEntries(must, "Entries(9)", nil, n.Entries(9))
}

func TestStatus_DescribesNode(t *testing.T) {
	n := newFollower(t, 4, "1 2")
	m := appendEntries("n2", 4, 2, 2, "3", 2)
	must := givenAppend(rule.New(t, "Status has the positions of the last entry, and of the last committed one"), n, m)

	n.step(m)
	rule.Equal(must, "Status", raft.Status{
		ID: "n1", Role: raft.Follower, Term: 4, Leader: "n2",
		LastIndex: 3, LastTerm: 3,
		CommitIndex: 2, CommitTerm: 2, AppliedIndex: 2,
	}, n.Status())
}

func TestStep_HigherTermMakesFollower(t *testing.T) {
	for _, tt := range []struct {
		name   string
		m      raft.Message
		leader string
	}{
		{"append", heartbeat("n3", 6), "n3"},
		{"success", appendReply("n3", 6, true), raft.None},
		{"rejection", appendReply("n3", 6, false), raft.None},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for _, role := range roles {
				must := rule.New(t, "a request or reply of a newer term makes any node a follower in it (§5.1)").
					Given("n1", "%v in term 4", role).
					Given("from n3", "%v", tt.m)
				n := newInRole(t, role, "")

				n.step(tt.m)
				n.requireRole(must, raft.Follower, 6)
				n.requireLeader(must, tt.leader)
			}
		})
	}
}

func TestStep_HigherTermClearsLeader(t *testing.T) {
	must := rule.New(t, "a node knows only the leader of its current term (§5.1)").
		Given("n1", "gets a heartbeat from n2 in term 2")
	n := newFollower(t, 1, "")
	n.step(heartbeat("n2", 2))
	n.requireLeader(must, "n2")

	n.step(appendReply("n3", 3, false))
	n.requireLeader(must.Given("then", "it gets a reply of term 3 from n3"), raft.None)
}

func TestStep_HigherTermKeepsLogAndCommitIndex(t *testing.T) {
	c, leader := newClusterWithLeader(t, 3)
	c.propose("n1", "a")
	c.heartbeats(2)
	must := c.given(rule.New(t, "a leader that steps down keeps its log, and what it knows to be committed (§5.1)")).
		Given("then", "n1 gets a reply of term 6")
	want := leader.Status()
	want.Role = raft.Follower
	want.Term = 6
	want.Leader = raft.None

	leader.step(appendReply("n3", 6, false))
	rule.Equal(must, "Status", want, leader.Status())
	requireNoCommands(must, leader)
}

// requireNoCommands requires that a node refuses a command.
func requireNoCommands(must rule.T, n *node) {
	must.Helper()
	before := n.Status()
	if _, _, err := n.Propose(command("a")); !errors.Is(err, raft.ErrNotLeader) {
		must.Fatalf("Propose returned the error %v; on a %v it must return ErrNotLeader", err, before.Role)
	}

	n.handleReady()
	rule.Equal(must, "after Propose, Status", before, n.Status())
}

func TestPropose_FollowerReturnsErrNotLeader(t *testing.T) {
	for _, role := range roles {
		if role != raft.Leader {
			must := rule.New(t, "only the leader accepts commands (§5.1)").Given("n1", "%v in term 4", role)
			requireNoCommands(must, newInRole(t, role, ""))
		}
	}
}

func TestPropose_EachCommandGetsNextIndex(t *testing.T) {
	n := newInRole(t, raft.Leader, "1 2")
	for _, text := range []string{"a", "b", "c"} {
		must := rule.New(t, "a command goes to the end of the leader's log, with the current term (§5.3)").
			Given("n1", "%v", n).
			Given("command", "%q", text)
		log := n.Entries(0)
		want := raft.Entry{Index: raft.Index(len(log) + 1), Term: 4, Command: command(text)}
		log = append(slices.Clone(log), want)

		got := n.propose(text)
		rule.Equal(must, "the position that Propose returns", want.String(), got.String())
		requireEntries(must, "the log", log, n.Entries(0))

		must = rule.New(must, "a new command is uncommitted until a majority has it (§5.3)")
		n.tick(1)
		rule.Equal(must, "commitIndex", 0, n.Status().CommitIndex)
	}
}

func TestOptions_ZeroMeansDefault(t *testing.T) {
	must := rule.New(t, "a zero in Options stands for the default").
		Given("HeartbeatTicks", "0, so 5").
		Given("MaxBatch", "0, so there is room for commands")
	c, _ := newClusterWithLeader(t, 3, maxBatch(0), func(o *raft.Options) { o.HeartbeatTicks = 0 })
	requireHeartbeats(must, c)

	c.propose("n1", "a")
	c.awaitApplied(must, "a")
}
