//go:build !js

package trace

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Stderr returns a writer to standard error for a program that must go on when the reader hangs or exits.
var Stderr = sync.OnceValue(func() *Writer {
	signal.Ignore(syscall.SIGPIPE)
	return NewWriter(os.Stderr)
})

// A Writer never blocks: while the reader hangs, it drops texts and counts them.
type Writer struct {
	pending chan job
	dropped atomic.Int64
}

// A job is a text to write, or a call of Flush that waits for the texts before it.
type job struct {
	text    []byte
	flushed chan struct{} // of a Flush; closed when it's the job's turn
}

// NewWriter returns a writer that passes up to 1024 pending texts on to out.
func NewWriter(out io.Writer) *Writer {
	w := &Writer{pending: make(chan job, 1024)}
	go w.run(out)
	return w
}

func (w *Writer) run(out io.Writer) {
	for j := range w.pending {
		dropped := w.dropped.Swap(0)
		if dropped > 0 {
			fmt.Fprintf(out, "%d messages dropped, because nobody read them\n", dropped)
		}

		if j.flushed != nil {
			close(j.flushed)
		} else {
			out.Write(j.text)
		}
	}
}

// Write queues a copy of text, or drops it. It never fails.
func (w *Writer) Write(text []byte) (int, error) {
	select {
	case w.pending <- job{text: bytes.Clone(text)}:
	default:
		w.dropped.Add(1)
	}
	return len(text), nil
}

// Flush waits until everything so far is written, for a second at most.
func (w *Writer) Flush() {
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
