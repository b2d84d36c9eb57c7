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

// runSend sends each word as a line to a node, and returns as many lines as it has sent.
//
// It's the simplest client there is: after a timeout it keeps the connection, so the next send gets the late response.
func (l *Lab) runSend(ctx context.Context, call grammar.Call) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, l.client.limit())
	defer cancel()

	n := l.node(call.Node)
	if n == nil {
		n = l.members()[0]
	}
	conn, err := l.connectForSend(ctx, n)
	if err != nil {
		return l.errorAnswer(fmt.Errorf("%w: %w", wire.ErrNotSent, err)), nil
	}

	lines := exchangeLines(ctx, conn, call.Texts)
	switch {
	case len(lines) == len(call.Texts):
		conn.Close()
	case ctx.Err() != nil:
		n.setUnanswered(&conn)
		lines = append(lines, l.errorAnswer(ctx.Err()))
	default:
		conn.Close()
		lines = append(lines, l.errorAnswer(io.EOF))
	}
	return wording.Lines(lines), nil
}

// connectForSend takes the connection on which the last send gave up, or else makes a new one.
func (l *Lab) connectForSend(ctx context.Context, n *node) (net.Conn, error) {
	if conn := n.unanswered.Swap(nil); conn != nil {
		return *conn, nil
	}
	return l.dial(ctx, n, nil)
}

// setUnanswered keeps a connection for the next send, or none. It closes the one that was kept before.
func (n *node) setUnanswered(conn *net.Conn) {
	if old := n.unanswered.Swap(conn); old != nil {
		(*old).Close()
	}
}

// exchangeLines writes lines and reads as many, or fewer if ctx or the connection ends.
func exchangeLines(ctx context.Context, conn net.Conn, requests []string) (responses []string) {
	conn.SetDeadline(time.Time{})
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Now()) })
	defer stop()

	fmt.Fprintln(conn, strings.Join(requests, "\n")) // after an error, there is no response

	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, wire.MaxLine)
	for len(responses) < len(requests) && lines.Scan() {
		responses = append(responses, lines.Text())
	}
	return responses
}
