package server

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"sync"
	"time"

	"raftworkbook/stage2-naive-replication/api"
	"raftworkbook/stage2-naive-replication/kv"
	"raftworkbook/stage2-naive-replication/naive"
	"raftworkbook/stage2-naive-replication/transport"
)

const (
	// tick is how often the event loop looks at the time.
	tick = 10 * time.Millisecond
	// defaultTimeout is how long a request may take unless it says otherwise, and maxTimeout the most that it can ask
	// for.
	defaultTimeout = time.Second
	maxTimeout     = 10 * time.Second
	// maxWaiting is how many requests may wait for other nodes.
	maxWaiting = 1024
)

// A Config says what a node needs to run.
type Config struct {
	ID string
	// Members are all nodes of the cluster, including this one.
	Members []Member
	// Leader is the id of the only node that takes writes.
	Leader string
	// PeerAddr and ClientAddr are where the node listens.
	PeerAddr, ClientAddr string
	// Dial connects to another node.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Logf takes a line for the operator.
	Logf func(format string, args ...any)
}

// A Node joins the replication, the store and the links to other nodes. Its event loop, the goroutine in run, owns the
// replication. Other goroutines talk to it through channels.
type Node struct {
	// Config is embedded, so its fields are n.ID, n.Logf and so on.
	Config
	store     *kv.Store
	core      *naive.Naive
	transport *transport.Transport

	writes chan pendingRequest
	inbox  chan naive.Message

	pending map[uint64]pendingRequest // writes by the number that the core gave them

	ctx     context.Context // ends with the node
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// A pendingRequest is a client's request that waits for other nodes.
type pendingRequest struct {
	request  api.Request
	deadline time.Time
	// respond takes the response, once. It never blocks.
	respond func(api.Response)
}

// fail answers with an error.
func (p pendingRequest) fail(err *api.Error) { p.respond(api.ErrorResponse(p.request.ID, err)) }

// NewNode starts a node.
func NewNode(c Config) *Node {
	n := &Node{Config: c, store: kv.New(), writes: make(chan pendingRequest), inbox: make(chan naive.Message),
		pending: map[uint64]pendingRequest{}}
	cluster := clusterID(c.Members)
	var ids []string
	others := map[string]string{}
	for _, m := range c.Members {
		ids = append(ids, m.ID)
		if m.ID == c.ID {
			c.warnIfElsewhere(m)
		} else {
			others[m.ID] = m.Peer
		}
	}
	n.core = naive.New(c.ID, c.Leader, ids)
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.transport = transport.New(cluster, c.ID, others, c.Dial, n.deliver, c.Logf)
	n.running.Go(n.run)
	return n
}

// ServePeers accepts connections from other nodes until Close. It closes l.
func (n *Node) ServePeers(l net.Listener) { n.transport.Serve(l) }

// Close stops the node. The outcome of waiting writes is unknown, and their clients are told so.
func (n *Node) Close() {
	n.cancel()
	n.transport.Close()
	n.running.Wait()
}

// Write replicates a request that changes the store, and passes the response to respond.
func (n *Node) Write(r api.Request, respond func(api.Response)) {
	select {
	case n.writes <- pendingRequest{request: r, deadline: deadline(r), respond: respond}:
	case <-n.ctx.Done():
		respond(api.ErrorResponse(r.ID, api.Errorf(api.Unavailable, "%s is shutting down", n.ID)))
	}
}

// deadline returns when the server must have answered.
func deadline(r api.Request) time.Time {
	limit := defaultTimeout
	if r.TimeoutMS > 0 {
		limit = time.Duration(min(r.TimeoutMS, uint64(maxTimeout.Milliseconds()))) * time.Millisecond
	}
	return time.Now().Add(limit)
}

// Status is what the node reports about itself.
func (n *Node) Status() *api.NodeStatus {
	role := "follower"
	if n.ID == n.Leader {
		role = "leader"
	}
	return &api.NodeStatus{Node: n.ID, Role: role, Leader: n.Leader, Peers: n.transport.Connected(), Keys: n.store.Len()}
}

// deliver queues a message from another node.
func (n *Node) deliver(from string, line []byte) error {
	var m naive.Message
	if err := json.Unmarshal(line, &m); err != nil || m.From != from || m.To != n.ID {
		return fmt.Errorf("not a message from %s to %s: %.100q", from, n.ID, line)
	}
	select {
	case n.inbox <- m:
	case <-n.ctx.Done():
	}
	return nil
}

// run is the event loop.
func (n *Node) run() {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case p := <-n.writes:
			n.startRequest(p)
		case m := <-n.inbox:
			n.core.Step(m)
		case now := <-ticker.C:
			n.expireRequests(now)
		case <-n.ctx.Done():
			n.failAll()
			return
		}
		n.handleReady()
	}
}

// startRequest starts the replication of a write.
func (n *Node) startRequest(p pendingRequest) {
	if len(n.pending) >= maxWaiting {
		p.fail(api.Errorf(api.Unavailable, "%d writes are waiting; retry later", maxWaiting))
		return
	}
	command, err := json.Marshal(p.request)
	if err != nil {
		panic(err) // it was decoded from JSON
	}
	number, err := n.core.Propose(command)
	if err != nil {
		p.fail(n.notLeader())
		return
	}
	n.pending[number] = p
}

// notLeader is the error that sends a client to the leader.
func (n *Node) notLeader() *api.Error {
	leader := n.Leader
	for _, m := range n.Members {
		if m.ID == leader {
			e := api.Errorf(api.NotLeader, "%s is not the leader; ask %s", n.ID, leader)
			e.Leader = m.Client
			return e
		}
	}
	return api.Errorf(api.Unavailable, "%s is not the leader and doesn't know who is; retry, or ask another node", n.ID)
}

// handleReady does what the core wants.
func (n *Node) handleReady() {
	rd, ok := n.core.Ready()
	if !ok {
		return
	}
	for _, e := range rd.Committed {
		n.apply(e)
	}
	n.send(rd.Messages)
}

func (n *Node) send(messages []naive.Message) {
	for _, m := range messages {
		line, err := json.Marshal(m)
		if err != nil {
			panic(err)
		}
		n.transport.Send(m.To, append(line, '\n'))
	}
}

// apply executes a replicated write, and answers the client if it waits at this node.
func (n *Node) apply(e naive.Entry) {
	r, err := api.DecodeRequest(e.Command)
	if err != nil || r.Kind() != api.Write {
		n.Logf("ignored a command that isn't a write: %.100q", e.Command)
		return
	}
	resp := n.store.Do(r)
	if p, ok := n.pending[e.Number]; ok {
		delete(n.pending, e.Number)
		p.respond(resp)
	}
}

// expireRequests answers the requests whose deadline has passed.
func (n *Node) expireRequests(now time.Time) {
	n.failWrites("no majority of the cluster replied in time", func(p pendingRequest) bool { return now.After(p.deadline) })
}

// failAll answers every request that waits, because the node stops.
func (n *Node) failAll() {
	n.failWrites(n.ID+" is shutting down", func(pendingRequest) bool { return true })
}

// failWrites answers writes that some nodes may have executed and others not.
func (n *Node) failWrites(why string, which func(pendingRequest) bool) {
	for index, p := range n.pending {
		if which(p) {
			delete(n.pending, index)
			n.core.Abandon(index)
			p.fail(api.Errorf(api.Timeout, "%s; the write may or may not be applied", why))
		}
	}
}
