package kv

import (
	"container/list"

	"raftworkbook/stage4-smart-client/api"
)

// Apply applies the write from the log entry at index. A write that belongs to a session is applied only once, even if
// it appears in several entries. The duplicates get the original response.
func (s *Store) Apply(index uint64, r api.Request) api.Response {
	s.index.Store(index)

	resp := s.apply(r)
	resp.ID = r.ID
	resp.OK = resp.Error == nil
	resp.Index = index
	return resp
}

// apply executes a write, unless it's a retry (§8). A retry gets the original response, even if that was an error. A
// write is rejected if the store can't tell whether it's a retry, or has no room to save its response.
func (s *Store) apply(r api.Request) api.Response {
	if r.Op == api.Register {
		s.sessions.register(r.Session)
		return api.Response{Session: r.Session}
	}
	if r.Session == 0 {
		return s.do(r)
	}

	used := s.sessions.use(r.Session, r.Done)
	if used == nil {
		return reject(api.SessionExpired,
			"session %d has expired; this attempt wasn't applied, but an earlier one may have been", r.Session)
	}
	if resp, ok := used.responses[r.Seq]; ok {
		return resp
	}

	if r.Seq < used.done {
		return reject(api.SessionExpired,
			"the client is no longer waiting for write %d of session %d; this attempt wasn't applied", r.Seq, r.Session)
	}
	if r.Seq-used.done >= maxResponses {
		return reject(api.Unavailable,
			`session %d has no room for write %d, which is at least %d above the session's "done" of %d; wait for `+
				`any earlier writes, then retry with "done" set to the lowest "seq" that still needs a response`,
			r.Session, r.Seq, maxResponses, used.done)
	}

	resp := s.do(r)
	s.sessions.record(used, r.Seq, resp)
	return resp
}

// Limits on session state. They are part of the state machine: every node must discard the same state at the same log
// index, or a write could be applied on one node and rejected on another.
const (
	maxSessions  = 4096
	maxResponses = 128      // per session, counted from session.done so that the oldest pending write always fits
	maxBytes     = 64 << 20 // total size of the saved responses in all sessions
)

// sessions is the session table. It saves responses so that a retried write isn't applied twice (§8). The least
// recently used session expires first. Expiry doesn't depend on a clock, because the nodes would disagree about the
// time.
type sessions struct {
	byID  map[uint64]*list.Element // each element holds a *session
	byUse *list.List               // ordered from most to least recently used
	bytes int                      // total size of the saved responses
}

// A session holds the saved responses to one client's writes.
type session struct {
	id        uint64
	done      uint64                  // the client is done with all writes below this sequence number
	responses map[uint64]api.Response // keyed by sequence number
}

func newSessions() *sessions {
	return &sessions{byID: map[uint64]*list.Element{}, byUse: list.New()}
}

// register starts a session.
func (s *sessions) register(id uint64) {
	s.byID[id] = s.byUse.PushFront(&session{id: id, responses: map[uint64]api.Response{}})
	s.expire()
}

// use marks a session as recently used, drops its responses to writes below done, and returns it. It returns nil if the
// session has expired.
func (s *sessions) use(id, done uint64) *session {
	e := s.byID[id]
	if e == nil {
		return nil
	}

	s.byUse.MoveToFront(e)
	used := e.Value.(*session)
	s.forget(used, done)
	return used
}

// forget drops a session's responses to writes with sequence numbers below done.
func (s *sessions) forget(of *session, done uint64) {
	// done comes from the client and could be huge, so stop as soon as no responses are left.
	for seq := of.done; seq < done && len(of.responses) > 0; seq++ {
		if resp, ok := of.responses[seq]; ok {
			s.bytes -= size(resp)
			delete(of.responses, seq)
		}
	}

	if done > of.done {
		of.done = done
	}
}

// record saves the response to a write, in case the write is retried.
func (s *sessions) record(of *session, seq uint64, resp api.Response) {
	of.responses[seq] = resp
	s.bytes += size(resp)
	s.expire()
}

// expire evicts the least recently used sessions until the table is within both maxSessions and maxBytes (D§6.3).
func (s *sessions) expire() {
	for s.byUse.Len() > maxSessions || s.bytes > maxBytes {
		oldest := s.byUse.Remove(s.byUse.Back()).(*session)
		delete(s.byID, oldest.id)
		for _, resp := range oldest.responses {
			s.bytes -= size(resp)
		}
	}
}

// HasResponse reports whether the given session has a saved response for sequence number seq. It's used for tracing,
// and must be called from the goroutine that calls Apply.
func (s *Store) HasResponse(id, seq uint64) bool {
	e := s.sessions.byID[id]
	if e == nil {
		return false
	}

	_, ok := e.Value.(*session).responses[seq]
	return ok
}

// size returns roughly how many bytes a response takes in memory.
func size(r api.Response) int {
	n := 256
	if r.Value != nil {
		n += len(*r.Value)
	}
	return n
}
