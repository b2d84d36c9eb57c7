package limits

import (
	"bufio"
	"context"
	"encoding/json"
	"runtime"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"raftworkbook/common/node/host"
)

// A concurrent request takes a slot until its response is sent, and one more for each SlotBytes of its size.
const (
	SlotBytes = 4 << 10
	// ClientSlots is how many slots one client has.
	ClientSlots = 128
	// NodeSlots is how many slots all clients share. So that no client can lock the others out, some requests need none
	// of them: a client's only running request, and a short one while it has fewer than ownRequests running.
	NodeSlots   = 2048
	ownRequests = 4
)

// A Pipeline runs the concurrent requests of one client, and sends responses of type R as lines of JSON, one at a time.
// Its methods are for the goroutine that reads the requests.
type Pipeline[R any] struct {
	// BeforeSend may change each response. If it isn't nil, it's called in the order in which they're sent.
	BeforeSend func(*R)

	listener *Listener
	slots    *semaphore.Weighted
	jobs     chan job[R]  // idle goroutines receive their next request here
	running  atomic.Int32 // counts the requests passed to Go whose responses aren't being sent yet

	mu       host.Mutex // guards the fields below; it's held while writing to the client
	buffer   *bufio.Writer
	encoder  *json.Encoder // writes to buffer
	response R             // the response that's being encoded; as a field, it needs no allocation
}

// NewPipeline returns a pipeline for the client of c.
func NewPipeline[R any](c *Conn) *Pipeline[R] {
	buffer := bufio.NewWriter(c)
	encoder := json.NewEncoder(buffer)
	encoder.SetEscapeHTML(false) // so that people can read the responses

	return &Pipeline[R]{
		listener: c.listener,
		slots:    semaphore.NewWeighted(ClientSlots),
		jobs:     make(chan job[R]),
		mu:       host.NewMutex(),
		buffer:   buffer,
		encoder:  encoder,
	}
}

// Send sends a response. It fails if the client doesn't read its responses, or is gone.
func (p *Pipeline[R]) Send(resp R) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.encode(resp)
	return p.buffer.Flush()
}

// Go calls do in another goroutine, and sends its result. size is how many bytes the request and its response hold.
//
// If the client has too few free slots, Go waits, so the node reads no more from that client. If the node has too few,
// Go does nothing and returns false.
func (p *Pipeline[R]) Go(size int, do func() R) bool {
	slots := int64(min(1+size/SlotBytes, ClientSlots))
	p.slots.Acquire(context.Background(), slots)

	running := p.running.Load()
	isOwn := running == 0 || (slots == 1 && running < ownRequests)
	shared := slots
	if isOwn {
		shared = 0
	}
	if shared > 0 && !p.listener.slots.TryAcquire(shared) {
		p.slots.Release(slots)
		return false
	}

	p.running.Add(1)
	p.start(job[R]{do: do, slots: slots, shared: shared})
	return true
}

// A job is a request passed to Pipeline.Go, with how many slots it holds: the client's, and the node's shared ones.
type job[R any] struct {
	do            func() R
	slots, shared int64
}

// start passes a job to another goroutine. It reuses an idle one, because it takes time to grow a new one's stack.
func (p *Pipeline[R]) start(j job[R]) {
	select {
	case p.jobs <- j:
	default:
		go p.work(j)
	}
}

// work runs a job, and further ones until Wait, unless the node has enough such goroutines.
func (p *Pipeline[R]) work(first job[R]) {
	p.run(first)
	if !p.listener.workers.TryAcquire(1) {
		return
	}

	defer p.listener.workers.Release(1)
	for j := range p.jobs {
		p.run(j)
	}
}

func (p *Pipeline[R]) run(j job[R]) {
	p.finish(j.do())
	if j.shared > 0 {
		p.listener.slots.Release(j.shared)
	}
	p.slots.Release(j.slots)
}

// finish sends the response to a job. An error closes the connection, so the next read fails.
func (p *Pipeline[R]) finish(resp R) {
	p.mu.Lock()
	defer p.mu.Unlock()

	others := p.running.Add(-1)
	p.encode(resp)

	if others > 0 { // yield, so that other finished jobs can share the write
		p.mu.Unlock()
		runtime.Gosched()
		p.mu.Lock()
	}
	p.buffer.Flush()
}

// encode writes a response to the buffer, which keeps any error for Flush. The caller holds p.mu.
func (p *Pipeline[R]) encode(resp R) {
	p.response = resp
	if p.BeforeSend != nil {
		p.BeforeSend(&p.response)
	}
	p.encoder.Encode(&p.response)
	p.response = *new(R) // it may be large, so let it be garbage collected
}

// Wait returns when every job has its response. It must be called, once, after the last call of Go.
func (p *Pipeline[R]) Wait() {
	close(p.jobs)
	p.slots.Acquire(context.Background(), ClientSlots)
}
