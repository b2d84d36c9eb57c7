package server

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"raftworkbook/common/node/files"
	"raftworkbook/common/node/members"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/node/transport"
	"raftworkbook/stage4-smart-client/api"
	"raftworkbook/stage4-smart-client/kv"
	"raftworkbook/stage4-smart-client/raft"
	"raftworkbook/stage4-smart-client/storage"
)

// heartbeatTicks is the number of ticks between heartbeats.
const heartbeatTicks = 5

const (
	// maxBatch is how many bytes of commands go into one message. It leaves room for JSON and one long command in a
	// line.
	maxBatch = 64 << 10
	// maxInflight is how many messages with entries may be on their way to one follower.
	maxInflight = 4
	// maxInbox is how many messages from other nodes may wait. All of them share one fsync.
	maxInbox = 6
	// maxUncommitted is how many bytes of commands may wait for a majority, even after their clients have given up.
	maxUncommitted = 8 << 20
)

// A Config says what a node needs to run.
type Config struct {
	// ID is the node's name.
	ID string
	// Members are all nodes of the cluster, including this one.
	Members []members.Member
	// Data is the directory for the node's persistent state, in the file system Files.
	Data  string
	Files files.System
	// PeerAddr and ClientAddr are where the node listens.
	PeerAddr, ClientAddr string
	// Dial connects to another node.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Random works like rand.IntN. A test or a lab can bring its own.
	Random func(n int) int
	// Logf takes a line for the operator.
	Logf func(format string, args ...any)
	// Explain takes the node's explanations while tracing is on.
	Explain func(trace.Event)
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

	core      *raft.Raft
	wal       *storage.WAL
	transport *transport.Transport

	// What the event loop waits for: requests from clients, and messages from other nodes.
	requests *requestQueue
	inbox    chan envelope
	calls    chan func() // see call

	members *membership
	writes  *writes

	lastStatus raft.Status // after the previous turn of the event loop
	tracer     tracer
	staleReads *staleReads
	staleness  staleness

	ctx     context.Context // ends with the node
	cancel  context.CancelFunc
	running sync.WaitGroup
	err     error // why the event loop ended by itself; set before running is done
}

// NewNode starts a node with what's in its data directory. It fails if it can't use that.
func NewNode(c Config) (*Node, error) {
	n := &Node{Config: c, store: kv.New()}
	n.requests = newRequestQueue()
	n.inbox = make(chan envelope, maxInbox)
	n.calls = make(chan func())

	n.members = newMembership(c)
	if err := n.load(); err != nil {
		return nil, err
	}

	n.writes = newWrites(c, n.store, n.members)
	n.tracer = tracer{started: time.Now(), explain: c.Explain}
	n.staleReads = newStaleReads(c, n.store)
	n.staleness = newStaleness()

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
	return n, nil
}

// load opens the data directory, and continues from what's in it.
func (n *Node) load() error {
	wal, saved, err := storage.Open(n.Files, n.Data, members.Fingerprint(n.Members), n.ID)
	if err != nil {
		return err
	}
	for _, repair := range wal.Repairs() {
		n.Logf("%s", repair)
	}

	n.wal = wal
	n.core = raft.New(n.coreOptions(), saved.HardState, saved.Entries)
	n.lastStatus = n.core.Status()
	return nil
}

func (n *Node) coreOptions() raft.Options {
	return raft.Options{
		ID:             n.ID,
		Nodes:          n.members.ids(),
		HeartbeatTicks: heartbeatTicks,
		MaxBatch:       maxBatch,
		MaxInflight:    maxInflight,
		MaxUncommitted: maxUncommitted,
	}
}

// ServePeers accepts connections from other nodes until Close. It closes l.
func (n *Node) ServePeers(l net.Listener) { n.transport.Serve(l) }

// Context ends when the node stops, by Close or after a fatal error.
func (n *Node) Context() context.Context { return n.ctx }

// Close stops the node. The outcome of waiting writes is unknown, and their clients are told so.
// It returns the fatal error, if there was one.
func (n *Node) Close() error {
	n.cancel()
	n.transport.Close()
	n.running.Wait()
	return n.err
}

// shuttingDown is the error for requests that have no effect, because the node with this name stops.
func shuttingDown(name string) *api.Error {
	return api.Errorf(api.Unavailable, "%s is shutting down", name)
}
