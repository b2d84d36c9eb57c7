package server

import (
	"raftworkbook/stage1-client/api"
)

// executeLocal executes an operation about this node.
func (n *Node) executeLocal(r api.Request) api.Response {
	return api.Response{ID: r.ID, OK: true, Status: n.Status()}
}

// Status is what the node reports about itself.
func (n *Node) Status() *api.NodeStatus {
	return &api.NodeStatus{
		Node:    n.ID,
		Keys:    n.store.Len(),
		Clients: int(n.clients.Load()),
	}
}

// setClients tells the node how many connections its status should report.
func (n *Node) setClients(count int) { n.clients.Store(int64(count)) }
