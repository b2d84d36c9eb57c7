package netfault

import (
	"bufio"
	"net"
	"sync"
	"time"
)

const (
	// maxLine is the maximum length of a line in bytes, including its newline.
	maxLine = 2 << 20
	// readSize is the initial size of the read buffer, in bytes.
	readSize = 32 << 10
	// maxUnfinished is the maximum number of bytes that [Forwarder.Unfinished] returns.
	maxUnfinished = 1 << 10
)

// A session is a connection through the forwarder: one flow in each direction.
type session [2]*flow

func newSession(l link, caller, target net.Conn, o Options) session {
	there := &flow{link: l, from: caller, to: target, queue: o.queue(l)}
	back := &flow{link: l.reverse(), from: target, to: caller, queue: o.queue(l.reverse())}

	there.back = back
	back.back = there
	there.changed.L = &there.mu
	back.changed.L = &back.mu
	return session{there, back}
}

// queue returns an empty queue for a link.
func (o Options) queue(l link) queue {
	q := queue{raw: o.Raw, latency: o.Latency}
	if o.Watch != nil {
		q.watch = func(data []byte, arrived time.Time, lost bool) { o.Watch(l.from, l.to, data, arrived, lost) }
	}
	return q
}

// run forwards until both directions have ended or the session is closed. Each direction needs two goroutines, because
// a cut link must drop what arrives even while the receiver doesn't read.
func (s session) run() {
	var readers, writers sync.WaitGroup
	for _, f := range s {
		readers.Go(f.read)
		writers.Go(f.write)
	}

	writers.Wait()
	s.close()
	readers.Wait()
}

// setFaults applies x to the flow on link l. The opposite direction is unaffected.
func (s session) setFaults(l link, x faults) {
	for _, f := range s {
		if f.link == l {
			f.update(func(q *queue, now time.Time) { q.setFaults(x, now) })
		}
	}
}

// close ends the session and closes both connections.
func (s session) close() {
	for _, f := range s {
		f.close()
	}
}

// A flow is one direction of a session.
type flow struct {
	link     link
	from, to net.Conn
	back     *flow // the other direction

	mu         sync.Mutex
	changed    sync.Cond // signaled when queue or closed changes
	queue      queue
	closed     bool
	unfinished []byte // the start of a line whose newline hasn't arrived yet
}

// update modifies the queue under the lock and wakes any waiting goroutines.
func (f *flow) update(change func(q *queue, now time.Time)) {
	f.mu.Lock()
	defer f.mu.Unlock()

	change(&f.queue, time.Now())
	f.changed.Broadcast()
}

func (f *flow) close() {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.closed = true
	f.changed.Broadcast()
	f.from.Close()
}

// read queues messages until the sender ends the stream.
func (f *flow) read() {
	messages := bufio.NewScanner(f.from)
	messages.Buffer(make([]byte, readSize), maxLine)
	messages.Split(func(data []byte, atEOF bool) (advance int, message []byte, err error) {
		f.mu.Lock()
		defer f.mu.Unlock()

		advance, message, err = f.queue.splitMessages(data, atEOF)
		f.unfinished = nil
		if advance == 0 {
			f.unfinished = append(f.unfinished, data[:min(len(data), maxUnfinished)]...)
		}
		return advance, message, err
	})

	for f.waitForRoom() && messages.Scan() {
		f.update(func(q *queue, now time.Time) { q.push(messages.Bytes(), now) })
	}

	end := finished
	if messages.Err() != nil {
		end = broken
	}
	f.back.update(func(q *queue, _ time.Time) { q.hungUp = true })
	f.update(func(q *queue, now time.Time) { q.finish(end, now) })
}

// waitForRoom waits while the queue is full. It returns false if the session is closed.
func (f *flow) waitForRoom() bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	for f.queue.size >= maxQueue && !f.closed {
		f.changed.Wait()
	}
	return !f.closed
}

// write sends the queued messages to the receiver until the stream ends.
func (f *flow) write() {
	for {
		m, ok := f.next()
		switch {
		case !ok:
			return
		case m.end == finished:
			closeWrite(f.to)
			return
		case m.end == broken:
			session{f, f.back}.close()
			return
		}

		if _, err := f.to.Write(m.data); err != nil {
			// The receiver is gone. Notify the sender over the reverse link, subject to that link's faults.
			f.back.update(func(q *queue, now time.Time) { q.finish(broken, now) })
			return
		}
	}
}

// next blocks until a message is due and returns it. It returns false if the session is closed.
func (f *flow) next() (message, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for !f.closed {
		m, wait, ok := f.queue.take(time.Now())
		if ok {
			f.changed.Broadcast()
			return m, true
		}
		f.sleep(wait)
	}
	return message{}, false
}

// sleep waits until the flow changes or limit expires. A limit of 0 means no timeout. The caller must hold f.mu.
func (f *flow) sleep(limit time.Duration) {
	if limit > 0 {
		wake := func() { f.update(func(*queue, time.Time) {}) }
		timer := time.AfterFunc(limit, wake)
		defer timer.Stop()
	}
	f.changed.Wait()
}

// closeWrite shuts down the writing side of c, or closes c entirely if it doesn't support half-closing.
func closeWrite(c net.Conn) {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		half.CloseWrite()
	} else {
		c.Close()
	}
}
