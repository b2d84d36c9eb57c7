package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"raftworkbook/common/node/neterr"
	"raftworkbook/stage6-compaction/api"
)

const (
	// queueLength is the capacity of the send queue. When the queue is full, callers block until there's room.
	queueLength = 256
	// writeTimeout limits how long a write to the connection can block if the server stops reading.
	writeTimeout = 10 * time.Second
	// readTimeout limits how long the server may stay silent while responses are outstanding. We can't rely on TCP to
	// detect a dead peer in time.
	readTimeout = 15 * time.Second
)

var (
	errClosed          = errors.New("the client is closed")
	errInvalidResponse = errors.New("the server sent an invalid response")
)

// A conn is one connection to a server. One goroutine writes requests and another reads responses. The first error
// closes the connection and fails all pending requests.
type conn struct {
	net.Conn
	queue   chan *pendingRequest
	running sync.WaitGroup
	done    chan struct{} // closed when the connection closes

	mu         sync.Mutex
	pending    map[uint64]*pendingRequest // keyed by request ID
	unanswered int                        // number of outstanding responses; the read timeout is off at 0
	err        error                      // why the connection was closed; set before done is closed
}

// A pendingRequest is a request that is waiting to be sent or answered.
type pendingRequest struct {
	id       uint64
	op       string
	line     []byte
	response chan api.Response // buffered, so that readLoop never blocks on it
	sent     bool              // whether any of it may have reached the server; guarded by conn.mu
	onSent   func()            // called when sent is set; may be nil
}

// newConn takes ownership of c and starts the reader and writer goroutines.
func newConn(c net.Conn) *conn {
	conn := &conn{
		Conn:    c,
		queue:   make(chan *pendingRequest, queueLength),
		done:    make(chan struct{}),
		pending: map[uint64]*pendingRequest{},
	}
	conn.running.Go(conn.writeLoop)
	conn.running.Go(conn.readLoop)
	return conn
}

// close closes the connection and records the reason. Only the first call has any effect.
func (c *conn) close(why error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.err == nil {
		c.err = why
		close(c.done)
		c.Conn.Close()
	}
}

func (c *conn) alive() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err == nil
}

// roundTrip sends a request and waits until the response arrives, ctx is done, or the connection closes. If the
// request gets as far as being written, onSent is called first.
func (c *conn) roundTrip(ctx context.Context, r api.Request, onSent func()) (api.Response, *api.Error) {
	line, err := encode(r)
	if err != nil {
		return api.Response{}, err
	}

	p := &pendingRequest{id: r.ID, op: r.Op, line: line, response: make(chan api.Response, 1), onSent: onSent}
	c.add(p)
	select {
	case c.queue <- p:
		return c.wait(ctx, p)
	case <-ctx.Done():
		return api.Response{}, c.abandon(p, context.Cause(ctx))
	case <-c.done:
		return api.Response{}, c.abandon(p, c.err)
	}
}

// encode encodes a request as a line of JSON. It rejects an oversized line here, because the server would react by
// closing the connection, which would fail every other pending request too.
func encode(r api.Request) ([]byte, *api.Error) {
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false) // escapes such as \u003c could make the line too long

	err := encoder.Encode(r)
	if err != nil || line.Len() > api.MaxLine {
		return nil, api.Errorf(api.TooLarge,
			"the request is %d bytes long as JSON; the limit is %d", line.Len(), api.MaxLine)
	}
	return line.Bytes(), nil
}

// wait waits for the response to a queued request and returns it along with its Error. It abandons the request if ctx
// is done or the connection closes first. A response that has already arrived always takes priority, because it's more
// useful than an unknown outcome.
func (c *conn) wait(ctx context.Context, p *pendingRequest) (api.Response, *api.Error) {
	var why error
	select {
	case resp := <-p.response:
		return resp, resp.Error
	case <-ctx.Done():
		why = context.Cause(ctx)
	case <-c.done:
		why = c.err
	}

	select {
	case resp := <-p.response: // the response arrived at the same moment
		return resp, resp.Error
	default:
		return api.Response{}, c.abandon(p, why)
	}
}

func (c *conn) add(p *pendingRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending[p.id] = p
}

// abandon gives up on a request and returns the error to report to the caller. The error is definite only if the
// request hasn't been sent, in which case it never will be.
func (c *conn) abandon(p *pendingRequest, why error) *api.Error {
	c.mu.Lock()
	defer c.mu.Unlock()

	delete(c.pending, p.id)
	if p.sent {
		return newError(api.Timeout, "outcome unknown (a write may or may not be applied)", why)
	}
	return newError(api.Unavailable, "not sent", why)
}

// writeLoop sends queued requests. Requests that are in the queue at the same time are flushed together.
func (c *conn) writeLoop() {
	out := bufio.NewWriter(c.Conn)
	for {
		select {
		case p := <-c.queue:
			if err := c.send(out, p); err != nil {
				c.close(err)
			}
		case <-c.done:
			return
		}
	}
}

// send writes a request to out, unless it was abandoned, and flushes out if no other request is queued. If the server
// stops reading, send blocks for at most writeTimeout.
func (c *conn) send(out *bufio.Writer, p *pendingRequest) error {
	wanted := c.markSent(p)
	if wanted {
		c.SetWriteDeadline(time.Now().Add(writeTimeout))
		if _, err := out.Write(p.line); err != nil {
			return err
		}
	}

	if len(c.queue) > 0 {
		return nil
	}
	return out.Flush()
}

// markSent reports whether a request may be written, which requires that it hasn't been abandoned and that the
// connection is open. If so, the request now counts as sent, and its outcome is unknown until the response arrives.
func (c *conn) markSent(p *pendingRequest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.pending[p.id] != p || c.err != nil {
		return false
	}

	p.sent = true
	c.markUnanswered()
	if p.onSent != nil {
		p.onSent() // while mu is held, so that roundTrip can't have returned yet
	}
	return true
}

// markUnanswered counts one more outstanding response and starts the read timeout if it isn't already running. The
// caller holds mu.
func (c *conn) markUnanswered() {
	if c.unanswered == 0 {
		c.SetReadDeadline(time.Now().Add(readTimeout))
	}
	c.unanswered++
}

// readLoop delivers responses until the connection is closed.
func (c *conn) readLoop() {
	lines := api.NewLineReader(c.Conn)
	for {
		line, err := lines.Next()
		if err == nil {
			err = c.dispatch(line)
		}
		if err != nil {
			c.close(err)
			return
		}
	}
}

// dispatch delivers the response in line to the pending request with the same ID. It drops the response if that request
// was abandoned or hasn't been sent yet. If dispatch returns an error, the connection must be closed.
func (c *conn) dispatch(line []byte) error {
	resp, err := decode(line)
	if err != nil {
		return err
	}
	if resp.ID == 0 && resp.Error != nil {
		return resp.Error // an error without an ID means that the server is about to close the connection
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if p := c.pending[resp.ID]; p != nil && p.sent {
		if resp.OK && !resp.Answers(p.op) {
			return errInvalidResponse
		}
		delete(c.pending, resp.ID)
		p.response <- resp
	}
	c.markAnswered() // a response counts even if its request was abandoned
	return nil
}

// decode parses a response and checks that exactly one of OK and Error is set.
func decode(line []byte) (api.Response, error) {
	var resp api.Response
	if err := json.Unmarshal(line, &resp); err != nil {
		return api.Response{}, errInvalidResponse
	}

	succeeded := resp.OK && resp.Error == nil
	failed := !resp.OK && resp.Error != nil
	if !succeeded && !failed {
		return api.Response{}, errInvalidResponse
	}
	return resp, nil
}

// markAnswered restarts the read timeout after a response, or stops it if no more responses are outstanding. The caller
// holds mu.
func (c *conn) markAnswered() {
	if c.unanswered > 1 {
		c.unanswered--
		c.SetReadDeadline(time.Now().Add(readTimeout))
	} else {
		c.unanswered = 0
		c.SetReadDeadline(time.Time{})
	}
}

// newError returns a client-side error that wraps cause and describes it at the end of the message.
func newError(code, message string, cause error) *api.Error {
	return &api.Error{Code: code, Message: message + ": " + describe(cause), Cause: cause}
}

// describe explains a network or context error in plain words.
func describe(err error) string {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return "timed out"
	case errors.Is(err, context.Canceled):
		return "interrupted"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), neterr.IsReset(err):
		return "the server closed the connection"
	case errors.Is(err, os.ErrDeadlineExceeded):
		return "the server stopped responding"
	default:
		return err.Error()
	}
}
