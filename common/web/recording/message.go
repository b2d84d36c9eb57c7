package recording

import (
	"bytes"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"raftworkbook/common/node/trace"
)

const (
	// linkRate (in messages per second) and linkBurst limit the messages recorded for each direction of a link.
	linkRate  = 40
	linkBurst = 30

	// maxParsed is the size in bytes above which a message is recorded without its contents.
	maxParsed = 16 << 10
)

// AddMessage records a message that was delivered or lost.
func (r *Recording) AddMessage(sent, arrived time.Duration, m trace.Message, lost bool) {
	r.addMessage(arrived, Message{Message: m, Sent: Milliseconds(sent), Lost: lost})
}

func (r *Recording) addMessage(arrived time.Duration, m Message) {
	repeats := r.noteAcknowledgment(m.Message)
	m.Quiet = m.Kind == "" || m.IsHeartbeat() || repeats
	r.AddAt(arrived, Event{Message: &m})
}

// noteAcknowledgment records the log position that m acknowledges. It reports whether m is an acknowledgment that is
// empty or repeats the previous one on its link.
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

// A Sampler records the messages that pass through a forwarder. On a busy link, it records only a sample.
type Sampler struct {
	*Recording
	// Off disables the sampler.
	Off atomic.Bool

	mu    sync.Mutex
	links map[link]*budget
}

// A link is one direction of the connection between two nodes.
type link struct{ from, to string }

// A budget is a token bucket that limits the number of messages recorded on a link.
type budget struct {
	left float64
	at   time.Time
}

// Watch records a message if its link's rate limit allows. It doesn't retain data.
func (s *Sampler) Watch(from, to string, data []byte, sent time.Time, lost bool) {
	if s.Off.Load() {
		return
	}
	if len(bytes.TrimSpace(data)) == 0 {
		return // a blank line only checks that the connection works
	}

	now := time.Now()
	allowed := s.spend(link{from: from, to: to}, now)
	if !allowed {
		return
	}

	if len(data) > maxParsed {
		data = nil
	}
	m := Message{Message: trace.Decode(from, to, data), Sent: Milliseconds(s.Time(sent)), Lost: lost}
	if m.Kind == trace.ClientRequest || m.Kind == trace.ClientResponse {
		m.ID = requestID(data)
	}
	s.addMessage(s.Time(now), m)
}

// requestID returns the "id" of a request or a response, or 0 if it doesn't have a valid one.
func requestID(line []byte) uint64 {
	var message struct{ ID uint64 }
	if err := json.Unmarshal(line, &message); err != nil {
		return 0
	}
	return message.ID
}

// spend takes one token from a link's budget. It returns false if none is left.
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
