// Package redial maintains a client's connection to one server, reconnecting on demand.
package redial

import (
	"cmp"
	"context"
	"time"
)

// Timeout bounds how long it may take to make a connection.
const Timeout = 5 * time.Second

// A Slot holds at most one connection, of type C. It's safe for concurrent use.
type Slot[C any] struct {
	ctx   context.Context
	dial  func(context.Context) (*C, error)
	alive func(*C) bool

	// current holds the connection, or nil. The channel is also a lock: receive to lock it, and send to unlock it.
	current chan *C
	closed  error // the error passed to Close; guarded by current
}

// New returns an empty slot. Until ctx is done, the slot calls dial whenever Get finds no live connection.
func New[C any](ctx context.Context, dial func(context.Context) (*C, error), alive func(*C) bool) *Slot[C] {
	s := &Slot[C]{ctx: ctx, dial: dial, alive: alive, current: make(chan *C, 1)}
	s.current <- nil
	return s
}

// Get returns the current connection, dialing a new one if necessary. Only one caller dials at a time, and the others
// wait. If ctx is done first, Get returns context.Cause(ctx).
func (s *Slot[C]) Get(ctx context.Context) (*C, error) {
	var current *C
	select {
	case current = <-s.current:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if current != nil && s.alive(current) {
		s.current <- current
		return current, nil
	}

	// Keep dialing even after ctx is done, so that later calls can use the connection. Otherwise a client whose calls
	// have short deadlines might never reach a distant server.
	var err error
	dialed := make(chan struct{})
	go func() {
		current, err = s.connect()
		close(dialed)
		s.current <- current
	}()

	select {
	case <-dialed:
		return current, err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// connect dials a new connection. The caller must hold the lock (s.current).
func (s *Slot[C]) connect() (*C, error) {
	if s.closed != nil {
		return nil, s.closed
	}
	if s.ctx.Err() != nil {
		return nil, context.Cause(s.ctx)
	}

	ctx, cancel := context.WithTimeout(s.ctx, Timeout)
	defer cancel()
	conn, err := s.dial(ctx)
	if err == nil {
		return conn, nil
	}

	// If ctx ended the dial, report its cause instead of the dialer's error.
	if deadline, _ := ctx.Deadline(); time.Until(deadline) <= 0 {
		<-ctx.Done() // the dialer can notice a deadline a moment before ctx does
	}
	return nil, cmp.Or(context.Cause(ctx), err)
}

// Close waits for any dial in progress and makes later dials fail with the given error. It returns the last connection,
// if any, which the caller must close.
func (s *Slot[C]) Close(why error) *C {
	current := <-s.current
	s.closed = why
	s.current <- current
	return current
}
