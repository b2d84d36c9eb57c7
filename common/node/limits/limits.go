// Package limits keeps one bad connection, or a temporary lack of resources, from stopping a node. A [Listener] bounds
// the number of clients, a [Conn] the time that each may take, and a [Pipeline] the requests that wait.
package limits

import (
	"errors"
	"net"
	"time"
)

// The pause after an error of Accept starts at minAcceptPause, and doubles up to maxAcceptPause.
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

// acceptNext waits for a connection. It fails only if the listener is closed. After any other error, such as a lack of
// file descriptors, it waits a little and goes on.
func acceptNext(l net.Listener) (net.Conn, error) {
	for pause := minAcceptPause; ; pause = min(2*pause, maxAcceptPause) {
		conn, err := l.Accept()
		if err == nil || errors.Is(err, net.ErrClosed) {
			return conn, err
		}
		time.Sleep(pause)
	}
}

// WriteTimeout is how long one write to a connection may wait until the other end has room.
const WriteTimeout = 10 * time.Second

// A DeadlineWriter writes to a connection, each time for at most WriteTimeout.
type DeadlineWriter struct {
	Conn     net.Conn
	deadline Deadline
}

func (w *DeadlineWriter) Write(b []byte) (int, error) {
	w.deadline.Move(w.Conn.SetWriteDeadline, time.Now().Add(WriteTimeout))
	return w.Conn.Write(b)
}

// deadlinePrecision is by how much a Deadline may be off.
const deadlinePrecision = 10 * time.Millisecond

// A Deadline remembers a connection's deadline. Setting that for each short line would take 3% of a node's CPU time.
type Deadline struct{ at time.Time }

// Move calls set with the new deadline, unless that's almost the same as the last one.
func (d *Deadline) Move(set func(time.Time) error, to time.Time) {
	if d.at.IsZero() || to.Sub(d.at).Abs() >= deadlinePrecision {
		d.at = to
		set(to)
	}
}
