// Package server runs a node, and serves its clients over TCP. A request goes one way through it:
//
//	server.go    the Server accepts a client, and starts a conn for it
//	conn.go      the conn reads a line, decodes it, and passes the request to the node
//	handler.go   the Node executes it, and returns the response for the conn to send
//
// A conn doesn't know the Server, and the Node knows neither of them.
package server
