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

// A Config says who a node is, and how its transport connects, delivers lines and logs.
type Config struct {
	// ID is this node's ID.
	ID string
	// Protocol is the version of the lines, from 1 up. Nodes with different versions reject each other.
	Protocol int
	// Dial connects to another node.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Random works like rand.IntN.
	Random func(n int) int
	// Deliver receives the lines from peers, without their newlines and valid until it returns. Each connection calls
	// it from a goroutine of its own. Its errors are logged, once for each connection.
	Deliver func(from string, line []byte) error
	// Logf logs a line for the operator.
	Logf func(format string, args ...any)

	// Admit returns why a node that has dialed is rejected, or nil. Its certificate has been checked by then.
	// Without Admit, only the peers of the same cluster get in.
	Admit func(Handshake) *Rejection
	// Moved has further addresses for peers, by their names. If all nodes get new addresses at once, they need these to
	// elect a leader, which can then record them in the log.
	Moved []members.Member
}

// A Transport holds a node's connections to its peers. It's safe for concurrent use.
type Transport struct {
	config Config

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	lastRejection atomic.Value // a string: why a peer rejected this node

	mu      sync.Mutex
	cluster string
	peers   map[string]peer // by ID
	// links has the connections that this node dialed, and then the others, oldest first.
	links []*link
}

// New returns a transport that has no peers until SetPeers.
func New(c Config) *Transport {
	t := &Transport{config: c, peers: map[string]peer{}}
	if c.Admit == nil {
		t.config.Admit = t.admitPeer
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Close closes all connections, and returns when all goroutines have ended.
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

// find returns the link for messages to a node, or nil. The caller holds mu.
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
