package netfault

import (
	"bytes"
	"math/rand/v2"
	"time"
)

const (
	// maxQueue is how much a queue holds, in bytes, before its flow stops reading. One more message may exceed it.
	maxQueue = 4 << 20
	// messageOverhead is what a message costs besides its data, in bytes.
	messageOverhead = 64
	// A reordered message is delayed by up to reorderDelay, and overtakes fewer than reorderWindow others.
	reorderDelay  = 20 * time.Millisecond
	reorderWindow = 8
)

// A message is passed on or dropped as a whole. It's a line with its newline; in raw mode, it's whatever bytes
// arrived together.
type message struct {
	data    []byte
	arrived time.Time
	jitter  time.Duration // extra delay on a link that reorders
	end     ending        // not 0: the stream ends here, and there is no data
}

// An ending is how a stream ends.
type ending int

const (
	finished ending = iota + 1 // the sender sends no more, but may still read
	broken                     // the sender is gone
)

// A queue holds the messages on their way in one direction of a connection, and applies the faults of the link to them.
// It has no clock and no lock.
type queue struct {
	raw      bool
	latency  time.Duration                                   // of each message, besides the faults
	watch    func(data []byte, arrived time.Time, lost bool) // nil, or is told what happened to each message
	faults   faults
	messages []message
	size     int  // of all messages, in bytes
	gap      bool // bytes of a raw stream were dropped
}

// push adds a message that has just arrived, unless the link is cut. It copies data.
func (q *queue) push(data []byte, now time.Time) {
	if q.faults.cut {
		q.drop(message{data: data, arrived: now})
		return
	}
	q.add(message{data: bytes.Clone(data), arrived: now, jitter: rand.N(reorderDelay)})
}

// drop loses a message.
func (q *queue) drop(m message) {
	q.gap = q.raw
	if q.watch != nil {
		q.watch(m.data, m.arrived, true)
	}
}

// finish ends the stream after the messages that have arrived.
func (q *queue) finish(e ending, now time.Time) {
	q.add(message{arrived: now, jitter: reorderDelay, end: e})
}

func (q *queue) add(m message) {
	q.messages = append(q.messages, m)
	q.size += len(m.data) + messageOverhead
}

// setFaults applies new faults to everything queued. A cut drops the data, but the end of the stream waits.
func (q *queue) setFaults(f faults, now time.Time) {
	q.faults = f
	switch {
	case f.cut:
		queued := q.messages
		q.messages, q.size = nil, 0
		for _, m := range queued {
			if m.end != 0 {
				q.add(m)
			} else {
				q.drop(m)
			}
		}
	case q.gap: // healed, but a raw stream can't go on without the bytes it lost
		q.messages, q.size, q.gap = nil, 0, false
		q.finish(broken, now)
	}
}

// take removes and returns the next message. If ok is false, no message may leave yet: try again after wait, or if
// that's 0, after the next message or change of faults.
func (q *queue) take(now time.Time) (m message, wait time.Duration, ok bool) {
	if len(q.messages) == 0 || q.faults.blocked() {
		return message{}, 0, false
	}
	window := q.messages[:min(len(q.messages), reorderWindow)]
	next := 0
	for i, m := range window {
		if q.due(m).Before(q.due(window[next])) {
			next = i
		}
	}
	m = window[next]
	if wait := q.due(m).Sub(now); wait > 0 {
		return message{}, wait, false
	}
	copy(window[1:], window[:next]) // the messages it overtakes
	window[0] = message{}           // frees its data
	q.messages = q.messages[1:]
	q.size -= len(m.data) + messageOverhead
	if q.watch != nil && m.end == 0 {
		q.watch(m.data, m.arrived, false)
	}
	return m, 0, true
}

// due returns when m may leave.
func (q *queue) due(m message) time.Time {
	due := m.arrived.Add(q.latency + q.faults.delay)
	if q.faults.reorder {
		due = due.Add(m.jitter)
	}
	return due
}

// splitMessages is the bufio.SplitFunc that finds the messages in a stream. The last line may lack its newline.
func (q *queue) splitMessages(data []byte, atEOF bool) (advance int, message []byte, err error) {
	n := bytes.IndexByte(data, '\n') + 1
	if n == 0 && atEOF || q.raw {
		n = len(data)
	}
	if n == 0 {
		return 0, nil, nil
	}
	return n, data[:n], nil
}
