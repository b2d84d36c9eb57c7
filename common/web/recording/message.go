package recording

import (
	"bytes"
	"sync"
	"time"

	"raftworkbook/common/node/trace"
)

const (
	// linkRate is how many messages a second are recorded on one direction of a link, and linkBurst how many at once.
	linkRate  = 40
	linkBurst = 30

	// maxParsed is the longest message that is recorded with its content, in bytes.
	maxParsed = 16 << 10
)

// AddMessage adds a message that has arrived or got lost.
func (r *Recording) AddMessage(sent, arrived time.Duration, m trace.Message, lost bool) {
	repeats := r.noteAcknowledgment(m)
	quiet := m.Kind == "" || m.IsHeartbeat() || repeats
	r.AddAt(arrived, Event{Message: &Message{Message: m, Sent: Milliseconds(sent), Lost: lost, Quiet: quiet}})
}

// noteAcknowledgment notes what a message acknowledges, and reports whether the last one on its link did the same.
func (r *Recording) noteAcknowledgment(m trace.Message) (repeats bool) {
	if !m.Fields.Success {
		return false
	}
	if m.Fields.Index == 0 {
		return true // it acknowledges nothing
	}

	l := link{from: m.From, to: m.To}
	acknowledged := trace.Position{Index: m.Fields.Index, Term: m.Term}

	r.mu.Lock()
	defer r.mu.Unlock()
	repeats = r.acknowledged[l] == acknowledged
	r.acknowledged[l] = acknowledged
	return repeats
}

// A Sampler records the messages that pass a forwarder. On a busy link it records only some of them.
type Sampler struct {
	*Recording

	mu    sync.Mutex
	links map[link]*budget
}

// A link is one direction between two nodes.
type link struct{ from, to string }

// A budget is how many messages may be recorded at a time.
type budget struct {
	left float64
	at   time.Time
}

// Watch is called for each message. It doesn't keep data.
func (s *Sampler) Watch(from, to string, data []byte, sent time.Time, lost bool) {
	if len(bytes.TrimSpace(data)) == 0 {
		return // it only shows that the connection works
	}

	now := time.Now()
	allowed := s.spend(link{from: from, to: to}, now)
	if !allowed {
		return
	}

	if len(data) > maxParsed {
		data = nil
	}
	s.AddMessage(s.Time(sent), s.Time(now), trace.Decode(from, to, data), lost)
}

// spend takes one message from the budget of a link. It returns false if none is left.
func (s *Sampler) spend(l link, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.links == nil {
		s.links = map[link]*budget{}
	}
	b := s.links[l]
	if b == nil {
		b = &budget{left: linkBurst, at: now}
		s.links[l] = b
	}

	earned := linkRate * now.Sub(b.at).Seconds()
	b.left = min(b.left+earned, linkBurst)
	b.at = now

	if b.left < 1 {
		return false
	}
	b.left--
	return true
}
