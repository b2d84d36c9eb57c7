// Package proxy connects through an HTTP proxy, with a CONNECT request whose From header names the caller. That's how
// the lab knows which link a connection belongs to.
package proxy

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"

	"raftworkbook/common/node/neterr"
)

// maxHead is the longest head of an HTTP request or response, in bytes.
const maxHead = 4 << 10

// longAgo is a deadline that interrupts reads and writes at once.
var longAgo = time.Unix(1, 0)

// A DialFunc works like net.Dialer's DialContext.
type DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// Dial connects to target through the forwarder at proxy. Node self is the caller. The error satisfies
// [neterr.IsRefused] if nothing listens at target or proxy. It wraps ctx's error if ctx ends first, which happens when
// the link is cut. The connection is the one that dial returned.
func Dial(ctx context.Context, dial DialFunc, proxy, self, target string) (net.Conn, error) {
	conn, err := dial(ctx, "tcp", proxy)
	if err != nil {
		return nil, fmt.Errorf("forwarder: %w", err)
	}

	if err := connect(ctx, conn, self, target); err != nil {
		conn.Close()
		return nil, fmt.Errorf("dial %s through the forwarder at %s: %w", target, proxy, err)
	}
	return conn, nil
}

// connect asks the forwarder at the other end of conn for a connection to target.
func connect(ctx context.Context, conn net.Conn, self, target string) error {
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(longAgo) })
	err := request(conn, self, target)

	interrupted := !stop()
	if interrupted {
		return ctx.Err()
	}
	return err
}

func request(conn net.Conn, self, target string) error {
	r := &http.Request{Method: http.MethodConnect, URL: &url.URL{Host: target}, Header: http.Header{"From": {self}}}
	if err := r.Write(conn); err != nil {
		return err
	}

	response, err := http.ReadResponse(headReader(conn), r)
	switch {
	case err != nil:
		return fmt.Errorf("no valid response from the forwarder: %w", err)
	case response.StatusCode == http.StatusOK:
		return nil
	case strings.HasSuffix(response.Status, syscall.ECONNREFUSED.Error()):
		return syscall.ECONNREFUSED
	}
	return fmt.Errorf("forwarder: %s", response.Status)
}

// ReadRequest returns the name of the node that wants a connection, and the address it wants.
func ReadRequest(conn net.Conn) (self, target string, err error) {
	r, err := http.ReadRequest(headReader(conn))
	if err != nil {
		return "", "", err
	}

	self = r.Header.Get("From")
	if r.Method != http.MethodConnect || self == "" {
		return "", "", errors.New("want a CONNECT request with a From header")
	}
	return self, r.Host, nil
}

// Respond reports the outcome of a request. The status line holds the error.
func Respond(conn net.Conn, err error) error {
	if neterr.IsRefused(err) {
		err = syscall.ECONNREFUSED // the caller knows it by this text
	}

	status := "200 OK"
	if err != nil {
		status = "502 " + strings.ReplaceAll(err.Error(), "\n", " ")
	}
	_, err = fmt.Fprintf(conn, "HTTP/1.1 %s\r\n\r\n", status)
	return err
}

// headReader returns a reader for the head of a request or response. It reads byte by byte, because what follows the
// head belongs to the user of the connection.
func headReader(conn net.Conn) *bufio.Reader {
	return bufio.NewReader(byteReader{io.LimitReader(conn, maxHead)})
}

type byteReader struct{ io.Reader }

func (r byteReader) Read(p []byte) (int, error) {
	if len(p) > 1 {
		p = p[:1]
	}
	return r.Reader.Read(p)
}
