package server

import (
	"time"

	"raftworkbook/stage7-membership/api"
)

// A handler is all that a connection sees of its Node. Many connections call it at once, each on its own goroutine.
type handler interface {
	// admit returns why a request isn't for this node, or nil.
	admit(r api.Request) *api.Error
	// mustWait reports whether a request needs other nodes. If so, it goes to submit instead of execute.
	mustWait(r api.Request) bool
	// submit passes a request to the event loop. It comes out on p.finished, exactly once.
	submit(p *pendingRequest)
	// execute returns the response to a request.
	// It also takes a read that has finished waiting.
	execute(r api.Request) api.Response
	// annotate adds to a response what the client should know about the cluster.
	annotate(resp *api.Response, s *subscription)
}

func (n *Node) admit(r api.Request) *api.Error {
	return n.identity.checkRequest(r)
}

func (n *Node) mustWait(r api.Request) bool {
	switch r.Kind() {
	case api.Write:
		return true
	case api.Read:
		if isLinearizable(r) {
			return true
		}
		return n.staleReads.mustWait(r)
	case api.Admin:
		return true
	default:
		return false
	}
}

func (n *Node) submit(p *pendingRequest) {
	p.deadline = time.Now().Add(timeLimit(p.request))
	if p.request.Kind() == api.Write {
		p.command = encodeCommand(p.request)
	}

	if err := n.requests.put(p); err != nil {
		p.fail(err)
	}
}

func (n *Node) execute(r api.Request) api.Response {
	switch {
	case r.Kind() == api.Local:
		return n.executeLocal(r)
	case r.Op == api.Members: // as a linearizable read
		return api.Response{ID: r.ID, OK: true, Members: n.members.list()}
	case isLinearizable(r): // it has waited until a majority confirmed this leader
		return n.store.Do(r)
	default:
		return n.staleReads.execute(r)
	}
}

func (n *Node) annotate(resp *api.Response, s *subscription) {
	resp.Cluster = n.identity.clusterID()

	applied := n.staleReads.appliedIndex() // first, so that the members are at least as new
	s.update(resp, n.members.latest(), applied)
}
