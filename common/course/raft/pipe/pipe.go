//go:build unix

// Package raft is the pipe: a core whose ten functions pass each call to the reader's program, as a line of JSON. In a
// build of the project, it takes the place of the reader's Go files. ../lines.md describes the lines.
//
// The environment variable RAFT_CORE names the program's folder, where the file "command" says how to start it. All
// nodes of this process share one such program. If it crashes, or its answer isn't understood, the call panics with a
// text for the reader.
package raft

import (
	"encoding/json"
	"os"
	"runtime"
	"slices"
	"sync"
)

// shared has the program that gets the new nodes.
var shared struct {
	sync.Mutex
	program *program
}

// runningProgram starts the program, or starts it again after a crash: the simulator repeats a failure many times.
func runningProgram() *program {
	shared.Lock()
	defer shared.Unlock()

	if shared.program == nil || shared.program.hasFailed() {
		shared.program = startProgram(os.Getenv("RAFT_CORE"))
	}
	return shared.program
}

// A Raft is a node in the program.
type Raft struct {
	program *program
	node    int // its number there
	options Options

	// These come from the program's answers, and save calls.
	status     Status
	ackedRound uint64
	idle       bool     // the last call was a Ready with nothing to do
	tail       *logTail // nil if the log may have changed since
}

// A logTail is the result of Entries.
type logTail struct {
	after   Index
	entries []Entry
}

// New starts a node. The program may drop it once the result is garbage.
func New(o Options, hard HardState, entries []Entry) *Raft {
	r := &Raft{program: runningProgram(), options: o.WithDefaults()}
	var forget []int
	r.node, forget = r.program.nodes.add()
	runtime.AddCleanup(r, r.program.nodes.drop, r.node)

	r.callWithRandom("new", newArguments(r.options, hard, entries, forget))
	return r
}

func (r *Raft) Tick()              { r.callWithRandom("tick", nil) }
func (r *Raft) Campaign()          { r.callWithRandom("campaign", nil) }
func (r *Raft) Status() Status     { return r.status }
func (r *Raft) AckedRound() uint64 { return r.ackedRound }

func (r *Raft) Step(m Message) {
	if m.AppendEntries != nil && len(m.AppendEntries.Entries) > 0 {
		r.tail = nil
	}
	r.callWithRandom("step", fields{{"message", messageFields(m)}})
}

func (r *Raft) Propose(command json.RawMessage) (index Index, term Term, err error) {
	r.tail = nil
	r.call("propose", fields{{"command", string(command)}}, func(answer *object) {
		if err = answer.refusal("not_leader"); err == nil {
			index = Index(answer.number("index"))
			term = Term(answer.number("term"))
		}
	})
	return index, term, err
}

func (r *Raft) ReadIndex() (round uint64, index Index, err error) {
	r.call("read_index", nil, func(answer *object) {
		if err = answer.refusal("not_leader", "not_ready"); err == nil {
			round = answer.number("round")
			index = Index(answer.number("index"))
		}
	})
	return round, index, err
}

func (r *Raft) Ready() (rd Ready, ok bool) {
	if r.idle {
		return Ready{}, false
	}

	r.call("ready", nil, func(answer *object) { rd = answer.ready() })
	if len(rd.Entries) > 0 {
		r.tail = nil
	}

	ok = rd.HardState != nil || len(rd.Entries) > 0 || len(rd.Messages) > 0 || len(rd.Committed) > 0
	r.idle = !ok
	return rd, ok
}

// Entries asks the program only if the log may have changed, because tests and traces look at it after most calls.
func (r *Raft) Entries(after Index) []Entry {
	if r.tail == nil || r.tail.after != after {
		tail := &logTail{after: after}
		call := fields{{"call", "entries"}, {"node", r.node}, {"after", after}}
		r.program.exchange(call, func(answer *object) { tail.entries = answer.entries("entries") })
		r.tail = tail
	}
	return slices.Clone(r.tail.entries)
}

// callWithRandom makes a call that may restart the election timer.
func (r *Raft) callWithRandom(name string, arguments fields) {
	random := fields{{"random", r.options.Random(r.options.ElectionTicks)}}
	r.call(name, append(random, arguments...), nil)
}

// call makes a call that may change the node. If its answer has more than the status, result reads that.
func (r *Raft) call(name string, arguments fields, result func(answer *object)) {
	before := r.status
	r.idle = false

	call := fields{{"call", name}, {"node", r.node}}
	r.program.exchange(append(call, arguments...), func(answer *object) {
		if result != nil {
			result(answer)
		}
		answer.object("status", func(status *object) {
			r.status = status.status()
			r.ackedRound = status.number("acked_round")
		})
	})

	if r.status.LastIndex != before.LastIndex || r.status.LastTerm != before.LastTerm {
		r.tail = nil
	}
}

// nodeNumbers tells the nodes apart, because many have the same ID.
type nodeNumbers struct {
	mu      sync.Mutex
	last    int
	dropped []int
}

// add returns a new number, and those that were dropped since the last call.
func (n *nodeNumbers) add() (node int, dropped []int) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.last++
	dropped = n.dropped
	n.dropped = nil
	return n.last, dropped
}

func (n *nodeNumbers) drop(node int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dropped = append(n.dropped, node)
}
