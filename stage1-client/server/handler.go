package server

import (
	"raftworkbook/stage1-client/api"
)

// A handler is all that a connection sees of its Node. Many connections call it at once, each on its own goroutine.
type handler interface {
	// execute returns the response to a request.
	execute(r api.Request) api.Response
}

func (n *Node) execute(r api.Request) api.Response {
	switch {
	case r.Kind() == api.Local:
		return n.executeLocal(r)
	default:
		return n.store.Do(r)
	}
}
