package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A Level is how much of Raft a core has while it's being written. Each includes those before it.
type Level int

// The levels. Zero is a finished core.
const (
	// Elections has no commands.
	Elections Level = iota + 1
	// OneLeader has commands, but only the first node ever leads.
	OneLeader
	// Repair has both commands and elections.
	Repair
	// Restarts has crashes. Before it, nothing depends on what a core saves.
	Restarts
	// Quorum demands a no-op, and that a leader without replies steps down.
	Quorum
	// Reads has linearizable reads.
	Reads
	// Server demands that a candidate repeats its requests.
	Server
	// Snapshots needs an algorithm that has them. Its nodes compact their logs in every run.
	Snapshots
)

func (l Level) has(other Level) bool { return l == 0 || l >= other }

// never is an election timeout, in ticks, that no run reaches.
const never = 1_000_000

// limitTo leaves out what a level lacks. Its runs are shorter too, because a reader waits for them.
func (c *conditions) limitTo(l Level, r *rand.Rand) {
	if l == 0 {
		return
	}
	c.FaultyEvents = 1500
	c.UnreachableLeader = false // it would depose each new leader before a slow but legal repair ends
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

// churn makes a small cluster change its leader all the time, while old messages are still on their way. Most mistakes
// need that, and a short run has little time to get there by chance.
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

// electFirstNode tells the first node to start elections until it wins one. It waits between two, so that the votes can
// arrive.
func (s *simulation) electFirstNode() {
	n := s.nodes[0]
	if n.state.Role != core.Leader && s.now >= s.operator.nextElection {
		s.operator.nextElection = s.now + 4*(s.Delay.max+s.Disk.max+s.BatchDelay.max)
		s.input(n, func() { n.lead(0) })
	}
}

// withoutSaves returns an algorithm whose cores needn't say what to save. They can't restart.
func withoutSaves(a core.Algorithm) core.Algorithm {
	start := a.Start
	a.Start = func(o core.Options, disk []any) core.Core {
		c := start(o, disk)
		return &autosaver{Core: c, Reader: c.(core.Reader)}
	}
	return a
}

// An autosaver replaces the Save of each Ready by what has really changed, because the checker reads logs from disks.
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
