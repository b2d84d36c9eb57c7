// Package modelcheck explores what can happen to a small cluster: every order of elections, commands, crashes and
// messages, within bounds. After each event it checks the properties of the Raft paper (Figure 3). It searches breadth
// first, so the path that it finds to a violation is a shortest one.
//
// It runs the real algorithm, through the simulator's adapter. The algorithm is pure: what a node does depends only on
// its state and its input. So each pair of them runs once, no matter in how many states of the cluster it occurs.
package modelcheck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

const (
	maxNodes    = 5
	maxInFlight = 8
)

// Bounds say what may happen, and how often.
type Bounds struct {
	Nodes int
	// InFlight is how many messages may be in flight. Beyond that, the oldest are lost.
	InFlight int
	// These say how often each event may happen, on all nodes together.
	Elections, Commands, Heartbeats, Crashes, Snapshots, Duplicates int
	// Changes are the voters that an operator may want instead of all nodes, each once.
	Changes [][]string
	// Elected starts with n1 as the leader, when all messages have been received.
	Elected bool
	// States is when to give up.
	States int
	// Goal must be reached, or else the search shows nothing.
	Goal Goal
}

// A Goal is something that a correct cluster can do within the bounds. The fields that are set count.
type Goal struct {
	// Terms is in how many terms an entry is committed.
	Terms int
	// Voters are those of a committed configuration.
	Voters []string
	// Installed means that a follower installs the leader's snapshot.
	Installed bool
}

func (g Goal) String() string {
	switch {
	case g.Installed:
		return "a follower installs a snapshot"
	case g.Voters != nil:
		return "the voters become " + strings.Join(g.Voters, " ")
	}
	return fmt.Sprintf("entries are committed in %d terms", g.Terms)
}

// A Result is what a search found.
type Result struct {
	States int
	// Complete means that there are no other states within the bounds.
	Complete bool
	// GoalAt is the number of states before the goal was reached, 0 if it wasn't.
	GoalAt int
	// Violation is "" if every property held. Path leads to it.
	Violation string
	Path      []trace.Event
	// Seconds is the CPU time that it took.
	Seconds float64
}

// A step is an input of one node.
type step struct {
	node  int
	input int32
}

// A state is one of the whole cluster. Its parts are stored once and have numbers.
type state struct {
	nodes     [maxNodes]int32
	inFlight  [maxInFlight]int32 // inputs, oldest first; 0 is a free place
	committed int32
	used      [kinds]uint8 // how often each kind of event has happened
	changes   uint8        // a bit for each change that has happened
	node      int8         // this event led here from the parent
	input     int32
	parent    int32
}

type explorer struct {
	Bounds
	limits [kinds]int // for each kind of event
	alike  bool       // the nodes differ only in their names, at first
	cluster
	histories histories
	initial   state
	states    []state
	seen      map[uint64]struct{}
	result    Result
}

// Explore searches until it finds a violation, has seen everything, or gives up.
func Explore(a core.Algorithm, b Bounds) Result {
	x := &explorer{Bounds: b, cluster: newCluster(a, b.Nodes, b.Crashes > 0), histories: newHistories(), seen: map[uint64]struct{}{},
		alike: !b.Elected && len(b.Changes) == 0}
	x.limits = [kinds]int{elect: b.Elections, propose: b.Commands, heartbeat: b.Heartbeats, crash: b.Crashes, snapshot: b.Snapshots,
		change: len(b.Changes), duplicate: b.Duplicates}
	x.initial.node = -1
	for i := range b.Nodes {
		x.initial.nodes[i] = x.start(i)
	}
	if b.Elected {
		x.elect()
	}
	x.states = append(x.states, x.initial)
	next := 0
	for ; next < len(x.states) && len(x.states) < b.States && x.result.Violation == ""; next++ {
		x.expand(int32(next))
	}
	x.result.States, x.result.Complete = len(x.states), next == len(x.states)
	x.result.Seconds = cpuTime().Seconds()
	return x.result
}

// cpuTime is how long this process has computed.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for other arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// elect makes n1 the leader in the initial state. Its heartbeat tells the others what is committed.
func (x *explorer) elect() {
	nodes := &x.initial.nodes
	for _, in := range []action{{kind: elect, after: x.locals[nodes[0]].state.Term}, {kind: heartbeat}} {
		for inputs := []int32{x.inputNumber(in)}; len(inputs) > 0; inputs = inputs[1:] {
			to := max(0, x.inputs[inputs[0]].to)
			o := x.step(nodes[to], inputs[0])
			nodes[to] = o.next
			inputs = append(inputs, o.sent...)

			var violation string
			x.initial.committed, violation = x.histories.commit(x.initial.committed, x.locals[o.next], o.applied)
			x.result.Violation = cmp.Or(x.result.Violation, violation)
		}
	}
	if x.initial.committed == 0 {
		x.result.Violation = "Liveness: n1 commits nothing, although all messages arrive."
	}
}

// expand visits all states that follow one.
func (x *explorer) expand(from int32) {
	s := x.states[from]
	s.parent = from
	highest := uint64(0)
	for i := range x.Nodes {
		highest = max(highest, x.locals[s.nodes[i]].state.Term)
	}
	for i := range x.Nodes {
		n := x.locals[s.nodes[i]]
		leads := n.state.Role == "leader"
		if !leads && x.mayStart(&s, i) {
			if x.algorithm.Elects && n.state.Term < highest {
				x.event(s, i, action{kind: elect, after: n.state.Term})
			}
			x.event(s, i, action{kind: elect, after: highest})
		}
		if leads {
			x.event(s, i, action{kind: propose})
			x.event(s, i, action{kind: heartbeat})
			for c, voters := range x.Changes {
				if s.changes&(1<<c) == 0 && n.voters == x.Nodes {
					after := s
					after.changes |= 1 << c
					x.event(after, i, action{kind: change, voters: voters})
				}
			}
		}
		if s.nodes[i] != x.initial.nodes[i] {
			x.event(s, i, action{kind: crash})
		}
		if n.state.AppliedIndex > n.base() {
			x.event(s, i, action{kind: snapshot})
		}
	}
	for k := 0; k < maxInFlight && s.inFlight[k] != 0; k++ {
		if !x.redundant(&s, k) {
			after, input := s, s.inFlight[k]
			if int(s.used[duplicate]) < x.limits[duplicate] { // a copy stays in flight
				after.used[duplicate]++
				x.visit(after, x.inputs[input].to, input)
				after = s
			}
			copy(after.inFlight[k:], s.inFlight[k+1:])
			after.inFlight[maxInFlight-1] = 0
			x.visit(after, x.inputs[input].to, input)
		}
	}
}

// event visits the state after an event, unless it has happened as often as it may.
func (x *explorer) event(s state, node int, in action) {
	if int(s.used[in.kind]) >= x.limits[in.kind] {
		return
	}
	s.used[in.kind]++
	x.visit(s, node, x.inputNumber(in))
}

// mayStart says whether a node may become a candidate. Of nodes to which nothing has happened yet, only the first does:
// the others would do the same under another name. Without elections, the operator makes a node the leader once no
// other leads, if its log is at least as up-to-date as those of a majority.
func (x *explorer) mayStart(s *state, node int) bool {
	if x.algorithm.Bootstrap != nil && x.locals[s.nodes[node]].voters == 0 {
		return false // it knows no members yet
	}
	if x.alike && s.nodes[node] == x.initial.nodes[node] {
		for i := range node {
			if s.nodes[i] == x.initial.nodes[i] {
				return false
			}
		}
	}
	if x.algorithm.Elects {
		return true
	}
	behind, own := 0, x.locals[s.nodes[node]].state
	for i := range x.Nodes {
		other := x.locals[s.nodes[i]].state
		if other.Role == "leader" {
			return false
		}
		if other.LastTerm < own.LastTerm || other.LastTerm == own.LastTerm && other.LastIndex <= own.LastIndex {
			behind++
		}
	}
	return behind > x.Nodes/2
}

// redundant says whether a message needn't be received now, because another one has the same effect: one in flight
// twice, or the same one to another node to which nothing has happened yet either.
func (x *explorer) redundant(s *state, k int) bool {
	m := x.inputs[s.inFlight[k]]
	for _, number := range s.inFlight[:k] {
		other := x.inputs[number]
		if number == s.inFlight[k] || x.alike && other.shape == m.shape && other.message.From == m.message.From &&
			s.nodes[other.to] == x.initial.nodes[other.to] && s.nodes[m.to] == x.initial.nodes[m.to] {
			return true
		}
	}
	return false
}

// visit lets a node take an input, and stores the state after it if it's new.
func (x *explorer) visit(s state, node int, input int32) {
	if x.result.Violation != "" {
		return
	}
	before, o := x.locals[s.nodes[node]], x.step(s.nodes[node], input)
	s.nodes[node], s.node, s.input = o.next, int8(node), input
	for _, m := range o.sent {
		x.send(&s, m)
	}
	var violation string
	s.committed, violation = x.histories.commit(s.committed, x.locals[o.next], o.applied)
	if applied := x.locals[o.next].state.AppliedIndex; applied < before.state.AppliedIndex && x.inputs[input].kind != crash {
		violation = fmt.Sprintf("State Machine Safety (§5.4.3): %s has applied index %d, and goes back to %d.", before.id, before.state.AppliedIndex, applied)
	}
	key := x.key(&s)
	if _, old := x.seen[key]; old && violation == "" {
		return
	}
	x.seen[key] = struct{}{}
	x.states = append(x.states, s)
	if violation == "" {
		violation = x.check(&s, node)
	}
	if violation != "" {
		x.result.Violation, x.result.Path = violation, x.replay(x.path(len(x.states)-1))
	}
	if x.result.GoalAt == 0 && x.histories.reached(s.committed, x.Goal) && (o.installed || !x.Goal.Installed) {
		x.result.GoalAt = len(x.states)
	}
}

// send puts a message in flight. If there are too many, the oldest is lost.
func (x *explorer) send(s *state, message int32) {
	n := 0
	for n < x.InFlight && s.inFlight[n] != 0 {
		n++
	}
	if n == x.InFlight {
		copy(s.inFlight[:], s.inFlight[1:n])
		n--
	}
	s.inFlight[n] = message
}

// key identifies a state. The order of messages in flight doesn't matter.
func (x *explorer) key(s *state) uint64 {
	h := mix(uint64(s.committed), uint64(s.changes))
	for _, n := range s.nodes {
		h = mix(h, uint64(n))
	}
	for _, n := range s.used {
		h = mix(h, uint64(n))
	}
	messages := uint64(0)
	for _, m := range s.inFlight {
		messages += mix(7, uint64(m))
	}
	return mix(h, messages)
}

func (x *explorer) path(to int) (path []step) {
	for s := x.states[to]; s.node >= 0; s = x.states[s.parent] {
		path = append(path, step{int(s.node), s.input})
	}
	slices.Reverse(path)
	return path
}
