package server

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"sync"
	"time"

	jsonv2 "github.com/go-json-experiment/json" // decodes entries several times as fast as encoding/json

	"raftworkbook/common/node/files"
	"raftworkbook/common/node/trace"
	"raftworkbook/stage5-election/api"
	"raftworkbook/stage5-election/kv"
	"raftworkbook/stage5-election/raft"
	"raftworkbook/stage5-election/storage"
	"raftworkbook/stage5-election/transport"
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

// errBusy rejects a request when too many are waiting.
var errBusy = api.Errorf(api.Unavailable, "too many requests are waiting; retry later")

// A Config says what a node needs to run.
type Config struct {
	ID string
	// Members are all nodes of the cluster, including this one.
	Members []Member
	// Data is the directory for the term, vote, log and snapshots, in the file system Files.
	Data  string
	Files files.System
	// Heartbeat is the interval between heartbeats. Election is the minimum election timeout; each timeout is random,
	// up to twice as long. Both are rounded down to ticks of 10 ms.
	Heartbeat, Election time.Duration
	// PeerAddr and ClientAddr are where the node listens.
	PeerAddr, ClientAddr string
	// Dial connects to another node.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Logf takes a line for the operator.
	Logf func(format string, args ...any)
	// Explain takes the node's explanations while tracing is on.
	Explain func(trace.Event)
}

// A Node connects package raft to the disk, the network and the store. Its event loop, the goroutine in run, owns the
// core and the log on disk, and is the only one that changes the store. Other goroutines talk to it through channels.
type Node struct {
	// Config is embedded, so its fields are n.ID, n.Logf and so on.
	Config
	store     *kv.Store
	core      *raft.Raft
	wal       *storage.WAL
	transport *transport.Transport

	requests *requestQueue // requests from clients
	calls    chan func()   // for the event loop to run
	inbox    chan envelope // messages from other nodes

	pending    map[raft.Index]pendingRequest // writes by the index of their entry
	lastStatus raft.Status                   // after the previous turn of the event loop
	tracer     tracer
	started    time.Time

	reads     reads
	staleness staleness

	ctx     context.Context // ends with the node
	cancel  context.CancelFunc
	running sync.WaitGroup
	err     error // why the event loop ended by itself; set before running is done
}

// A pendingRequest is a client's request that waits for other nodes.
type pendingRequest struct {
	request  api.Request
	deadline time.Time
	// respond takes the response, once. It never blocks.
	respond func(api.Response)

	command json.RawMessage // the request as the log holds it
	term    raft.Term       // of the entry
}

// fail answers with an error.
func (p pendingRequest) fail(err *api.Error) { p.respond(api.ErrorResponse(p.request.ID, err)) }

// NewNode starts a node with what's in its data directory.
func NewNode(c Config) (*Node, error) {
	if c.Heartbeat < tick || c.Election < 2*c.Heartbeat {
		return nil, fmt.Errorf("a heartbeat of %v and an election timeout of %v don't work; the heartbeat must be at least %v, "+
			"and the election timeout at least twice the heartbeat", c.Heartbeat, c.Election, tick)
	}
	n := &Node{Config: c, started: time.Now(), store: kv.New(), requests: newRequestQueue(), calls: make(chan func()),
		inbox: make(chan envelope, maxInbox), pending: map[raft.Index]pendingRequest{}, staleness: newStaleness()}
	n.reads.state.Store(&readState{})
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
	wal, hard, entries, err := storage.Open(c.Files, c.Data, cluster, c.ID)
	if err != nil {
		return nil, err
	}
	n.wal = wal
	for _, repair := range wal.Repairs() {
		c.Logf("%s", repair)
	}
	n.core = raft.New(raft.Options{ID: c.ID, Nodes: ids, HeartbeatTicks: int(c.Heartbeat / tick), ElectionTicks: int(c.Election / tick),
		Random: rand.IntN, MaxBatch: maxBatch, MaxInflight: maxInflight, MaxUncommitted: maxUncommitted}, hard, entries)
	n.lastStatus = n.core.Status()
	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.transport = transport.New(cluster, c.ID, others, c.Dial, n.deliver, c.Logf)
	n.running.Go(n.run)
	return n, nil
}

// ServePeers accepts connections from other nodes until Close. It closes l.
func (n *Node) ServePeers(l net.Listener) { n.transport.Serve(l) }

// Context ends when the node stops, by Close or after a fatal error.
func (n *Node) Context() context.Context { return n.ctx }

// Close stops the node. The outcome of waiting writes is unknown, and their clients are told so. It returns the
// fatal error, if there was one.
func (n *Node) Close() error {
	n.cancel()
	n.transport.Close()
	n.running.Wait()
	return n.err
}

// Write replicates a request that changes the store, and passes the response to respond.
func (n *Node) Write(r api.Request, respond func(api.Response)) {
	if r.Op == api.Register { // random, so that a client of another cluster doesn't have the same
		r.Session = 1 + rand.Uint64N(1<<53)
	}
	command, err := json.Marshal(r)
	if err != nil {
		panic(err) // it was decoded from JSON
	}
	n.submit(pendingRequest{request: r, command: command, respond: respond})
}

// submit queues a request for the event loop.
func (n *Node) submit(p pendingRequest) {
	p.deadline = deadline(p.request)
	if err := n.requests.put(p); err != nil {
		p.fail(err)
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

// Lead starts an election on the node, and returns once its vote is on disk. The node can lose.
func (n *Node) Lead() {
	n.call(func() {
		n.tracer.input("lead", "", "")
		n.core.Campaign()
	})
	n.call(func() {}) // runs in a later turn, when the vote is on disk
}

// Status is what the node reports about itself.
func (n *Node) Status() *api.NodeStatus {
	var s raft.Status
	n.call(func() { s = n.core.Status() })
	return &api.NodeStatus{Node: n.ID, Role: s.Role.String(), Term: uint64(s.Term), Leader: s.Leader,
		LastIndex: uint64(s.LastIndex), CommitIndex: uint64(s.CommitIndex), AppliedIndex: uint64(s.AppliedIndex),
		Peers: n.transport.Connected(), Keys: n.store.Len()}
}

// call makes the event loop run f. It returns when f has returned or the node has stopped.
func (n *Node) call(f func()) {
	done := make(chan struct{})
	select {
	case n.calls <- func() { f(); close(done) }:
		<-done
	case <-n.ctx.Done():
	}
}

// deliver queues a message from another node.
func (n *Node) deliver(from string, line []byte) error {
	var m envelope
	if err := jsonv2.Unmarshal(line, &m); err != nil || m.From != from || m.To != n.ID {
		return fmt.Errorf("not a message from %s to %s: %.100q", from, n.ID, line)
	}
	select {
	case n.inbox <- m:
	case <-n.ctx.Done():
	}
	return nil
}

// run is the event loop. Each turn takes in what has arrived, does what the core then wants, and answers clients.
func (n *Node) run() {
	defer n.wal.Close()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for n.err == nil {
		select {
		case <-n.requests.ready:
		case m := <-n.inbox:
			n.step(m)
		case f := <-n.calls:
			f()
		case now := <-ticker.C:
			n.core.Tick()
			n.expireRequests(now)
		case <-n.ctx.Done():
			n.failAll()
			return
		}
		n.drain()
		n.err = n.handleReady()
	}
	n.cancel()
	n.failAll()
}

// drain takes in everything that has arrived before the core is asked what to do, so that many clients share one fsync.
func (n *Node) drain() {
	runtime.Gosched() // lets connections queue more requests, to share the fsync
	for range len(n.inbox) {
		n.step(<-n.inbox)
	}
	for _, p := range n.requests.take() {
		if n.tracer.on {
			n.tracer.input("request", "", requestText(p.request))
		}
		n.startRequest(p)
	}
}

func (n *Node) step(m envelope) {
	if n.tracer.on {
		n.tracer.input("recv", m.From, m.String())
	}
	n.core.Step(m.Message)
	n.staleness.unwrap(m, time.Now())
}

// startRequest appends a write to the log, if this node is the leader. Other requests wait.
func (n *Node) startRequest(p pendingRequest) {
	if len(n.pending)+n.reads.countLinearizable() >= maxWaiting {
		p.fail(errBusy)
		return
	}
	if p.request.Kind() != api.Write {
		n.addRead(p)
		return
	}
	index, term, err := n.core.Propose(p.command)
	switch err {
	case nil:
		p.term = term
		n.pending[index] = p
	case raft.ErrNotLeader:
		p.fail(n.notLeader())
	default:
		p.fail(errBusy)
	}
}

// notLeader is the error that sends a client to the leader.
func (n *Node) notLeader() *api.Error {
	leader := n.core.Status().Leader
	for _, m := range n.Members {
		if m.ID == leader {
			e := api.Errorf(api.NotLeader, "%s is not the leader; ask %s", n.ID, leader)
			e.Leader = m.Client
			return e
		}
	}
	return api.Errorf(api.Unavailable, "%s is not the leader and doesn't know who is; retry, or ask another node", n.ID)
}

// handleReady does what the core wants, in its order, until there's nothing left. After an error, which is the disk's,
// nothing that depends on the write has been sent or applied.
func (n *Node) handleReady() error {
	for {
		rd, ok := n.core.Ready()
		n.tracer.ready(rd)
		if !ok && n.advanceReads() {
			continue // reads need another round of messages
		}
		if !ok {
			break
		}
		for _, id := range rd.DamagedFollowers {
			n.Logf("%s has lost log entries that it had acknowledged, and gets them again; check its disk, and don't restore old copies of its data", id)
		}
		n.send(rd.Appends)
		if err := n.wal.Save(rd.HardState, rd.Entries); err != nil {
			return err
		}
		n.send(rd.Messages)
		for _, e := range rd.Committed {
			n.apply(e)
		}
	}
	n.afterReady(n.core.Status())
	return nil
}

func (n *Node) send(messages []raft.Message) {
	for _, m := range messages {
		line, err := json.Marshal(n.staleness.wrap(m, time.Now()))
		if err != nil {
			panic(err)
		}
		n.transport.Send(m.To, append(line, '\n'))
	}
}

// apply executes a committed entry, and answers the client if it waits for this very entry: another leader may have put
// a different one at the same index.
func (n *Node) apply(e raft.Entry) {
	if len(e.Command) == 0 {
		return // the empty entry that starts a term
	}
	r, err := api.DecodeRequest(e.Command)
	if err != nil || r.Kind() != api.Write {
		n.Logf("ignored a command that isn't a write: %.100q", e.Command)
		return
	}
	resp := n.store.Apply(uint64(e.Index), r)
	if p, ok := n.pending[e.Index]; ok && p.term == e.Term {
		delete(n.pending, e.Index)
		p.respond(resp)
	}
}

// afterReady answers the requests of a leader that has stepped down, and publishes what reads need to know.
func (n *Node) afterReady(s raft.Status) {
	if n.lastStatus.Role == raft.Leader && (s.Role != raft.Leader || s.Term != n.lastStatus.Term) {
		n.failWrites("leadership was lost", func(pendingRequest) bool { return true })
		n.rejectReads(n.notLeader())
	}
	n.emitTrace(n.lastStatus, s)
	n.logRole(n.lastStatus, s)
	n.lastStatus = s
	n.staleness.update(s, n.core.AckedRound(), time.Now())
	n.publish(s)
}

// expireRequests answers the requests whose deadline has passed.
func (n *Node) expireRequests(now time.Time) {
	n.failWrites("no majority of the cluster replied in time", func(p pendingRequest) bool { return now.After(p.deadline) })
	n.expireReads(now)
}

// failAll answers every request that waits, because the node stops.
func (n *Node) failAll() {
	for _, p := range slices.Concat(n.requests.close(), n.reads.all()) {
		p.fail(api.Errorf(api.Unavailable, "%s is shutting down", n.ID))
	}
	n.failWrites(n.ID+" is shutting down", func(pendingRequest) bool { return true })
}

// failWrites answers writes that are in the log. Their outcome is unknown, because a leader may still commit them.
func (n *Node) failWrites(why string, which func(pendingRequest) bool) {
	for index, p := range n.pending {
		if which(p) {
			delete(n.pending, index)
			p.fail(api.Errorf(api.Timeout, "%s; the write may or may not be applied", why))
		}
	}
}
