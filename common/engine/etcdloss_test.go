package main

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"
)

func TestLoss_WipedFollowerStops(t *testing.T) {
	n := newNode(t, "n1", "n2", "n3")
	heartbeat := fromN2(raftpb.MsgHeartbeat, 1)
	require.NoError(t, n.checkForLoss(heartbeat), "a new node has acknowledged nothing")

	heartbeat.Commit = new(uint64(20))
	require.ErrorContains(t, n.checkForLoss(heartbeat), "its directory was wiped or is an old copy")
}

func TestLoss_LeaderWithoutCommittedEntriesStops(t *testing.T) {
	n := newNode(t, "n1", "n2", "n3")
	require.NoError(t, n.core.Campaign())
	saveReady(t, n)
	n.step(fromN2(raftpb.MsgVoteResp, 1))
	saveReady(t, n)

	reply := fromN2(raftpb.MsgAppResp, 1)
	reply.Index = new(uint64(1))
	require.NoError(t, n.checkForLoss(reply), "the leader has its own no-op")

	reply.Index = new(uint64(2))
	require.ErrorContains(t, n.checkForLoss(reply), "the leader, n1, lacks entry 2, which n2 has committed")
}

// A leader sends its entries before it saves them, so after a crash it can get a reply for an entry that it lacks.
func TestLoss_LateReplyToRestartedLeaderIsNoLoss(t *testing.T) {
	n := newNode(t, "n1", "n2", "n3")
	require.NoError(t, n.log.SetHardState(&raftpb.HardState{Term: new(uint64(1)), Vote: new(n.number("n1"))}))
	n.core = newCore(t, n.log)

	reply := fromN2(raftpb.MsgAppResp, 1)
	reply.Index = new(uint64(1))

	require.NoError(t, n.checkForLoss(reply))
}

func TestLoss_FollowerKeepsEntriesThatItsLeaderLacks(t *testing.T) {
	n := newNode(t, "n1", "n2", "n3")
	firstEntry := func(leaderTerm, entryTerm uint64) *raftpb.Message {
		m := fromN2(raftpb.MsgApp, leaderTerm)
		m.Entries = []*raftpb.Entry{{Index: new(uint64(1)), Term: &entryTerm}}
		m.Commit = new(uint64(1))
		return m
	}
	n.step(firstEntry(2, 2))
	saveReady(t, n)

	require.NoError(t, n.checkForLoss(firstEntry(1, 1)), "a deposed leader may lack the entry")
	require.NoError(t, n.checkForLoss(firstEntry(3, 2)), "a later leader may send the entry again")
	require.ErrorContains(t, n.checkForLoss(firstEntry(3, 3)), "the leader, n2, lacks entry 1, which n1 has committed")
	require.FileExists(t, filepath.Join(n.data, "wal/raft.log.violation-1-2"))
}

func fromN2(kind raftpb.MessageType, term uint64) *raftpb.Message {
	return &raftpb.Message{Type: &kind, From: new(uint64(2)), Term: &term}
}

// saveReady saves the core's output, and drops its messages.
func saveReady(t *testing.T, n *etcdRaft) {
	for n.core.HasReady() {
		rd := n.core.Ready()
		require.NoError(t, n.save(rd))
		n.core.Advance(rd)
	}
}
