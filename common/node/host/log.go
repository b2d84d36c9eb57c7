package host

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

var stderr = sync.OnceValue(func() Log {
	surviveBrokenPipe()
	return newQueuedLog(os.Stderr)
})

// Stamp puts the current date and time in front of a message for the operator. It uses UTC and a fixed width, so that
// sorting the lines of several nodes' logs puts them in order.
func Stamp(message string) string {
	return time.Now().UTC().Format("2006-01-02T15:04:05.000Z ") + message
}

// StampPattern is a regular expression for what [Stamp] adds.
const StampPattern = `\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z `

// A queuedLog is a Log that writes in the background. When its queue is full, it drops messages and counts them.
type queuedLog struct {
	pending chan job
	dropped atomic.Int64
}

// A job is either a message to write or a flush request.
type job struct {
	text    []byte
	flushed chan struct{} // set only by Flush; closed once all earlier messages are written
}

// newQueuedLog returns a log that writes to out and queues up to 1024 messages.
func newQueuedLog(out io.Writer) *queuedLog {
	w := &queuedLog{pending: make(chan job, 1024)}
	go w.run(out)
	return w
}

func (w *queuedLog) run(out io.Writer) {
	for j := range w.pending {
		dropped := w.dropped.Swap(0)
		if dropped > 0 {
			fmt.Fprintln(out, Stamp(fmt.Sprintf("%d messages dropped because the output was blocked", dropped)))
		}

		if j.flushed != nil {
			close(j.flushed)
		} else {
			out.Write(j.text)
		}
	}
}

// Write queues a copy of text, or drops it if the queue is full. It never fails.
func (w *queuedLog) Write(text []byte) (int, error) {
	select {
	case w.pending <- job{text: bytes.Clone(text)}:
	default:
		w.dropped.Add(1)
	}
	return len(text), nil
}

// Flush waits up to one second for all queued messages to be written.
func (w *queuedLog) Flush() {
	timeout := time.After(time.Second)
	flushed := make(chan struct{})

	select {
	case w.pending <- job{flushed: flushed}:
	case <-timeout:
		return
	}

	select {
	case <-flushed:
	case <-timeout:
	}
}
