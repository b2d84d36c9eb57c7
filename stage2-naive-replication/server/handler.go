package server

import (
	"time"

	"raftworkbook/stage2-naive-replication/api"
)

// A handler is all that a connection sees of its Node. Many connections call it at once, each on its own goroutine.
type handler interface {
	// mustWait reports whether a request needs other nodes. If so, it goes to submit instead of execute.
	mustWait(r api.Request) bool
	// submit passes a request to the event loop. It comes out on p.finished, exactly once.
	submit(p *pendingRequest)
	// execute returns the response to a request.
	execute(r api.Request) api.Response
}

func (n *Node) mustWait(r api.Request) bool {
	switch r.Kind() {
	case api.Write:
		return true
	default:
		return false
	}
}

func (n *Node) submit(p *pendingRequest) {
	p.deadline = time.Now().Add(timeLimit(p.request))
	p.command = encodeCommand(p.request)

	select {
	case n.requests <- p:
	case <-n.ctx.Done():
		p.fail(shuttingDown(n.ID))
	}
}

func (n *Node) execute(r api.Request) api.Response {
	switch {
	case r.Kind() == api.Local:
		return n.executeLocal(r)
	default:
		return n.store.Do(r)
	}
}
