// Package redial keeps a client's connection to one server, and makes a new one when a request needs it.
package redial

import (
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
	closed  error // why no connection may be made any more; guarded by current
}

// New returns an empty slot. It calls dial whenever it needs a connection and has none that's alive, until ctx ends.
func New[C any](ctx context.Context, dial func(context.Context) (*C, error), alive func(*C) bool) *Slot[C] {
	s := &Slot[C]{ctx: ctx, dial: dial, alive: alive, current: make(chan *C, 1)}
	s.current <- nil
	return s
}

// Get returns the connection, or makes one. Concurrent callers wait for the one that dials. If ctx ends first, the
// error is its cause.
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

	// The dial goes on when ctx ends, because a distant server may take longer to connect to than one attempt lasts.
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

// connect makes a connection. The caller holds current.
func (s *Slot[C]) connect() (*C, error) {
	if s.closed != nil {
		return nil, s.closed
	}
	if s.ctx.Err() != nil {
		return nil, context.Cause(s.ctx)
	}

	ctx, cancel := context.WithTimeout(s.ctx, Timeout)
	defer cancel()
	return s.dial(ctx)
}

// Close waits for a dial in progress, and makes all later ones fail with why. It returns the last connection, which
// the caller must close, or nil.
func (s *Slot[C]) Close(why error) *C {
	current := <-s.current
	s.closed = why
	s.current <- current
	return current
}
