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
	// Logf takes a line for the operator.
	Logf func(format string, args ...any)
}

// A Node has the store, and executes the requests of all clients.
//
// Its event loop, the goroutine in run, owns the core, and is the only one that changes the store. Other goroutines
// talk to it through channels.
type Node struct {
	// Config is embedded, so n.ID is short for n.Config.ID.
	Config
	store   *kv.Store
	clients atomic.Int64 // how many are connected

	core      *naive.Naive
	transport *transport.Transport

	// What the event loop waits for: requests from clients, and messages from other nodes.
	requests chan *pendingRequest
	inbox    chan naive.Message

	members *membership
	writes  *writes

	ctx     context.Context // ends with the node
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// NewNode starts a node with an empty store.
func NewNode(c Config) *Node {
	n := &Node{Config: c, store: kv.New()}
	n.requests = make(chan *pendingRequest)
	n.inbox = make(chan naive.Message)

	n.members = newMembership(c)
	n.core = naive.New(c.ID, c.Leader, n.members.ids())

	n.writes = newWrites(c, n.store, n.members)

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

// ServePeers accepts connections from other nodes until Close. It closes l.
func (n *Node) ServePeers(l net.Listener) { n.transport.Serve(l) }

// Close stops the node. The outcome of waiting writes is unknown, and their clients are told so.
func (n *Node) Close() {
	n.cancel()
	n.transport.Close()
	n.running.Wait()
}

// shuttingDown is the error for requests that have no effect, because the node with this name stops.
func shuttingDown(name string) *api.Error {
	return api.Errorf(api.Unavailable, "%s is shutting down", name)
}
