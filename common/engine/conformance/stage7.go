package conformance

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"raftworkbook/stage7-membership/api"
	stage7 "raftworkbook/stage7-membership/client"
)

// newStage7Client returns the client that applications use, and a context for all of its calls.
func newStage7Client(t *testing.T, addrs []string) (context.Context, *stage7.Client) {
	ctx, cancel := context.WithTimeout(t.Context(), 4*patience)
	t.Cleanup(cancel)
	app := stage7.New(addrs...)
	t.Cleanup(app.Close)
	return ctx, app
}

// putAll writes the keys concurrently, in one session.
func (c *client) putAll(keys []string) {
	ctx, app := newStage7Client(c.t, c.Addrs)
	var writers errgroup.Group
	writers.SetLimit(32)
	for _, key := range keys {
		writers.Go(func() error { return app.Put(ctx, key, "") })
	}
	require.NoError(c.t, writers.Wait())

	c.do(put("after all", "")) // advance c.index, so that later reads see the keys
}

// stage7Client appends to one key from many clients and checks that each append is applied exactly once. Every client
// loses the first response to its append, so it has to retry a write that has already been applied.
func stage7Client(c *client) {
	c.promise = "stage 7's client works with the nodes, and each of its writes is applied once"
	const clients = 32
	var writers errgroup.Group
	var lost [clients]atomic.Bool
	for i := range clients {
		ctx, app := newStage7Client(c.t, c.Addrs)
		app.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return &appendLosingConn{Conn: conn, lost: &lost[i]}, nil
		}
		writers.Go(func() error {
			_, err := app.Append(ctx, "app", "x")
			return err
		})
	}
	require.NoError(c.t, writers.Wait())
	for i := range clients {
		require.True(c.t, lost[i].Load(), "this check needs every client to lose a response")
	}

	ctx, app := newStage7Client(c.t, c.Addrs)
	swapped, current, err := app.CAS(ctx, "app", nil, "")
	require.NoError(c.t, err)
	require.False(c.t, swapped)
	require.Equal(c.t, new(strings.Repeat("x", clients)), current)

	value, _, err := app.Get(ctx, "app")
	require.NoError(c.t, err)
	require.Equal(c.t, *current, value)
	found, err := app.Delete(ctx, "app")
	require.NoError(c.t, err)
	require.True(c.t, found)
}

// An appendLosingConn breaks instead of delivering the response to a successful append, unless its client has already
// lost one.
type appendLosingConn struct {
	net.Conn
	lost     *atomic.Bool
	received []byte
}

func (c *appendLosingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.lost.Load() {
		return n, err
	}

	c.received = append(c.received, b[:n]...) // a response may arrive in pieces
	for line := range bytes.Lines(c.received) {
		var resp api.Response
		if json.Unmarshal(line, &resp) == nil && resp.OK && resp.Length != nil {
			c.lost.Store(true)
			return 0, io.EOF
		}
	}
	return n, err
}

// oldClusterIDIsRefused simulates a client that was pointed at a new cluster without a restart, and so still sends the
// old cluster's ID.
func oldClusterIDIsRefused(c *client) {
	c.promise = `a request for another "cluster" has no effect`
	line := `{"id":1,"op":"put","key":"moved","value":"","cluster":"0123456789abcdef"}` + "\n"
	for range c.Addrs { // try every node, because only the leader could apply the write
		outcomes := c.exchange(line)
		require.Len(c.t, outcomes, 1)
		require.Contains(c.t, []string{api.WrongCluster, api.BadRequest}, outcomes[0].Code)
	}
	c.expect(cas("moved", nil, ""), swapped)
}
