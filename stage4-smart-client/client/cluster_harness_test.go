package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memnet"
	"raftworkbook/stage4-smart-client/api"
	"raftworkbook/stage4-smart-client/kv"
)

// A fakeCluster is a client and five fake servers, n1 to n5, running in virtual time. Each server's responses come from
// a handler.
type fakeCluster struct {
	*Client
	network memnet.Network
	t       *testing.T
	started time.Time
	running sync.WaitGroup

	mu       sync.Mutex
	handlers map[string]handler
	closers  map[string][]func() error // functions that close each server's listener and connections
	log      []received
}

// received records a request, along with where and when it arrived.
type received struct {
	api.Request
	at   string
	when time.Duration // since the start of the test
}

// A handler returns the response to a request, or nil for none. A nil handler means that the server is down.
type handler func(r api.Request) *api.Response

var names = []string{"n1", "n2", "n3", "n4", "n5"}

// sessionID is the session that acceptAll opens.
const sessionID = 7

// withCluster runs test against a fakeCluster. It assigns the handlers to n1, n2 and so on, and reuses the last handler
// for any remaining servers.
func withCluster(t *testing.T, handlers []handler, test func(t *testing.T, c *fakeCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &fakeCluster{Client: New(names...), t: t, started: time.Now(), handlers: map[string]handler{},
			closers: map[string][]func() error{}}
		c.Dial = c.network.DialContext
		c.Random = pickFirst

		t.Cleanup(func() {
			c.Close()
			for _, name := range names {
				c.set(name, nil)
			}
			c.running.Wait()
		})

		for i, name := range names {
			c.set(name, handlers[min(i, len(handlers)-1)])
		}
		test(t, c)
	})
}

// set replaces the handler of a server. It starts or stops the server if necessary.
func (c *fakeCluster) set(name string, h handler) {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case c.handlers[name] == nil && h != nil:
		l, err := c.network.Listen(name)
		require.NoError(c.t, err)
		c.closers[name] = append(c.closers[name], l.Close)
		c.running.Go(func() { c.accept(name, l) })
	case h == nil:
		for _, closeIt := range c.closers[name] {
			closeIt()
		}
		delete(c.closers, name)
	}
	c.handlers[name] = h
}

// refuseConnection makes every attempt to dial server fail after the given delay.
func (c *fakeCluster) refuseConnection(server string, after time.Duration, why string) {
	c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr != server {
			return c.network.DialContext(ctx, network, addr)
		}
		sleep(ctx, after)
		return nil, errors.New(why)
	}
}

// rejectClients makes every server act as if it had too many clients. It accepts each connection, and then responds
// with an error that has ID 0.
func (c *fakeCluster) rejectClients(message string) {
	c.Dial = func(context.Context, string, string) (net.Conn, error) {
		here, there := memnet.Pipe(api.MaxLine)
		c.running.Go(func() {
			defer there.Close()
			api.NewLineReader(there).Next() // wait for the request, so that sending it can't fail
			json.NewEncoder(there).Encode(api.Response{Error: api.Errorf(api.Unavailable, "%s", message)})
			io.Copy(io.Discard, there) // a further request must not fail either, before the client has read the error
		})
		return here, nil
	}
}

// makeUnreachable makes every attempt to dial server hang.
func (c *fakeCluster) makeUnreachable(server string) {
	c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == server {
			return hangingDial(ctx, network, addr)
		}
		return c.network.DialContext(ctx, network, addr)
	}
}

func (c *fakeCluster) accept(name string, l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		c.mu.Lock()
		c.closers[name] = append(c.closers[name], conn.Close)
		c.mu.Unlock()
		c.running.Go(func() { c.serve(name, conn) })
	}
}

func (c *fakeCluster) serve(name string, conn net.Conn) {
	defer conn.Close()
	lines := api.NewLineReader(conn)
	for {
		line, err := lines.Next()
		if err != nil {
			return
		}
		r, invalid := api.DecodeRequest(line)
		if invalid != nil {
			c.t.Errorf("%s: %v", line, invalid)
			return
		}

		c.mu.Lock()
		c.log = append(c.log, received{r, name, time.Since(c.started)})
		h := c.handlers[name]
		c.mu.Unlock()
		if h == nil {
			return
		}
		c.running.Go(func() { respond(conn, r, h) })
	}
}

func respond(conn net.Conn, r api.Request, h handler) {
	resp := h(r)
	switch resp {
	case nil:
		return
	case closeConn:
		conn.Close()
		return
	}

	resp.ID = r.ID
	resp.OK = resp.Error == nil
	line, err := json.Marshal(resp)
	if err != nil {
		panic(err)
	}
	conn.Write(append(line, '\n'))
}

// closeConn makes the server close the connection instead of responding.
var closeConn = new(api.Response)

func disconnect(api.Request) *api.Response { return closeConn }

// noResponse receives requests and ignores them, like a stopped process.
func noResponse(api.Request) *api.Response { return nil }

// acceptAll responds like a leader, with fixed values.
func acceptAll(r api.Request) *api.Response {
	switch r.Op {
	case api.Register:
		return &api.Response{Session: sessionID}
	case api.Get:
		return &api.Response{Found: new(true), Value: new("v")}
	case api.List:
		return &api.Response{Keys: []string{"k"}}
	case api.CAS:
		return &api.Response{Swapped: new(true)}
	case api.Append:
		return &api.Response{Length: new(1)}
	case api.Delete:
		return &api.Response{Found: new(true)}
	case api.Status, api.Lead:
		return &api.Response{Status: &api.NodeStatus{}}
	case api.Log:
		return &api.Response{Log: []string{}}
	}
	return &api.Response{}
}

// acceptAtIndex responds like a leader that has applied its log up to index.
func acceptAtIndex(index uint64) handler {
	return func(r api.Request) *api.Response {
		resp := acceptAll(r)
		resp.Index = index
		return resp
	}
}

func failWith(code string) handler {
	return func(api.Request) *api.Response {
		return &api.Response{Error: api.Errorf(code, "injected error")}
	}
}

// redirectTo responds like a follower: it answers reads and redirects writes to leader.
func redirectTo(leader string) handler {
	return func(r api.Request) *api.Response {
		if r.Kind() != api.Write {
			return acceptAll(r)
		}
		return &api.Response{Error: &api.Error{Code: api.NotLeader, Message: "ask " + leader, Leader: leader}}
	}
}

func delayed(d time.Duration, h handler) handler {
	return func(r api.Request) *api.Response {
		time.Sleep(d)
		return h(r)
	}
}

// slowLeader responds like a leader that needs d for each request. Like a real server, it gives up at the request's
// timeout, or after ten seconds.
func slowLeader(d time.Duration) handler {
	return func(r api.Request) *api.Response {
		limit := min(time.Duration(r.TimeoutMS)*time.Millisecond, 10*time.Second)
		if limit < d {
			return delayed(limit, failWith(api.Timeout))(r)
		}
		return delayed(d, acceptAll)(r)
	}
}

// inSequence passes each request to the next handler, and keeps using the last handler once it runs out. Register
// requests bypass the handlers and always succeed.
func inSequence(handlers ...handler) handler {
	var mu sync.Mutex
	return func(r api.Request) *api.Response {
		if r.Op == api.Register {
			return acceptAll(r)
		}
		mu.Lock()
		h := handlers[0]
		handlers = handlers[min(1, len(handlers)-1):]
		mu.Unlock()
		return h(r)
	}
}

// A replica backs fake servers with a real store. Servers that share a replica behave like a cluster in which every
// node has applied every entry.
type replica struct {
	mu    sync.Mutex
	index uint64
	store *kv.Store
}

func newReplica() *replica { return &replica{store: kv.New()} }

func (m *replica) leader(r api.Request) *api.Response {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r.Kind() != api.Write {
		return new(m.store.Do(r))
	}
	m.index++
	if r.Op == api.Register {
		r.Session = m.index // a real server would pick a random ID
	}
	return new(m.store.Apply(m.index, r))
}

// answerLate executes a request immediately, but answers only later. A write gets a timeout, so the client retries it.
func (m *replica) answerLate(r api.Request) *api.Response {
	defer time.Sleep(maxHedgeDelay / 2)
	if resp := m.leader(r); r.Kind() != api.Write {
		return resp
	}
	return failWith(api.Timeout)(r)
}

// loseResponse executes a request but drops the response.
func (m *replica) loseResponse(r api.Request) *api.Response {
	m.leader(r)
	return nil
}

// follower answers a read once it has applied the entry at MinIndex.
func (m *replica) follower(r api.Request) *api.Response {
	if r.Kind() == api.Write {
		return redirectTo("n1")(r)
	}
	for range r.TimeoutMS {
		m.mu.Lock()
		index := m.index
		m.mu.Unlock()
		if index >= r.MinIndex {
			return m.leader(r)
		}
		time.Sleep(time.Millisecond)
	}
	return failWith(api.Timeout)(r)
}

func (m *replica) value(key string) string {
	resp := m.leader(api.Request{Op: api.Get, Key: key})
	if resp.Value == nil {
		return ""
	}
	return *resp.Value
}

// pickFirst is a replacement for Client.Random that picks the first server and the longest backoff.
func pickFirst(n int) int {
	if n <= maxNodes {
		return 0
	}
	return n - 1
}

// pickLast is a replacement for Client.Random that picks the last server and the longest backoff.
func pickLast(n int) int { return n - 1 }

func seeded(seed uint64) func(n int) int {
	var mu sync.Mutex
	r := rand.New(rand.NewPCG(seed, 0))
	return func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return r.IntN(n)
	}
}

// requests returns the requests for op that have arrived so far, or all requests if op is empty.
func (c *fakeCluster) requests(op string) (found []received) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.log {
		if op == "" || r.Op == op {
			found = append(found, r)
		}
	}
	return found
}

// asked returns the name of the server that received each request for op, in order.
func (c *fakeCluster) asked(op string) (at []string) {
	for _, r := range c.requests(op) {
		at = append(at, r.at)
	}
	return at
}

// copies returns how many requests for op the given server has received.
func (c *fakeCluster) copies(op, server string) (count int) {
	for _, at := range c.asked(op) {
		if at == server {
			count++
		}
	}
	return count
}

func (c *fakeCluster) asyncPut(t *testing.T, key string) <-chan result {
	return async(func() (string, error) { return "", c.Put(t.Context(), key, "v") })
}
