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
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/fake/memnet"
	"raftworkbook/common/node/members"
	"raftworkbook/stage3-log-replication/api"
	"raftworkbook/stage3-log-replication/raft"
)

const heartbeat = heartbeatTicks * tick

// reconnectTime is long enough for nodes to reconnect after a failure.
const reconnectTime = 2 * time.Second

// A cluster is a set of nodes that run entirely in memory, for tests in virtual time (testing/synctest). Nothing fails
// unless the test makes it fail.
type cluster struct {
	t       testing.TB
	network memnet.Network
	members []members.Member
	disks   map[string]*memdisk.Disk

	mu    sync.Mutex
	nodes map[string]*Node // the running nodes

	lines      []string // everything that the nodes have logged
	violations []string // the nodes' warnings of safety violations, until a test takes them
}

// newCluster starts nodes n1, n2 and so on, and makes n1 the leader.
func newCluster(t testing.TB, size int) *cluster {
	c := newFollowers(t, size)
	c.lead("n1")
	return c
}

// newFollowers starts nodes without a leader.
func newFollowers(t testing.TB, size int) *cluster {
	c := &cluster{t: t, nodes: map[string]*Node{}, disks: map[string]*memdisk.Disk{}}
	t.Cleanup(c.requireNoViolations)
	for i := range size {
		id := fmt.Sprintf("n%d", i+1)
		c.members = append(c.members, members.Member{ID: id, Peer: id + ":7100", Client: id + ":7000"})
		c.disks[id] = memdisk.New(1)
	}
	for _, m := range c.members {
		c.start(m.ID)
	}
	return c
}

// start starts a node from the state on its disk.
func (c *cluster) start(id string) *Node {
	c.t.Helper()
	l, err := c.network.Listen(id + ":7100")
	require.NoError(c.t, err)
	n, err := NewNode(Config{
		ID:         id,
		Members:    c.members,
		Data:       "data",
		Files:      c.disks[id],
		Logf:       c.logf(id),
		Dial:       c.dialer(id),
		Random:     rand.IntN,
		PeerAddr:   id + ":7100",
		ClientAddr: id + ":7000",
	})
	require.NoError(c.t, err)

	c.mu.Lock()
	c.nodes[id] = n
	c.mu.Unlock()

	served := make(chan struct{})
	go func() { n.ServePeers(l); close(served) }()
	c.t.Cleanup(func() { n.Close(); <-served })
	return n
}

// crash stops the given nodes with a simulated power failure, so their disks lose all unsynced data.
func (c *cluster) crash(ids ...string) {
	rule.Say(c.t, "crash %s", strings.Join(ids, " "))
	for _, id := range ids {
		n := c.node(id)
		c.mu.Lock()
		delete(c.nodes, id)
		c.mu.Unlock()
		n.Close()
		c.disks[id].Restart(memdisk.Nothing)
	}
	synctest.Wait() // wait until the other nodes have noticed the crash
}

// restart crashes a node and starts it again.
func (c *cluster) restart(id string) *Node {
	c.crash(id)
	n := c.start(id)
	time.Sleep(reconnectTime)
	return n
}

// blockSyncs blocks every fsync on a node until release is called. syncs counts the fsyncs.
func (c *cluster) blockSyncs(id string) (syncs *atomic.Int32, release func()) {
	synctest.Wait() // wait until the disk is idle
	syncs = new(atomic.Int32)
	released := make(chan struct{})
	c.disks[id].Fault = func(op memdisk.Op, _ string) error {
		if op == memdisk.Sync {
			syncs.Add(1)
			<-released
		}
		return nil
	}
	release = sync.OnceFunc(func() { close(released) })
	c.t.Cleanup(release)
	return syncs, release
}

// node returns the named node, or nil if it isn't running.
func (c *cluster) node(id string) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[id]
}

// logf returns a log function that prefixes each line with the node's name.
func (c *cluster) logf(id string) func(format string, args ...any) {
	return func(format string, args ...any) {
		c.t.Helper()
		line := id + ": " + fmt.Sprintf(format, args...)
		c.t.Log(line)

		c.mu.Lock()
		defer c.mu.Unlock()
		c.lines = append(c.lines, line)
		if strings.Contains(line, "safety violation") {
			what := strings.TrimSuffix(line, `; see "Safety violations" in common/docs/operations.md`)
			c.violations = append(c.violations, what)
		}
	}
}

// logged returns the lines that a node has logged so far and that contain text.
func (c *cluster) logged(id, text string) (lines []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, line := range c.lines {
		if strings.HasPrefix(line, id+": ") && strings.Contains(line, text) {
			lines = append(lines, line)
		}
	}
	return lines
}

// takeViolations returns the warnings of safety violations since the last call. A test that breaks a rule on purpose
// has to take them, or it fails in the end.
func (c *cluster) takeViolations() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	taken := c.violations
	c.violations = nil
	return taken
}

func (c *cluster) requireNoViolations() {
	if !c.t.Failed() { // an earlier failure is closer to the cause
		require.Empty(c.t, c.takeViolations(), "no node may report a safety violation")
	}
}

// dialer returns the function that a node uses to dial other nodes.
func (c *cluster) dialer(id string) func(ctx context.Context, addr string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		return c.network.DialContext(ctx, "mem", addr)
	}
}

// status returns a node's Raft status between two turns, or the zero value if the node has stopped.
func (c *cluster) status(id string) (s raft.Status) {
	n := c.node(id)
	n.locked(func() {
		if !n.stopped() {
			s = n.state().Status
		}
	})
	return s
}

// lead makes a node the leader and waits for the others to follow it.
func (c *cluster) lead(id string) {
	synctest.Wait() // let all nodes connect
	c.node(id).Lead()
	c.waitForHeartbeat()
}

// waitForHeartbeat lets followers learn the commit index.
func (c *cluster) waitForHeartbeat() {
	time.Sleep(2 * heartbeat)
	synctest.Wait()
}

// deliver passes a message to a node as if another had sent it.
func (c *cluster) deliver(m raft.Message) {
	c.t.Helper()
	line, err := json.Marshal(m)
	require.NoError(c.t, err)
	require.NoError(c.t, c.node(m.To).deliver(m.From, line))
	synctest.Wait()
}

// deliverCommitted sends a follower new entries that are already committed, as if they came from n1. It returns the
// index of the last entry.
func (c *cluster) deliverCommitted(id string, commands ...json.RawMessage) (last raft.Index) {
	c.t.Helper()
	s := c.status(id)
	a := raft.AppendEntries{PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm}

	last = s.LastIndex
	for _, command := range commands {
		last++
		a.Entries = append(a.Entries, raft.Entry{Index: last, Term: s.Term, Command: command})
	}
	a.LeaderCommit = last

	c.deliver(raft.Message{From: "n1", To: id, Term: s.Term, AppendEntries: &a})
	return last
}

// A sentRequest tracks a request that has been passed to a node and may or may not have been answered yet.
type sentRequest struct {
	node     string
	request  api.Request
	response chan api.Response
}

// send passes a request to a node and returns once the request has either completed or blocked.
func (c *cluster) send(id string, r api.Request) sentRequest {
	sent := c.begin(id, r)
	synctest.Wait()
	return sent
}

// begin passes a request to a node in a new goroutine, without waiting for the response.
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

// doAndSay is like do, but also adds the request and the response to the test's narration.
func (c *cluster) doAndSay(id string, r api.Request) api.Response {
	c.t.Helper()
	resp := c.do(id, r)
	rule.Say(c.t, "client → %s: %s\n%[1]s → client: %[3]s", id, show(r), show(resp))
	return resp
}

// receive waits for the response to a request. It fails the test if none arrives within the maximum request timeout.
func (c *cluster) receive(r sentRequest) api.Response {
	c.t.Helper()
	select {
	case resp := <-r.response:
		return resp
	case <-time.After(maxTimeout + 2*tick):
		rule.Needs(c.t, "a node responds to every request, even if the response is an error").
			Fatalf("%s never answered %s", r.node, show(r.request))
		return api.Response{}
	}
}

// requireAnswered checks that a request has already been answered and returns the response.
func (c *cluster) requireAnswered(r sentRequest) api.Response {
	c.t.Helper()
	if len(r.response) == 0 {
		c.t.Fatalf("%s must have answered %s by now, but the request is still pending", r.node, show(r.request))
	}
	return <-r.response
}

// requireOK checks that a response reports success.
func requireOK(t testing.TB, resp api.Response) {
	t.Helper()
	if !resp.OK {
		t.Fatalf("the response is %s; it must be OK", show(resp))
	}
}

// requireFailed checks that a response is an error, with any code.
func requireFailed(t testing.TB, resp api.Response) {
	t.Helper()
	if resp.OK {
		t.Fatalf("the response is %s; it must be an error", show(resp))
	}
}

// requireError checks that a response is an error with the given code, and returns the error.
func requireError(t testing.TB, code string, resp api.Response) api.Error {
	t.Helper()
	if errorOf(resp).Code != code {
		t.Fatalf("the response is %s; it must be an error with the code %q", show(resp), code)
	}
	return *resp.Error
}

// requireErrorSays checks that a response is an error whose message contains text.
func requireErrorSays(t testing.TB, text string, resp api.Response) {
	t.Helper()
	if !strings.Contains(errorOf(resp).Message, text) {
		t.Fatalf("the response is %s; it must be an error that says %q", show(resp), text)
	}
}

// requireRedirect checks that a response redirects the client to the given leader address.
func requireRedirect(t testing.TB, leader string, resp api.Response) {
	t.Helper()
	if errorOf(resp).Leader != leader {
		t.Fatalf("the response is %s; it must send the client to %s", show(resp), leader)
	}
}

// show formats a request or a response as JSON, truncated if it's long.
func show(message any) string {
	line, _ := json.Marshal(message)
	return fmt.Sprintf("%.300s", line)
}

// requireWaited checks that the time elapsed matches timeout, allowing for the fact that a node only notices a timeout
// on its next tick.
func requireWaited(t testing.TB, timeout time.Duration, since time.Time) {
	t.Helper()
	require.GreaterOrEqual(t, time.Since(since), timeout, "the request has ended before its timeout")
	require.Less(t, time.Since(since), timeout+2*tick, "the request has ended long after its timeout")
}

// errorOf returns a response's error, or a zero Error on success, so that a test fails instead of panicking.
func errorOf(resp api.Response) api.Error { return *cmp.Or(resp.Error, &api.Error{}) }

func put(key, value string) api.Request {
	return api.Request{ID: 7, Op: api.Put, Key: key, Value: &value}
}

// commandFor returns the command that a leader would propose for a valid write.
func commandFor(r api.Request) json.RawMessage {
	command, invalid := encodeCommand(r)
	if invalid != nil {
		panic(invalid)
	}
	return command
}

func get(key string) api.Request { return api.Request{ID: 7, Op: api.Get, Key: key} }

// put writes a value and requires success.
func (c *cluster) put(id, key, value string) api.Response {
	c.t.Helper()
	resp := c.do(id, put(key, value))
	requireOK(c.t, resp)
	return resp
}

// value reads key directly from a node's store, even if the node would refuse to serve the read.
func (c *cluster) value(id, key string) string {
	resp := c.node(id).store.Do(get(key))
	if resp.Value == nil {
		return "absent"
	}
	return *resp.Value
}

// requireValue checks that key has the value want in the store of each given node.
func (c *cluster) requireValue(key, want string, ids ...string) {
	c.t.Helper()
	c.waitForHeartbeat()
	for _, id := range ids {
		rule.Equal(c.t, fmt.Sprintf("the value of %s in %s's store", key, id), want, c.value(id, key))
	}
}

// sayNodes adds each node's log and its value for key to the test's narration.
func (c *cluster) sayNodes(key string) {
	for _, m := range c.members {
		n := c.node(m.ID)
		if n == nil {
			rule.Say(c.t, "    %s\tdown", m.ID)
			continue
		}

		var terms []string
		n.locked(func() {
			for _, e := range n.core.Entries(0) {
				terms = append(terms, fmt.Sprint(e.Term))
			}
		})
		s := c.status(m.ID)
		rule.Say(c.t, "    %s\tlog %s\t%v, commit index %d, %s is %s",
			m.ID, strings.Join(terms, " "), s.Role, s.CommitIndex, key, c.value(m.ID, key))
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
