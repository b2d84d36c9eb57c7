package lab

import (
	"io"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftworkbook/common/node/quote"
)

const (
	// maxUnread and maxUnreadBytes limit the number and total size of the messages buffered for a slow reader. Further
	// messages are dropped.
	maxUnread      = 1024
	maxUnreadBytes = 4 << 20

	// lastOutputTimeout limits how long flush and close wait for buffered output to be written.
	lastOutputTimeout = time.Second
)

// An output prints the nodes' output and the lab's own messages. It writes asynchronously, so a stopped terminal or a
// full pipe never blocks a node.
type output struct {
	messages chan string
	unread   atomic.Int64  // total size of the buffered messages, in bytes
	done     chan struct{} // closed when everything is written

	mu     sync.Mutex
	closed bool
	missed bool // the last message was dropped
}

// startOutput returns an output that writes to w, or discards everything if w is nil. The caller must call close.
func startOutput(w io.Writer) *output {
	if w == nil {
		w = io.Discard
	}

	o := &output{
		messages: make(chan string, maxUnread),
		done:     make(chan struct{}),
	}
	go o.writeTo(w)
	return o
}

func (o *output) writeTo(w io.Writer) {
	defer close(o.done)
	for m := range o.messages {
		io.WriteString(w, m+"\n")
		o.unread.Add(-int64(len(m)))
	}
}

// print queues lines to be written together. It never blocks.
func (o *output) print(lines ...string) {
	if len(lines) == 0 {
		return
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	full := len(o.messages) == maxUnread || o.unread.Load() > maxUnreadBytes
	if full || o.closed {
		o.missed = true
		return
	}

	message := quote.Printable(strings.Join(lines, "\n"))
	if o.missed {
		message = "(some lines were dropped here because the output couldn't keep up)\n" + message
		o.missed = false
	}
	o.unread.Add(int64(len(message)))
	o.messages <- message
}

// flush returns once everything is written, or after lastOutputTimeout.
func (o *output) flush() {
	for began := time.Now(); o.unread.Load() > 0 && time.Since(began) < lastOutputTimeout; {
		time.Sleep(time.Millisecond)
	}
}

// close returns once everything is written, or after lastOutputTimeout. Later lines are dropped.
func (o *output) close() {
	o.mu.Lock()
	close(o.messages)
	o.closed = true
	o.mu.Unlock()

	select {
	case <-o.done:
	case <-time.After(lastOutputTimeout):
	}
}

// lostLink matches the warning that a node prints when it has been unable to reach a peer for a while.
var lostLink = regexp.MustCompile(`^can't connect to (n\d+) at `)

// printNode prints a node's output, prefixing each line with the node's name. It omits connection warnings that are
// explained by a stopped node or an injected fault.
func (l *Lab) printNode(id string, lines []string) {
	var kept []string
	for _, line := range lines {
		line = strings.TrimPrefix(line, id+": ")
		if m := lostLink.FindStringSubmatch(line); m != nil && l.isSeparated(id, m[1]) {
			continue
		}
		kept = append(kept, id+" | "+line)
	}
	l.output.print(kept...)
}

// isSeparated reports whether the other node isn't running or there is a fault on the link between the two nodes.
func (l *Lab) isSeparated(id, other string) bool {
	if n := l.node(other); n == nil || n.state() != running {
		return true
	}

	for _, f := range l.faults() {
		there := f.From == id && f.To == other
		back := f.From == other && f.To == id
		if there || back {
			return true
		}
	}
	return false
}
