package memnet

import (
	"errors"
	"io"
	"net"
	"time"
)

// A Conn is one end of a connection. It returns the errors of a *net.TCPConn: io.EOF as it is, and a *net.OpError with
// net.ErrClosed after Close, syscall.EPIPE after CloseWrite or when the other end is closed, or os.ErrDeadlineExceeded.
type Conn struct {
	in, out       *stream
	local, remote Addr
}

// Pipe returns the two ends of a connection. It buffers up to buffer bytes in each direction; 0 means DefaultBuffer.
func Pipe(buffer int) (*Conn, *Conn) {
	return pipe(buffer, "a", "b")
}

func pipe(buffer int, a, b Addr) (*Conn, *Conn) {
	ab := newStream(buffer)
	ba := newStream(buffer)
	endA := &Conn{in: ba, out: ab, local: a, remote: b}
	endB := &Conn{in: ab, out: ba, local: b, remote: a}
	return endA, endB
}

// Read waits for data. It returns io.EOF after the last byte that the other end has sent.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.in.read(p)
	return n, c.wrap("read", err)
}

// Write waits until all of p fits into the buffer. Concurrent writes don't mix. With an error, it returns how many
// bytes were sent before it.
func (c *Conn) Write(p []byte) (int, error) {
	n, err := c.out.write(p)
	return n, c.wrap("write", err)
}

// CloseWrite ends the stream to the other end. This end can still read.
func (c *Conn) CloseWrite() error { return c.wrap("close", c.out.end()) }

// Close closes both directions. The other end can still read what was sent to it.
func (c *Conn) Close() error {
	err := c.in.closeReader()
	c.out.closeWriter()
	return c.wrap("close", err)
}

// LocalAddr returns this end's address.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr returns the other end's address.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline sets both deadlines.
func (c *Conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline makes reads fail from t on, waiting ones too. The zero time means no deadline.
func (c *Conn) SetReadDeadline(t time.Time) error {
	return c.wrap("set", c.in.setDeadline(&c.in.reader, t))
}

// SetWriteDeadline does the same for writes.
func (c *Conn) SetWriteDeadline(t time.Time) error {
	return c.wrap("set", c.out.setDeadline(&c.out.writer, t))
}

func (c *Conn) wrap(op string, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return &net.OpError{Op: op, Net: c.local.Network(), Source: c.local, Addr: c.remote, Err: err}
}
