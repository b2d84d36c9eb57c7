// Package transport carries lines between the nodes of a cluster.
//
// Each node dials all others, and every connection carries lines in both directions. Delivery isn't guaranteed: a line
// is lost when its connection breaks or its queue is full. Lines may overtake each other when a connection replaces
// another.
package transport

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"raftworkbook/common/node/members"
)

// A Config holds a node's identity and the callbacks that its transport uses.
type Config struct {
	// ID is this node's ID, until SetID changes it.
	ID string
	// Protocol is the wire protocol version, starting at 1. Nodes with different versions reject each other.
	Protocol int
	// Dial connects to another node.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Random works like rand.IntN.
	Random func(n int) int
	// Deliver is called for each line received from a peer. The line excludes the newline and is valid only until
	// Deliver returns. Each connection calls Deliver from its own goroutine and logs only the first error.
	Deliver func(from string, line []byte) error
	// Logf logs a line for the operator.
	Logf func(format string, args ...any)

	// Admit decides whether to accept an incoming connection, after its certificate has been checked, and returns nil
	// to accept it. If Admit is nil, only peers in the same cluster are accepted.
	Admit func(Handshake) *Rejection
	// Moved lists additional addresses for peers, identified by name. If all nodes change address at the same time,
	// they need this list to elect a leader, which can then record the new addresses in the log.
	Moved []members.Member
}

// A Transport holds a node's connections to its peers. It's safe for concurrent use.
type Transport struct {
	config Config

	ctx     context.Context // canceled by Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	lastRejection atomic.Value // the Reason (a string) of the latest permanent rejection

	mu      sync.Mutex
	id      string
	cluster string
	peers   map[string]peer // by ID
	// links holds the outgoing connections, followed by the incoming connections from oldest to newest.
	links []*link
}

// New returns a transport with no peers. Call SetPeers to add them.
func New(c Config) *Transport {
	t := &Transport{config: c, id: c.ID, peers: map[string]peer{}}
	if c.Admit == nil {
		t.config.Admit = t.admitPeer
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Close closes all connections and waits for the transport's goroutines to exit.
func (t *Transport) Close() {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.running.Wait()
}

// Send queues a line for a peer and never blocks. The line must end with a newline, and must not change afterwards.
// It's dropped if the peer isn't connected or can't keep up.
func (t *Transport) Send(to string, line []byte) {
	t.mu.Lock()
	l := t.find(to)
	t.mu.Unlock()
	if l == nil {
		return
	}

	size := int64(len(line))
	queued := l.queued.Add(size)
	if queued > maxQueued {
		l.queued.Add(-size) // dropped: too many bytes
		return
	}

	select {
	case l.queue <- line:
	default:
		l.queued.Add(-size) // dropped: too many lines
	}
}

// Connected returns the number of peers that are connected.
func (t *Transport) Connected() int {
	t.mu.Lock()
	defer t.mu.Unlock()

	n := 0
	for id := range t.peers {
		if t.find(id) != nil {
			n++
		}
	}
	return n
}

// find returns the link on which to send messages to the given node, or nil. The caller holds mu.
func (t *Transport) find(id string) *link {
	for _, l := range t.links {
		if l.id == id {
			return l
		}
	}
	return nil
}

// isPeer reports whether this node dials the node with this id. The caller holds mu.
func (t *Transport) isPeer(id string) bool {
	_, ok := t.peers[id]
	return ok
}

// remove closes a connection and forgets it.
func (t *Transport) remove(l *link) {
	l.Close()

	t.mu.Lock()
	defer t.mu.Unlock()
	t.links = slices.DeleteFunc(t.links, func(other *link) bool { return other == l })
}
