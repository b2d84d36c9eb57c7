// Package limits keeps a misbehaving connection or a temporary shortage of resources from stopping a node. A [Listener]
// limits the number of clients, a [Conn] enforces timeouts, and a [Pipeline] limits the number of requests in flight.
package limits

import (
	"errors"
	"net"
	"time"
)

// After Accept fails, the backoff starts at minAcceptPause and doubles up to maxAcceptPause.
const (
	minAcceptPause = 5 * time.Millisecond
	maxAcceptPause = time.Second
)

// Accept passes connections to serve until the listener is closed. serve must not block.
func Accept(l net.Listener, serve func(net.Conn)) {
	for {
		conn, err := acceptNext(l)
		if err != nil {
			return
		}
		serve(conn)
	}
}

// acceptNext waits for a connection. It fails only if the listener is closed. After any other error, such as running
// out of file descriptors, it backs off and retries.
func acceptNext(l net.Listener) (net.Conn, error) {
	for pause := minAcceptPause; ; pause = min(2*pause, maxAcceptPause) {
		conn, err := l.Accept()
		if err == nil || errors.Is(err, net.ErrClosed) {
			return conn, err
		}
		time.Sleep(pause)
	}
}

// WriteTimeout limits how long a single write to a connection may block.
const WriteTimeout = 10 * time.Second

// A DeadlineWriter applies WriteTimeout to every write to a connection.
type DeadlineWriter struct {
	Conn     net.Conn
	deadline Deadline
}

func (w *DeadlineWriter) Write(b []byte) (int, error) {
	w.deadline.Move(w.Conn.SetWriteDeadline, time.Now().Add(WriteTimeout))
	return w.Conn.Write(b)
}

// deadlinePrecision is the smallest change for which a Deadline is updated.
const deadlinePrecision = 10 * time.Millisecond

// A Deadline caches a connection's deadline to avoid redundant updates. Setting the deadline for every short line would
// cost 3% of a node's CPU time.
type Deadline struct{ at time.Time }

// Move calls set with the new deadline, unless it is within deadlinePrecision of the current one. As in package net,
// the zero time means no deadline, which is what a Deadline starts with.
func (d *Deadline) Move(set func(time.Time) error, to time.Time) {
	if to.Sub(d.at).Abs() >= deadlinePrecision {
		d.at = to
		set(to)
	}
}
