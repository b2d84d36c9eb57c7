// Package modelcheck explores what can happen to a small cluster: every order of elections, commands, crashes and
// messages, within bounds. After each event it checks the properties of the Raft paper (Figure 3). It searches breadth
// first, so the path that it finds to a violation is a shortest one.
//
// It runs the real algorithm, through the interface in core. The algorithm is pure: what a node does depends only on
// its state and its input. So each pair of them runs once, no matter in how many states of the cluster it occurs.
//
// States and messages count as the same if they differ only in fields with the tag `modelcheck:"-"`. Counters of ticks
// and rounds have it, because they make no difference to elections and logs. So has the receiver of a message, which
// the search keeps track of by itself.
package modelcheck

import (
	"fmt"
	"slices"
	"strings"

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
	// Seconds is the time that it took. Only [Serve] sets it.
	Seconds float64
}

// A step is an input of one node.
type step struct {
	node  int
	input int32
}

// An explorer is one search.
type explorer struct {
	Bounds
	limits [kinds]int // for each kind of event
	alike  bool       // the nodes differ only in their names, at first

	cluster
	histories histories

	initial state
	states  []state             // in the order in which they were found, from the initial one on
	seen    map[uint64]struct{} // their keys
	result  Result
}

// Explore searches until it finds a violation, has seen everything, or gives up.
func Explore(a core.Algorithm, b Bounds) Result {
	x := newExplorer(a, b)
	if b.Elected {
		x.elect()
	}
	x.states = append(x.states, x.initial)

	expanded := 0
	for expanded < len(x.states) {
		if x.result.Violation != "" || len(x.states) >= b.States {
			break
		}
		x.expand(int32(expanded))
		expanded++
	}

	x.result.States = len(x.states)
	x.result.Complete = expanded == len(x.states)
	return x.result
}

func newExplorer(a core.Algorithm, b Bounds) *explorer {
	x := &explorer{
		Bounds: b,
		limits: [kinds]int{
			elect:     b.Elections,
			propose:   b.Commands,
			heartbeat: b.Heartbeats,
			crash:     b.Crashes,
			snapshot:  b.Snapshots,
			change:    len(b.Changes),
			duplicate: b.Duplicates,
		},
		alike:     !b.Elected && len(b.Changes) == 0,
		cluster:   newCluster(a, b.Nodes, b.Crashes > 0),
		histories: newHistories(),
		seen:      map[uint64]struct{}{},
	}

	for node := range b.Nodes {
		x.initial.nodes[node] = x.start(node)
	}
	return x
}

// local returns the state of one node.
func (x *explorer) local(s *state, node int) *local { return x.locals[s.nodes[node]] }

// elect makes n1 the leader in the initial state. Its heartbeat tells the others what is committed.
func (x *explorer) elect() {
	term := x.local(&x.initial, 0).state.Term
	x.prepare(action{kind: elect, after: term})
	x.prepare(action{kind: heartbeat})

	if x.initial.committed == 0 {
		x.result.Violation = violated(core.Liveness, "n1 commits nothing, although all messages arrive")
	}
}

// prepare changes the initial state: n1 takes an input, and all messages that follow arrive in order.
func (x *explorer) prepare(in action) {
	s := &x.initial
	steps := []step{{node: 0, input: x.inputNumber(in)}}
	for len(steps) > 0 {
		next := steps[0]
		steps = steps[1:]

		o := x.step(s.nodes[next.node], next.input)
		s.nodes[next.node] = o.next
		for _, message := range o.sent {
			steps = append(steps, step{node: x.inputs[message].to, input: message})
		}

		committed, violation := x.histories.commit(s.committed, x.locals[o.next], o.applied)
		s.committed = committed
		if x.result.Violation == "" {
			x.result.Violation = violation
		}
	}
}

// visit lets a node take an input, and stores the state after it if it's new.
func (x *explorer) visit(s state, node int, input int32) {
	if x.result.Violation != "" {
		return
	}

	before := x.local(&s, node)
	o := x.step(s.nodes[node], input)
	after := x.locals[o.next]
	s.nodes[node] = o.next
	s.node = int8(node)
	s.input = input
	for _, message := range o.sent {
		s.send(message, x.InFlight)
	}

	// A step can be wrong even if it leads to a known state.
	committed, violation := x.histories.commit(s.committed, after, o.applied)
	s.committed = committed
	if after.state.AppliedIndex < before.state.AppliedIndex && x.inputs[input].kind != crash {
		violation = violated(core.StateMachineSafety, "%s has applied index %d, and goes back to %d",
			before.id, before.state.AppliedIndex, after.state.AppliedIndex)
	}

	key := s.key()
	if _, known := x.seen[key]; known && violation == "" {
		return
	}
	x.seen[key] = struct{}{}
	x.states = append(x.states, s)

	if violation == "" {
		violation = x.check(&s, node)
	}
	if violation != "" {
		x.result.Violation = violation
		x.result.Path = x.replay(x.path(len(x.states) - 1))
	}
	if x.result.GoalAt == 0 && x.reachesGoal(&s, o) {
		x.result.GoalAt = len(x.states)
	}
}

// path returns the steps that lead from the initial state to another.
func (x *explorer) path(to int) []step {
	var path []step
	for to != 0 {
		s := x.states[to]
		path = append(path, step{node: int(s.node), input: s.input})
		to = int(s.parent)
	}
	slices.Reverse(path)
	return path
}
