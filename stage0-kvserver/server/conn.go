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

	"raftworkbook/common/node/limits"
	"raftworkbook/stage0-kvserver/api"
)

const (
	// idleTimeout is how long a client may send nothing. This also finds clients whose machine has lost power.
	idleTimeout = 5 * time.Minute
	// lineTimeout is how long a line may take from its first byte to its last.
	lineTimeout = 10 * time.Second
	// lingerTimeout is how long the server waits for a client to close a connection that the server ends.
	lingerTimeout = 500 * time.Millisecond
)

// A conn serves one client. It passes the requests to the node one after the other. It doesn't read from a client that
// doesn't read its responses, so such a client costs a bounded amount of memory.
type conn struct {
	node    handler
	client  net.Conn
	lines   *api.LineReader
	out     *bufio.Writer
	encoder *json.Encoder // writes to out

	stopped   atomic.Pointer[api.Error] // why the server ends the connection; nil until then
	idleSince atomic.Int64              // Unix nanoseconds; 0 unless the conn waits for the next request
}

func newConn(node handler, client net.Conn) *conn {
	out := bufio.NewWriter(limits.DeadlineWriter{Conn: client})
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false) // so that people can read the responses

	return &conn{
		node:    node,
		client:  client,
		lines:   api.NewLineReader(client),
		out:     out,
		encoder: encoder,
	}
}

// serve answers requests until the client leaves or has to.
func (c *conn) serve() {
	err := c.readRequests()
	if reason := c.explain(err); reason != nil {
		c.sendLastError(reason)
	}
}

// readRequests handles one line after the other, and returns why it can't go on.
func (c *conn) readRequests() error {
	for {
		line, err := c.nextLine()
		if err != nil {
			return err
		}
		if isHTTP(line) {
			return errHTTP
		}

		if err := c.handle(line); err != nil {
			return err
		}
	}
}

// handle passes one request to the node. It fails if the client doesn't read its responses, or is gone.
func (c *conn) handle(line []byte) error {
	r, err := api.DecodeRequest(line)
	if err != nil {
		return c.respond(api.ErrorResponse(r.ID, err))
	}

	return c.respond(c.node.execute(r))
}

// respond writes a response to the buffer.
func (c *conn) respond(resp api.Response) error {
	return c.encoder.Encode(&resp)
}

// flush sends the responses in the buffer.
func (c *conn) flush() error {
	return c.out.Flush()
}

// nextLine returns the next of c.lines, or the first error. It flushes the responses so far only when no line is Ready,
// so requests that arrive together are answered with one write.
//
// It waits for the line's first byte with waitIdle, for at most idleTimeout. From then on, the client has lineTimeout
// for the rest. Both limits go through setReadDeadline.
func (c *conn) nextLine() ([]byte, error) {
	if c.lines.Ready() {
		return c.lines.Next()
	}
	if err := c.flush(); err != nil {
		return nil, err
	}

	if err := c.setReadDeadline(idleTimeout); err != nil {
		return nil, err
	}
	if err := c.waitIdle(); err != nil {
		return nil, err
	}

	if !c.lines.Ready() {
		if err := c.setReadDeadline(lineTimeout); err != nil {
			return nil, err
		}
	}
	return c.lines.Next()
}

// waitIdle waits for the first byte of a line. Until then, the client counts as idle.
func (c *conn) waitIdle() error {
	c.idleSince.Store(time.Now().UnixNano())
	defer c.idleSince.Store(0)
	return c.lines.Wait()
}

// setReadDeadline makes all reads fail once d has passed. It returns an error if the connection must end now.
func (c *conn) setReadDeadline(d time.Duration) error {
	c.client.SetReadDeadline(time.Now().Add(d))
	if c.stopped.Load() != nil { // checked last, because stop also sets a deadline
		return net.ErrClosed
	}
	return nil
}

// errHTTP ends the connection of a browser. Otherwise a web page could send a body that contains requests.
var errHTTP = errors.New("HTTP request")

func isHTTP(line []byte) bool {
	return !bytes.HasPrefix(line, []byte("{")) && bytes.Contains(line, []byte(" HTTP/"))
}

// idle returns since when the client has been idle. ok is false if it isn't.
func (c *conn) idle() (since time.Time, ok bool) {
	nanos := c.idleSince.Load()
	return time.Unix(0, nanos), nanos != 0
}

// stop ends the connection as soon as it would wait for a request. It closes it anyway if the client takes too long to
// read its responses.
func (c *conn) stop(reason *api.Error) {
	c.stopped.Store(reason)
	c.client.SetReadDeadline(time.Unix(1, 0)) // long ago
	time.AfterFunc(limits.WriteTimeout+lingerTimeout, c.close)
}

// close ends the connection at once. It no longer counts as idle, so it makes room for only one other.
func (c *conn) close() {
	c.idleSince.Store(0)
	c.client.Close()
}

// explain returns what to tell a client whose connection ends with err, or nil if the client has left.
func (c *conn) explain(err error) *api.Error {
	if reason := c.stopped.Load(); reason != nil {
		return reason
	}

	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return api.Errorf(api.Unavailable, "no request for %s, or no end of a line for %s", idleTimeout, lineTimeout)
	case errors.Is(err, api.ErrLineTooLong):
		return api.Errorf(api.TooLarge, "the line has more than %d bytes", api.MaxLine)
	case errors.Is(err, errHTTP):
		return api.Errorf(api.BadRequest, "this isn't a web server; send one JSON object per line")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return api.Errorf(api.BadRequest, "the last line has no newline, so it was ignored")
	default:
		return nil
	}
}

// sendLastError tells the client why the connection ends, and waits a little for the client to close it. If the server
// closed it while it has unread bytes, TCP would send a reset, which can overtake the responses.
func (c *conn) sendLastError(reason *api.Error) {
	c.respond(api.ErrorResponse(0, reason))
	if err := c.flush(); err != nil {
		return
	}

	if half, ok := c.client.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	}
	c.client.SetReadDeadline(time.Now().Add(lingerTimeout))
	io.Copy(io.Discard, c.client)
}
