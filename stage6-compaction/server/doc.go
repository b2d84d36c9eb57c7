// Package server runs a node and serves its clients over TCP.
//
// Each kind of request is handled by one function that you can read from top to bottom. A handler that needs other
// nodes locks this node, calls the core (the replication algorithm), and waits while the event loop carries out the
// core's decisions.
//
//	server.go      reads requests and passes each to its handler
//	writes.go      writes, from proposal to response
//	reads.go       linearizable and stale reads; staleness.go computes the staleness bound
//	local.go       requests about the node itself
//	await.go       how a request waits
//	loop.go        the event loop
//	messages.go    encodes and decodes the messages between nodes
//	safety.go      warns if a message proves that a safety property is broken
//	snapshots.go   snapshots, which are written in the background
//	chunks.go      reads a snapshot back from the disk for a follower
package server
