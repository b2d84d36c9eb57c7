package netfault

import (
	"bytes"
	"time"
)

const (
	// maxQueue is how much a queue holds, in bytes, before its flow stops reading. One more message may exceed it.
	maxQueue = 4 << 20
	// messageOverhead is what a message costs besides its data, in bytes.
	messageOverhead = 64
)

// A message is passed on or dropped as a whole. It's a line with its newline; in raw mode, it's whatever bytes
// arrived together.
type message struct {
	data    []byte
	arrived time.Time
	end     ending // if the stream ends here, there is no data
}

// An ending is how a stream ends.
type ending int

const (
	notEnded ending = iota
	finished        // the sender sends no more, but may still read
	broken          // the sender is gone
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
	q.add(message{data: bytes.Clone(data), arrived: now})
}

// drop loses a message.
func (q *queue) drop(m message) {
	if q.raw {
		q.gap = true
	}
	if q.watch != nil {
		q.watch(m.data, m.arrived, true)
	}
}

// finish ends the stream after the messages that have arrived.
func (q *queue) finish(e ending, now time.Time) {
	q.add(message{arrived: now, end: e})
}

func (q *queue) add(m message) {
	q.messages = append(q.messages, m)
	q.size += len(m.data) + messageOverhead
}

func (q *queue) clear() {
	q.messages = nil
	q.size = 0
}

// setFaults applies new faults to everything queued. A cut drops the data, but the end of the stream waits.
func (q *queue) setFaults(f faults, now time.Time) {
	q.faults = f

	switch {
	case f.cut:
		queued := q.messages
		q.clear()
		for _, m := range queued {
			if m.end != notEnded {
				q.add(m)
			} else {
				q.drop(m)
			}
		}

	case q.gap: // healed, but a raw stream can't go on without the bytes it lost
		q.clear()
		q.gap = false
		q.finish(broken, now)
	}
}

// take removes and returns the next message. If ok is false, no message may leave yet: try again after wait, or if
// that's 0, after the next message or change of faults.
func (q *queue) take(now time.Time) (m message, wait time.Duration, ok bool) {
	if len(q.messages) == 0 || q.faults.blocked() {
		return message{}, 0, false
	}

	m = q.messages[0]
	due := m.arrived.Add(q.latency + q.faults.delay)
	if now.Before(due) {
		return message{}, due.Sub(now), false
	}

	q.messages[0] = message{} // frees its data
	q.messages = q.messages[1:]
	q.size -= len(m.data) + messageOverhead

	if q.watch != nil && m.end == notEnded {
		q.watch(m.data, m.arrived, false)
	}
	return m, 0, true
}

// splitMessages is the bufio.SplitFunc that finds the messages in a stream. The last line may lack its newline.
func (q *queue) splitMessages(data []byte, atEOF bool) (advance int, message []byte, err error) {
	newline := bytes.IndexByte(data, '\n')
	switch {
	case len(data) == 0:
		return 0, nil, nil
	case q.raw:
		return len(data), data, nil
	case newline >= 0:
		return newline + 1, data[:newline+1], nil
	case atEOF:
		return len(data), data, nil
	default:
		return 0, nil, nil // the rest of the line is still to come
	}
}
