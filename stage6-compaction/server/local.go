package server

import (
	"raftworkbook/common/node/trace"
	"raftworkbook/stage6-compaction/api"
	"raftworkbook/stage6-compaction/raft"
)

// executeLocal executes an operation about this node.
func (n *Node) executeLocal(r api.Request) api.Response {
	switch r.Op {
	case api.Lead:
		n.Lead()
	case api.Log:
		log, more := n.Entries(r.Limit)
		return api.Response{ID: r.ID, OK: true, Log: log, More: more}
	case api.Trace:
		if *r.Value != "on" && *r.Value != "off" {
			return api.ErrorResponse(r.ID, api.Errorf(api.BadRequest, `trace needs "on" or "off"`))
		}
		n.Trace(*r.Value == "on")
		return api.Response{ID: r.ID, OK: true}
	case api.Snapshot:
		if err := n.Snapshot(); err != nil {
			return api.ErrorResponse(r.ID, err)
		}
	}

	return api.Response{ID: r.ID, OK: true, Status: n.Status()}
}

// Status is what the node reports about itself.
func (n *Node) Status() *api.NodeStatus {
	var s raft.Status
	var logBytes int64
	n.call(func() {
		s = n.core.Status()
		logBytes = n.wal.Size()
	})

	return &api.NodeStatus{
		Node:    n.ID,
		Keys:    n.store.Len(),
		Clients: int(n.clients.Load()),
		Peers:   n.transport.Connected(),
		Role:    s.Role.String(),
		Leader:  s.Leader,

		Term:         uint64(s.Term),
		LastIndex:    uint64(s.LastIndex),
		CommitIndex:  uint64(s.CommitIndex),
		AppliedIndex: uint64(s.AppliedIndex),

		StalenessMS: n.staleReads.state.Load().stalenessMS(),

		SnapshotIndex: uint64(s.SnapshotIndex),
		LogBytes:      logBytes,
	}
}

// setClients tells the node how many connections its status should report.
func (n *Node) setClients(count int) { n.clients.Store(int64(count)) }

// Lead starts an election on the node, and returns once its vote is on disk. The node can lose.
func (n *Node) Lead() {
	n.call(func() {
		n.tracer.lead()
		n.core.Campaign()
	})
	n.call(func() {}) // runs in a later turn, when the new term is on disk
}

// Trace turns the node's explanations on or off.
func (n *Node) Trace(on bool) {
	n.call(func() {
		n.tracer.on = on
		n.tracer.turn = trace.Turn{}
		n.core.Explain(on)
	})
}

// maxLogBytes is how many bytes the entries in one response can take as JSON. It leaves room for the rest of the line.
const maxLogBytes = api.MaxLine - 1<<10

// Entries describes the last entries of the log, up to limit or, if that's 0, api.DefaultLog. more tells that there are
// older ones.
func (n *Node) Entries(limit uint64) (log []string, more bool) {
	if limit == 0 {
		limit = api.DefaultLog
	}
	limit = min(limit, api.MaxLog)

	var entries []raft.Entry
	n.call(func() {
		entries, more = lastEntries(n.core, raft.Index(limit))
	})

	log = []string{}
	for _, e := range entries {
		log = append(log, traceEntry(e).String())
	}
	log = trace.LastThatFit(log, maxLogBytes)
	return log, more || len(log) < len(entries)
}

// Snapshot takes a snapshot of everything applied so far, and returns when it's on disk. The log then starts after it,
// unless a follower is still receiving an older snapshot.
func (n *Node) Snapshot() *api.Error {
	done := make(chan *api.Error, 1)
	n.call(func() {
		n.snapshots.request(n.core, done)
	})

	select {
	case err := <-done:
		return err
	case <-n.ctx.Done():
		return shuttingDown(n.ID)
	}
}
