package transport

import (
	"bufio"
	"net"
	"sync/atomic"
	"time"

	"raftworkbook/stage5-election/api"
)

const (
	maxLine        = 2 << 20          // bytes in a line, including the newline
	maxQueued      = 8 << 20          // bytes that wait to be sent on a connection
	maxQueuedLines = 4096             // lines that wait to be sent on a connection
	pingInterval   = 2 * time.Second  // between the empty lines that show that a connection works
	silenceTimeout = 10 * time.Second // a connection on which nothing arrives for so long is closed
)

// A link is a connection to another node, whichever of the two dialed.
type link struct {
	net.Conn
	lines  *api.LineReader
	id     string // empty until the handshake is complete; guarded by Transport.mu
	queue  chan []byte
	queued atomic.Int64 // bytes in queue
	ended  chan struct{}
}

func newLink(conn net.Conn) *link {
	lines := api.NewLineReader(conn)
	lines.Limit = maxLine
	return &link{
		Conn:  conn,
		lines: lines,
		queue: make(chan []byte, maxQueuedLines),
		ended: make(chan struct{}),
	}
}

// readLoop delivers what arrives until the connection ends. Meanwhile, writeLoop sends.
func (t *Transport) readLoop(l *link) {
	t.running.Go(l.writeLoop)
	defer close(l.ended)

	logged := false
	for {
		if !l.lines.Ready() {
			l.SetReadDeadline(time.Now().Add(silenceTimeout))
		}
		line, err := l.lines.Next()
		if err != nil {
			return
		}
		if len(line) == 0 { // a ping
			continue
		}

		err = t.deliver(l.id, line)
		if err != nil && !logged {
			t.log("dropped a message from %s: %v", l.id, err)
			logged = true
		}
	}
}

// writeLoop sends what's queued until the connection ends.
func (l *link) writeLoop() {
	defer l.Close()
	ping := time.NewTicker(pingInterval)
	defer ping.Stop()

	out := bufio.NewWriterSize(api.DeadlineWriter{Conn: l}, 64<<10)
	for {
		var line []byte
		select {
		case line = <-l.queue:
			l.queued.Add(-int64(len(line)))
		case <-ping.C:
			line = []byte("\n")
		case <-l.ended:
			return
		}

		if _, err := out.Write(line); err != nil {
			return
		}
		if len(l.queue) > 0 {
			continue // the lines that wait can share one write to the connection
		}
		if err := out.Flush(); err != nil {
			return
		}
	}
}
