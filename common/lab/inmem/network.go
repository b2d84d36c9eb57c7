package inmem

import (
	"context"
	"io"
	"net"
	"time"

	"raftworkbook/common/fake/memnet"
)

// own arranges for c to be closed when the process ends. If it has already ended, own closes c immediately.
func (p *process) own(c io.Closer) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.isDead() {
		c.Close()
		return
	}
	p.open[c] = true
}

// release closes c and removes it from the process's open resources.
func (p *process) release(c io.Closer) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	delete(p.open, c)
	return c.Close()
}

func (p *process) listen(network, addr string) (net.Listener, error) {
	if p.isDead() {
		return nil, net.ErrClosed
	}

	l, err := p.machine.Listen(network, addr)
	if err != nil {
		return nil, err
	}
	p.own(l)
	return listener{Listener: l, process: p}, nil
}

func (p *process) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	p.awaitResume()
	if p.isDead() {
		return nil, net.ErrClosed
	}
	return p.adopt(p.machine.Dial(ctx, network, addr))
}

// adopt ties a new connection to the process, so that it is paused and closed along with the process.
func (p *process) adopt(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	p.own(c)
	return conn{Conn: c.(*memnet.Conn), process: p}, nil
}

type listener struct {
	net.Listener
	process *process
}

// Accept doesn't return while the process is paused, so further connections wait in the backlog, as they do with TCP.
func (l listener) Accept() (net.Conn, error) {
	c, err := l.process.adopt(l.Listener.Accept())
	l.process.awaitResume()
	return c, err
}

// A conn is a connection that blocks while its process is paused.
type conn struct {
	*memnet.Conn
	process *process
}

func (c conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	time.Sleep(c.process.lag)
	c.process.awaitResume()
	return n, err
}

func (c conn) Write(b []byte) (int, error) {
	c.process.awaitResume()
	return c.Conn.Write(b)
}

func (c conn) Close() error {
	c.process.awaitResume()
	return c.process.release(c.Conn)
}
