package linear

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftworkbook/common/lab/wire"
)

// retryPause is how long a client waits after a rejected request before it tries the next server.
const retryPause = 5 * time.Millisecond

// readerPause is how long a reader waits before each get.
const readerPause = 20 * time.Millisecond

// A Workload describes a set of clients that send random operations concurrently.
type Workload struct {
	Clients, Ops, Keys int // each client sends Ops operations in sequence, each on a random key

	// Timeout is how long a client waits for a response, and how long it retries a rejected request; 0 means 2 s.
	Timeout time.Duration
	// CASReads replaces each get with a cas that never matches. Use it for servers whose gets may return stale values.
	CASReads bool
	// Seed determines the operations, but not their timing.
	Seed uint64
	// Until, if not nil, keeps the clients running beyond Ops operations until the channel is closed.
	Until <-chan struct{}
	// Readers adds a client for each server that sends gets to that server alone, until Until is closed. It also makes
	// the first client use CASReads, so that a fault always finds a write to interrupt.
	Readers bool
	// MaxStalenessMS, if not nil, allows the readers' gets to be stale. Each must be as fresh as its response reports.
	MaxStalenessMS *uint64
	// Dial connects to a server. If it's nil, the clients use plain TCP.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
}

// Drive runs the workload against the servers at addrs and records it in h. Each client starts with the first server.
// After an error, it switches to the leader named in the error, or otherwise to the next server. Finally, an extra
// client reads every key. Drive returns when all clients have finished or given up, or soon after ctx ends.
//
// It returns an error unless at least half of the operations and all of the final reads completed. If there are
// readers, one of their reads must have completed too.
func (w Workload) Drive(ctx context.Context, h *History, addrs ...string) error {
	if w.Timeout == 0 {
		w.Timeout = 2 * time.Second
	}

	var completed, read atomic.Int64
	var clients sync.WaitGroup
	for n := range w.Clients {
		clients.Go(func() {
			c := client{Workload: w, history: h, number: n + 1, addrs: addrs}
			c.CASReads = w.CASReads || w.Readers && n == 0
			c.sendOps(ctx, rand.New(rand.NewPCG(w.Seed, uint64(n))))
			completed.Add(int64(c.completed))
		})
	}
	if w.Readers {
		for n := range addrs {
			reader := client{Workload: w, history: h, number: w.Clients + 2 + n, addrs: addrs, server: n}
			clients.Go(func() {
				reader.keepReading(ctx)
				read.Add(int64(reader.completed))
			})
		}
	}
	clients.Wait()

	all := w.Clients * w.Ops
	if 2*int(completed.Load()) < all {
		return fmt.Errorf("only %d of %d operations were completed", completed.Load(), all)
	}
	if w.Readers && read.Load() == 0 {
		return errors.New("no reader got a response that could be checked")
	}

	last := client{Workload: w, history: h, number: w.Clients + 1, addrs: addrs}
	defer last.disconnect()
	for n := range w.Keys {
		if err := last.read(ctx, keyName(n)); err != nil {
			return err
		}
	}
	return nil
}

func keyName(n int) string { return fmt.Sprint("k", n) }

// A client sends its share of a workload, one operation at a time.
type client struct {
	Workload
	history   *History
	number    int
	addrs     []string   // the addresses of all servers
	server    int        // the index of the current server in addrs
	conn      *wire.Conn // nil if not connected
	lastRead  string     // what the next cas expects
	attempts  int
	completed int // attempts that a server executed and responded to
}

// sendOps sends the client's operations. It stops early if it has to give up on an operation, unless Until is still
// open: the faults that follow an outage need clients too.
func (c *client) sendOps(ctx context.Context, random *rand.Rand) {
	defer c.disconnect()
	for sent := 0; sent < c.Ops || c.keepGoing(); sent++ {
		ok := c.do(ctx, c.randomOp(random))
		if ctx.Err() != nil || !ok && !c.keepGoing() {
			return
		}
	}
}

// keepReading reads one key after another from the client's server, even if that server keeps refusing.
func (c *client) keepReading(ctx context.Context) {
	defer c.disconnect()
	for n := 0; c.keepGoing() && ctx.Err() == nil; n++ {
		time.Sleep(readerPause)
		key := keyName(n % c.Keys)
		call := c.history.Begin(Op{Client: c.number, Kind: Get, Key: key})
		response, err := c.send(ctx, wire.Request{Op: string(Get), Key: key, MaxStalenessMS: c.MaxStalenessMS})

		switch {
		case errors.As(err, new(*wire.Error)):
			call.Failed()
		case err != nil:
			call.Failed() // a get has no effect, so it doesn't matter whether the server executed it
			c.disconnect()
		case c.MaxStalenessMS == nil:
			c.completed++
			call.Return(recorded(response))
		case response.StalenessMS == nil:
			call.Failed() // the response makes no claim that we could check
		default:
			c.completed++
			call.ReturnStale(recorded(response), time.Duration(*response.StalenessMS)*time.Millisecond)
		}
	}
}

// keepGoing reports whether Until is set and hasn't been closed yet.
func (w Workload) keepGoing() bool {
	select {
	case <-w.Until:
		return false
	default:
		return w.Until != nil
	}
}

func (c *client) randomOp(random *rand.Rand) Op {
	kinds := []Kind{Get, Get, Get, Get, Put, Put, Put, CAS, Append, Delete}
	op := Op{Kind: kinds[random.IntN(len(kinds))], Key: keyName(random.IntN(c.Keys))}
	if op.Kind == CAS && c.lastRead != "" {
		op.Expect = new(c.lastRead)
	}
	return op
}

// do sends op and retries it for as long as it's rejected, recording each attempt as a new operation. It returns false
// if it gives up.
func (c *client) do(ctx context.Context, op Op) bool {
	start := time.Now()
	for {
		failed := c.attempt(ctx, op)
		if !failed {
			return true
		}
		if time.Since(start) > c.Timeout {
			return false
		}

		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return false
		}
	}
}

// read retries a get until it completes. It gives up after five times the timeout, which allows for a few lost
// responses.
func (c *client) read(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*c.Timeout)
	defer cancel()

	before := c.completed
	for ctx.Err() == nil {
		c.attempt(ctx, Op{Kind: Get, Key: key})
		if c.completed > before {
			return nil
		}
		time.Sleep(retryPause)
	}
	return fmt.Errorf("no server completed the last read of %s", key)
}

// attempt sends op once and reports whether it definitely failed. Each attempt writes a unique value, so that the check
// can detect a write that was applied despite being rejected.
func (c *client) attempt(ctx context.Context, op Op) (failed bool) {
	c.attempts++
	op.Client = c.number
	op.Value = fmt.Sprintf("%d.%d,", c.number, c.attempts)
	if op.Kind == Get && c.CASReads {
		op.Kind = CAS
		op.Expect = new("no value")
	}

	request := wire.Request{Op: string(op.Kind), Key: op.Key, Expect: op.Expect}
	if op.Kind != Get && op.Kind != Delete {
		request.Value = &op.Value
	}

	call := c.history.Begin(op)
	response, err := c.send(ctx, request)
	if err == nil {
		c.completed++
		c.lastRead = valueOf(response.Value)
		call.Return(recorded(response))
		return false
	}

	rejection := &wire.Error{}
	errors.As(err, &rejection) // stays empty if there was no response
	c.switchServer(rejection.Leader)

	if rejection.Code == "timeout" || errors.Is(err, wire.ErrUnknown) {
		call.Unknown()
		return false
	}
	call.Failed()
	return true
}

func (w Workload) dial(ctx context.Context, addr string) (net.Conn, error) {
	if w.Dial == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	return w.Dial(ctx, "tcp", addr)
}

func (c *client) send(ctx context.Context, request wire.Request) (wire.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()

	if c.conn == nil {
		conn, err := c.dial(ctx, c.addrs[c.server])
		if err != nil {
			return wire.Response{}, fmt.Errorf("%w: %w", wire.ErrNotSent, err)
		}
		c.conn = wire.New(conn)
	}

	return c.conn.Do(ctx, request)
}

// switchServer disconnects and selects leader as the server to use. If leader is unknown or is already the current
// server, it selects the next server instead.
func (c *client) switchServer(leader string) {
	c.disconnect()

	named := slices.Index(c.addrs, leader)
	if named >= 0 && named != c.server {
		c.server = named
	} else {
		c.server = (c.server + 1) % len(c.addrs)
	}
}

func (c *client) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// recorded converts a response to the form that the history stores.
func recorded(response wire.Response) Response {
	return Response{
		Found:   valueOf(response.Found),
		Value:   valueOf(response.Value),
		Swapped: valueOf(response.Swapped),
		Length:  valueOf(response.Length),
	}
}

// valueOf returns what p points to, or the zero value if p is nil.
func valueOf[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}
