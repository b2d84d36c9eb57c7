package lab

import (
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"
)

const (
	// maxUnread is how many messages wait for a slow reader, and maxUnreadBytes how large they are together. More are
	// lost.
	maxUnread      = 1024
	maxUnreadBytes = 4 << 20

	// lastOutputTimeout bounds the wait for a reader at the end.
	lastOutputTimeout = time.Second

	// sameOutage is how long the reports of a lost connection by both of its ends may be apart.
	sameOutage = 20 * time.Second
)

// output prints what nodes write and what the lab reports about them. Nodes never wait for its reader, which may be a
// stopped terminal or a full pipe.
type output struct {
	messages chan string
	unread   atomic.Int64  // the size of messages, in bytes
	done     chan struct{} // closed when everything is written

	mu      sync.Mutex
	closed  bool
	missed  bool // the last message was dropped
	outages map[string]time.Time
}

// startOutput starts to write to w, which may be nil. The caller must call close.
func startOutput(w io.Writer) *output {
	if w == nil {
		w = io.Discard
	}

	o := &output{
		messages: make(chan string, maxUnread),
		done:     make(chan struct{}),
		outages:  map[string]time.Time{},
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

	message := printable(strings.Join(lines, "\n"))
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

// lostLink matches what a node prints when it can't reach another one. A node that's rejected prints something else.
var lostLink = regexp.MustCompile(`^can't connect to (n\d+) at .*; check that it runs`)

// printNode prints what a node writes, after its name.
func (l *Lab) printNode(id string, lines []string) {
	var kept []string
	for _, line := range lines {
		line = strings.TrimPrefix(line, id+": ")
		m := lostLink.FindStringSubmatch(line)
		if m == nil {
			kept = append(kept, id+" | "+line)
			continue
		}

		isNews := l.noteOutage(id, m[1])
		if isNews {
			kept = append(kept, id+" lost "+m[1])
		}
	}
	l.output.print(kept...)
}

// noteOutage notes that a node has lost another one. It reports whether that's news: the other end hasn't reported it
// already, and still runs.
func (l *Lab) noteOutage(id, other string) bool {
	if n := l.node(other); n == nil || n.state() != running {
		return false
	}

	link := min(id, other) + " " + max(id, other) // the same for both ends
	l.output.mu.Lock()
	defer l.output.mu.Unlock()

	if time.Since(l.output.outages[link]) < sameOutage {
		return false
	}
	l.output.outages[link] = time.Now()
	return true
}

// printable escapes characters that could change the terminal or hide text, but not tabs and newlines.
func printable(s string) string {
	var b strings.Builder
	for _, r := range s {
		isLayout := r == '\n' || r == '\t'
		if isLayout || unicode.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

// oneLine makes a single line of text that came from outside.
func oneLine(s string) string { return strings.Join(strings.Fields(printable(s)), " ") }
