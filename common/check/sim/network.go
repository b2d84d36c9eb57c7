package sim

import (
	"fmt"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// maxNodes is how many nodes a simulated cluster has at most.
const maxNodes = maxVoters + 1

// A network has a link from each node to every other, by their numbers.
type network [maxNodes][maxNodes]struct {
	cutUntil    time.Duration
	lastArrival time.Duration
	slow        time.Duration // how much longer than usual it takes
}

// cut loses everything sent from a to b for a while.
func (w *network) cut(a, b *node, until time.Duration) {
	link := &w[a.number][b.number]
	link.cutUntil = max(link.cutUntil, until)
}

// send sends messages and adds them to the node's current event.
func (s *simulation) send(n *node, messages []core.Message) {
	s.checker.sending(n, messages)
	for i := range messages {
		m := &messages[i]
		fate := s.transmit(n, m)
		if n.event != nil {
			n.event.Send = append(n.event.Send, trace.Message{From: m.From, To: m.To, Text: fmt.Sprint(m.Body), Fate: fate})
		}
	}
}

// transmit sends one message and returns its fate, if it's an unusual one.
func (s *simulation) transmit(from *node, m *core.Message) (fate string) {
	to := s.receiver(m.To)
	if to == nil || to == from || s.now < s.network[from.number][to.number].cutUntil || s.Loss.happens(s.rand) {
		if s.watch != nil {
			s.watch(m, s.now, true)
		}
		return "LOST"
	}
	s.deliver(from, to, m)
	if s.Duplicate.happens(s.rand) {
		s.deliver(from, to, m)
		return "DUPLICATED"
	}
	return ""
}

// receiver returns the node that gets the messages for an ID, or nil. That may be a successor at the same address.
func (s *simulation) receiver(id string) *node {
	if n := s.checker.node(id); n != nil {
		return s.nodes[n.number]
	}
	return nil
}

// deliver plans the arrival of a message.
func (s *simulation) deliver(from, to *node, m *core.Message) {
	sent := s.now
	at := sent + s.Delay.draw(s.rand) + s.network[from.number][to.number].slow
	if s.Late.happens(s.rand) {
		at += s.LateDelay.draw(s.rand)
	}
	last := &s.network[from.number][to.number].lastArrival
	if s.InOrder {
		at = max(at, *last)
	}
	*last = at
	s.queue.push(event{at, func() {
		s.hash(m.Term, m.Appended)
		if s.watch != nil {
			s.watch(m, sent, to.core == nil)
		}
		s.input(to, func() { to.recv(m) })
	}})
}
