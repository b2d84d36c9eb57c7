package auth

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftworkbook/common/node/neterr"
)

const (
	// handshakeTimeout limits the duration of a TLS handshake.
	handshakeTimeout = 3 * time.Second
	// maxHandshakes limits the number of concurrent handshakes. At the limit, the oldest connection that hasn't sent
	// anything is evicted first, so that silent connections can't lock others out.
	maxHandshakes = 256
	// gracePeriod is how long a new connection is protected from eviction.
	gracePeriod = 100 * time.Millisecond
	// maxReports limits the number of distinct rejections logged per reportInterval. Duplicates are suppressed, because
	// rejected clients and nodes keep retrying.
	maxReports     = 100
	reportInterval = time.Hour
)

// Options controls which connections a listener accepts and how it reports rejections.
type Options struct {
	// NodesOnly rejects clients.
	NodesOnly bool
	// Refusal is the line, without its newline, that is sent on connections that don't use TLS.
	Refusal string
	// Log is called to report rejected connections, failures to reload the certificate, and other warnings.
	Log func(format string, args ...any)
}

// Listen wraps l so that Accept returns only connections that have presented a valid certificate. If c is nil, it
// returns l unchanged.
func (c *Credentials) Listen(l net.Listener, o Options) net.Listener {
	if c == nil || InBrowser {
		return l
	}

	c.mu.Lock()
	c.logf = o.Log
	c.mu.Unlock()

	s := &listener{Listener: l, Options: o, credentials: c, accepted: make(chan accepted)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.running.Go(s.accept)
	return s
}

type listener struct {
	net.Listener
	Options
	credentials *Credentials
	accepted    chan accepted
	ctx         context.Context // canceled by Close
	cancel      context.CancelFunc
	running     sync.WaitGroup

	mu         sync.Mutex
	handshakes []*handshake // oldest first
	reports    map[string]bool
	reported   time.Time // when reports was last cleared
}

// A handshake is a connection whose TLS handshake is still in progress.
type handshake struct {
	net.Conn
	accepted time.Time
	begun    atomic.Bool // whether any data has been received
}

func (h *handshake) Read(b []byte) (n int, err error) {
	n, err = h.Conn.Read(b)
	if n > 0 {
		h.begun.Store(true)
	}
	return n, err
}

// accepted holds the return values for one call to Accept.
type accepted struct {
	conn net.Conn
	err  error
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case a := <-l.accepted:
		return a.conn, a.err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close closes the listener and aborts any handshakes in progress.
func (l *listener) Close() error {
	l.cancel()
	err := l.Listener.Close()
	l.running.Wait()
	return err
}

func (l *listener) accept() {
	for l.ctx.Err() == nil {
		conn, err := l.Listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			l.cancel() // the underlying listener may have been closed directly
		}
		if err != nil {
			l.deliver(accepted{err: err})
			continue
		}

		l.mu.Lock()
		l.makeRoom()
		h := &handshake{Conn: conn, accepted: time.Now()}
		l.handshakes = append(l.handshakes, h)
		l.mu.Unlock()

		l.running.Go(func() { l.handshake(h) })
	}
}

// makeRoom blocks until another handshake can start, evicting a connection whose grace period has expired if necessary.
// The caller must hold mu, which is released while makeRoom waits.
func (l *listener) makeRoom() {
	for len(l.handshakes) >= maxHandshakes {
		i := slices.IndexFunc(l.handshakes, func(h *handshake) bool { return !h.begun.Load() })
		if i < 0 {
			i = 0 // every connection has sent data, so evict the oldest
		}
		if time.Since(l.handshakes[i].accepted) >= gracePeriod {
			l.handshakes[i].Close()
			l.handshakes = slices.Delete(l.handshakes, i, i+1)
			return
		}

		l.mu.Unlock()
		time.Sleep(gracePeriod / 10)
		l.mu.Lock()
	}
}

// deliver blocks until Accept receives a. If the listener is closed first, it closes a's connection.
func (l *listener) deliver(a accepted) {
	select {
	case l.accepted <- a:
	case <-l.ctx.Done():
		if a.conn != nil {
			a.conn.Close()
		}
	}
}

// handshake passes conn to Accept if it presents a valid certificate, and closes it otherwise.
func (l *listener) handshake(conn *handshake) {
	ctx, cancel := context.WithTimeout(l.ctx, handshakeTimeout)
	defer cancel()
	secure := tls.Server(conn, &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return l.credentials.config(l.NodesOnly) // reads files, so it is deferred until the ClientHello arrives
	}})

	err := secure.HandshakeContext(ctx)
	stillOpen := l.finish(conn)
	if err != nil {
		l.reject(conn, err)
	} else if stillOpen {
		l.deliver(accepted{conn: secureConn{Conn: secure}})
	}
}

// reject closes a connection whose handshake has failed with err.
func (l *listener) reject(conn net.Conn, err error) {
	defer conn.Close()

	if plain, ok := errors.AsType[tls.RecordHeaderError](err); ok && plain.Conn != nil {
		conn.SetWriteDeadline(time.Now().Add(handshakeTimeout))
		io.WriteString(conn, l.Refusal+"\n")
	}

	hungUp := err == io.EOF
	if !hungUp && l.ctx.Err() == nil {
		l.report(conn.RemoteAddr(), err)
	}
}

// report logs why a connection was rejected, unless the same reason was recently logged for the same host.
func (l *listener) report(from net.Addr, reason error) {
	host, _, err := net.SplitHostPort(from.String())
	if err != nil {
		host = from.String()
	}
	key := host + " " + neterr.Fingerprint(reason)

	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.reported) > reportInterval {
		l.reports = map[string]bool{}
		l.reported = time.Now()
	}
	if len(l.reports) < maxReports && !l.reports[key] {
		l.reports[key] = true
		l.Log("rejected connections from %s: %v", host, reason)
	}
}

// finish removes conn from the pending handshakes. It returns false if conn was already evicted.
func (l *listener) finish(conn *handshake) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	n := len(l.handshakes)
	l.handshakes = slices.DeleteFunc(l.handshakes, func(h *handshake) bool { return h == conn })
	return len(l.handshakes) < n
}
