package server

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"raftworkbook/stage5-election/api"
)

const (
	// idleTimeout is how long a client may send nothing. This also finds clients whose machine has lost power.
	idleTimeout = 5 * time.Minute
	// lineTimeout is how long a line may take from its first byte to its last.
	lineTimeout = 10 * time.Second
	// lingerTimeout is how long the server waits for a client to close a connection that the server ends.
	lingerTimeout = 500 * time.Millisecond

	// maxReserved is how many requests of one client may wait for other nodes. A long one counts as one more for each
	// reserveBytes, so that the others' requests needn't wait until many long ones are on disk.
	maxReserved  = 128
	reserveBytes = 4 << 10
)

// A conn serves one client. One goroutine reads requests and answers those that need no other node. Responses to the
// others come later, in any order, and a second goroutine sends them. A conn doesn't read from a client that doesn't
// read its responses, so such a client costs no memory beyond the buffers and maxReserved responses.
type conn struct {
	server    *Server
	client    net.Conn
	lines     *api.LineReader
	stopped   atomic.Bool
	idleSince atomic.Int64 // Unix nanoseconds; 0 unless the server waits for the next request

	// reserved has an element for each request that waits. responses has room for all of them, so the node never waits
	// for a client.
	reserved  chan struct{}
	responses chan func() api.Response

	sending chan struct{} // a lock for out; its holder may have to wait for the client
	out     *bufio.Writer
	encoder *json.Encoder // writes to out
}

// newConn prepares a connection. Responses aren't escaped for HTML, so that people can read them.
func newConn(s *Server, client net.Conn) *conn {
	out := bufio.NewWriter(api.DeadlineWriter{Conn: client})
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	return &conn{server: s, client: client, lines: api.NewLineReader(client), out: out, encoder: encoder,
		sending: make(chan struct{}, 1), reserved: make(chan struct{}, maxReserved), responses: make(chan func() api.Response, maxReserved)}
}

// serve answers requests until the client leaves or has to.
func (c *conn) serve() {
	c.server.running.Go(c.sendResponses)
	defer close(c.responses)
	for {
		line, err := c.next()
		if err == nil && isHTTP(line) {
			err = errHTTP
		}
		if err != nil {
			c.waitForResponses()
			c.explainClose(err)
			return
		}
		if c.server.handle(line, c) != nil {
			c.waitForResponses()
			return // the client doesn't read, or is gone
		}
	}
}

// respond writes a response to the buffer.
func (c *conn) respond(r api.Response) error {
	c.sending <- struct{}{}
	defer func() { <-c.sending }()
	return c.encoder.Encode(r)
}

func (c *conn) flush() error {
	c.sending <- struct{}{}
	defer func() { <-c.sending }()
	return c.out.Flush()
}

// reserve makes room for the response to a line, which comes later, and returns the function that takes it. If it has
// to wait, it first sends the responses so far.
func (c *conn) reserve(line []byte) (respond func(api.Response), err error) {
	long := min(len(line)/reserveBytes, maxReserved-1)
	if len(c.reserved)+long >= maxReserved {
		if err := c.flush(); err != nil {
			return nil, err
		}
	}
	for range 1 + long {
		c.reserved <- struct{}{}
	}
	return func(r api.Response) {
		for range long {
			<-c.reserved
		}
		c.respondLater(r)
	}, nil
}

// respondLater takes a response that comes later. It never blocks.
func (c *conn) respondLater(r api.Response) { c.responses <- func() api.Response { return r } }

// sendResponses runs the reads that had to wait, and sends the responses that come later. Those that come together
// leave together.
func (c *conn) sendResponses() {
	for r := range c.responses {
		c.respond(r()) // an error shows at the next request
		if len(c.responses) == 0 {
			c.flush()
		}
		c.resetIdleTime()
		<-c.reserved
	}
}

// resetIdleTime is called after a response, because the client wasn't idle while it waited for that.
func (c *conn) resetIdleTime() {
	if since := c.idleSince.Load(); since != 0 {
		c.idleSince.CompareAndSwap(since, time.Now().UnixNano()) // unless a request has just arrived
	}
}

// waitForResponses returns when every request has been answered.
func (c *conn) waitForResponses() {
	for range maxReserved {
		c.reserved <- struct{}{}
	}
}

// errHTTP ends the connection of a browser. Otherwise a web page could send a body that contains requests.
var errHTTP = errors.New("HTTP request")

func isHTTP(line []byte) bool {
	return !bytes.HasPrefix(line, []byte("{")) && bytes.Contains(line, []byte(" HTTP/"))
}

// reject tells a client that there are too many.
func (c *conn) reject() {
	c.closeWithError(api.Errorf(api.Unavailable, "the server has %d clients already; retry later", maxClients))
}

// next returns the next line. It sends the responses so far only when it has to wait for a line, so requests that
// arrive together are answered with one write.
func (c *conn) next() ([]byte, error) {
	if c.lines.Ready() {
		return c.lines.Next()
	}
	if err := c.flush(); err != nil {
		return nil, err
	}
	if err := c.setReadDeadline(idleTimeout); err != nil {
		return nil, err
	}
	c.idleSince.Store(time.Now().UnixNano())
	err := c.lines.Wait()
	c.idleSince.Store(0)
	if err != nil {
		return nil, err
	}
	if !c.lines.Ready() {
		if err := c.setReadDeadline(lineTimeout); err != nil {
			return nil, err
		}
	}
	return c.lines.Next()
}

func (c *conn) setReadDeadline(d time.Duration) error {
	c.client.SetReadDeadline(time.Now().Add(d))
	if c.stopped.Load() { // checked last, because stop also sets a deadline
		return net.ErrClosed
	}
	return nil
}

// stop ends the connection as soon as it would wait for a request. It closes it anyway if the client takes too long to
// read its responses.
func (c *conn) stop() {
	c.stopped.Store(true)
	c.client.SetReadDeadline(time.Unix(1, 0))
	time.AfterFunc(api.WriteTimeout+lingerTimeout, func() { c.client.Close() })
}

// explainClose tells the client why the connection ends, if it can still be told.
func (c *conn) explainClose(err error) {
	switch {
	case c.stopped.Load():
		c.closeWithError(api.Errorf(api.Unavailable, "%s is shutting down", c.server.node.ID))
	case errors.Is(err, os.ErrDeadlineExceeded):
		c.closeWithError(api.Errorf(api.Unavailable, "no request for %s, or no end of a line for %s", idleTimeout, lineTimeout))
	case errors.Is(err, api.ErrLineTooLong):
		c.closeWithError(api.Errorf(api.TooLarge, "the line has more than %d bytes", api.MaxLine))
	case err == errHTTP:
		c.closeWithError(api.Errorf(api.BadRequest, "this isn't a web server; send one JSON object per line"))
	case errors.Is(err, io.ErrUnexpectedEOF):
		c.closeWithError(api.Errorf(api.BadRequest, "the last line has no newline, so it was ignored"))
	}
}

// closeWithError sends an error about the connection, and waits a little for the client to close it. If the server
// closed it while it has unread bytes, TCP would send a reset, which can overtake the responses.
func (c *conn) closeWithError(err *api.Error) {
	c.respond(api.ErrorResponse(0, err))
	if c.flush() != nil {
		return
	}
	if half, ok := c.client.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	}
	c.client.SetReadDeadline(time.Now().Add(lingerTimeout))
	io.Copy(io.Discard, c.client)
}
