// Package server serves the store to clients over TCP. server.go reads their requests, and node.go executes them.
package server
