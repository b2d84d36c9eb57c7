package modelcheck

import (
	"fmt"
	"math/bits"
	"reflect"
	"slices"
	"strings"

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
	parent, input int32 // 0 if the node has just started
	disk          []any // when it started
	replica       *replica
	state         trace.State
	log           []core.Entry
	voters        int // in the latest configuration, if members can change
}

// base is the index that the log begins after.
func (l *local) base() uint64 { return l.state.LastIndex - uint64(len(l.log)) }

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
	c := cluster{algorithm: a, crashes: crashes, locals: make([]*local, 1), inputs: make([]numbered, 1),
		outcomes: map[[2]int32]outcome{}, localsBy: map[uint64]int32{}, inputsBy: map[uint64]int32{}}
	for i := range nodes {
		c.ids = append(c.ids, fmt.Sprintf("n%d", i+1))
	}
	return c
}

// start returns the first state of a node. If members can change, only the founder knows them, as in the program.
func (c *cluster) start(node int) int32 {
	l := &local{id: c.ids[node]}
	if c.algorithm.Bootstrap != nil && node == 0 {
		l.disk = []any{c.algorithm.Bootstrap(c.ids).Record}
	}
	return c.localNumber(l, c.restart(l.id, l.disk, false))
}

// step returns what a node in some state does with an input.
func (c *cluster) step(from, input int32) outcome {
	key := [2]int32{from, input}
	o, known := c.outcomes[key]
	if !known {
		l := c.locals[from]
		r := l.replica
		if l.replica = nil; r == nil {
			r = c.rebuild(l, false)
		}
		next := &local{id: l.id, parent: from, input: input}
		var sent []core.Message
		if sent, o.applied = r.take(c.inputs[input].action); c.inputs[input].kind == crash {
			next.parent, next.input, next.disk = 0, 0, slices.Clip(r.disk)
		}
		o.installed, r.installed = r.installed, false
		o.next = c.localNumber(next, r)
		for _, m := range sent {
			o.sent = append(o.sent, c.inputNumber(action{kind: receive, message: m}))
		}
		c.outcomes[key] = o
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

func (c *cluster) localNumber(l *local, r *replica) int32 {
	h := fingerprint(reflect.ValueOf(r.core))
	if c.crashes {
		h = mix(h, fingerprint(reflect.ValueOf(c.restart(l.id, r.disk, false).core)))
	}
	number, known := c.localsBy[h]
	if !known {
		number = int32(len(c.locals))
		l.replica, l.state, l.log = r, r.core.State(), r.core.Log()
		if changer, ok := r.core.(core.Changer); ok {
			latest, _ := changer.Configs()
			l.voters = len(latest.Voters)
		}
		c.locals, c.localsBy[h] = append(c.locals, l), number
	}
	return number
}

func (c *cluster) inputNumber(in action) int32 {
	n := numbered{action: in, to: slices.Index(c.ids, in.message.To), shape: fingerprint(reflect.ValueOf(in))}
	h := mix(n.shape, uint64(n.to))
	number, known := c.inputsBy[h]
	if !known {
		number = int32(len(c.inputs))
		c.inputs, c.inputsBy[h] = append(c.inputs, n), number
	}
	return number
}

// A replica is a running node.
type replica struct {
	algorithm core.Algorithm
	options   core.Options
	core      core.Core
	disk      []any
	because   []string
	installed bool // a snapshot
}

func (c *cluster) restart(id string, disk []any, explain bool) *replica {
	r := &replica{algorithm: c.algorithm, disk: slices.Clip(disk)}
	r.options = core.Options{ID: id, HeartbeatTicks: 1, MaxBatch: 1, MaxInflight: 1, MaxUncommitted: 1 << 20,
		ElectionTicks: 1 << 20, Random: func(int) int { return 0 }, Explain: explain}
	if c.algorithm.Bootstrap == nil {
		r.options.Nodes = c.ids
	}
	r.core = r.algorithm.Start(r.options, r.disk)
	return r
}

// take lets the node take an input, and completes everything that it wants done then.
func (r *replica) take(in action) (sent []core.Message, applied []core.Entry) {
	switch in.kind {
	case receive:
		r.core.Step(in.message)
	case elect:
		// It may take several elections. Then the messages of the earlier ones are lost.
		for range in.after + 1 {
			if r.core.State().Term > in.after {
				break
			}
			r.core.Lead(in.after)
			sent, applied = r.ready()
		}
		return sent, applied
	case propose:
		r.core.Propose([]byte(`"x"`))
	case heartbeat:
		r.core.Tick()
	case crash:
		r.core = r.algorithm.Start(r.options, r.disk)
	case snapshot:
		r.compact()
	case change:
		r.core.(core.Changer).ChangeMembers(in.voters)
	}
	return r.ready()
}

// ready completes each Ready, until no more follows.
func (r *replica) ready() (sent []core.Message, applied []core.Entry) {
	for range 100 {
		rd, more := r.core.Ready()
		r.because = append(r.because, rd.Because...)
		if !more {
			return sent, applied
		}
		if rd.Save != nil {
			r.disk = append(r.disk, rd.Save.Record)
			r.installed = r.installed || rd.Save.Snapshot != nil
		}
		sent = append(append(sent, rd.Appends...), rd.Messages...)
		applied = append(applied, rd.Committed...)
	}
	panic(r.options.ID + " always has another Ready")
}

// compact takes a snapshot and drops the entries that it covers.
func (r *replica) compact() {
	snapshotter := r.core.(core.Snapshotter)
	s := core.Snapshot{Data: []byte("x")}
	s.Index, s.Term = snapshotter.Applied()
	if c, ok := r.core.(core.Changer); ok {
		_, s.Config = c.Configs()
	}
	r.disk = append(r.disk, r.algorithm.Snapshot(s))
	if save := snapshotter.Compact(s); save != nil {
		r.disk = append(r.disk, save.Record)
	}
}

// fingerprint is a hash of everything that a value holds, also in unexported fields. It leaves out the receiver of a
// message, and counters of time and of rounds: they make no difference to elections and logs.
func fingerprint(v reflect.Value) uint64 {
	h := uint64(v.Kind())
	switch v.Kind() {
	case reflect.Bool:
		if v.Bool() {
			h++
		}
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		h = mix(h, uint64(v.Int()))
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		h = mix(h, v.Uint())
	case reflect.String:
		for _, b := range []byte(v.String()) {
			h = mix(h, uint64(b))
		}
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			h = mix(h, fingerprint(v.Elem()))
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			h = mix(h, fingerprint(v.Index(i)))
		}
	case reflect.Map:
		sum := uint64(0)
		for entries := v.MapRange(); entries.Next(); {
			sum += mix(fingerprint(entries.Key()), fingerprint(entries.Value()))
		}
		h = mix(h, sum)
	case reflect.Struct:
		for i := range v.NumField() {
			if name := strings.ToLower(v.Type().Field(i).Name); name != "to" && !strings.HasSuffix(name, "round") && !strings.HasSuffix(name, "elapsed") {
				h = mix(h, fingerprint(v.Field(i)))
			}
		}
	}
	return h
}

// mix adds a number to a hash.
func mix(h, n uint64) uint64 {
	h = (bits.RotateLeft64(h, 23) ^ n) * 0x9E3779B97F4A7C15
	return h ^ h>>32
}
