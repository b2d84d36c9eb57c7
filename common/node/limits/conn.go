package limits

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

const (
	// LineTimeout is how long a node waits for the rest of a line.
	LineTimeout = 10 * time.Second
	// LingerTimeout is how long a node that is closing a connection waits for the client to close its end.
	LingerTimeout = 500 * time.Millisecond
)

// ErrTooSlow is returned by [Conn.Read] when LineTimeout expires.
var ErrTooSlow = fmt.Errorf("a line was left unfinished for %s", LineTimeout)

var newline = []byte("\n")

// A Conn is a client connection on which every request line gets one response line. One goroutine may read while
// another writes.
//
// Unfinished lines and blocked writes time out, but an idle connection doesn't. It usually costs little, although any
// responses that its client hasn't read stay in the kernel's send buffer, which can hold a few megabytes. A [Listener]
// that needs room evicts the client that has been idle longest. If a client's machine has lost power, TCP keepalive
// breaks the connection: net.Listen turns it on for every connection that it accepts, whether or not TLS runs on top.
type Conn struct {
	conn     net.Conn
	writer   DeadlineWriter
	listener *Listener

	deadline     Deadline  // the read deadline
	lineDeadline time.Time // deadline for the current partial line; zero until Read waits for the rest

	mu         sync.Mutex
	inLine     bool      // whether a partial line has been received
	unanswered int       // number of requests awaiting a response
	answeredAt time.Time // when the last response was written, or else when the client connected
}

func newConn(l *Listener, conn net.Conn) *Conn {
	return &Conn{conn: conn, writer: DeadlineWriter{Conn: conn}, listener: l, answeredAt: time.Now()}
}

// Read waits as long as it takes for a line to begin. The rest of the line must arrive within LineTimeout; otherwise a
// client could hold on to its connection by sending an occasional byte.
func (c *Conn) Read(b []byte) (int, error) {
	c.deadline.Move(c.conn.SetReadDeadline, c.readDeadline())
	n, err := c.conn.Read(b)
	if n > 0 {
		c.noteRead(b[:n])
	}

	if errors.Is(err, os.ErrDeadlineExceeded) {
		return n, ErrTooSlow
	}
	return n, err
}

func (c *Conn) readDeadline() time.Time {
	if !c.inLine { // no lock needed: only the reading goroutine modifies inLine
		return time.Time{}
	}
	if c.lineDeadline.IsZero() {
		c.lineDeadline = time.Now().Add(LineTimeout)
	}
	return c.lineDeadline
}

func (c *Conn) noteRead(text []byte) {
	lines := bytes.Count(text, newline)
	if lines > 0 {
		c.lineDeadline = time.Time{}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.unanswered += lines
	c.inLine = !bytes.HasSuffix(text, newline)
}

// Write waits at most WriteTimeout for the client to read. An error closes the connection, so that Read fails too.
func (c *Conn) Write(b []byte) (int, error) {
	n, err := c.writer.Write(b)
	if err != nil {
		c.abort()
		return n, err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.unanswered -= bytes.Count(b, newline)
	c.answeredAt = time.Now()
	return n, nil
}

// idle returns the time at which the client became idle. ok is false if the client is in the middle of sending a line
// or is waiting for a response.
func (c *Conn) idle() (since time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.answeredAt, !c.inLine && c.unanswered == 0
}

// Close waits up to LingerTimeout for the client to close its end, then closes the connection. Closing a socket with
// unread data makes TCP send a reset, which could cause the client to miss the last response.
func (c *Conn) Close() error {
	defer c.listener.remove(c)

	if half, ok := c.conn.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	}
	c.conn.SetReadDeadline(time.Now().Add(LingerTimeout))
	io.Copy(io.Discard, c.conn)
	return c.abort()
}

// abort closes the connection immediately.
func (c *Conn) abort() error {
	if tls, ok := c.conn.(interface{ NetConn() net.Conn }); ok {
		return tls.NetConn().Close() // skip the close_notify alert, which blocks if the client isn't reading
	}
	return c.conn.Close()
}
