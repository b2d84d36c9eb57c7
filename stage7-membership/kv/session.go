package kv

import (
	"container/list"

	"raftworkbook/stage7-membership/api"
)

// Apply applies the write in the log entry at index. A write of a session is applied once, even if it's in several
// entries: the later ones get the first response.
func (s *Store) Apply(index uint64, r api.Request) api.Response {
	s.index.Store(index)

	resp := s.apply(r)
	resp.ID = r.ID
	resp.OK = resp.Error == nil
	resp.Index = index
	return resp
}

// apply executes a write, unless it's a retry (§8). A retry gets the first response, even if that was an error. A write
// is rejected if the store can't tell whether it's a retry, or has no room for its response.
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
			"the client no longer waits for write %d of session %d; this attempt wasn't applied", r.Seq, r.Session)
	}
	if r.Seq-used.done >= maxResponses {
		return reject(api.Unavailable,
			"session %d has %d writes in flight; wait for the response to write %d", r.Session, maxResponses, used.done)
	}

	resp := s.do(r)
	s.sessions.record(used, r.Seq, resp)
	return resp
}

// Limits of what sessions keep. They're part of the state machine: all nodes must forget the same at the same log
// index, or a retry would be applied on one and rejected on another.
const (
	maxSessions  = 4096
	maxResponses = 128      // per session, counted from its done, so that the oldest pending write always has room
	maxBytes     = 64 << 20 // for the responses of all sessions together
)

// sessions remember responses, so that a retry isn't applied a second time (§8). The least recently used session
// expires first. There's no clock, because nodes would disagree about the time.
type sessions struct {
	byID  map[uint64]*list.Element // of *session
	byUse *list.List               // the most recently used first
	bytes int                      // the size of all remembered responses
}

// A session belongs to one client.
type session struct {
	id        uint64
	done      uint64                  // the client no longer waits for the writes below this number
	responses map[uint64]api.Response // by the write's number
}

func newSessions() *sessions {
	return &sessions{byID: map[uint64]*list.Element{}, byUse: list.New()}
}

// register starts a session.
func (s *sessions) register(id uint64) {
	s.byID[id] = s.byUse.PushFront(&session{id: id, responses: map[uint64]api.Response{}})
	s.expire()
}

// use returns a session, or nil if it has expired. It forgets the responses to writes below done.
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

// forget drops the responses to the writes below done.
func (s *sessions) forget(of *session, done uint64) {
	// A client can send any done, so stop once there's nothing left.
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

// record keeps the response to a write.
func (s *sessions) record(of *session, seq uint64, resp api.Response) {
	of.responses[seq] = resp
	s.bytes += size(resp)
	s.expire()
}

// expire removes the least recently used sessions until both maxSessions and maxBytes hold (D§6.3).
func (s *sessions) expire() {
	for s.byUse.Len() > maxSessions || s.bytes > maxBytes {
		oldest := s.byUse.Remove(s.byUse.Back()).(*session)
		delete(s.byID, oldest.id)
		for _, resp := range oldest.responses {
			s.bytes -= size(resp)
		}
	}
}

// HasResponse reports whether a session remembers the response to a write, for traces. Only the goroutine that calls
// Apply may ask.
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
