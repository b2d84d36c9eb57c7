package client

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memnet"
	"raftworkbook/stage5-election/api"
)

// Watching the steps of a call.

func TestTrace_ShowsHedgedCall(t *testing.T) {
	rule.Is(t, "the trace of a call shows each attempt and its result, each hedge delay that runs out, and the "+
		"attempt that the end of the call cancels")

	handlers := []handler{inSequence(noResponse), nil, disconnect, redirectTo("n5"), acceptAll}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		c.refuseConnection("n2", 0, "refused")
		steps := c.recordSteps()

		require.NoError(t, c.Put(t.Context(), "secret key", "secret value"))

		require.Equal(t, []string{
			"0s to   n1: register",
			"0s from n1: ok",
			"0s to   n1: put, sequence number 1",
			"1s still waiting for n1",
			"1s not sent to n2: refused",
			"1s to   n3: put, sequence number 1",
			"1s no response from n3: the server closed the connection",
			"1s to   n4: put, sequence number 1",
			"1s from n4: not_leader, ask n5",
			"1s to   n5: put, sequence number 1",
			"1s from n5: ok",
			"1s stopped waiting for n1",
		}, *steps)
	})
}

func TestTrace_OmitsServersMessage(t *testing.T) {
	rule.Is(t, "a trace shows the code of a server's error but not its message, which may quote a key")

	withCluster(t, []handler{failWith(api.BadRequest)}, func(t *testing.T, c *fakeCluster) {
		steps := c.recordSteps()

		_, _, err := c.Get(t.Context(), "k")

		requireError(t, api.BadRequest, err)
		require.Equal(t, []string{"0s to   n1: get", "0s from n1: bad_request"}, *steps)
	})
}

func TestTrace_ShowsRefusalAsResponse(t *testing.T) {
	rule.Is(t, "a trace shows an error with ID 0 as the server's response, along with its reason")

	withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
		server := c.dialPipe(api.MaxLine)
		time.AfterFunc(time.Second, func() {
			fmt.Fprintln(server, `{"id":0,"error":{"code":"unavailable","message":"too many clients; retry later"}}`)
		})
		steps := c.recordSteps()

		_, err := c.Do(t.Context(), api.Request{Op: api.Status})

		requireError(t, api.Unavailable, err)
		require.Equal(t, []string{"0s to   n1: status", "1s from n1: unavailable: too many clients"}, *steps)
	})
}

func TestTrace_NeverCallsQueuedRequestSent(t *testing.T) {
	rule.Is(t, "a request isn't reported as sent if its call ends while it's still in the queue")

	withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
		c.dialPipe(1) // the server never reads, so the first request blocks the writer
		steps := c.recordSteps()
		c.Do(within(t, time.Second), api.Request{Op: api.Status})
		*steps = nil

		_, err := c.Do(within(t, time.Second), api.Request{Op: api.Status})

		require.ErrorContains(t, err, "not sent")
		require.Equal(t, []string{"2s stopped waiting for n1"}, *steps)
	})
}

func TestTrace_NeverCallsUnsentRequestSent(t *testing.T) {
	rule.Is(t, "a request isn't reported as sent if its connection closes before it can be written")

	synctest.Test(t, func(t *testing.T) {
		here, there := memnet.Pipe(1)
		defer there.Close()
		closed := newConn(here)
		closed.close(errClosed)

		sent := false
		_, err := closed.roundTrip(t.Context(), api.Request{ID: 1, Op: api.Status}, func() { sent = true })
		closed.running.Wait()

		requireError(t, api.Unavailable, err)
		require.False(t, sent)
	})
}

// dialPipe makes the client connect to a pipe that buffers the given number of bytes, and returns the server's end.
func (c *fakeCluster) dialPipe(buffer int) net.Conn {
	here, there := memnet.Pipe(buffer)
	c.t.Cleanup(func() { there.Close() })
	c.Dial = func(context.Context, string, string) (net.Conn, error) { return here, nil }
	return there
}

// recordSteps collects the client's trace. Each step begins with the time since the start of the test.
func (c *fakeCluster) recordSteps() *[]string {
	var mu sync.Mutex
	var steps []string
	c.Tracef = func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		steps = append(steps, fmt.Sprintf("%v %s", time.Since(c.started), fmt.Sprintf(format, args...)))
	}
	return &steps
}
