// Package sim runs a consensus algorithm in a simulated cluster, and checks after every step that the properties of the
// Raft paper hold. Messages are lost, delayed, duplicated and reordered. Links fail in one direction, clocks run at
// different speeds, and nodes pause or crash and lose what they hadn't persisted. If members can change, nodes
// also lose their disks for good. Faults start with the cluster, and once they end, it must serve clients again.
//
// The whole cluster runs in one goroutine and in virtual time. A seed decides everything, also which faults occur, so
// the same seed always gives the same run.
//
// A run has two phases. In the first, faults occur, and only safety is checked. Then the cluster is healed, and must
// also show liveness: it has a bounded time to commit a new command and to bring every voter up to date.
//
// A run that fails is recorded as a schedule, which is the list of the nodes' inputs without the times between them
// (schedule.go). The schedule is shrunk to the few steps that still fail (shrink.go), and replayed for the report.
//
// These words have a meaning of their own here:
//   - A core is a node's consensus algorithm, without network, disk or clock. A Ready is the work that it asks for.
//   - The checker compares all nodes with the paper's properties. The referee, in a package of its own, judges each
//     single call of a Raft core by the rules of Figure 2.
//   - The operator is the simulated person who picks leaders if there are no elections, and who changes the members.
//   - The founder is the node that starts a cluster whose members can change. If a node loses its disk, its successor
//     starts with the same name and address, but with a new ID.
//   - A level is how much of Raft a reader's unfinished core must have.
//
// [Run], [RunUnsafe] and [RunLevel] run many seeds as a test. [RunLoad], [RunLongLogs] and [RunLongRepair] have no
// faults, but many entries. A script controls a [Manual] cluster.
package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A simulation is the run of one seed.
type simulation struct {
	algorithm core.Algorithm
	level     Level
	seed      uint64
	rand      *rand.Rand
	conditions

	now      time.Duration
	queue    queue
	nodes    []*node
	network  network
	operator operator
	clients  clients
	checker  checker

	bound livenessBound

	// healed says that all faults have ended, at healedAt. progressAt and progressEvent are the time and the number of
	// the event at which the cluster last made progress, or was healed.
	healed               bool
	healedAt, progressAt time.Duration
	progressEvent        int
	unreachable          *node // the old leader while it can send but not receive, or nil
	repair               repair
	// Since stableSince, all nodes have been up to date, in stableTerm.
	stableSince time.Duration
	stableTerm  uint64
	recovered   bool // the healed cluster has done all that it must, so the run ends

	cutOneWay, lostFounder bool // whether these have happened; see Coverage

	events      int
	checksum    uint64 // of all events, to notice if a second run of the seed differs
	traced      bool
	trace       []*trace.Event
	showsRounds bool      // the report shows the round of each message
	schedule    *schedule // nil unless the run is being recorded
	// stalls says that this repeats a run which made no progress once it was healed. Such a cluster does the same again
	// and again, so only the first of those events are traced. stalledEvents counts them.
	stalls        bool
	stalledEvents int
}

// A setup is what all seeds of a test have in common.
type setup struct {
	algorithm core.Algorithm
	level     Level
	unsafe    bool // the operator may make any node the leader, at any time
}

// simulate runs a seed.
func (u setup) simulate(seed uint64, traced bool) *simulation {
	s := u.newSimulation(seed, traced)
	s.run()
	return s
}

func (u setup) newSimulation(seed uint64, traced bool) *simulation {
	a := u.algorithm
	r := rand.New(rand.NewPCG(seed, 0))
	s := &simulation{algorithm: a, level: u.level, seed: seed, rand: r, conditions: drawConditions(r), traced: traced}
	// Without a pre-vote, a node with a fast clock that receives nothing would time out first in every election.
	// So the leader becomes unreachable only if the clocks are even.
	if a.Elects && !s.UnevenClocks {
		s.UnreachableLeader = oneOf(r, true, false)
	}
	s.limitTo(u.level, r)

	s.bound = livenessBound{time: recoveryTime, burst: 30_000}
	if u.unsafe {
		s.bound.time = time.Second // the cluster may never recover
	}

	ids := s.Options.Nodes
	if a.ChangesMembers() {
		spares := r.IntN(maxNodes + 1 - len(ids)) // nodes that may become members later
		ids = core.Names(len(ids) + spares)
		for i, name := range ids {
			ids[i] = s.newID(name)
		}
		s.Faults = append(s.Faults, slices.Repeat([]string{diskLoss}, oneOf(r, 0, 1, 4, 8))...)
		s.FatalLosses = r.IntN(8) == 0
	}

	for i, id := range ids { // the first ones are members
		s.nodes = append(s.nodes, s.newNode(id, i))
	}
	s.operator.unsafe = u.unsafe
	s.checker = newChecker(s.nodes, u.unsafe)
	s.checker.callReferee(a, u.level, false)
	return s
}

func (s *simulation) newNode(id string, number int) *node {
	n := &node{replica: replica{id: id, traced: s.traced}, number: number, tick: tick}
	if s.UnevenClocks {
		n.tick = tick * time.Duration(50+s.rand.IntN(150)) / 100
	}
	return n
}

// after queues an event that happens after a delay.
func (s *simulation) after(delay time.Duration, do func()) {
	s.queue.push(event{at: s.now + delay, do: do})
}

// repeat queues an event again and again, with this time in between on average.
func (s *simulation) repeat(mean time.Duration, do func()) {
	s.after(around(s.rand, mean), func() {
		do()
		s.repeat(mean, do)
	})
}

// afterOn is like after, but the event doesn't happen if the node crashes first.
func (s *simulation) afterOn(n *node, delay time.Duration, do func()) {
	incarnation := n.incarnation
	s.after(delay, func() {
		if n.incarnation == incarnation {
			do()
		}
	})
}

// run runs the seed until a property is violated, or the healed cluster has recovered or run out of time.
func (s *simulation) run() {
	defer s.checker.catchPanic()

	s.startCluster()
	for range s.EarlyFaults {
		latest := magnitude(s.rand, fast.min, 200*time.Millisecond)
		s.after(span{0, latest}.draw(s.rand), s.injectFault)
	}
	s.repeat(s.RequestEvery, s.sendRequest)
	s.repeat(s.CheckEvery, s.checkCluster)
	s.repeat(s.FaultEvery, s.injectFault)

	s.runEvents()
	if !s.checker.failed {
		s.checkEnd()
	}
}

// runEvents runs until a property is violated, the cluster has recovered, or it's healthy and its time is up.
func (s *simulation) runEvents() {
	for !s.checker.failed {
		s.watchRecovery()
		if s.recovered || s.healed && s.isOverdue() {
			return
		}
		s.runNextEvent()
	}
}

// A livenessBound is how long a healed cluster may go without progress. It must first commit something new, and then
// bring every node up to date.
type livenessBound struct {
	time time.Duration
	// burst is how many more events there may be than in an idle cluster. A storm of messages could fill the memory.
	burst int
}

// recoveryTime is the usual bound. It's long, because a leader may first have to give up adding a node that doesn't
// exist.
const recoveryTime = 30 * time.Second

func (s *simulation) isOverdue() bool {
	return s.now-s.progressAt >= s.bound.time || s.isFlooded()
}

// isFlooded reports whether there have been too many events since the last progress, or too many are to come.
func (s *simulation) isFlooded() bool {
	const eventTime = 250 * time.Microsecond // even the largest idle cluster has fewer events than one in this time

	idle := int((s.now - s.progressAt) / eventTime)
	return s.events-s.progressEvent > idle+s.bound.burst || len(s.queue) > s.bound.burst
}

func (s *simulation) noteProgress() {
	s.progressAt = s.now
	s.progressEvent = s.events
}

// runNextEvent runs one event, and then ends the faults if it's time.
func (s *simulation) runNextEvent() {
	e := s.queue.pop()
	s.now = e.at
	s.events++
	s.checker.event = s.events
	s.hash(uint64(s.now))
	e.do()

	enoughFaults := s.now > s.FaultsEnd || s.events > s.FaultyEvents
	if enoughFaults && !s.healed {
		s.heal()
	}
}

// hash adds numbers to the checksum (FNV-1a, by words).
func (s *simulation) hash(numbers ...uint64) {
	for _, n := range numbers {
		s.checksum = (s.checksum ^ n) * fnvPrime
	}
}

// record adds an event to the trace, unless it's nil.
func (s *simulation) record(e *trace.Event) {
	const enough = 200 // events, to show what a stalled cluster does

	if e == nil || !s.traced {
		return
	}
	e.Uptime = new(s.now)
	s.trace = append(s.trace, e)

	if s.healed && s.stalls {
		s.stalledEvents++
		for _, n := range s.nodes {
			n.traced = s.stalledEvents < enough
		}
	}
}

// note adds something to the trace that isn't a step of a core.
func (s *simulation) note(who, kind, format string, args ...any) {
	if s.traced {
		text := trace.Names(fmt.Sprintf(format, args...))
		s.record(&trace.Event{Node: who, Inputs: []trace.Input{{Kind: kind, Text: text}}})
	}
}
