// Package sim runs a consensus algorithm in a simulated cluster, and checks after every step that the properties of the
// Raft paper hold. Messages are lost, delayed, duplicated and reordered. Links fail in one direction, clocks run at
// different speeds, and nodes pause or crash and lose what they hadn't persisted. If members can change, nodes
// also lose their disks for good. Faults start with the cluster, and once they end, it must serve clients again.
//
// The whole cluster runs in one goroutine and in virtual time. A seed decides everything, also which faults occur, so
// the same seed always gives the same run.
//
// If the algorithm is Raft, package referee judges each call of a core too. A run that fails is shrunk to a short
// story: see story.go and shrink.go.
//
// [Run], [RunUnsafe] and [RunLevel] run many seeds as a test. A script controls a [Manual] cluster.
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

	patience patience

	// healed says that all faults have ended. The last progress was at progressAt, if that was later.
	healed               bool
	healedAt, progressAt time.Duration
	progressEvent        int
	deaf                 *node // see DeafLeader; nil once it receives again
	repair               repair
	// Since stableSince, all nodes have been up to date, in stableTerm.
	stableSince time.Duration
	stableTerm  uint64
	recovered   bool // so the run ends

	cutOneWay, lostFounder bool // for Coverage

	events      int
	checksum    uint64 // of everything that happened
	traced      bool
	trace       []*trace.Event
	showsRounds bool   // in a report
	story       *story // nil unless the run is written down
	// standsStill says that the run is known to make no progress at its end. That repeats itself, so only its first
	// events are traced, which calmEvents counts.
	standsStill bool
	calmEvents  int
}

// A setup is what all seeds of a test have in common.
type setup struct {
	algorithm core.Algorithm
	level     Level
	unsafe    bool // failover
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
	if a.Elects && !s.UnevenClocks { // without a pre-vote, a deaf node with a fast clock is always the first candidate
		s.DeafLeader = oneOf(r, true, false)
	}
	s.limitTo(u.level, r)

	s.patience = patience{time: recoveryTime, burst: 30_000}
	if u.unsafe {
		s.patience.time = time.Second // the cluster may never recover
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

// after plans something.
func (s *simulation) after(delay time.Duration, do func()) {
	s.queue.push(event{at: s.now + delay, do: do})
}

// repeat plans something again and again, with this time in between on average.
func (s *simulation) repeat(mean time.Duration, do func()) {
	s.after(around(s.rand, mean), func() {
		do()
		s.repeat(mean, do)
	})
}

// afterOn plans something that doesn't happen if the node crashes first.
func (s *simulation) afterOn(n *node, delay time.Duration, do func()) {
	incarnation := n.incarnation
	s.after(delay, func() {
		if n.incarnation == incarnation {
			do()
		}
	})
}

// run runs events until a property is violated, or all faults have ended and the cluster has recovered or had its time.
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
		if s.recovered || s.healed && s.isOutOfPatience() {
			return
		}
		s.runNextEvent()
	}
}

// A patience is how long a healthy cluster may go without progress: to commit something new, and then to bring every
// node up to date.
type patience struct {
	time time.Duration
	// burst is how many more events there may be than in an idle cluster. A storm of messages could fill the memory.
	burst int
}

// recoveryTime is the usual patience. A member that doesn't exist has to be given up first.
const recoveryTime = 30 * time.Second

func (s *simulation) isOutOfPatience() bool {
	return s.now-s.progressAt >= s.patience.time || s.isFlooded()
}

// isFlooded reports whether there have been too many events since the last progress, or too many are to come.
func (s *simulation) isFlooded() bool {
	const eventTime = 250 * time.Microsecond // the largest cluster is idle for longer between two events

	idle := int((s.now - s.progressAt) / eventTime)
	return s.events-s.progressEvent > idle+s.patience.burst || len(s.queue) > s.patience.burst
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
	const enough = 200 // events of a standstill

	if e == nil || !s.traced {
		return
	}
	e.Uptime = new(s.now)
	s.trace = append(s.trace, e)

	if s.healed && s.standsStill {
		s.calmEvents++
		for _, n := range s.nodes {
			n.traced = s.calmEvents < enough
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
