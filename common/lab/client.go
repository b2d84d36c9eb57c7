package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
)

const (
	// defaultTimeout is how long a command waits for a response, unless "timeout" changes it.
	defaultTimeout = 2 * time.Second

	// dialTimeout bounds one attempt to connect, so that an unreachable node leaves time to ask the next.
	dialTimeout = time.Second

	// retryPause lies between two rounds through all nodes while none of them takes a request.
	retryPause = 20 * time.Millisecond
)

// A client is the prompt's own client of the cluster.
type client struct {
	timeout atomic.Int64 // for one response, in nanoseconds
	leader  atomic.Value // the name of the node that was the leader as far as we know

	served    atomic.Value // the name of the node that took the last request to the cluster
	announced atomic.Value // the name of the leader that the user knows

	mu   sync.Mutex
	seen uint64 // the highest index of any response

	writing longLock // held during a write; guards the fields that follow
	session uint64   // 0 if there is none
	seq     uint64   // of the last write in the session
	last    write
}

// A write is a request that changes the store.
type write struct {
	at        *node // nil for the cluster
	request   wire.Request
	inSession bool
}

func newClient() *client {
	c := &client{}
	c.timeout.Store(int64(defaultTimeout))
	c.leader.Store("")
	return c
}

func (c *client) limit() time.Duration { return time.Duration(c.timeout.Load()) }

// observe remembers the index of a response, if it's the highest so far.
func (c *client) observe(index uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen = max(c.seen, index)
}

// minIndex is what a node must have applied, so that a read doesn't go back in time.
func (c *client) minIndex() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen
}

// forgetIndex is for a log that begins again.
func (c *client) forgetIndex() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen = 0
}

// runWrite runs put, cas, append and delete.
func (l *Lab) runWrite(ctx context.Context, call grammar.Call) (string, error) {
	r := wire.Request{Op: call.Name, Key: call.Key, Expect: call.Expect}
	if r.Op != "delete" {
		r.Value = &call.Value
	}
	inSession := l.opt.Stage >= grammar.FirstSession
	return l.write(ctx, write{at: l.node(call.Node), request: r, inSession: inSession}), nil
}

// runOperation runs an operation that a reader has added. It may be a write, so it's sent like one.
func (l *Lab) runOperation(ctx context.Context, call grammar.Call) (string, error) {
	r := wire.Request{Op: call.Name, Other: call.Fields}
	inSession := l.opt.Operations[call.Name].InSession
	return l.write(ctx, write{at: l.node(call.Node), request: r, inSession: inSession}), nil
}

// write sends a write and returns the answer for the user. If its session has expired, it hasn't been applied and is
// sent again in a new one.
func (l *Lab) write(ctx context.Context, w write) string {
	l.client.writing.Lock()
	defer l.client.writing.Unlock()

	resp, err := l.writeOnce(ctx, w)
	if hasCode(err, "session_expired") {
		resp, err = l.writeOnce(ctx, w)
	}

	answer := l.answer(w.request, resp, err)
	toLeader := w.at == nil && l.opt.Stage >= grammar.FirstElection
	if answer == "ok" && toLeader {
		answer += l.client.announceLeader()
	}
	return answer
}

// announceLeader names the node that has just taken a write, unless the user knows that it's the leader.
func (c *client) announceLeader() string {
	leader := c.served.Load()
	known := c.announced.Swap(leader)
	if leader == known {
		return ""
	}
	return fmt.Sprintf(" (%s is the leader now)", leader)
}

// writeOnce numbers a write, if it's in a session, and sends it. The caller holds writing.
func (l *Lab) writeOnce(ctx context.Context, w write) (wire.Response, error) {
	c := l.client
	c.last = w

	if w.inSession {
		if err := l.openSession(ctx, w.at); err != nil {
			return wire.Response{}, err
		}

		c.seq++
		w.request.Session = c.session
		w.request.Seq = c.seq
		w.request.Done = c.seq
		c.last = w
	}

	resp, err := l.send(ctx, w.at, w.request)
	if hasCode(err, "session_expired") {
		c.session = 0
	}
	return resp, err
}

// openSession opens a session, unless there is one. The caller holds writing.
func (l *Lab) openSession(ctx context.Context, at *node) error {
	if l.client.session != 0 {
		return nil
	}

	resp, err := l.send(ctx, at, wire.Request{Op: "register"})
	if otherNodeMay(err) {
		return err
	}
	if err != nil { // its outcome may be unknown, but that of the write isn't
		return fmt.Errorf("%w: no session could be opened: %v", wire.ErrNotSent, err)
	}

	l.client.session = resp.Session
	l.client.seq = 0
	return nil
}

// runRetry sends the last write again, as a client does that got no response. From stage 4 on it has the same number in
// the same session, so the cluster recognizes it.
func (l *Lab) runRetry(ctx context.Context, _ grammar.Call) (string, error) {
	l.client.writing.Lock()
	w := l.client.last
	l.client.writing.Unlock()

	if w.request.Op == "" {
		return "", errors.New("there's no write to send again yet; start with put x 1")
	}
	if w.request.Session == 0 {
		return l.write(ctx, w), nil
	}

	resp, err := l.send(ctx, w.at, w.request)
	return l.answer(w.request, resp, err), nil
}

// roundTime is how long a leader on a busy machine may need to confirm a linearizable read.
const roundTime = 150 * time.Millisecond

// runRead runs get and list. From stage 4 on, the answer is no older than what this client has seen.
func (l *Lab) runRead(ctx context.Context, call grammar.Call) (string, error) {
	at := l.node(call.Node)
	r := wire.Request{Op: call.Name, Key: call.Key, Prefix: call.Prefix, Delimiter: call.Delimiter}
	if call.Time > 0 {
		r.MaxStalenessMS = new(uint64(call.Time.Milliseconds()))
	}
	if l.opt.Stage >= grammar.FirstSession {
		r.MinIndex = l.client.minIndex()
		r.TimeoutMS = l.readTime(at, call.Time).Milliseconds()
	}

	resp, err := l.send(ctx, at, r)
	return l.answer(r, resp, err), nil
}

// readTime is how long a node may take for a read that allows this staleness.
func (l *Lab) readTime(at *node, staleness time.Duration) time.Duration {
	linearizable := l.opt.Stage >= grammar.FirstElection && staleness == 0
	if !linearizable {
		return l.catchUpTime(at)
	}

	round := min(roundTime, l.client.limit()/2)
	return max(l.catchUpTime(at), round)
}

// catchUpTime is how long a node may wait until it has caught up for a read. If at is nil, any node may get the read,
// and must refuse in time for the others to be asked.
func (l *Lab) catchUpTime(at *node) time.Duration {
	limit := l.client.limit()
	margin := min(responseMargin, limit/2)

	wait := limit - margin
	if members := len(l.members()); at == nil && members > 1 {
		wait /= time.Duration(members)
	}
	return wait
}

// send sends a request to one node, or to the cluster if at is nil.
func (l *Lab) send(ctx context.Context, at *node, r wire.Request) (resp wire.Response, err error) {
	if at == nil && l.opt.Stage < grammar.FirstCluster {
		at = l.members()[0]
	}

	if at != nil {
		resp, err = l.request(ctx, at, r, l.client.limit())
		err = l.explainTimeout(ctx, at, r, err)
	} else {
		resp, err = l.requestAny(ctx, r)
	}

	l.client.observe(resp.Index)
	return resp, err
}

// requestAny asks the last known leader, then the node that it names, then each other node. From stage 3 on it goes
// round until the timeout, because a new leader may take over. It never repeats a request that may have been applied.
func (l *Lab) requestAny(ctx context.Context, r wire.Request) (wire.Response, error) {
	limit := l.client.limit()
	deadline := time.Now().Add(limit)

	for {
		var first error // from the most likely leader
		for todo := l.members(); len(todo) > 0; {
			var n *node
			n, todo = l.takeLikelyLeader(todo)
			resp, err := l.request(ctx, n, r, limit)
			if !otherNodeMay(err) {
				l.client.served.Store(n.ID)
				return resp, l.explainTimeout(ctx, n, r, err)
			}
			if first == nil {
				first = l.refusedBy(n, err)
			}

			if leader := l.leaderIn(err); leader != "" {
				l.client.leader.Store(leader)
			} else { // the others probably refuse, too, which takes time if the machine is busy
				limit = max(limit, defaultTimeout)
			}
		}

		timeIsUp := ctx.Err() != nil || time.Now().After(deadline)
		if l.opt.Stage < grammar.FirstDurable || timeIsUp {
			return wire.Response{}, l.finalError(ctx, first)
		}
		time.Sleep(retryPause)
	}
}

// takeLikelyLeader removes the last known leader from nodes, or else the first node.
func (l *Lab) takeLikelyLeader(nodes []*node) (taken *node, rest []*node) {
	for i, n := range nodes {
		if n.ID == l.client.leader.Load() {
			return n, slices.Delete(nodes, i, i+1)
		}
	}
	return nodes[0], nodes[1:]
}

// refusedBy makes the refusal of one node that of the cluster.
func (l *Lab) refusedBy(n *node, err error) error {
	if hasCode(err, "stale") {
		return err
	}
	return unavailable("no node accepts the request; %s says: %s", n.ID, l.explain(err))
}

// finalError says why no node has accepted a request. refusal is nil if there was no node to ask.
func (l *Lab) finalError(ctx context.Context, refusal error) error {
	switch {
	case refusal == nil:
		return l.noLeader()
	case hasCode(refusal, "stale"):
		return refusal
	case l.opt.Stage >= grammar.FirstDurable && l.leader(ctx) == nil:
		return l.noLeader()
	default:
		return refusal
	}
}

// request sends a request to one node over the connection that there is, or over a new one if it's lost.
func (l *Lab) request(ctx context.Context, n *node, r wire.Request, limit time.Duration) (wire.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	// A request that the prompt has given up on may still wait in the node, and must not hold up the next command.
	r.Concurrent = l.opt.Stage >= grammar.FirstCluster

	var lost *wire.Conn
	for {
		conn, err := l.connect(ctx, n, lost)
		if err != nil {
			return wire.Response{}, fmt.Errorf("%w: %w", wire.ErrNotSent, err)
		}

		resp, err := conn.Do(ctx, r)
		if errors.Is(err, context.DeadlineExceeded) && l.forwarder != nil {
			if start := l.forwarder.Unfinished(n.ID, grammar.Client); start != nil {
				err = fmt.Errorf("%w: %w", err, wire.Unfinished(start))
			}
		}

		mayRetry := lost == nil && ctx.Err() == nil
		if !errors.Is(err, wire.ErrNotSent) || !mayRetry {
			return resp, err
		}
		lost = conn
	}
}

// connect returns the client's connection to a node. It makes a new one if there is none, or only the lost one.
func (l *Lab) connect(ctx context.Context, n *node, lost *wire.Conn) (*wire.Conn, error) {
	n.connecting.Lock()
	defer n.connecting.Unlock()

	if n.conn != nil && n.conn != lost {
		return n.conn, nil
	}
	if lost != nil {
		lost.Close()
	}

	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := l.dial(ctx, n, l.forwarder)
	if err != nil {
		return nil, err
	}

	n.conn = wire.New(conn)
	return n.conn, nil
}

// disconnect closes the client's connections to a node. Requests that wait for a response on them fail.
func (n *node) disconnect() {
	n.setUnanswered(nil)

	n.connecting.Lock()
	defer n.connecting.Unlock()

	if n.conn != nil {
		n.conn.Close()
		n.conn = nil
	}
}
