package main

import (
	"errors"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3"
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

func TestLoss_SecondLeaderOfATermIsAViolation(t *testing.T) {
	n := newNode(t, "n1", "n2", "n3")
	n.step(fromN2(raftpb.MsgHeartbeat, 1))

	fromN3 := &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(3)), To: new(uint64(1))}
	fromN3.Term = new(uint64(2))
	require.NoError(t, n.checkForLoss(fromN3))
	fromN3.Term = new(uint64(1))
	require.ErrorContains(t, n.checkForLoss(fromN3), "n2 and n3 have both led term 1")

	fromN3.Type = raftpb.MsgTransferLeader.Enum() // the core would panic when it passed this on to n2
	require.ErrorContains(t, n.checkForLoss(fromN3), "n2 and n1 have both led term 1")
}

func TestLoss_NeverMakesTheCorePanic(t *testing.T) {
	stops := 0
	template := newSimulatedNode(t)
	for seed := range uint64(300) {
		require.NotPanics(t, func() { stops += len(simulate(t, template, seed, true)) }, "seed %d", seed)
	}
	require.Positive(t, stops)
}

func TestLoss_IsNeverReportedAfterMereCrashes(t *testing.T) {
	template := newSimulatedNode(t)
	for seed := range uint64(300) {
		require.Empty(t, simulate(t, template, seed, false), "seed %d", seed)
	}
}

// newSimulatedNode returns the configuration and the file that all simulated nodes share. They only make copies of it.
func newSimulatedNode(t *testing.T) *etcdRaft {
	n := unopened(t, t.TempDir(), "n1,n2,n3")
	require.NoError(t, n.openLog(&watchedSystem{}))
	t.Cleanup(func() { n.disk.Close() })
	return n
}

// A simulatedDisk holds what a simulated node has saved.
type simulatedDisk struct {
	hard    *raftpb.HardState
	entries []*raftpb.Entry
}

// simulate runs three cores through random events, and returns the reasons for which nodes stopped. If losesData is
// set, nodes also restart from empty disks and old copies.
func simulate(t *testing.T, template *etcdRaft, seed uint64, losesData bool) (stops []error) {
	random := rand.New(rand.NewPCG(seed, 0))
	var nodes [3]*etcdRaft
	var disks, backups [3]simulatedDisk
	var inFlight []*raftpb.Message

	restart := func(i int) {
		n := &etcdRaft{config: template.config, disk: template.disk, log: template.log}
		n.id = n.members[i].ID
		n.log.MemoryStorage = raft.NewMemoryStorage()
		require.NoError(t, errors.Join(n.log.SetHardState(disks[i].hard), n.log.Append(disks[i].entries)))
		n.core = newCoreOf(t, n.number(n.id), n.log)
		nodes[i] = n
	}
	for i := range nodes {
		restart(i)
	}

	for range 500 {
		i := random.IntN(len(nodes))
		leads := func() bool { return nodes[i].core.BasicStatus().RaftState == raft.StateLeader }
		switch percent := random.IntN(100); {
		case percent < 70 && len(inFlight) > 0:
			next := random.IntN(min(len(inFlight), 4)) // messages overtake each other
			m := inFlight[next]
			inFlight = slices.Delete(inFlight, next, next+1)
			i = int(m.GetTo() - 1)
			if err := nodes[i].checkForLoss(m); err != nil {
				stops = append(stops, err)
				restart(i)
			} else if random.IntN(10) > 0 { // otherwise the message is lost
				nodes[i].core.Step(m)
			}
		case percent < 80 && leads(): // a follower's timeout wouldn't depend on the seed
			nodes[i].core.Tick()
		case percent < 93:
			nodes[i].core.Propose([]byte("write"))
		case percent < 95:
			nodes[i].core.Campaign()
		case percent < 96:
			backups[i] = disks[i]
		case percent < 98 && losesData:
			disks[i] = backups[i]
			restart(i)
		}

		for n := nodes[i]; n.core.HasReady(); {
			rd := n.core.Ready()
			inFlight = append(inFlight, rd.Messages...)
			if leads() && random.IntN(50) == 0 { // a leader sends before it saves, and may crash in between
				restart(i)
				break
			}

			require.NoError(t, n.log.Append(rd.Entries))
			entries, _ := n.log.Entries(1, n.lastIndex()+1, math.MaxUint64) // fails only if there are none
			disks[i] = simulatedDisk{hard: n.core.BasicStatus().HardState, entries: entries}
			n.core.Advance(rd)
		}
	}
	return stops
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
