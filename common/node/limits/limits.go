// Package limits keeps one bad connection, or a passing lack of resources, from stopping a node.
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

// Accept passes connections to serve until the listener is closed. After any other error, such as a lack of file
// descriptors, it waits a little and goes on. serve must not block.
func Accept(l net.Listener, serve func(net.Conn)) {
	pause := minAcceptPause
	for {
		conn, err := l.Accept()
		switch {
		case err == nil:
			pause = minAcceptPause
			serve(conn)
		case errors.Is(err, net.ErrClosed):
			return
		default:
			time.Sleep(pause)
			pause = min(2*pause, maxAcceptPause)
		}
	}
}

// WriteTimeout is how long one write to a connection may wait until the other end has room.
const WriteTimeout = 10 * time.Second

// A DeadlineWriter writes to a connection, each time for at most WriteTimeout.
type DeadlineWriter struct{ net.Conn }

func (w DeadlineWriter) Write(b []byte) (int, error) {
	w.SetWriteDeadline(time.Now().Add(WriteTimeout))
	return w.Conn.Write(b)
}
