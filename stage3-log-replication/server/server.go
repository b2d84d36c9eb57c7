// Package server runs a node: it serves clients over TCP, and joins the replication with the store, the network and the
// disk.
package server

import (
	"math"
	"net"
	"sync"

	"raftworkbook/stage3-log-replication/api"
)

const (
	// maxClients is how many connections are served at once.
	maxClients = 1024
	// maxRejected is how many more can be open at once to learn that there are too many.
	maxRejected = 64
)

// A Server serves the clients of one node.
type Server struct {
	node *Node

	mu       sync.Mutex
	listener net.Listener
	conns    map[*conn]struct{}
	closed   bool
	running  sync.WaitGroup
}

// New returns a server for the clients of node.
func New(node *Node) *Server {
	return &Server{node: node, conns: map[*conn]struct{}{}}
}

// Serve accepts connections until Shutdown, and then returns nil. It closes the listener.
func (s *Server) Serve(l net.Listener) error {
	if !s.listen(l) {
		return l.Close()
	}
	api.Accept(l, s.start)
	return nil
}

func (s *Server) listen(l net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listener = l
	return !s.closed
}

// start serves a connection, or rejects it with a reason.
func (s *Server) start(client net.Conn) {
	c := newConn(s, client)
	switch n := s.add(c); {
	case n == 0:
		client.Close()
	case n <= maxClients || s.makeRoom():
		go s.run(c, c.serve)
	default:
		go s.run(c, c.reject)
	}
}

// add returns the number of connections including c, or 0 if there's no room for it.
func (s *Server) add(c *conn) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || len(s.conns) == maxClients+maxRejected {
		return 0
	}
	s.running.Add(1)
	s.conns[c] = struct{}{}
	return len(s.conns)
}

// makeRoom ends the connection that has been idle longest. It returns false if none is idle.
func (s *Server) makeRoom() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	var idlest *conn
	since := int64(math.MaxInt64)
	for c := range s.conns {
		if len(c.reserved) > 0 {
			continue // the client is silent because it waits for a response
		}
		if t := c.idleSince.Load(); 0 < t && t < since {
			idlest, since = c, t
		}
	}
	if idlest != nil {
		idlest.idleSince.Store(0)
		idlest.client.Close()
	}
	return idlest != nil
}

// run serves a connection and then closes it.
func (s *Server) run(c *conn, serve func()) {
	defer s.running.Done()
	serve()
	c.client.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

// Shutdown stops accepting connections, answers every request that has been read, and returns when all connections are
// closed. Close the node first, or Shutdown also waits for its pending requests. After that, a client can delay it by
// at most api.WriteTimeout and lingerTimeout together.
func (s *Server) Shutdown() {
	s.mu.Lock()
	s.closed = true
	if s.listener != nil {
		s.listener.Close()
	}
	for c := range s.conns {
		c.stop()
	}
	s.mu.Unlock()
	s.running.Wait()
}

// handle executes one line, now or later. It fails if the client can't be answered any more.
func (s *Server) handle(line []byte, c *conn) error {
	r, err := api.DecodeRequest(line)
	switch {
	case err != nil:
		return c.respond(api.ErrorResponse(r.ID, err))
	case r.Kind() == api.Local:
		return c.respond(s.local(r))
	case r.Kind() == api.Write:
		respond, err := c.reserve(line)
		if err != nil {
			return err
		}
		s.node.Write(r, respond)
		return nil
	default:
		return c.respond(s.node.Read(r))
	}
}

// local executes an operation about this node.
func (s *Server) local(r api.Request) api.Response {
	resp := api.Response{ID: r.ID, OK: true}
	switch r.Op {
	case api.Lead:
		s.node.Lead()
	case api.Log:
		resp.Log, resp.More = s.node.Entries(r.Limit)
		return resp
	case api.Trace:
		if *r.Value != "on" && *r.Value != "off" {
			return api.ErrorResponse(r.ID, api.Errorf(api.BadRequest, `trace needs "on" or "off"`))
		}
		s.node.Trace(*r.Value == "on")
		return resp
	}
	resp.Status = s.status()
	return resp
}

func (s *Server) status() *api.NodeStatus {
	status := s.node.Status()
	s.mu.Lock()
	defer s.mu.Unlock()
	status.Clients = len(s.conns)
	return status
}
