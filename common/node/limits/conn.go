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
	// IdleTimeout is how long a client may send nothing. This also finds clients whose machine has lost power.
	IdleTimeout = 5 * time.Minute
	// LineTimeout is how long a node waits for the rest of a line.
	LineTimeout = 10 * time.Second
	// LingerTimeout is how long a node waits for a client to close a connection that the node ends.
	LingerTimeout = 500 * time.Millisecond
)

// ErrTooSlow is the error of [Conn.Read] once a time limit has passed.
var ErrTooSlow = fmt.Errorf("no request for %s, or no end of a line for %s", IdleTimeout, LineTimeout)

var newline = []byte("\n")

// A Conn is the connection to a client, on which one line answers each line. Every wait for the client has a limit.
// One goroutine at a time may read, and one may write.
type Conn struct {
	conn     net.Conn
	writer   DeadlineWriter
	listener *Listener

	deadline     Deadline  // the deadline of Read
	lineDeadline time.Time // for the line that has begun; zero until Read waits for its rest

	mu         sync.Mutex
	inLine     bool      // a line has begun and not ended
	unanswered int       // how many lines still wait for a response
	answeredAt time.Time // when the last response was written, or else when the client connected
}

func newConn(l *Listener, conn net.Conn) *Conn {
	return &Conn{conn: conn, writer: DeadlineWriter{Conn: conn}, listener: l, answeredAt: time.Now()}
}

// Read waits at most IdleTimeout for a line to begin. All of its rest must arrive within LineTimeout, or a client could
// keep its place by sending a byte now and then.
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
	if !c.inLine { // only the goroutine that reads changes it
		return time.Now().Add(IdleTimeout)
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

// idle returns since when the client has been idle. ok is false if it's sending a line, or waits for a response.
func (c *Conn) idle() (since time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.answeredAt, !c.inLine && c.unanswered == 0
}

// Close ends the connection, and first waits at most LingerTimeout for the client to end it too. If a socket is closed
// while it has unread bytes, TCP sends a reset, and that can overtake the last response.
func (c *Conn) Close() error {
	defer c.listener.remove(c)

	if half, ok := c.conn.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	}
	c.conn.SetReadDeadline(time.Now().Add(LingerTimeout))
	io.Copy(io.Discard, c.conn)
	return c.abort()
}

// abort ends the connection at once.
func (c *Conn) abort() error {
	if tls, ok := c.conn.(interface{ NetConn() net.Conn }); ok {
		return tls.NetConn().Close() // TLS would wait until the client has room for its close_notify alert
	}
	return c.conn.Close()
}
