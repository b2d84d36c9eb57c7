//go:build !js

package trace

import (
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
	pending chan []byte // nil asks for a signal on flushed
	flushed chan struct{}
	dropped atomic.Int64
}

// NewWriter returns a writer that passes up to 1024 pending texts on to out.
func NewWriter(out io.Writer) *Writer {
	w := &Writer{pending: make(chan []byte, 1024), flushed: make(chan struct{}, 1)}
	go w.run(out)
	return w
}

func (w *Writer) run(out io.Writer) {
	for text := range w.pending {
		if n := w.dropped.Swap(0); n > 0 {
			fmt.Fprintf(out, "%d messages dropped, because nobody read them\n", n)
		}
		if text == nil {
			w.flushed <- struct{}{}
			continue
		}
		out.Write(text)
	}
}

func (w *Writer) Write(text []byte) (int, error) {
	select {
	case w.pending <- append([]byte{}, text...):
	default:
		w.dropped.Add(1)
	}
	return len(text), nil
}

// Flush waits until everything so far is written, for a second at most.
func (w *Writer) Flush() {
	timeout := time.After(time.Second)
	select {
	case w.pending <- nil:
	case <-timeout:
		return
	}
	select {
	case <-w.flushed:
	case <-timeout:
	}
}
