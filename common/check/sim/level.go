package sim

import (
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
)

func (l Level) has(other Level) bool { return l == 0 || l >= other }

// never is an election timeout, in ticks, that no run reaches.
const never = 1_000_000

// limitTo leaves out what a level lacks. Its runs are shorter too, because a reader waits for them.
func (c *conditions) limitTo(l Level) {
	if l == 0 {
		return
	}
	c.FaultyEvents = 1500
	c.RequestEvery = max(c.RequestEvery, 10*time.Millisecond)

	if l == OneLeader {
		c.Options.ElectionTicks = never
	}
	if !l.has(Restarts) {
		c.Faults = slices.DeleteFunc(c.Faults, func(kind string) bool { return kind == "crash" || kind == "crash all" })
	}
	if !l.has(Quorum) {
		c.DeafLeader = false
	}
}

// electFirstNode starts elections on the first node until it wins one, and gives each the time to end.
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
