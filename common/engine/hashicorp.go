package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"raftworkbook/common/node/host"
	"raftworkbook/stage5-election/api"
	"raftworkbook/stage5-election/kv"
)

const (
	// logCache is how many entries the log keeps in memory, for followers that are a little behind.
	logCache = 512
	// rpcTimeout bounds a request from one node to another.
	rpcTimeout = 10 * time.Second
	// probeTimeout bounds how long status waits for each other node.
	probeTimeout = 100 * time.Millisecond
	// peerConns is how many idle connections a node keeps to each other node.
	peerConns = 3
)

// A hashicorpRaft is a node on hashicorp/raft. That library has the event loop, the connections between nodes and the
// timers inside, so there's no Ready: we get committed entries through applier, and the rest through futures.
type hashicorpRaft struct {
	config
	store *kv.Store
	raft  *raft.Raft
	log   *wal.WAL
	reads chan request

	ctx    context.Context // ends with the node
	cancel context.CancelFunc
}

// startHashicorpRaft starts a node with what's in its data directory.
func startHashicorpRaft(c config) (engine, error) {
	log, err := openHashicorpLog(c)
	if err != nil {
		return nil, err
	}
	cached, err := raft.NewLogCache(logCache, log)
	if err != nil {
		return nil, err
	}

	options := hashicorpOptions(c)
	addr, err := net.ResolveTCPAddr("tcp", c.peer)
	if err != nil {
		return nil, err
	}
	transport, err := raft.NewTCPTransport(c.peer, addr, peerConns, rpcTimeout, options.LogOutput)
	if err != nil {
		return nil, err
	}

	h := &hashicorpRaft{config: c, store: kv.New(), log: log, reads: make(chan request, maxWaiting)}
	snapshots := raft.NewDiscardSnapshotStore()
	h.raft, err = raft.NewRaft(options, applier{store: h.store}, cached, log, snapshots, transport)
	if err != nil {
		return nil, err
	}
	if err := h.bootstrap(); err != nil {
		return nil, err
	}

	h.ctx, h.cancel = context.WithCancel(context.Background())
	go h.answerReads()
	return h, nil
}

// openHashicorpLog opens the log, or creates it. The library itself would take any node's.
func openHashicorpLog(c config) (*wal.WAL, error) {
	log, err := wal.Open(c.data)
	if err != nil {
		return nil, err
	}

	key := []byte("owner")
	owner, err := log.Get(key)
	switch {
	case err != nil:
	case len(owner) == 0:
		err = log.Set(key, []byte(c.owner()))
	default:
		err = c.checkOwner(string(owner))
	}
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return log, nil
}

func hashicorpOptions(c config) *raft.Config {
	options := raft.DefaultConfig()
	options.LocalID = raft.ServerID(c.id)
	options.HeartbeatTimeout = c.election
	options.ElectionTimeout = c.election
	options.LeaderLeaseTimeout = c.election
	options.SnapshotThreshold = math.MaxUint64 // like stage 5, without compaction

	options.LogOutput = io.Discard
	if c.trace && !c.json { // the library writes only text, and the lab would print all of it
		options.LogOutput = host.OS().Log()
	}
	return options
}

// bootstrap writes the members to the log, on the node's first start.
func (h *hashicorpRaft) bootstrap() error {
	var members raft.Configuration
	for _, m := range h.members {
		server := raft.Server{ID: raft.ServerID(m.ID), Address: raft.ServerAddress(m.Peer)}
		members.Servers = append(members.Servers, server)
	}

	err := h.raft.BootstrapCluster(members).Error()
	if errors.Is(err, raft.ErrCantBootstrap) {
		return nil // it has a log already
	}
	return err
}

func (h *hashicorpRaft) close() {
	h.cancel()
	h.raft.Shutdown().Error()
	h.log.Close()
}

// An applier is what the library calls a finite state machine.
type applier struct{ store *kv.Store }

func (a applier) Apply(l *raft.Log) any {
	r, isWrite := api.DecodeCommand(l.Data)
	if !isWrite {
		return api.ErrorResponse(r.ID, api.Errorf(api.BadRequest, "the entry isn't a write"))
	}
	return a.store.Apply(l.Index, r)
}

var errNoSnapshots = errors.New("this node takes no snapshots")

func (applier) Snapshot() (raft.FSMSnapshot, error) { return nil, errNoSnapshots }
func (applier) Restore(io.ReadCloser) error         { return errNoSnapshots }

func (h *hashicorpRaft) do(r api.Request) api.Response {
	switch {
	case r.Op == api.Status:
		return api.Response{ID: r.ID, OK: true, Status: h.status()}
	case r.Kind() == api.Local:
		return api.ErrorResponse(r.ID, api.Errorf(api.UnknownOp, "%s isn't available with this engine", r.Op))
	case r.Kind() == api.Read:
		return submit(h.reads, r)
	default:
		return h.write(r)
	}
}

// write appends a write to the log, and returns when the entry has been applied here.
func (h *hashicorpRaft) write(r api.Request) api.Response {
	if r.Op == api.Register {
		r.Session = 1 + rand.Uint64N(1<<53)
	}
	command, err := json.Marshal(r)
	if err != nil {
		panic(err) // it was decoded from JSON
	}

	applied := h.raft.Apply(command, time.Until(deadline(r)))
	if err := applied.Error(); err != nil {
		return api.ErrorResponse(r.ID, h.failure(r, err))
	}
	return applied.Response().(api.Response)
}

// failure translates an error of the library. Only a write can have an unknown outcome.
func (h *hashicorpRaft) failure(r api.Request, err error) *api.Error {
	_, id := h.raft.LeaderWithID()
	otherLeads := id != "" && string(id) != h.id

	switch {
	case errors.Is(err, raft.ErrNotLeader) && otherLeads:
		e := api.Errorf(api.NotLeader, "%s is not the leader; ask %s", h.id, id)
		e.Leader = h.member(string(id)).Client
		return e
	case r.Kind() == api.Read,
		errors.Is(err, raft.ErrNotLeader),
		errors.Is(err, raft.ErrEnqueueTimeout),
		errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return api.Errorf(api.Unavailable, "%v; retry, or ask another node", err)
	}
	return api.Errorf(api.Timeout, "%v; the write may or may not be applied", err)
}

// answerReads answers linearizable reads. Each batch of them waits for a Barrier, which is an entry in the log.
// VerifyLeader would be cheaper, but it also counts replies to heartbeats that left before a read arrived.
func (h *hashicorpRaft) answerReads() {
	for {
		var batch []request
		select {
		case first := <-h.reads:
			batch = append(batch, first)
		case <-h.ctx.Done():
			return
		}
		for range len(h.reads) {
			batch = append(batch, <-h.reads)
		}

		err := h.raft.Barrier(defaultLimit).Error()
		for _, r := range batch {
			if err != nil {
				r.fail(h.failure(r.Request, err))
			} else {
				r.reply(withStaleness(r.Request, h.store.Do(r.Request)))
			}
		}
	}
}

func (h *hashicorpRaft) status() *api.NodeStatus {
	_, leader := h.raft.LeaderWithID()
	return &api.NodeStatus{
		Node:         h.id,
		Role:         roleNames[h.raft.State()],
		Term:         h.raft.CurrentTerm(),
		Leader:       string(leader),
		LastIndex:    h.raft.LastIndex(),
		CommitIndex:  h.raft.CommitIndex(),
		AppliedIndex: h.raft.AppliedIndex(),
		Keys:         h.store.Len(),
		Peers:        h.reachablePeers(),
	}
}

// reachablePeers returns how many other nodes accept a connection. The library doesn't tell which ones it has.
func (h *hashicorpRaft) reachablePeers() int {
	n := 0
	for _, m := range h.members {
		if m.ID == h.id {
			continue
		}
		if conn, err := net.DialTimeout("tcp", m.Peer, probeTimeout); err == nil {
			conn.Close()
			n++
		}
	}
	return n
}

var roleNames = map[raft.RaftState]string{
	raft.Follower:  "follower",
	raft.Candidate: "candidate",
	raft.Leader:    "leader",
}
