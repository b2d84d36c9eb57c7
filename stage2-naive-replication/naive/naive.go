// Package naive replicates writes in the most obvious way. The leader sends each write to all followers, and they apply
// it as soon as it arrives. Once the leader knows that a majority of the nodes has the write, it applies it too.
//
// There is no log, no ordering, no retrying and no recovery. This design is deliberately broken, and this stage's tests
// show how it fails.
//
// The package does no I/O. After calling the methods of [Naive], the caller carries out the work that Ready returns.
package naive

import (
	"encoding/json"
	"errors"
	"slices"
)

// ErrNotLeader is returned by Propose on followers.
var ErrNotLeader = errors.New("not the leader")

// A Message is either a write from the leader or a follower's acknowledgment. Exactly one of Write and Done is set.
type Message struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Write is an entry that the follower must apply.
	Write *Entry `json:"write,omitempty"`
	// Done is the number of an entry that the follower has applied.
	Done uint64 `json:"done,omitempty"`
}

// An Entry is a single write. The leader numbers its entries starting at 1.
type Entry struct {
	Number  uint64          `json:"number"`
	Command json.RawMessage `json:"command"`
}

// A Ready is a to-do list for the caller, who must handle the fields in order.
type Ready struct {
	Committed []Entry   // entries to apply to the store
	Messages  []Message // messages to send to other nodes
}

// Naive is the replication state of one node.
type Naive struct {
	id      string
	leader  string
	cluster []string

	number  uint64                   // the number of the last proposed entry
	pending map[uint64]*pendingEntry // on the leader: the entries that aren't committed yet, by number
	ready   Ready
}

// A pendingEntry is an entry that a majority hasn't acknowledged yet.
type pendingEntry struct {
	entry Entry
	acks  []string // IDs of the nodes that have it, including the leader
}

// New creates the node with the given ID. cluster lists the IDs of all nodes, and the leader is fixed.
func New(id, leader string, cluster []string) *Naive {
	return &Naive{id: id, leader: leader, cluster: cluster, pending: map[uint64]*pendingEntry{}}
}

// Propose numbers a command, sends it to all followers, and returns the number. The entry is committed once a majority
// has acknowledged it. On a follower, Propose does nothing and returns ErrNotLeader.
func (n *Naive) Propose(command json.RawMessage) (number uint64, err error) {
	if n.id != n.leader {
		return 0, ErrNotLeader
	}

	n.number++
	e := Entry{Number: n.number, Command: command}
	for _, to := range n.cluster {
		if to != n.id {
			n.send(Message{To: to, Write: &e})
		}
	}

	n.pending[e.Number] = &pendingEntry{entry: e}
	n.ack(e.Number, n.id)
	return e.Number, nil
}

// Abandon stops waiting for a majority to acknowledge an entry. Followers that have already applied it don't undo it.
func (n *Naive) Abandon(number uint64) { delete(n.pending, number) }

// Step handles a message from another node. A follower applies the leader's writes immediately, even if they arrive out
// of order.
func (n *Naive) Step(m Message) {
	switch {
	case m.Write != nil && m.From == n.leader:
		n.ready.Committed = append(n.ready.Committed, *m.Write)
		n.send(Message{To: m.From, Done: m.Write.Number})
	case m.Done != 0 && slices.Contains(n.cluster, m.From):
		n.ack(m.Done, m.From)
	}
}

// ack records that a node has an entry, and commits the entry once a majority has it. Each node counts once.
func (n *Naive) ack(number uint64, by string) {
	p := n.pending[number]
	if p == nil || slices.Contains(p.acks, by) {
		return
	}

	p.acks = append(p.acks, by)
	if len(p.acks) > len(n.cluster)/2 {
		delete(n.pending, number)
		n.ready.Committed = append(n.ready.Committed, p.entry)
	}
}

// send fills in a message's sender and queues it for the next Ready.
func (n *Naive) send(m Message) {
	m.From = n.id
	n.ready.Messages = append(n.ready.Messages, m)
}

// Ready returns the work that the caller must do next. ok is false if there is none.
func (n *Naive) Ready() (rd Ready, ok bool) {
	rd = n.ready
	n.ready = Ready{}
	return rd, len(rd.Committed) > 0 || len(rd.Messages) > 0
}
