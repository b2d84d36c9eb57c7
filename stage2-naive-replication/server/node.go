package server

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	"raftworkbook/common/node/members"
	"raftworkbook/common/node/transport"
	"raftworkbook/stage2-naive-replication/api"
	"raftworkbook/stage2-naive-replication/kv"
	"raftworkbook/stage2-naive-replication/naive"
)

// A Config holds the settings and dependencies of a node.
type Config struct {
	// ID is the node's name.
	ID string
	// Members lists all nodes in the cluster, including this one.
	Members []members.Member
	// Leader is the ID of the only node that accepts writes.
	Leader string
	// PeerAddr and ClientAddr are the addresses on which the node listens for other nodes and for clients.
	PeerAddr, ClientAddr string
	// Dial connects to another node.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Random works like rand.IntN. Tests and the lab can supply their own source of randomness.
	Random func(n int) int
	// Logf logs a line for the operator.
	Logf func(format string, args ...any)
}

// A Node owns the store and executes client requests.
type Node struct {
	// Config is embedded, so n.ID is short for n.Config.ID.
	Config
	store     *kv.Store // has its own lock; only the event loop modifies it
	transport *transport.Transport
	clients   atomic.Int64 // number of connected clients

	turnWanted chan struct{} // wakes the event loop; see askForTurn

	mu      sync.Mutex // guards this group of fields
	core    *naive.Naive
	writes  map[uint64]*pendingWrite // keyed by entry number
	waiters []waiter

	ctx     context.Context // canceled when the node stops
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// NewNode starts a node with an empty store.
func NewNode(c Config) *Node {
	n := &Node{
		Config:     c,
		store:      kv.New(),
		turnWanted: make(chan struct{}, 1),
		core:       naive.New(c.ID, c.Leader, members.IDs(c.Members)),
		writes:     map[uint64]*pendingWrite{},
	}
	own, _ := members.Find(c.Members, c.ID)
	n.checkAddresses(own)

	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.transport = transport.New(transport.Config{
		ID:       c.ID,
		Protocol: Protocol,
		Dial:     c.Dial,
		Random:   c.Random,
		Deliver:  n.deliver,
		Logf:     c.Logf,
	})
	n.transport.SetPeers(members.Fingerprint(c.Members), c.Members)

	n.running.Go(func() {
		n.run()
		n.cleanUp()
	})
	return n
}

// Status returns the node's status.
func (n *Node) Status() *api.NodeStatus {
	role := "follower"
	if n.ID == n.Leader {
		role = "leader"
	}

	return &api.NodeStatus{
		Node:    n.ID,
		Keys:    n.store.Len(),
		Clients: int(n.clients.Load()),
		Peers:   n.transport.Connected(),
		Role:    role,
		Leader:  n.Leader,
	}
}

// ServePeers accepts connections from other nodes until the node is closed. It closes l.
func (n *Node) ServePeers(l net.Listener) { n.transport.Serve(l) }

func (n *Node) stopped() bool { return n.ctx.Err() != nil }

// Close stops the node.
func (n *Node) Close() {
	n.cancel()
	n.transport.Close()
	n.running.Wait()
}

// cleanUp finishes shutting down the node after the event loop has exited.
func (n *Node) cleanUp() {
	n.mu.Lock()
	n.wake()
	n.mu.Unlock()
}
