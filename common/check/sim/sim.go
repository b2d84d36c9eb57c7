// Package sim runs a consensus algorithm in a simulated cluster and checks after every step that the properties of the
// Raft paper hold. Messages are lost, delayed, duplicated and reordered. Links fail in one direction, clocks run at
// different speeds, and nodes pause, or crash and lose whatever they hadn't persisted. If the algorithm supports
// membership changes, nodes can also lose their disks permanently.
//
// The whole cluster runs in one goroutine and in virtual time. A seed determines everything, including which faults
// occur, so the same seed always produces the same run.
//
// A run has two phases. In the first, faults are injected and only safety is checked. The cluster is then healed and
// must also show liveness: it has a limited time to commit a new command and bring every voter up to date.
//
// A failed run is recorded as a schedule, which lists the nodes' inputs without their timing (schedule.go). The
// schedule is shrunk to a few steps that still fail (shrink.go) and then replayed to produce the report.
//
// The package uses the following terms.
//
// A core is a node's consensus algorithm, without a network, disk or clock. A Ready is the work that the core asks for.
// A level specifies how much of Raft a learner's unfinished core must implement.
//
// The checker verifies the paper's properties across all nodes, whereas the referee (see package referee) checks each
// individual call to a Raft core against the rules of Figure 2.
//
// The operator is the simulated person who changes the membership, and who picks leaders if there are no elections.
// When a node loses its disk, it is replaced by a successor with the same name and address but a new ID.
//
// [Run], [RunUnsafe] and [RunLevel] run many seeds as a test. [RunLoad], [RunLongLogs] and [RunLongRepair] test large
// numbers of entries without faults. A [Manual] cluster lets a script control every step.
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

	// healed is true once the faults have ended, which happened at healedAt. progressAt and progressEvent are the time
	// and event number at which the cluster was healed or last made progress.
	healed               bool
	healedAt, progressAt time.Duration
	progressEvent        int
	unreachable          *node // the old leader while it can send but not receive, or nil
	repair               repair
	// The time and term in which all voters were found to be up to date. The leader must not change after that.
	stableSince time.Duration
	stableTerm  uint64
	recovered   bool // the healed cluster has met every requirement, so the run can end

	cutOneWay, lostBootstrapNode bool // whether these have happened; see Coverage

	events      int
	checksum    uint64 // a hash of all events, used to detect nondeterminism
	traced      bool
	trace       []*trace.Event
	showsRounds bool      // the report shows the round of each message
	schedule    *schedule // nil unless the run is being recorded
	// stalls is true when repeating a run that made no progress after it was healed. A stalled cluster keeps doing the
	// same thing, so only its first events are traced. stalledEvents counts those events.
	stalls        bool
	stalledEvents int
}

// A setup holds the settings shared by all seeds of a test.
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
	// Make the leader unreachable only if all clocks run at the same speed. Without PreVote, a node that has a fast
	// clock and receives nothing would time out first in every election.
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

	for i, id := range ids { // the initial members come first, followed by the spares
		s.nodes = append(s.nodes, s.newNode(id, i))
	}
	s.operator.unsafe = u.unsafe
	s.checker = newChecker(s.nodes, u.unsafe)
	s.checker.addReferee(a, u.level, false)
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

// repeat schedules do to run repeatedly, at random intervals with the given mean.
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

// runEvents runs events until a property is violated or the healed cluster has either recovered or run out of time.
func (s *simulation) runEvents() {
	for !s.checker.failed {
		s.watchRecovery()
		if s.recovered || s.healed && s.isOverdue() {
			return
		}
		s.runNextEvent()
	}
}

// A livenessBound limits how long a healed cluster may run without making progress. The cluster must first commit a new
// command and then bring every voter up to date.
type livenessBound struct {
	time time.Duration
	// burst is the number of events allowed beyond what an idle cluster would generate. Without this limit, a message
	// storm could exhaust the memory.
	burst int
}

// recoveryTime is the default liveness bound. It is long because a leader may first have to give up on adding a node
// that doesn't exist.
const recoveryTime = 30 * time.Second

func (s *simulation) isOverdue() bool {
	return s.now-s.progressAt >= s.bound.time || s.isFlooded()
}

// isFlooded reports whether too many events have run since the cluster last made progress, or too many are queued.
func (s *simulation) isFlooded() bool {
	// Even in the largest idle cluster, the average time between events is longer than this.
	const eventTime = 250 * time.Microsecond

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

// hash adds numbers to the checksum, using FNV-1a on whole words instead of bytes.
func (s *simulation) hash(numbers ...uint64) {
	for _, n := range numbers {
		s.checksum = (s.checksum ^ n) * fnvPrime
	}
}

// record adds an event to the trace, unless it's nil.
func (s *simulation) record(e *trace.Event) {
	const enough = 200 // the number of events needed to show what a stalled cluster is doing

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

// note traces an event that happens outside the cores, such as a fault.
func (s *simulation) note(who, kind, format string, args ...any) {
	if s.traced {
		text := trace.Names(fmt.Sprintf(format, args...))
		s.record(&trace.Event{Node: who, Inputs: []trace.Input{{Kind: kind, Text: text}}})
	}
}
