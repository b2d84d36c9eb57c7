// Package server runs a node, and serves its clients over TCP. A request goes one way through it:
//
//	server.go    the Server accepts a client, and starts a conn for it
//	conn.go      the conn reads a line, decodes it, and passes the request to the node
//	handler.go   the Node executes it, and returns the response for the conn to send
//
// A conn doesn't know the Server, and the Node knows neither of them.
//
// A request that needs other nodes can't be executed at once. The conn submits it and reads the next line, while the
// request goes on:
//
//	loop.go      the node's event loop starts it
//	pending.go   it waits, until the event loop puts it on the conn's channel of finished requests
//
// A second goroutine of the conn takes it from there, and sends the response.
//
// The event loop leaves each subject to a type. None of them knows the Node. A method that needs the core gets it as
// an argument, so only the event loop can call it.
//
//	members.go     the nodes of the cluster
//	writes.go      writes, which wait for a majority
package server
