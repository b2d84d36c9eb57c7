package recording

import (
	"encoding/json"
	"sync"
	"time"
)

const (
	// linkRate is how many messages a second are recorded on one direction of a link, and linkBurst how many at once.
	linkRate  = 20
	linkBurst = 30

	// maxParsed is the longest message that is recorded with its content, in bytes.
	maxParsed = 16 << 10
)

// A Message went from one node to another, or between a client and a node.
type Message struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Sent is when it left, in milliseconds since the recording began. The event's time is when it arrived or got lost.
	Sent float64 `json:"sent"`
	Lost bool    `json:"lost,omitempty"`

	// Type is append, heartbeat, appended, request_vote, voted, snapshot, installed, timeout_now, or what a client asks
	// for. A client's append is append_value.
	Type string `json:"type,omitempty"`
	Term uint64 `json:"term,omitempty"`
	// Entries is how many an append has.
	Entries int `json:"entries,omitempty"`
	// Refused says that a reply is a no.
	Refused bool `json:"refused,omitempty"`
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
	allowed := s.spend(link{from: from, to: to}, time.Now())
	if !allowed {
		return
	}

	m := Parse(data)
	m.From = from
	m.To = to
	m.Sent = milliseconds(sent.Sub(s.start))
	m.Lost = lost
	s.Add(Event{Message: &m})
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

// Parse reads what the page shows of a message between nodes or with a client. It ignores what it doesn't know.
func Parse(line []byte) (m Message) {
	var fields struct {
		Term   uint64
		Append *struct{ Entries []struct{} }

		Appended    *struct{ Success bool }
		RequestVote *struct{} `json:"request_vote"`
		Voted       *struct{ Granted bool }
		Snapshot    *struct{}
		Installed   *struct{}
		TimeoutNow  *struct{} `json:"timeout_now"`

		Op string
		OK *bool
	}
	if len(line) > maxParsed {
		return m
	}
	if err := json.Unmarshal(line, &fields); err != nil {
		return m
	}

	m.Term = fields.Term
	switch {
	case fields.Append != nil && len(fields.Append.Entries) == 0:
		m.Type = "heartbeat"
	case fields.Append != nil:
		m.Type = "append"
		m.Entries = len(fields.Append.Entries)
	case fields.Appended != nil:
		m.Type = "appended"
		m.Refused = !fields.Appended.Success
	case fields.RequestVote != nil:
		m.Type = "request_vote"
	case fields.Voted != nil:
		m.Type = "voted"
		m.Refused = !fields.Voted.Granted
	case fields.Snapshot != nil:
		m.Type = "snapshot"
	case fields.Installed != nil:
		m.Type = "installed"
	case fields.TimeoutNow != nil:
		m.Type = "timeout_now"
	case fields.OK != nil:
		m.Type = "response"
		m.Refused = !*fields.OK
	case fields.Op == "append": // the page would take it for AppendEntries, and the client for a leader
		m.Type = "append_value"
	default:
		m.Type = fields.Op
	}
	return m
}
