package client

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftworkbook/stage5-election/api"
)

// window bounds how far the newest write of a session may be ahead of the oldest pending one. Servers remember that
// many responses per session, so that a retry of the oldest write still finds its response.
const window = 128

// A session lets the servers recognize a write that they have already applied, and return its saved response instead of
// applying it again.
type session struct {
	id      uint64
	expired atomic.Bool // set once the servers report that the session has expired

	mu      sync.Mutex
	last    uint64    // sequence number of the newest write; the first is 1
	pending []uint64  // sequence numbers of unfinished writes, in order
	waiters []*waiter // writes without a sequence number yet, in no particular order; empty unless the window is full
}

// write sends a write within a session, so that it's applied at most once no matter how often it's retried. The retries
// happen in call.do, and share one sequence number. The loop here repeats only if the session has expired.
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

// A registration is the work of opening a session, shared by all the writes that need one. It runs in its own
// goroutine, so a write that gives up doesn't end it for the others. The first write that needs a session starts it,
// and the last one to give up stops it.
type registration struct {
	ctx      context.Context // canceled once there is a result, or no write is left to wait for one
	stop     context.CancelCauseFunc
	problems problems // why there is no session yet

	// Client.mu guards these two fields.
	waiting  int       // how many writes have joined and not given up
	deadline time.Time // the latest deadline of any write that has joined

	done    chan struct{} // closed when the goroutine ends; only then may a write read the result below
	session *session      // the new session, or nil
	refusal *api.Error    // set instead of session if a server has responded with one of finalCodes
}

// openSession returns the current session, or waits for a new one if there is none or it has expired. All errors are
// definite, because the write hasn't been sent yet.
func (c *Client) openSession(ctx context.Context) (*session, *api.Error) {
	c.mu.Lock()
	if s := c.session; s != nil && !s.expired.Load() {
		c.mu.Unlock()
		return s, nil
	}
	reg := c.joinRegistration(ctx)
	c.mu.Unlock()

	select {
	case <-reg.done:
		if reg.refusal != nil {
			return nil, new(*reg.refusal) // each write gets a copy, because its caller may modify the error
		}
		return reg.session, nil

	case <-ctx.Done():
		wasLast := c.leaveRegistration(ctx, reg)
		if wasLast {
			<-reg.done // the open attempts have just been canceled; let them record their problems
		}
		return nil, notSent(ctx, "no session could be opened", cmp.Or(reg.problems.list(), "no server has responded"))
	}
}

// joinRegistration adds a write to the running registration, or starts one if none is running. The caller holds mu.
func (c *Client) joinRegistration(ctx context.Context) *registration {
	reg := c.registration
	if reg == nil || reg.ctx.Err() != nil {
		reg = &registration{done: make(chan struct{})}
		reg.ctx, reg.stop = context.WithCancelCause(context.WithoutCancel(ctx)) // it may outlive this write
		c.registration = reg
		go c.register(reg) // it needs mu before it can start, so it will see the deadline that is set below
	}

	reg.waiting++
	if deadline, _ := ctx.Deadline(); deadline.After(reg.deadline) {
		reg.deadline = deadline
	}
	return reg
}

// leaveRegistration removes a write that has given up. If no other write is waiting, it stops reg and returns true.
func (c *Client) leaveRegistration(ctx context.Context, reg *registration) (wasLast bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	reg.waiting--
	if reg.waiting > 0 {
		return false
	}
	reg.stop(context.Cause(ctx))
	return true
}

// register asks the cluster for a session until it has a result or reg is stopped. A call's deadline can't be moved
// when a write with a later one joins, so if a call runs out of time while writes are still waiting, it starts another.
func (c *Client) register(reg *registration) {
	defer close(reg.done)

	for reg.ctx.Err() == nil {
		// Limit each call to readTimeout, the longest that a server may stay silent. The deadline may be hours away
		// and belong to a write that has since been canceled, and a call never asks a silent server twice, so a request
		// that is never answered could otherwise hold up later writes until then.
		c.mu.Lock()
		timeout := min(time.Until(reg.deadline), readTimeout)
		c.mu.Unlock()

		ctx, release := context.WithTimeout(reg.ctx, timeout)
		call := c.newCall(ctx, api.Request{Op: api.Register})
		call.problems = &reg.problems
		resp, err := call.do(ctx)
		release()

		c.mu.Lock()
		switch {
		case err == nil:
			reg.session = &session{id: resp.Session}
			c.session = reg.session
			reg.stop(nil)
		case call.finalErr != nil:
			reg.refusal = api.Errorf(api.Unavailable, "not sent, because no session could be opened: %s", err.Message)
			reg.stop(nil)
		}
		c.mu.Unlock()

		c.backOff(reg.ctx, 0) // don't spin if the deadline has passed but the last write hasn't left yet
	}
}

// notSent returns the definite error for a write that was still in the client when ctx ended.
func notSent(ctx context.Context, why, reasons string) *api.Error {
	return gaveUp(ctx, api.Unavailable, "not sent, because "+why, reasons)
}

// A waiter is a write that is waiting for room in the window. session.mu guards index and seq.
type waiter struct {
	index    int           // its position in session.waiters
	seq      uint64        // its sequence number, or 0 if it has none yet
	admitted chan struct{} // closed when seq is set
}

// nextSeq waits until the window has room for a new write. It returns the sequence numbers of the new write and of the
// oldest pending write. If ctx is done first, it returns a definite error.
func (s *session) nextSeq(ctx context.Context) (seq, done uint64, err *api.Error) {
	s.mu.Lock()
	w := &waiter{index: len(s.waiters), admitted: make(chan struct{})}
	s.waiters = append(s.waiters, w)
	s.admit() // if the window has room, w is the only waiter and is admitted immediately
	s.mu.Unlock()

	select {
	case <-w.admitted:
	case <-ctx.Done():
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if w.seq == 0 { // ctx ended before the write was admitted
		s.removeWaiter(w)
		return 0, 0, notSent(ctx, "too many writes are pending", "")
	}

	// Return the number even if ctx has ended too, because the write now holds a place in the window, and the caller
	// must free it by calling finish.
	return w.seq, s.pending[0], nil
}

// admit gives sequence numbers to waiting writes until the window is full. The caller holds mu.
//
// It picks the writes at random. Under a lasting overload, the write that has waited longest is usually about to time
// out, so if it always went first, hardly any write would succeed. If the latest arrival went first, earlier ones could
// starve. We don't use Client.Random here, because tests replace it with a fixed choice, and the order would then no
// longer be random.
func (s *session) admit() {
	for len(s.waiters) > 0 && !s.windowFull() {
		w := s.waiters[rand.IntN(len(s.waiters))]
		s.removeWaiter(w)

		s.last++
		s.pending = append(s.pending, s.last)
		w.seq = s.last
		close(w.admitted)
	}
}

// removeWaiter removes w in constant time, by moving the last waiter into its position. The caller holds mu.
func (s *session) removeWaiter(w *waiter) {
	last := len(s.waiters) - 1
	s.waiters[last].index = w.index
	s.waiters[w.index] = s.waiters[last]
	s.waiters = slices.Delete(s.waiters, last, last+1)
}

// windowFull reports whether a new write would be too far ahead of the oldest pending one. The caller holds mu.
func (s *session) windowFull() bool {
	if len(s.pending) == 0 {
		return false
	}
	next := s.last + 1
	return next-s.pending[0] >= window
}

// finish removes a write from the pending list once it will no longer be retried. If it was the oldest pending write,
// the window slides forward, which may make room for many waiting writes.
func (s *session) finish(seq uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	i := slices.Index(s.pending, seq)
	s.pending = slices.Delete(s.pending, i, i+1)
	s.admit()
}
