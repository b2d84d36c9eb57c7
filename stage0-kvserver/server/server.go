package server

import (
	"net"
	"sync"
	"time"

	"raftworkbook/common/node/limits"
	"raftworkbook/stage0-kvserver/api"
)

const (
	// maxClients is how many connections are served at once.
	maxClients = 1024
	// maxRejected is how many more can be open at once to learn that there are too many.
	maxRejected = 64
)

// A Server accepts the clients of one node, and gives each a goroutine of its own.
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
	s.mu.Lock()
	s.listener = l
	closed := s.closed
	s.mu.Unlock()

	if closed {
		return l.Close()
	}
	limits.Accept(l, s.start)
	return nil
}

// start serves a connection, or rejects it with a reason.
func (s *Server) start(client net.Conn) {
	c := newConn(s.node, client)
	count, ok := s.add(c)
	if !ok {
		c.close()
		return
	}

	hasRoom := count <= maxClients
	if !hasRoom {
		hasRoom = s.makeRoom()
	}

	go func() {
		if hasRoom {
			c.serve()
		} else {
			c.sendLastError(api.Errorf(api.Unavailable, "the server has %d clients already; retry later", maxClients))
		}
		c.close()
		s.remove(c)
	}()
}

// add returns the number of connections including c. ok is false if the server can't take it, not even to reject it.
func (s *Server) add(c *conn) (count int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.closed || len(s.conns) == maxClients+maxRejected {
		return 0, false
	}

	s.conns[c] = struct{}{}
	s.node.setClients(len(s.conns))
	s.running.Add(1)
	return len(s.conns), true
}

// remove forgets a connection that has ended.
func (s *Server) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()

	delete(s.conns, c)
	s.node.setClients(len(s.conns))
	s.running.Done()
}

// makeRoom ends the connection that has been idle longest. It returns false if none is idle.
func (s *Server) makeRoom() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	var idlest *conn
	var earliest time.Time
	for c := range s.conns {
		since, ok := c.idle()
		if !ok {
			continue
		}
		if idlest == nil || since.Before(earliest) {
			idlest = c
			earliest = since
		}
	}
	if idlest == nil {
		return false
	}

	idlest.close()
	return true
}

// Shutdown stops accepting connections, answers every request that has been read, and returns when all connections are
// closed. A client can delay that by at most limits.WriteTimeout and lingerTimeout together.
func (s *Server) Shutdown() {
	s.mu.Lock()
	s.closed = true
	if s.listener != nil {
		s.listener.Close()
	}
	for c := range s.conns {
		c.stop(shuttingDown(s.node.ID))
	}
	s.mu.Unlock()

	s.running.Wait()
}
