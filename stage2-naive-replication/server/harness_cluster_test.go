package server

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memnet"
	"raftworkbook/common/node/members"
	"raftworkbook/stage2-naive-replication/api"
)

// reconnectTime is enough for a node to connect again to another after a failure.
const reconnectTime = 2 * time.Second

// A cluster has its disks and its network in memory, for tests in virtual time (testing/synctest). Nothing fails unless
// the test makes it fail.
type cluster struct {
	t       testing.TB
	network memnet.Network
	members []members.Member

	mu    sync.Mutex
	nodes map[string]*Node // those that run
}

// newCluster starts nodes n1, n2 and so on. n1 is the leader.
func newCluster(t testing.TB, size int) *cluster {
	c := &cluster{t: t, nodes: map[string]*Node{}}
	for i := range size {
		id := fmt.Sprintf("n%d", i+1)
		c.members = append(c.members, members.Member{ID: id, Peer: id + ":7100", Client: id + ":7000"})
	}
	for _, m := range c.members {
		c.start(m.ID)
	}
	synctest.Wait() // until all are connected
	return c
}

// start starts a node.
func (c *cluster) start(id string) *Node {
	c.t.Helper()
	l, err := c.network.Listen(id + ":7100")
	require.NoError(c.t, err)
	n := NewNode(Config{ID: id, Members: c.members, Leader: "n1", Logf: c.logf(id), Dial: c.dialer(id),
		Random:   rand.IntN,
		PeerAddr: id + ":7100", ClientAddr: id + ":7000"})

	c.mu.Lock()
	c.nodes[id] = n
	c.mu.Unlock()

	served := make(chan struct{})
	go func() { n.ServePeers(l); close(served) }()
	c.t.Cleanup(func() { n.Close(); <-served })
	return n
}

// crash ends nodes.
func (c *cluster) crash(ids ...string) {
	rule.Say(c.t, "crash %s", strings.Join(ids, " "))
	for _, id := range ids {
		n := c.node(id)
		c.mu.Lock()
		delete(c.nodes, id)
		c.mu.Unlock()
		n.Close()
	}
	synctest.Wait() // until the others have noticed
}

// restart crashes a node and starts it again.
func (c *cluster) restart(id string) *Node {
	c.crash(id)
	n := c.start(id)
	time.Sleep(reconnectTime)
	return n
}

// node returns a node, or nil if it doesn't run.
func (c *cluster) node(id string) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[id]
}

// logf returns how a node logs, which is with its name.
func (c *cluster) logf(id string) func(format string, args ...any) {
	return func(format string, args ...any) {
		c.t.Helper()
		c.t.Logf("%s: %s", id, fmt.Sprintf(format, args...))
	}
}

// dialer returns how a node connects to others.
func (c *cluster) dialer(id string) func(ctx context.Context, addr string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		return c.network.DialContext(ctx, "mem", addr)
	}
}

// A sentRequest is a request that a node has got, and may have answered.
type sentRequest struct {
	node     string
	request  api.Request
	response chan api.Response
}

// send passes a request to a node, and returns when it has its response or waits for that.
func (c *cluster) send(id string, r api.Request) sentRequest {
	sent := c.begin(id, r)
	synctest.Wait()
	return sent
}

// begin passes a request to a node, as a connection does. The response comes later.
func (c *cluster) begin(id string, r api.Request) sentRequest {
	n := c.node(id)
	sent := sentRequest{node: id, request: r, response: make(chan api.Response, 1)}
	go func() { sent.response <- n.Do(r) }()
	return sent
}

// locked runs f between two turns of the event loop.
func (n *Node) locked(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

// do sends a request to a node and returns the response.
func (c *cluster) do(id string, r api.Request) api.Response {
	c.t.Helper()
	return c.receive(c.begin(id, r))
}

// doAloud is do for a test that tells its story.
func (c *cluster) doAloud(id string, r api.Request) api.Response {
	c.t.Helper()
	resp := c.do(id, r)
	rule.Say(c.t, "client → %s: %s\n%[1]s → client: %[3]s", id, show(r), show(resp))
	return resp
}

// receive returns the response to a request. It fails if there's none in the longest time that a request may take.
func (c *cluster) receive(r sentRequest) api.Response {
	c.t.Helper()
	select {
	case resp := <-r.response:
		return resp
	case <-time.After(maxTimeout + 2*tick):
		rule.Needs(c.t, "a node answers each request, if only with an error").
			Fatalf("%s never answered %s", r.node, show(r.request))
		return api.Response{}
	}
}

// requireAnswered requires that a request has its response by now, and returns that.
func (c *cluster) requireAnswered(r sentRequest) api.Response {
	c.t.Helper()
	if len(r.response) == 0 {
		c.t.Fatalf("%s must have answered %s by now, but it still waits", r.node, show(r.request))
	}
	return <-r.response
}

// requireOK requires that a response is a success.
func requireOK(t testing.TB, resp api.Response) {
	t.Helper()
	if !resp.OK {
		t.Fatalf("the response is %s; it must be OK", show(resp))
	}
}

// requireError requires that a response is an error with this code, and returns that error.
func requireError(t testing.TB, code string, resp api.Response) api.Error {
	t.Helper()
	if errorOf(resp).Code != code {
		t.Fatalf("the response is %s; it must be an error with the code %q", show(resp), code)
	}
	return *resp.Error
}

// requireErrorSays requires that a response is an error whose message has this text.
func requireErrorSays(t testing.TB, text string, resp api.Response) {
	t.Helper()
	if !strings.Contains(errorOf(resp).Message, text) {
		t.Fatalf("the response is %s; it must be an error that says %q", show(resp), text)
	}
}

// show returns a request or a response as it travels, cut short if it's long.
func show(message any) string {
	line, _ := json.Marshal(message)
	return fmt.Sprintf("%.300s", line)
}

// requireWaited requires that a timeout has just ended. A node notices that with its next tick.
func requireWaited(t testing.TB, timeout time.Duration, since time.Time) {
	t.Helper()
	require.GreaterOrEqual(t, time.Since(since), timeout, "the request has ended before its timeout")
	require.Less(t, time.Since(since), timeout+2*tick, "the request has ended long after its timeout")
}

// errorOf returns the error of a response. After a success it's empty, so that a test fails instead of panicking.
func errorOf(resp api.Response) api.Error { return *cmp.Or(resp.Error, &api.Error{}) }

func put(key, value string) api.Request {
	return api.Request{ID: 7, Op: api.Put, Key: key, Value: &value}
}

func get(key string) api.Request { return api.Request{ID: 7, Op: api.Get, Key: key} }

// put writes a value and requires success.
func (c *cluster) put(id, key, value string) api.Response {
	c.t.Helper()
	resp := c.do(id, put(key, value))
	requireOK(c.t, resp)
	return resp
}

// value returns what a node's store has, whether it may be read or not.
func (c *cluster) value(id, key string) string {
	resp := c.node(id).store.Do(get(key))
	if resp.Value == nil {
		return "absent"
	}
	return *resp.Value
}

// requireValue checks the stores of nodes.
func (c *cluster) requireValue(key, want string, ids ...string) {
	c.t.Helper()
	synctest.Wait()
	for _, id := range ids {
		require.Equal(c.t, want, c.value(id, key), "the value of %s in %s's store", key, id)
	}
}

// sayNodes adds the value of a key on each node to the test's story.
func (c *cluster) sayNodes(key string) {
	for _, m := range c.members {
		if c.node(m.ID) == nil {
			rule.Say(c.t, "    %s\tdown", m.ID)
			continue
		}
		rule.Say(c.t, "    %s\t%s is %s", m.ID, key, c.value(m.ID, key))
	}
}

// connect connects a client to a node.
func (c *cluster) connect(id string) *testClient {
	c.t.Helper()
	l, err := c.network.Listen(id + ":7000")
	require.NoError(c.t, err)
	serve(c.t, c.node(id), l)
	conn, err := c.network.DialContext(c.t.Context(), "mem", id+":7000")
	require.NoError(c.t, err)
	return newClient(c.t, conn)
}
