package netfault

import (
	"bytes"
	"time"
)

const (
	// maxQueue is the queue size, in bytes, at which a flow stops reading. The queue can exceed it by one message.
	maxQueue = 4 << 20
	// messageOverhead is the number of bytes counted for each message in addition to its data.
	messageOverhead = 64
)

// A message is the unit that is forwarded or dropped. It is a line including its newline or, in raw mode, the bytes
// that arrived together.
type message struct {
	data    []byte
	arrived time.Time
	end     ending // if set, this message marks the end of the stream and has no data
}

// An ending describes how a stream ended.
type ending int

const (
	notEnded ending = iota
	finished        // the sender has stopped writing but may still read
	broken          // the sender is gone
)

// A queue holds the messages in flight in one direction of a connection and applies the link's faults to them. The
// caller supplies the current time and does the locking.
type queue struct {
	raw      bool
	latency  time.Duration                                   // base delay, to which a delay fault is added
	watch    func(data []byte, arrived time.Time, lost bool) // if set, called for each delivery or drop
	faults   faults
	messages []message
	size     int  // total size of the messages, in bytes
	gap      bool // bytes of a raw stream were dropped
	hungUp   bool // the receiver has ended its own stream, which a node does only by closing the connection
}

// push adds a message that has just arrived, unless the link is cut. It copies data.
func (q *queue) push(data []byte, now time.Time) {
	if q.faults.cut {
		q.drop(message{data: data, arrived: now})
		return
	}
	q.add(message{data: bytes.Clone(data), arrived: now})
}

// drop records that a message was lost.
func (q *queue) drop(m message) {
	if q.raw {
		q.gap = true
	}
	if q.watch != nil {
		q.watch(m.data, m.arrived, true)
	}
}

// finish queues an end-of-stream marker behind the pending messages.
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

// setFaults applies new faults to everything in the queue. A cut drops the data but keeps the end-of-stream marker.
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

	case q.gap: // the link is healed, but a raw stream can't continue after losing bytes
		q.clear()
		q.gap = false
		q.finish(broken, now)
	}
}

// take removes and returns the next message. If none is due, ok is false and the caller should try again after wait. A
// wait of 0 means that nothing will be due until a message arrives or the faults change.
func (q *queue) take(now time.Time) (m message, wait time.Duration, ok bool) {
	if len(q.messages) == 0 || q.faults.blocked() {
		return message{}, 0, false
	}

	m = q.messages[0]
	due := m.arrived.Add(q.latency + q.faults.delay)
	if now.Before(due) {
		return message{}, due.Sub(now), false
	}

	q.messages[0] = message{} // let the data be garbage collected
	q.messages = q.messages[1:]
	q.size -= len(m.data) + messageOverhead

	if q.watch != nil && m.end == notEnded {
		q.watch(m.data, m.arrived, q.hungUp)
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
