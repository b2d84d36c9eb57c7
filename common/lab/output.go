package lab

import (
	"io"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftworkbook/common/lab/wording"
)

const (
	// maxUnread is how many messages wait for a slow reader, and maxUnreadBytes how large they are together. More are
	// lost.
	maxUnread      = 1024
	maxUnreadBytes = 4 << 20

	// lastOutputTimeout bounds the wait for a reader at the end.
	lastOutputTimeout = time.Second
)

// output prints what nodes write and what the lab reports about them. Nodes never wait for its reader, which may be a
// stopped terminal or a full pipe.
type output struct {
	messages chan string
	unread   atomic.Int64  // the size of messages, in bytes
	done     chan struct{} // closed when everything is written

	mu     sync.Mutex
	closed bool
	missed bool // the last message was dropped
}

// startOutput starts to write to w, which may be nil. The caller must call close.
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

// print adds lines that stay together. It doesn't block.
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

	message := wording.Printable(strings.Join(lines, "\n"))
	if o.missed {
		message = "(lines are missing here, because they came faster than they were read)\n" + message
		o.missed = false
	}
	o.unread.Add(int64(len(message)))
	o.messages <- message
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

// lostLink matches what a node prints when it hasn't reached another one for a while.
var lostLink = regexp.MustCompile(`^can't connect to (n\d+) at `)

// printNode prints what a node writes, after its name. It leaves out complaints about what the user has done.
func (l *Lab) printNode(id string, lines []string) {
	var kept []string
	for _, line := range lines {
		line = strings.TrimPrefix(line, id+": ")
		if m := lostLink.FindStringSubmatch(line); m != nil && l.keepsApart(id, m[1]) {
			continue
		}
		kept = append(kept, id+" | "+line)
	}
	l.output.print(kept...)
}

// keepsApart reports whether the other node doesn't run, or there's a fault between the two.
func (l *Lab) keepsApart(id, other string) bool {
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
