package server

import (
	"slices"
	"sync"

	"raftworkbook/stage7-membership/api"
)

const (
	// maxQueuedBytes is how many bytes of commands a queue can hold. They must be on disk within defaultTimeout, so
	// it's better to reject more at once.
	maxQueuedBytes = 8 << 20
	// maxTakenBytes is about how many bytes of commands are taken out at once, and so written with one fsync.
	maxTakenBytes = 1 << 20
)

// A requestQueue holds clients' requests until the event loop takes them.
type requestQueue struct {
	ready chan struct{} // has an element if the queue isn't empty

	mu       sync.Mutex
	requests []*pendingRequest
	bytes    int
	closed   bool
}

func newRequestQueue() *requestQueue {
	return &requestQueue{ready: make(chan struct{}, 1)}
}

// put adds a request, or returns why it can't.
func (q *requestQueue) put(p *pendingRequest) *api.Error {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.closed {
		return api.Errorf(api.Unavailable, "the node is shutting down")
	}
	if len(q.requests) == maxWaiting || q.bytes+len(p.command) > maxQueuedBytes {
		return errBusy
	}

	q.requests = append(q.requests, p)
	q.bytes += len(p.command)
	q.signal()
	return nil
}

// take returns requests in the order in which they came, at most maxTakenBytes of them or a single one.
func (q *requestQueue) take() []*pendingRequest {
	q.mu.Lock()
	defer q.mu.Unlock()

	var count, size int
	for _, p := range q.requests {
		if count > 0 && size+len(p.command) > maxTakenBytes {
			q.signal() // for the rest
			break
		}
		count++
		size += len(p.command)
	}

	taken := slices.Clone(q.requests[:count])
	q.requests = slices.Delete(q.requests, 0, count)
	q.bytes -= size
	return taken
}

// close makes put fail, and finishes the requests that are left with an error.
func (q *requestQueue) close(reason *api.Error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.closed = true
	for _, p := range q.requests {
		p.fail(reason)
	}
	q.requests = nil
}

// signal wakes the event loop.
func (q *requestQueue) signal() {
	select {
	case q.ready <- struct{}{}:
	default:
	}
}
