package modelcheck

import (
	"reflect"
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A kind is a kind of event on one node.
type kind int

const (
	receive   kind = iota // a message
	elect                 // start an election in a term later than after, or lead it if there are no elections
	propose               // a client's command
	heartbeat             // send one to each follower
	crash                 // and restart
	snapshot              // take one, and compact the log
	change                // an operator wants these voters
	duplicate             // only counted: a message is received, and stays in flight
	kinds
)

// An action is what a node takes as its input.
type action struct {
	kind    kind
	after   uint64   // for elect
	voters  []string // for change
	message core.Message
}

// A numbered input has its receiver, if it's a message. Messages have the same shape if they differ only in that.
type numbered struct {
	action
	to    int
	shape uint64
}

// A local is a state of one node. It can be computed again: start the node with disk, and repeat its inputs since then.
type local struct {
	id            string
	parent, input int32    // 0 if the node has just started
	disk          []any    // when it started
	replica       *replica // one in this state, until it takes an input
	state         trace.State
	log           []core.Entry
	voters        int // in the latest configuration, if members can change
}

// base is the index that the log begins after.
func (l *local) base() uint64 { return l.state.LastIndex - uint64(len(l.log)) }

// term returns the term of an entry that's in the log.
func (l *local) term(index uint64) uint64 { return l.log[index-l.base()-1].Term }

func (l *local) leads() bool { return l.state.Role == core.Leader }

// isAsUpToDateAs reports whether the log is at least as up-to-date as another (§5.4.1).
func (l *local) isAsUpToDateAs(other *local) bool {
	if l.state.LastTerm != other.state.LastTerm {
		return l.state.LastTerm > other.state.LastTerm
	}
	return l.state.LastIndex >= other.state.LastIndex
}

// An outcome is what a node does with an input.
type outcome struct {
	next    int32
	sent    []int32 // inputs of other nodes
	applied []core.Entry
	// installed means that a snapshot has replaced the node's state.
	installed bool
}

// A cluster knows all states that its nodes can be in, and what leads from one to another.
type cluster struct {
	algorithm core.Algorithm
	crashes   bool // so what's on disk matters too
	ids       []string
	locals    []*local
	inputs    []numbered
	outcomes  map[[2]int32]outcome // by local and input
	localsBy  map[uint64]int32     // by fingerprint
	inputsBy  map[uint64]int32
}

func newCluster(a core.Algorithm, nodes int, crashes bool) cluster {
	return cluster{
		algorithm: a,
		crashes:   crashes,
		ids:       core.Names(nodes),
		locals:    make([]*local, 1), // numbers begin at 1, so that 0 can mean none
		inputs:    make([]numbered, 1),
		outcomes:  map[[2]int32]outcome{},
		localsBy:  map[uint64]int32{},
		inputsBy:  map[uint64]int32{},
	}
}

// start returns the first state of a node. If members can change, only the founder knows them, as in the program.
func (c *cluster) start(node int) int32 {
	l := &local{id: c.ids[node]}
	if c.algorithm.ChangesMembers() && node == 0 {
		l.disk = []any{c.algorithm.Bootstrap(c.ids).Record}
	}
	return c.localNumber(l, c.restart(l.id, l.disk, false))
}

// step returns what a node in some state does with an input.
func (c *cluster) step(from, input int32) outcome {
	key := [2]int32{from, input}
	o, known := c.outcomes[key]
	if !known {
		o = c.run(from, input)
		c.outcomes[key] = o
	}
	return o
}

// run runs the algorithm for a step that isn't known yet.
func (c *cluster) run(from, input int32) outcome {
	l := c.locals[from]
	r := l.replica
	l.replica = nil // it's about to leave this state
	if r == nil {
		r = c.rebuild(l, false)
	}

	in := c.inputs[input].action
	out := r.take(in)
	next := &local{id: l.id}
	if in.kind == crash {
		next.disk = slices.Clip(r.disk)
	} else {
		next.parent = from
		next.input = input
	}

	o := outcome{next: c.localNumber(next, r), applied: out.applied, installed: out.installed}
	for _, m := range out.sent {
		o.sent = append(o.sent, c.inputNumber(action{kind: receive, message: m}))
	}
	return o
}

// rebuild returns a replica in a known state. It repeats what led there.
func (c *cluster) rebuild(l *local, explain bool) *replica {
	if l.parent == 0 {
		return c.restart(l.id, l.disk, explain)
	}
	r := c.rebuild(c.locals[l.parent], explain)
	r.take(c.inputs[l.input].action)
	return r
}

// localNumber returns the number of the state that r is in. If that state is new, l is completed and stored as it.
func (c *cluster) localNumber(l *local, r *replica) int32 {
	h := fingerprint(reflect.ValueOf(r.core))
	if c.crashes {
		restarted := c.restart(l.id, r.disk, false)
		h = mix(h, fingerprint(reflect.ValueOf(restarted.core)))
	}
	if number, known := c.localsBy[h]; known {
		return number
	}

	l.replica = r
	l.state = r.core.State()
	l.log = r.core.Log()
	if changer, ok := r.core.(core.Changer); ok {
		latest, _ := changer.Configs()
		l.voters = len(latest.Voters)
	}

	number := int32(len(c.locals))
	c.locals = append(c.locals, l)
	c.localsBy[h] = number
	return number
}

// inputNumber returns the number of an input, and stores it if it's new.
func (c *cluster) inputNumber(in action) int32 {
	n := numbered{action: in, to: slices.Index(c.ids, in.message.To), shape: fingerprint(reflect.ValueOf(in))}
	h := mix(n.shape, uint64(n.to))
	if number, known := c.inputsBy[h]; known {
		return number
	}

	number := int32(len(c.inputs))
	c.inputs = append(c.inputs, n)
	c.inputsBy[h] = number
	return number
}
