package linear

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftworkbook/common/lab/wire"
)

// retryPause is how long a client waits after a rejected request before it tries the next server.
const retryPause = 5 * time.Millisecond

// A Workload describes clients that send random operations at the same time.
type Workload struct {
	Clients, Ops, Keys int // each client sends Ops operations, one after the other, on any of the Keys

	// Timeout is how long a client waits for a response, and how long it retries a rejected request; 0 means 2 s.
	Timeout time.Duration
	// CASReads replaces each get by a cas that can't swap, for servers whose gets may be stale.
	CASReads bool
	// Seed determines the operations, but not their timing.
	Seed uint64
}

// Drive runs the workload against the servers at addrs, and records it in h. A client begins with the first server.
// After an error, it goes on to the leader that the error names, or else to the next server. In the end, one more
// client reads every key. Drive returns when all clients have finished or given up, or soon after ctx ends.
//
// It returns an error unless at least half of the operations, and all of the last reads, were completed.
func (w Workload) Drive(ctx context.Context, h *History, addrs ...string) error {
	w.Timeout = cmp.Or(w.Timeout, 2*time.Second)
	var completed atomic.Int64
	var clients sync.WaitGroup
	for n := range w.Clients {
		clients.Go(func() {
			c := client{Workload: w, history: h, number: n + 1, addrs: addrs}
			defer c.disconnect()
			random := rand.New(rand.NewPCG(w.Seed, uint64(n)))
			for i := 0; i < w.Ops && c.do(ctx, c.randomOp(random)); i++ {
			}
			completed.Add(int64(c.completed))
		})
	}
	clients.Wait()
	if all := w.Clients * w.Ops; 2*int(completed.Load()) < all {
		return fmt.Errorf("only %d of %d operations were completed", completed.Load(), all)
	}

	last := client{Workload: w, history: h, number: w.Clients + 1, addrs: addrs}
	defer last.disconnect()
	for n := range w.Keys {
		if key := fmt.Sprint("k", n); !last.read(ctx, key) {
			return fmt.Errorf("no server completed the last read of %s", key)
		}
	}
	return nil
}

// A client is one client of a workload.
type client struct {
	Workload
	history   *History
	number    int
	addrs     []string   // of all servers, the current one first
	conn      *wire.Conn // nil if not connected
	lastRead  string     // what the next cas expects
	attempts  int
	completed int // attempts that a server executed and responded to
}

func (c *client) randomOp(random *rand.Rand) Op {
	kinds := []Kind{Get, Get, Get, Get, Put, Put, Put, CAS, Append, Delete}
	op := Op{Kind: kinds[random.IntN(len(kinds))], Key: fmt.Sprint("k", random.IntN(c.Keys))}
	if op.Kind == CAS && c.lastRead != "" {
		op.Expect = new(c.lastRead)
	}
	return op
}

// do retries op while servers reject it, each time as a new operation. It returns false if it gives up.
func (c *client) do(ctx context.Context, op Op) bool {
	for start := time.Now(); !c.attempt(ctx, op); {
		if time.Since(start) > c.Timeout {
			return false
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// read repeats a get until it's completed. It allows for a few responses that get lost, and then returns false.
func (c *client) read(ctx context.Context, key string) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*c.Timeout)
	defer cancel()
	for before := c.completed; ctx.Err() == nil; time.Sleep(retryPause) {
		c.attempt(ctx, Op{Kind: Get, Key: key})
		if c.completed > before {
			return true
		}
	}
	return false
}

// attempt sends op once, and returns false if it definitely failed. Each attempt writes a value of its own, so that a
// write that was rejected but applied can be recognized.
func (c *client) attempt(ctx context.Context, op Op) bool {
	c.attempts++
	op.Client, op.Value = c.number, fmt.Sprintf("%d.%d,", c.number, c.attempts)
	if op.Kind == Get && c.CASReads {
		op.Kind, op.Expect = CAS, new("no value")
	}
	call := c.history.Begin(op)
	response, err := c.send(ctx, op)
	if err == nil {
		c.completed++
		c.lastRead = valueOf(response.Value)
		call.Return(Response{valueOf(response.Found), c.lastRead, valueOf(response.Swapped), valueOf(response.Length)})
		return true
	}
	rejection := &wire.Error{}
	errors.As(err, &rejection) // stays empty if there was no response
	c.switchServer(rejection.Leader)
	if rejection.Code == "timeout" || errors.Is(err, wire.ErrUnknown) {
		call.Unknown()
		return true
	}
	call.Failed()
	return false
}

func (c *client) send(ctx context.Context, op Op) (wire.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	if c.conn == nil {
		conn, err := wire.Dial(ctx, c.addrs[0])
		if err != nil {
			return wire.Response{}, err
		}
		c.conn = conn
	}
	request := wire.Request{Op: string(op.Kind), Key: op.Key, Expect: op.Expect}
	if op.Kind != Get && op.Kind != Delete {
		request.Value = &op.Value
	}
	return c.conn.Do(ctx, request)
}

// switchServer disconnects and turns to leader, or to the next server if leader isn't one of them.
func (c *client) switchServer(leader string) {
	c.disconnect()
	n := max(1, slices.Index(c.addrs, leader)) % len(c.addrs)
	c.addrs = slices.Concat(c.addrs[n:], c.addrs[:n])
}

func (c *client) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// valueOf returns what p points to, or the zero value if p is nil.
func valueOf[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}
