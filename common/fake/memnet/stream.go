package memnet

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// DefaultBuffer is the default size of the buffer for each direction, in bytes.
const DefaultBuffer = 64 << 10

// A stream is one direction of a connection. Readers and writers wait on changed and never for long on mu, because
// synctest's clock doesn't advance while a goroutine waits for a mutex.
type stream struct {
	limit int

	mu      sync.Mutex
	changed *sync.Cond
	buf     []byte // written but not yet read, at most limit bytes
	writing bool   // a write is in progress, and others must wait
	ended   bool   // nothing follows buf

	readerClosed, writerClosed bool
	readDeadline               deadline
	writeDeadline              deadline
}

// A deadline has passed, or has a timer, or isn't set.
type deadline struct {
	passed bool
	timer  *time.Timer
}

func newStream(limit int) *stream {
	if limit <= 0 {
		limit = DefaultBuffer
	}
	s := &stream{limit: limit}
	s.changed = sync.NewCond(&s.mu)
	return s
}

func (s *stream) read(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch {
		case s.readerClosed:
			return 0, net.ErrClosed
		case s.readDeadline.passed:
			return 0, os.ErrDeadlineExceeded
		case len(p) == 0:
			return 0, nil
		case len(s.buf) > 0:
			n := copy(p, s.buf)
			s.buf = append(s.buf[:0], s.buf[n:]...)
			s.changed.Broadcast()
			return n, nil
		case s.ended:
			return 0, io.EOF
		}
		s.changed.Wait()
	}
}

func (s *stream) write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.writing {
		if err := s.writeError(); err != nil {
			return 0, err
		}
		s.changed.Wait()
	}
	s.writing = true
	defer func() {
		s.writing = false
		s.changed.Broadcast()
	}()
	sent := 0
	for {
		if err := s.writeError(); err != nil {
			return sent, err
		}
		n := min(len(p)-sent, s.limit-len(s.buf))
		s.buf = append(s.buf, p[sent:sent+n]...)
		sent += n
		s.changed.Broadcast()
		if sent == len(p) {
			return sent, nil
		}
		s.changed.Wait()
	}
}

// writeError returns why nothing can be written, or nil.
func (s *stream) writeError() error {
	switch {
	case s.writerClosed:
		return net.ErrClosed
	case s.writeDeadline.passed:
		return os.ErrDeadlineExceeded
	case s.ended || s.readerClosed:
		return syscall.EPIPE
	}
	return nil
}

// end ends the stream after what has been written.
func (s *stream) end() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writerClosed {
		return net.ErrClosed
	}
	s.ended = true
	s.changed.Broadcast()
	return nil
}

func (s *stream) closeWriter() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writerClosed = true
	s.ended = true
	s.writeDeadline.stop()
	s.changed.Broadcast()
}

func (s *stream) closeReader() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readerClosed {
		return net.ErrClosed
	}
	s.readerClosed = true
	s.buf = nil
	s.readDeadline.stop()
	s.changed.Broadcast()
	return nil
}

// setDeadline sets one of the two deadlines of the stream, unless its end is closed.
func (s *stream) setDeadline(d *deadline, closed *bool, at time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if *closed {
		return net.ErrClosed
	}
	s.set(d, at)
	return nil
}

// set replaces a deadline. The caller holds mu.
func (s *stream) set(d *deadline, at time.Time) {
	d.stop()
	wait := time.Until(at)
	d.passed = !at.IsZero() && wait <= 0
	if d.passed {
		s.changed.Broadcast()
	}
	if at.IsZero() || d.passed {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(wait, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if d.timer == timer { // otherwise it has just been replaced
			d.passed = true
			s.changed.Broadcast()
		}
	})
	d.timer = timer
}

func (d *deadline) stop() {
	if d.timer != nil {
		d.timer.Stop()
	}
	d.timer = nil
}
