package server

import (
	"sync/atomic"

	"raftworkbook/stage1-client/api"
	"raftworkbook/stage1-client/kv"
)

// A Node has the store, and executes the requests of all clients.
type Node struct {
	name    string
	store   *kv.Store
	clients atomic.Int64 // how many are connected
}

// NewNode returns a node with an empty store.
func NewNode(name string) *Node {
	return &Node{name: name, store: kv.New()}
}

// Do executes a request, and returns the response. Many goroutines call it at once.
func (n *Node) Do(r api.Request) api.Response {
	if r.Op == api.Status {
		return api.Response{ID: r.ID, OK: true, Status: n.Status()}
	}
	return n.store.Do(r)
}

// Status is what the node reports about itself.
func (n *Node) Status() *api.NodeStatus {
	return &api.NodeStatus{
		Node:    n.name,
		Keys:    n.store.Len(),
		Clients: int(n.clients.Load()),
	}
}
