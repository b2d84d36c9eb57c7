// Package client connects a program to one server. Many goroutines can share a Client: their requests share one
// connection and don't wait for each other.
//
// A call returns a response or an [*api.Error]. If the error is Definite, the request had no effect and never will.
// Otherwise the outcome is unknown: a write may or may not be applied. The client never sends a request twice, because
// only the caller knows whether that's safe.
package client

import (
	"cmp"
	"context"
	"net"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"raftworkbook/stage2-naive-replication/api"
)

// callTimeout is the timeout for a call whose context has no deadline.
const callTimeout = 10 * time.Second

// A Client talks to one server. It connects when a call needs a connection.
type Client struct {
	// Dial connects to a server, by default over TCP. Set it before the first call.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)

	addr   string
	lastID atomic.Uint64 // the ID of the latest request; no two requests get the same ID
	// current holds the latest connection, or nil. All earlier connections are closed. The channel doubles as a lock,
	// so that only one call at a time dials: receive the value to lock it, and send a value to unlock it.
	current chan *conn
	ctx     context.Context // canceled by Close
	cancel  context.CancelFunc
}

// New returns a client for the server at addr. It doesn't connect yet.
func New(addr string) *Client {
	c := &Client{
		Dial:    new(net.Dialer).DialContext,
		addr:    addr,
		current: make(chan *conn, 1),
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.current <- nil
	return c
}

// Close closes the connection, fails all pending calls, and waits for the client's goroutines to exit.
func (c *Client) Close() {
	c.cancel()
	conn := <-c.current
	if conn != nil {
		conn.close(errClosed)
		conn.running.Wait()
	}
	c.current <- conn
}

// Do sends a request and returns the response. It fills in the request's ID and timeout.
//
// Any error is an [*api.Error]. If ctx ended the call, the error wraps context.Cause(ctx).
func (c *Client) Do(ctx context.Context, r api.Request) (api.Response, error) {
	r.ID = c.lastID.Add(1) // never reused, so a late response can't reach another call
	r.Concurrent = true    // calls share the connection, so a slow one must not hold up the others
	if err := validate(r); err != nil {
		return api.Response{}, err
	}
	if ctx.Err() != nil {
		return api.Response{}, newError(api.Unavailable, "not sent", context.Cause(ctx))
	}

	// Make sure that the call has a deadline, and that closing the client cancels it.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(c.ctx, func() { cancel(errClosed) })
	defer stop()
	if _, ok := ctx.Deadline(); !ok {
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		ctx = limited
	}

	conn, err := c.connect(ctx)
	if err != nil {
		return api.Response{}, err
	}

	// Give the server a slightly shorter timeout, so that its error arrives before ctx expires.
	deadline, _ := ctx.Deadline()
	left := max(time.Until(deadline), 0)
	r.TimeoutMS = uint64(left.Milliseconds()) * 9 / 10

	resp, err := conn.roundTrip(ctx, r)
	if err != nil {
		return api.Response{}, err
	}
	return resp, nil
}

// validate rejects requests that every server would reject. It also rejects invalid UTF-8, which the JSON encoder would
// silently replace.
func validate(r api.Request) *api.Error {
	for _, text := range []*string{&r.Op, &r.Key, r.Value, r.Expect, &r.Prefix, &r.Delimiter, &r.After} {
		if text != nil && !utf8.ValidString(*text) {
			return api.Errorf(api.BadRequest, "a key or value is not valid UTF-8")
		}
	}
	return r.Check()
}

// connect returns the open connection, dialing a new one if necessary. Only one caller dials at a time, while the
// others wait.
func (c *Client) connect(ctx context.Context) (*conn, *api.Error) {
	var current *conn
	select {
	case current = <-c.current:
	case <-ctx.Done():
		return nil, c.unreachable(context.Cause(ctx))
	}
	defer func() { c.current <- current }()

	if c.ctx.Err() != nil {
		return nil, c.unreachable(errClosed)
	}
	if current != nil && current.alive() {
		return current, nil
	}

	fresh, err := c.Dial(ctx, "tcp", c.addr)
	if err != nil {
		// If ctx ended the dial, report its cause instead of the dialer's error.
		if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= 0 {
			<-ctx.Done() // the dialer can notice a deadline a moment before ctx does
		}
		return nil, c.unreachable(cmp.Or(context.Cause(ctx), err))
	}
	current = newConn(fresh)
	return current, nil
}

// unreachable returns the error for a failed dial. The error is definite, because nothing was sent.
func (c *Client) unreachable(err error) *api.Error {
	return newError(api.Unavailable, "no connection to "+c.addr, err)
}

// Get returns the value of key, and whether the key exists.
func (c *Client) Get(ctx context.Context, key string) (value string, found bool, err error) {
	resp, err := c.Do(ctx, api.Request{Op: api.Get, Key: key})
	if err != nil || resp.Value == nil {
		return "", false, err
	}
	return *resp.Value, true, nil
}

// Put sets the value of key.
func (c *Client) Put(ctx context.Context, key, value string) error {
	_, err := c.Do(ctx, api.Request{Op: api.Put, Key: key, Value: &value})
	return err
}

// CAS sets key to value if its current value is *expect or, when expect is nil, if the key doesn't exist. Otherwise it
// returns the current value, which is nil for a missing key.
func (c *Client) CAS(
	ctx context.Context, key string, expect *string, value string,
) (swapped bool, current *string, err error) {
	resp, err := c.Do(ctx, api.Request{Op: api.CAS, Key: key, Expect: expect, Value: &value})
	if err != nil {
		return false, nil, err
	}
	return *resp.Swapped, resp.Value, nil
}

// Append appends text to the value of key, creating the key if necessary, and returns the new length in bytes.
func (c *Client) Append(ctx context.Context, key, text string) (length int, err error) {
	resp, err := c.Do(ctx, api.Request{Op: api.Append, Key: key, Value: &text})
	if err != nil {
		return 0, err
	}
	return *resp.Length, nil
}

// Delete removes key and reports whether it existed.
func (c *Client) Delete(ctx context.Context, key string) (found bool, err error) {
	resp, err := c.Do(ctx, api.Request{Op: api.Delete, Key: key})
	if err != nil {
		return false, err
	}
	return *resp.Found, nil
}
