package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A Level specifies how much of Raft a partly written core must implement. Each level includes the earlier ones.
type Level int

// The levels, in order. The zero Level stands for a complete core.
const (
	// Elections tests only elections; clients send no commands.
	Elections Level = iota + 1
	// OneLeader adds commands, but only the first node ever leads.
	OneLeader
	// Repair combines commands with leader changes.
	Repair
	// Restarts adds crashes. The earlier levels ignore what a core saves.
	Restarts
	// Quorum requires a leader to append a no-op, and to step down if it gets no replies.
	Quorum
	// Reads adds linearizable reads.
	Reads
	// Server requires a candidate to resend unanswered vote requests.
	Server
	// Snapshots makes the nodes compact their logs in every run. The algorithm must support snapshots.
	Snapshots
)

func (l Level) has(other Level) bool { return l == 0 || l >= other }

// never is an election timeout, in ticks, that no run reaches.
const never = 1_000_000

// limitTo restricts the conditions to those that a core at level l must handle. It also shortens the run, because a
// learner is waiting for the result.
func (c *conditions) limitTo(l Level, r *rand.Rand) {
	if l == 0 {
		return
	}
	c.FaultyEvents = 1500
	// An unreachable old leader would depose each new leader before a slow but correct log repair could finish.
	c.UnreachableLeader = false
	c.RequestEvery = max(c.RequestEvery, 10*time.Millisecond)

	if l == OneLeader {
		c.Options.ElectionTicks = never
	} else if oneOf(r, true, false) {
		c.churn(r)
	}
	if l == Snapshots {
		c.Snapshots = oneOf(r, 1000, 100+chance(r.IntN(400)))
		c.SnapshotDisk.max = min(c.SnapshotDisk.max, 50*time.Millisecond)
	}
	if !l.has(Restarts) {
		c.Faults = slices.DeleteFunc(c.Faults, func(kind string) bool { return kind == "crash" || kind == "crash all" })
	}
}

// churn sets up a small cluster that changes leaders constantly while old messages are still in flight. Most mistakes
// show up only in that situation, which a short run would rarely reach otherwise.
func (c *conditions) churn(r *rand.Rand) {
	c.Options.Nodes = core.Names(oneOf(r, 3, 3, 3, 5))
	c.Options.HeartbeatTicks = max(c.Options.HeartbeatTicks, 4)
	c.Options.ElectionTicks = 6*c.Options.HeartbeatTicks + 5

	c.CheckEvery = magnitude(r, 5*time.Millisecond, 40*time.Millisecond)
	c.Failover = 500
	c.RequestEvery = magnitude(r, c.CheckEvery/2, 2*c.CheckEvery)

	c.Delay = fast
	c.Disk = fast
	c.Batching = chance(r.IntN(500))
	c.BatchDelay = span{0, c.CheckEvery}
	c.InOrder = false
	c.Late = 100 + chance(r.IntN(200))
	c.LateDelay = span{0, 8 * c.CheckEvery}
}

// electFirstNode tells the first node to start an election unless it already leads. It leaves enough time between
// attempts for the votes to arrive.
func (s *simulation) electFirstNode() {
	n := s.nodes[0]
	if n.state.Role != core.Leader && s.now >= s.operator.nextElection {
		s.operator.nextElection = s.now + 4*(s.Delay.max+s.Disk.max+s.BatchDelay.max)
		s.input(n, func() { n.lead(0) })
	}
}

// withoutSaves wraps an algorithm so that its cores don't have to report what to save. Such cores can't be restarted.
func withoutSaves(a core.Algorithm) core.Algorithm {
	start := a.Start
	a.Start = func(o core.Options, disk []any) core.Core {
		c := start(o, disk)
		return &autosaver{Core: c, Reader: c.(core.Reader)}
	}
	return a
}

// An autosaver wraps a core and fills in each Ready's Save from the changes that it observes. This is needed because
// the checker reads the nodes' logs from their disks.
type autosaver struct {
	core.Core
	core.Reader
	saved trace.State
	log   []core.Entry
}

func (a *autosaver) Ready() (core.Ready, bool) {
	rd, ok := a.Core.Ready()
	rd.Save = nil

	now := a.State()
	newEnd := now.LastIndex != a.saved.LastIndex || now.LastTerm != a.saved.LastTerm
	if !newEnd && now.Term == a.saved.Term {
		return rd, ok
	}

	rd.Save = &core.Save{Record: "everything", Term: now.Term}
	if newEnd {
		log := a.Log()
		same := 0
		for same < min(len(log), len(a.log)) && log[same].Term == a.log[same].Term {
			same++
		}
		rd.Save.Entries = log[same:]
		a.log = log
	}

	hasOtherWork := len(rd.Messages)+len(rd.Committed) > 0
	a.saved = now
	return rd, ok || !hasOtherWork
}
