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

// A Config says what a node needs to run.
type Config struct {
	// ID is the node's name.
	ID string
	// Members are all nodes of the cluster, including this one.
	Members []members.Member
	// Leader is the ID of the only node that takes writes.
	Leader string
	// PeerAddr and ClientAddr are where the node listens.
	PeerAddr, ClientAddr string
	// Dial connects to another node.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Random works like rand.IntN. A test or a lab can bring its own.
	Random func(n int) int
	// Logf logs a line for the operator.
	Logf func(format string, args ...any)
}

// A Node has the store, and executes the requests of all clients.
type Node struct {
	// Config is embedded, so n.ID is short for n.Config.ID.
	Config
	store     *kv.Store // has a lock of its own, and only the event loop changes it
	transport *transport.Transport
	clients   atomic.Int64 // how many are connected

	turnWanted chan struct{} // wakes the event loop; see askForTurn

	mu      sync.Mutex // guards this group of fields
	core    *naive.Naive
	writes  map[uint64]*pendingWrite // by the numbers of their entries
	waiters []waiter

	ctx     context.Context // ends with the node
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
		Protocol: protocol,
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

// Status is what the node reports about itself.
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

// ServePeers accepts connections from other nodes until Close. It closes l.
func (n *Node) ServePeers(l net.Listener) { n.transport.Serve(l) }

func (n *Node) stopped() bool { return n.ctx.Err() != nil }

// Close stops the node.
func (n *Node) Close() {
	n.cancel()
	n.transport.Close()
	n.running.Wait()
}

// cleanUp runs when the event loop has ended.
func (n *Node) cleanUp() {
	n.mu.Lock()
	n.wake()
	n.mu.Unlock()
}
