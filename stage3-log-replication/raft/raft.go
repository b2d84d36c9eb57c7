// Package raft is the Raft consensus algorithm without any I/O: no clock, network, disk, goroutine or lock. That makes
// it easy to test and to simulate.
//
// Each node has one [Raft]. It calls these methods, one at a time:
//
//	Tick()                  at a fixed interval
//	Step(message)           when a message arrives from another node
//	Propose(command)        to append a command to the leader's log
//	Lead()                  to make this node the leader
//
// After one or more of them, it calls [Raft.Ready] until there's nothing left to save, send or apply.
//
// These only report something:
//
//	Status()                role, term, leader and indices
//	Entries(after)          a part of the log
//
// Names are those of the Raft paper. §5.3 is a section of the paper, and D§6.4 one of Ongaro's dissertation. The boxes
// of Figure 2 are here:
//
//	State                   raft.go: HardState, Raft
//	AppendEntries RPC       replication.go: handleAppendEntries
//	Rules for all servers   raft.go: Step; ready.go: Ready
//	Rules for leaders       raft.go: Propose; replication.go: replicate, handleAppendEntriesReply; commit.go: advanceCommit
//
// The rest has files of its own:
//
//	lead.go                 an operator chooses the leader
//	explain.go              text for traces
//	inspect.go              the inner state, for the lab's page
package raft

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
)

// A Term has at most one leader (§5.1). The first is 1, and 0 means "before the first term".
type Term uint64

// None stands in for a node's ID where there's no such node, as when the leader is unknown.
const None = ""

// ErrNotLeader is returned by calls that only the leader can serve.
var ErrNotLeader = errors.New("not the leader")

// A Role is a node's role in its current term.
type Role int

const (
	Follower Role = iota
	Leader
)

// HardState is the persistent state beside the log (Figure 2).
type HardState struct {
	// Term is currentTerm.
	Term Term `json:"term"`
}

// Options configure a node. Zero values stand for the defaults.
type Options struct {
	// ID is this node's ID. Required.
	ID string
	// Nodes are the IDs of all nodes, including this one. Required.
	Nodes []string
	// HeartbeatTicks is the number of ticks between heartbeats. Default: 5.
	HeartbeatTicks int
	// MaxBatch limits the entries in one message, and in Ready.Committed, in bytes. A longer entry goes alone.
	// Default: 64 KiB.
	MaxBatch int
	// Explain fills in Ready.Because.
	Explain bool
}

func (o *Options) setDefaults() {
	o.HeartbeatTicks = cmp.Or(o.HeartbeatTicks, 5)
	o.MaxBatch = cmp.Or(o.MaxBatch, 64<<10)
}

// A Raft is the consensus state of one node.
//
// A field with the tag `modelcheck:"-"` makes no difference to the states that "make modelcheck" explores.
type Raft struct {
	options Options
	config  config

	// Persistent state on all servers.
	currentTerm Term
	log         log

	// Volatile state on all servers.
	commitIndex Index
	lastApplied Index
	role        Role
	leader      string // the leader of currentTerm, or None if unknown

	// Volatile state on leaders, reinitialized by becomeLeader.
	progress         map[string]*progress // nextIndex and matchIndex of each node
	heartbeatElapsed int                  `modelcheck:"-"` // ticks
	heartbeatDue     bool

	// For the next Ready.
	saved    HardState // what Ready last returned to be saved
	messages []Message
	reasons  []string
}

// New starts a node as a follower.
// It continues with the state and log from its disk, which are empty for a new node.
// It panics if a required option is missing, or if the entries are out of order.
func New(o Options, hard HardState, entries []Entry) *Raft {
	o.setDefaults()
	r := &Raft{
		options:     o,
		config:      newConfig(o.Nodes),
		currentTerm: hard.Term,
		saved:       hard,
		log:         newLog(entries),
	}

	if !r.config.has(o.ID) {
		panic(fmt.Sprintf("raft: Options.Nodes %q must include this node, %q", o.Nodes, o.ID))
	}
	return r
}

// Tick must be called at a fixed interval. All timeouts count ticks.
func (r *Raft) Tick() {
	if r.role != Leader {
		return
	}

	r.tickHeartbeat()
}

// Step handles a message from another node. Messages may be lost, duplicated or reordered.
func (r *Raft) Step(m Message) {
	if why := m.validate(); why != "" {
		r.because("ignored: invalid %s", why)
		return
	}
	if !r.isFromPeer(m) {
		r.because("ignored: not from another node to this one")
		return
	}

	// A newer term makes any node a follower (Figure 2, all servers, rule 2).
	if m.Term > r.currentTerm {
		r.because("§5.1: term %d is newer than %d", m.Term, r.currentTerm)
		r.becomeFollower(m.Term, None)
	}

	switch {
	case m.AppendEntries != nil:
		r.handleAppendEntries(m, *m.AppendEntries)
	case m.AppendEntriesReply != nil:
		r.handleAppendEntriesReply(m, *m.AppendEntriesReply)
	}
}

// isFromPeer reports whether another node has sent a message to this one.
func (r *Raft) isFromPeer(m Message) bool {
	if m.To != r.options.ID || m.From == r.options.ID {
		return false
	}
	return r.config.has(m.From)
}

// Propose appends a command to the leader's log and returns its position. The command is committed once
// Ready.Committed has an entry with that index and term. If the entry there has another term, the command was lost.
// The command must be valid JSON, which isn't checked, and mustn't be modified afterwards.
// The only error is ErrNotLeader, so it's up to the caller to limit the uncommitted entries.
func (r *Raft) Propose(command json.RawMessage) (Index, Term, error) {
	if r.role != Leader {
		return 0, 0, ErrNotLeader
	}

	e := r.appendCommand(command)
	return e.Index, e.Term, nil
}

// appendCommand appends an entry of the current term to the leader's log, and returns it (Figure 2, leaders, rule 2).
// A leader never changes the entries it has (§5.3).
func (r *Raft) appendCommand(command json.RawMessage) Entry {
	e := Entry{Index: r.log.lastIndex() + 1, Term: r.currentTerm, Command: command}
	r.log.append(e)
	return e
}

// becomeFollower makes this node a follower in term, which must be >= currentTerm. leader may be None.
func (r *Raft) becomeFollower(term Term, leader string) {
	r.currentTerm = term
	r.role = Follower
	r.leader = leader
	r.progress = nil
}

// becomeLeader makes this node the leader of currentTerm. It knows nothing about the other logs yet, and guesses that
// they're equal to its own (Figure 2, state on leaders).
//
// It appends an empty entry, the no-op. Entries of earlier terms can only be committed together with one of the current
// term (§5.4.2), and the next write may be far off (§8).
func (r *Raft) becomeLeader() {
	r.role = Leader
	r.leader = r.options.ID

	r.progress = map[string]*progress{}
	for _, id := range r.config.nodes {
		r.progress[id] = &progress{nextIndex: r.log.lastIndex() + 1, sentIndex: r.log.lastIndex()}
	}

	r.heartbeatElapsed = 0

	r.appendCommand(nil)
}

// send adds a message to Ready.Messages.
func (r *Raft) send(to string, m Message) {
	m.From = r.options.ID
	m.To = to
	m.Term = r.currentTerm
	r.messages = append(r.messages, m)
}
