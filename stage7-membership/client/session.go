package client

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"raftworkbook/stage7-membership/api"
)

// window bounds how far the newest write of a session may be ahead of the oldest pending one. Servers remember that
// many responses per session, so that a retry of the oldest write still finds its response.
const window = 128

// A session lets servers recognize a write that they've applied before. They return the remembered response then.
type session struct {
	id      uint64
	expired atomic.Bool // the servers have forgotten it

	mu      sync.Mutex
	changed *sync.Cond // signals that a write has finished, or that a waiting write's context has ended
	last    uint64     // sequence number of the newest write; the first is 1
	pending []uint64   // sequence numbers of unfinished writes, in order
}

func newSession(id uint64) *session {
	s := &session{id: id}
	s.changed = sync.NewCond(&s.mu)
	return s
}

// write executes a request at most once, however often it's sent.
func (c *Client) write(ctx context.Context, r api.Request) (api.Response, *api.Error) {
	for pass := 0; ; pass++ {
		s, err := c.openSession(ctx)
		if err != nil {
			return api.Response{}, err
		}

		r.Session = s.id
		r.Seq, r.Done, err = s.nextSeq(ctx)
		if err != nil {
			return api.Response{}, err
		}

		call := c.newCall(ctx, r)
		resp, err := call.do(ctx)
		s.finish(r.Seq)
		if err == nil || err.Code != api.SessionExpired {
			return resp, err
		}

		s.expired.Store(true)
		if call.unknown {
			err.Message += "; the outcome of an earlier attempt is unknown"
			return resp, err
		}
		c.backOff(ctx, pass) // the write had no effect, so it's safe to send it in a new session
	}
}

// openSession returns the session, or opens one. Concurrent callers wait for the one that opens it. All errors are
// definite, because the write hasn't been sent yet.
func (c *Client) openSession(ctx context.Context) (*session, *api.Error) {
	var s *session
	select {
	case s = <-c.session:
	case <-ctx.Done():
		return nil, newError(api.Unavailable, "not sent, because there is no session yet", context.Cause(ctx))
	}
	defer func() { c.session <- s }()

	if s != nil && !s.expired.Load() {
		return s, nil
	}

	resp, err := c.newCall(ctx, api.Request{Op: api.Register}).do(ctx)
	if err != nil {
		return nil, &api.Error{
			Code:    api.Unavailable,
			Message: "not sent, because no session could be opened: " + err.Message,
			Cause:   err.Cause,
		}
	}

	s = newSession(resp.Session)
	return s, nil
}

// nextSeq waits until the window has room and returns the sequence number of a new write, and that of the oldest
// pending one. If ctx ends first, the error is definite.
func (s *session) nextSeq(ctx context.Context) (seq, done uint64, err *api.Error) {
	stop := context.AfterFunc(ctx, s.wake)
	defer stop()

	s.mu.Lock()
	defer s.mu.Unlock()
	for s.windowFull() {
		if ctx.Err() != nil {
			return 0, 0, newError(api.Unavailable, "not sent, because too many writes are pending", context.Cause(ctx))
		}
		s.changed.Wait()
	}

	s.last++
	s.pending = append(s.pending, s.last)
	return s.last, s.pending[0], nil
}

// windowFull reports whether a new write would be too far ahead of the oldest pending one. The caller holds mu.
func (s *session) windowFull() bool {
	if len(s.pending) == 0 {
		return false
	}
	next := s.last + 1
	return next-s.pending[0] >= window
}

// wake makes the writes that wait in nextSeq look at their contexts.
func (s *session) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed.Broadcast()
}

// finish removes a write that won't be sent again.
func (s *session) finish(seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	i := slices.Index(s.pending, seq)
	s.pending = slices.Delete(s.pending, i, i+1)
	s.changed.Broadcast()
}
