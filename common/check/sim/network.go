package sim

import (
	"time"

	"raftworkbook/common/check/core"
)

// maxNodes is how many nodes a simulated cluster has at most.
const maxNodes = maxVoters + 1

// A network has a link from each node to every other, by their numbers.
type network [maxNodes][maxNodes]linkState

type linkState struct {
	cutUntil    time.Duration
	lastArrival time.Duration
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
		if s.healed {
			s.noteRepair(m)
		}
		fate := s.transmit(n, m)
		if n.event != nil {
			n.event.Send = append(n.event.Send, m.Traced(fate))
		}
	}
}

// transmit sends one message and returns its fate, if it's an unusual one.
func (s *simulation) transmit(from *node, m *core.Message) (fate string) {
	to := s.receiver(m.To)
	if !s.reaches(from, to) || s.Loss.happens(s.rand) {
		return "LOST"
	}

	s.deliver(from, to, m)
	if s.Duplicate.happens(s.rand) {
		s.deliver(from, to, m)
		return "DUPLICATED"
	}
	return ""
}

// reaches reports whether there's a link that works from one node to another, which may be nil.
func (s *simulation) reaches(from, to *node) bool {
	if to == nil || to == from {
		return false
	}
	return s.now >= s.network[from.number][to.number].cutUntil
}

// receiver returns the node that gets the messages for an ID, or nil. That may be a successor at the same address.
func (s *simulation) receiver(id string) *node {
	if n := s.checker.node(id); n != nil {
		return s.nodes[n.number]
	}
	return nil
}

// deliver queues the arrival of a message.
func (s *simulation) deliver(from, to *node, m *core.Message) {
	link := &s.network[from.number][to.number]
	arrival := s.now + s.Delay.draw(s.rand)
	if s.Late.happens(s.rand) {
		arrival += s.LateDelay.draw(s.rand)
	}
	if s.InOrder && arrival < link.lastArrival {
		arrival = link.lastArrival
	}
	link.lastArrival = arrival

	s.after(arrival-s.now, func() {
		s.hash(m.Term, m.Appended)
		s.input(to, func() { to.recv(m) })
	})
}
