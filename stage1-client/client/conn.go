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
	"raftworkbook/stage1-client/api"
)

const (
	// queueLength is how many requests may wait to be written. Further callers block until there's room.
	queueLength = 256
	// writeTimeout bounds a write, in case the server stops reading.
	writeTimeout = 10 * time.Second
	// readTimeout is how long the server may send nothing while it owes responses. TCP alone doesn't notice a dead
	// peer.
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
	done    chan struct{} // closed with the connection

	mu         sync.Mutex
	pending    map[uint64]*pendingRequest // by ID
	unanswered int                        // requests sent and not answered; the read timeout runs only if there are any
	err        error                      // why the connection was closed; set before done is closed
}

// A pendingRequest waits to be sent, or for its response.
type pendingRequest struct {
	id       uint64
	op       string
	line     []byte
	response chan api.Response // buffered, so that readLoop never blocks on it
	sent     bool              // some of it may have reached the server; guarded by conn.mu
}

// newConn takes over c, and starts its goroutines.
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

// close closes the connection, unless it's closed already.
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

// roundTrip sends a request and waits for its response, the end of ctx or the end of the connection.
func (c *conn) roundTrip(ctx context.Context, r api.Request) (api.Response, *api.Error) {
	line, err := encode(r)
	if err != nil {
		return api.Response{}, err
	}

	p := &pendingRequest{id: r.ID, op: r.Op, line: line, response: make(chan api.Response, 1)}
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

// encode returns a request as a line. It rejects a line that's too long, because the server would close the connection,
// and all pending requests would fail.
func encode(r api.Request) ([]byte, *api.Error) {
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false) // escapes such as \u003c could make the line too long

	err := encoder.Encode(r)
	if err != nil || line.Len() > api.MaxLine {
		return nil, api.Errorf(api.TooLarge,
			"the request has %d bytes as JSON; at most %d are allowed", line.Len(), api.MaxLine)
	}
	return line.Bytes(), nil
}

// wait returns the response to a queued request, and that response's Error. It abandons the request if ctx or the
// connection ends first. A response that has arrived always counts, because it's better than an unknown outcome.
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
	case resp := <-p.response: // it arrived at the same moment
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

// abandon gives up a request, and returns the error for its call. The error is definite only if the request wasn't
// sent, and then it never will be.
func (c *conn) abandon(p *pendingRequest, why error) *api.Error {
	c.mu.Lock()
	defer c.mu.Unlock()

	delete(c.pending, p.id)
	if p.sent {
		return newError(api.Timeout, "outcome unknown (a write may or may not be applied)", why)
	}
	return newError(api.Unavailable, "not sent", why)
}

// writeLoop sends queued requests. Those that are queued at the same time share a write.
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

// send writes a request to out, unless it was abandoned, and flushes out if no other request is queued. A server that
// doesn't read can delay that by at most writeTimeout.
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

// markSent reports whether a request may be written: it must not be abandoned, and the connection must be open. If so,
// the request counts as sent, and its outcome is unknown until the response arrives.
func (c *conn) markSent(p *pendingRequest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.pending[p.id] != p || c.err != nil {
		return false
	}

	p.sent = true
	c.markUnanswered()
	return true
}

// markUnanswered notes that the server owes one more response. The first starts the read timeout. The caller holds mu.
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

// dispatch hands the response in a line to the request with its ID. It drops the response if that request was
// abandoned or isn't sent yet. An error means that the connection must close.
func (c *conn) dispatch(line []byte) error {
	resp, err := decode(line)
	if err != nil {
		return err
	}
	if resp.ID == 0 && resp.Error != nil {
		return resp.Error // an error without an ID is about the connection, which the server closes now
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
	c.markAnswered() // a late response counts too
	return nil
}

// decode reads a response, which must have either OK or an Error.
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

// markAnswered restarts the read timeout after a response, or stops it if the server owes no more. The caller holds mu.
func (c *conn) markAnswered() {
	if c.unanswered > 1 {
		c.unanswered--
		c.SetReadDeadline(time.Now().Add(readTimeout))
	} else {
		c.unanswered = 0
		c.SetReadDeadline(time.Time{})
	}
}

// newError returns an error of the client itself. Its message ends with the cause.
func newError(code, message string, cause error) *api.Error {
	return &api.Error{Code: code, Message: message + ": " + describe(cause), Cause: cause}
}

// describe says in plain words why a request failed.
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
