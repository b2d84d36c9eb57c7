package server

import (
	"sync/atomic"

	"raftworkbook/stage0-kvserver/api"
	"raftworkbook/stage0-kvserver/kv"
)

// A Config says what a node needs to run.
type Config struct {
	// ID is the node's name.
	ID string
}

// A Node has the store, and executes the requests of all clients.
type Node struct {
	// Config is embedded, so n.ID is short for n.Config.ID.
	Config
	store   *kv.Store
	clients atomic.Int64 // how many are connected
}

// NewNode starts a node with an empty store.
func NewNode(c Config) *Node {
	n := &Node{Config: c, store: kv.New()}
	return n
}

// shuttingDown is the error for requests that have no effect, because the node with this name stops.
func shuttingDown(name string) *api.Error {
	return api.Errorf(api.Unavailable, "%s is shutting down", name)
}
