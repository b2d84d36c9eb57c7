package raft_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// The leader transfers its leadership (D§3.10).

func TestTransfer_ElectsTransfereeAtOnce(t *testing.T) {
	must := rule.New(t, "a leadership transfer makes its target the leader without waiting for an election timeout "+
		"(D§3.10)")
	c := bootstrapCluster(t, 3)
	c.deliverAll()
	c.propose("n1", "a")

	for i, tt := range []struct{ from, to string }{{"n1", "n2"}, {"n2", "n1"}, {"n1", "n3"}} {
		must := must.Given("transfer", "from %s to %s", tt.from, tt.to)
		require.NoError(must, c.nodes[tt.from].TransferLeadership(tt.to))

		c.deliverAll()
		c.nodes[tt.to].requireRole(must, raft.Leader, raft.Term(3+i))
		c.nodes[tt.from].requireRole(must, raft.Follower, raft.Term(3+i))
	}
	c.propose("n3", "b")
}

func TestTransfer_WaitsUntilTransfereeHasAllEntries(t *testing.T) {
	must := rule.New(t, "once the transferee has all entries, the leader tells it to start an election (D§3.10)").
		Given("n1", "has entries 2 and 3, and n2 has acknowledged 2")
	n := newLeaderOf(t, voters("n1 n2 n3"))
	n.ack(2, "n2")
	n.propose("a")
	requireSent(must, timeoutsIn(n.handleReady()))

	must = must.Given("then", "a transfer to n2 begins, and n3 acknowledges 3")
	require.NoError(must, n.TransferLeadership("n2"))
	requireSent(must, timeoutsIn(n.handleReady()))
	requireSent(must, timeoutsIn(n.ack(3, "n3")))

	must = must.Given("then", "n2 acknowledges 3")
	requireSent(must, n.ack(3, "n2"), "n2: t2 append prev=3@2 [] commit=3", "n2: t2 campaign now")

	must = rule.New(must,
		"the leader sends TimeoutNow only once, and the leadership transfer remains in progress afterwards (D§3.10)")
	requireSent(must, timeoutsIn(n.tick(heartbeatTicks)))
	rule.Equal(must, "the transferee", "n2", n.Status().Transferee)

	require.NoError(must, n.TransferLeadership("n3"))
	requireSent(must.Given("then", "a transfer to n3 begins"), n.handleReady(),
		"n3: t2 append prev=3@2 [] commit=3",
		"n3: t2 campaign now")
}

func TestTransfer_ElectsTransfereeThatJustRestarted(t *testing.T) {
	must := rule.New(t, "a leadership transfer succeeds even if its target hasn't heard from the leader since it "+
		"restarted").
		Given("n2", "has the whole log, restarts, and doesn't know who the leader is")
	c := bootstrapCluster(t, 3)
	c.deliverAll()
	c.nodes["n2"].start()

	require.NoError(must, c.nodes["n1"].TransferLeadership("n2"))
	c.deliverAll()

	c.nodes["n2"].requireRole(must, raft.Leader, 3)
}

func TestTimeoutNow_OnlyFromCurrentLeader(t *testing.T) {
	must := rule.New(t, "TimeoutNow starts an immediate election, but only if it's from the current leader (D§3.10)").
		Given("n1", "follows n2 in term 4")

	for _, m := range []raft.Message{
		timeoutNow("n2", 3),
		timeoutNow("n2", 5),
		timeoutNow("n3", 4),
		timeoutNow("n9", 4),
		timeoutNow(raft.None, 4),
		{From: "n2", To: "n1", Term: 4}, // a message of an unknown kind must not be mistaken for TimeoutNow
	} {
		must := must.Given("from "+m.From, "%v", m)
		n := newNodeWithLeader(t, "n2")
		requireSent(must, n.step(m))
		n.requireRole(must, raft.Follower, max(4, m.Term))
	}

	n := newNodeWithLeader(t, "n2")
	requireSent(must.Given("from n2", "TimeoutNow"), n.step(timeoutNow("n2", 4)),
		"n2: t5 asks for a vote, log=0@0, forced",
		"n3: t5 asks for a vote, log=0@0, forced")
	rule.Equal(must, "the saved state", raft.HardState{Term: 5, VotedFor: "n1"}, n.disk.hard)

	requireIgnored(must, newNodeWithLeader(t, "n1"), timeoutNow("n2", 4))
}

func TestTransfer_EndsAfterElectionTimeout(t *testing.T) {
	must := rule.New(t, "the leader rejects commands during a transfer, but for at most an election timeout (D§3.10)")

	for _, repeat := range []bool{false, true} {
		must := must.Given("the transfer", "is requested again at each tick: %t", repeat)
		n := newLeaderOf(t, voters("n1 n2 n3"))
		n.tickWithAcks(20, 2, "n2 n3") // the time before the transfer doesn't count
		require.NoError(must, n.TransferLeadership("n2"))

		for range electionTicks {
			_, _, err := n.Propose(command("a"))
			require.ErrorIs(must, err, raft.ErrTransferring)
			if repeat {
				require.NoError(must, n.TransferLeadership("n2"))
			}
			n.tickWithAcks(1, 2, "n2 n3")
		}

		n.propose("a")
		n.requireRole(must, raft.Leader, 2)
	}
}

func TestTransfer_EndsWithTerm(t *testing.T) {
	must := rule.New(t, "the leader votes for its transferee, and the transfer doesn't carry over to a later term")
	n := newLeaderOf(t, voters("n1 n2 n3"))
	require.NoError(must, n.TransferLeadership("n2"))

	requireVote(must, n, requestVote("n2", 3, "1 2"), grant)

	n.lead()
	n.propose("a")
}

// Our design: when a transfer is refused, and what it postpones.

func TestTransfer_Errors(t *testing.T) {
	must := rule.New(t, "only the leader transfers its leadership, and only to a voter")
	require.ErrorIs(must, newFollower(t, 1, "").TransferLeadership("n1"), raft.ErrNotLeader)

	n := newLeaderInChange(t, "n1 n2 n3", "n1 n2 n3 n4")
	require.ErrorIs(must, n.TransferLeadership("n4"), raft.ErrNotVoter)
	require.ErrorIs(must, n.TransferLeadership("n9"), raft.ErrNotVoter)
	require.NoError(must, n.TransferLeadership("n1"))
	n.propose("a")
}

func TestTransfer_ToLeaderCancelsPendingOne(t *testing.T) {
	must := rule.New(t,
		"until TimeoutNow is sent, transferring leadership to the leader itself cancels a pending transfer")
	_, n := newClusterWithLeader(t, 3)
	require.NoError(must, n.TransferLeadership("n3"))

	require.NoError(must, n.TransferLeadership("n1"))
	requireSent(must, n.handleReady())
	n.propose("a")
}

func TestTransfer_PausesChange(t *testing.T) {
	must := rule.New(t, "during a transfer, the next step of a membership change is left to the next leader")

	for _, step := range changeSteps {
		n := newLeaderInState(t, step.committed, transferring)
		must := givenChange(must, n, step.committed)
		requireAppended(must, n, 2)

		n.tickWithAcks(electionTicks, 2, "n2 n3")
		requireAppended(must.Given("then", "the transfer times out"), n, 2, step.next...)
	}
}

func TestTransfer_KeepsRemovedLeader(t *testing.T) {
	must := rule.New(t, "a removed leader doesn't step down while its leadership transfer is in progress").
		Given("n1", "has appended the voters n2 n3, and transfers to n3").
		Given("then", "its removal is committed")
	n := newLeaderOf(t, joint("n1 n2 n3", "n2 n3"))
	n.ack(2, "n2 n3")
	require.NoError(must, n.TransferLeadership("n3"))

	requireSent(must, n.ack(3, "n2 n3"), "n3: t2 append prev=3@2 [] commit=3", "n3: t2 campaign now")
	n.requireRole(must, raft.Leader, 2)
}

// timeoutsIn returns only the TimeoutNow messages in sent.
func timeoutsIn(sent []raft.Message) []raft.Message {
	return slices.DeleteFunc(sent, func(m raft.Message) bool { return m.TimeoutNow == nil })
}
