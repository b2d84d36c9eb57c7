package limits

import (
	"fmt"
	"net"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// MaxClients is how many clients a node serves at once, if it has enough file descriptors.
	MaxClients = 1024
	// ownDescriptors is how many descriptors a node keeps for its files, the other nodes and rejected clients.
	ownDescriptors = 128
)

// tooMany is the line for a client that finds no room.
const tooMany = `{"id":0,"ok":false,"error":{"code":"unavailable",` +
	`"message":"the server has %d clients already; retry later"}}` + "\n"

// A Listener accepts the clients of a node, up to a limit. A further one replaces the client that has been idle
// longest, so a program that leaks connections can't lock the others out. If none is idle, it's rejected.
type Listener struct {
	listener net.Listener
	places   int                 // how many clients may be connected at once
	rejected *semaphore.Weighted // limits the connections that stay open only to be told of their rejection

	// The pipelines of all clients share these.
	slots   *semaphore.Weighted
	workers *semaphore.Weighted // limits the goroutines that are kept for further requests

	mu    sync.Mutex
	conns map[*Conn]struct{} // nil after Close
}

// Listen returns a Listener for the clients that connect to l.
func Listen(l net.Listener) *Listener { return listen(l, descriptors()) }

// listen leaves the node some of its descriptors, because it has to stop if it can't open its log after a compaction.
func listen(l net.Listener, descriptors int) *Listener {
	places := min(MaxClients, max(descriptors-ownDescriptors, descriptors/3))
	return &Listener{
		listener: l,
		places:   places,
		rejected: semaphore.NewWeighted(int64(places / 16)),
		slots:    semaphore.NewWeighted(NodeSlots),
		workers:  semaphore.NewWeighted(NodeSlots),
		conns:    map[*Conn]struct{}{},
	}
}

// Accept waits for the next client. It fails only when l is closed.
func (l *Listener) Accept() (*Conn, error) {
	for {
		conn, err := acceptNext(l.listener)
		if err != nil {
			return nil, err
		}

		c := newConn(l, conn)
		if l.admit(c) {
			return c, nil
		}
		l.reject(c)
	}
}

// admit gives a client a place, and reports whether there was one.
func (l *Listener) admit(c *Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.conns == nil {
		c.abort()
		return false
	}
	if len(l.conns) == l.places {
		idlest := l.idlest()
		if idlest == nil {
			return false
		}
		delete(l.conns, idlest)
		idlest.abort()
	}

	l.conns[c] = struct{}{}
	return true
}

// idlest returns the client that has been idle longest, or nil if none is idle. The caller holds l.mu.
func (l *Listener) idlest() *Conn {
	var idlest *Conn
	var earliest time.Time
	for c := range l.conns {
		since, ok := c.idle()
		if ok && (idlest == nil || since.Before(earliest)) {
			idlest = c
			earliest = since
		}
	}
	return idlest
}

// reject closes the connection of a client that has no place. It says why, unless too many are waiting to be told.
func (l *Listener) reject(c *Conn) {
	if !l.rejected.TryAcquire(1) {
		c.abort()
		return
	}

	go func() {
		defer l.rejected.Release(1)
		fmt.Fprintf(c, tooMany, l.places)
		c.Close()
	}()
}

func (l *Listener) remove(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, c)
}

// Close closes the listener and all connections. It waits for no client, so to them it looks like a crash.
func (l *Listener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conns == nil {
		return net.ErrClosed
	}

	for c := range l.conns {
		c.abort()
	}
	l.conns = nil
	return l.listener.Close()
}
