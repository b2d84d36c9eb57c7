package lab

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/lab/wording"
)

// runSend sends each argument to a node as a raw line, and reads one response for each.
//
// It behaves like a naive client: after a timeout it keeps the connection, so the next "send" receives the late
// response.
func (l *Lab) runSend(ctx context.Context, call grammar.Call) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, l.client.limit())
	defer cancel()

	n := l.node(call.Node)
	if n == nil {
		n = l.members()[0]
	}
	conn, err := l.connectForSend(ctx, n)
	if err != nil {
		why := l.cause(fmt.Errorf("%w: %w", wire.ErrNotSent, err))
		return l.errorAnswer(unavailable("not sent to %s: %s", n.ID, why)), nil
	}

	lines := exchangeLines(ctx, conn, call.Texts)
	switch {
	case len(lines) == len(call.Texts):
		conn.Close()
	case ctx.Err() != nil:
		n.setUnanswered(&conn)
		lines = append(lines, l.errorAnswer(n.blame(ctx.Err())))
	default:
		conn.Close()
		lines = append(lines, l.errorAnswer(io.EOF))
	}
	return wording.Lines(lines), nil
}

// connectForSend reuses the connection on which the last "send" timed out, or else dials a new one.
func (l *Lab) connectForSend(ctx context.Context, n *node) (net.Conn, error) {
	if conn := n.unanswered.Swap(nil); conn != nil {
		return *conn, nil
	}
	return l.dial(ctx, n, nil)
}

// setUnanswered saves conn, which may be nil, for the next "send". It closes any previously saved connection.
func (n *node) setUnanswered(conn *net.Conn) {
	if old := n.unanswered.Swap(conn); old != nil {
		(*old).Close()
	}
}

// exchangeLines sends the requests and reads one response for each. It returns early if ctx ends or the connection
// closes.
func exchangeLines(ctx context.Context, conn net.Conn, requests []string) (responses []string) {
	conn.SetDeadline(time.Time{})
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Now()) })
	defer stop()

	fmt.Fprintln(conn, strings.Join(requests, "\n")) // a write error shows up below as a missing response

	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, wire.MaxLine)
	for len(responses) < len(requests) && lines.Scan() {
		responses = append(responses, lines.Text())
	}
	return responses
}
