package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/fake/memnet"
	"raftworkbook/common/node/limits"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/server"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A testClient runs in virtual time. Its network has one server, n1, whose responses the test writes.
type testClient struct {
	*Client
	network  memnet.Network
	listener *memnet.Listener
	t        testing.TB
}

func withServer(t *testing.T, test func(t *testing.T, c *testClient)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &testClient{Client: New("n1"), t: t}
		c.Dial = c.network.DialContext
		c.onConnect = func(*node) {}
		c.listen()
		t.Cleanup(func() { c.listener.Close() })
		t.Cleanup(c.Close)
		test(t, c)
	})
}

// tell makes the test tell its story: the calls, what the server reads and writes, and the errors.
func (c *testClient) tell(text string) rule.T {
	must := rule.Tell(c.t, text)
	c.t = must
	return must
}

func (c *testClient) listen() {
	c.t.Helper()
	var err error
	c.listener, err = c.network.Listen("n1")
	require.NoError(c.t, err)
}

// A serverConn is the server's end of a connection.
type serverConn struct {
	net.Conn
	in *bufio.Reader
	t  testing.TB
}

func (c *testClient) accept() *serverConn {
	c.t.Helper()
	conn, err := c.listener.Accept()
	require.NoError(c.t, err)
	c.t.Cleanup(func() { conn.Close() })
	return &serverConn{conn, bufio.NewReader(conn), c.t}
}

func (s *serverConn) receive() (r api.Request) {
	s.t.Helper()
	line, err := s.in.ReadString('\n')
	require.NoError(s.t, err)
	require.NoError(s.t, json.Unmarshal([]byte(line), &r))
	rule.Say(s.t, "server reads\t%s", shorten(strings.TrimSpace(line)))
	return r
}

func shorten(line string) string {
	if len(line) > 100 {
		return fmt.Sprintf("%s… (%d bytes)", line[:50], len(line))
	}
	return line
}

func (s *serverConn) reply(format string, args ...any) {
	s.t.Helper()
	rule.Say(s.t, "server writes\t"+format, args...)
	_, err := fmt.Fprintf(s, format+"\n", args...)
	require.NoError(s.t, err)
}

func (s *serverConn) replyValue(id uint64, value string) {
	s.t.Helper()
	s.reply(`{"id":%d,"ok":true,"found":true,"value":%q}`, id, value)
}

// A result says how a call ended, and after what time.
type result struct {
	value string
	err   error
	after time.Duration
}

func async(call func() (string, error)) <-chan result {
	ended := make(chan result, 1)
	started := time.Now()
	go func() {
		value, err := call()
		ended <- result{value, err, time.Since(started)}
	}()
	return ended
}

func asyncGet(ctx context.Context, c *Client, key string) <-chan result {
	return async(func() (string, error) {
		value, _, err := c.Get(ctx, key)
		return value, err
	})
}

// send sends a request without retries. So do get and put.
func (c *testClient) send(ctx context.Context, r api.Request) (api.Response, error) {
	resp, err := c.nodes[0].sendOnce(ctx, r)
	if err != nil {
		return resp, err
	}
	return resp, nil
}

func (c *testClient) get(ctx context.Context, key string) <-chan result {
	rule.Say(c.t, "client calls\tget %s", key)
	return async(func() (string, error) {
		resp, err := c.send(ctx, api.Request{Op: api.Get, Key: key})
		if resp.Value == nil {
			return "", err
		}
		return *resp.Value, err
	})
}

func (c *testClient) put(ctx context.Context, key, value string) error {
	_, err := c.send(ctx, api.Request{Op: api.Put, Key: key, Value: &value})
	return err
}

func (c *testClient) conn() *conn {
	conn, _ := c.nodes[0].slot.Get(context.Background())
	return conn
}

// requireError checks the code. Among the codes used here, only timeout means that the outcome is unknown.
func requireError(t testing.TB, code string, err error) {
	t.Helper()
	e, _ := errors.AsType[*api.Error](err)
	require.NotNil(t, e, "the error is %v; it must be an *api.Error with the code %s", err, code)
	require.True(t, e.Code == code, "the error is %q; its code must be %s", e, code)
	rule.Equal(t, "Definite for "+code, code != api.Timeout, e.Definite())
	rule.Say(t, "call fails\t%v\n\tDefinite() is %t", e, e.Definite())
}

func TestClient_MatchesResponsesByID(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		var calls []<-chan result
		for i := range 10 {
			calls = append(calls, c.get(t.Context(), strconv.Itoa(i)))
		}
		s := c.accept()
		var requests []api.Request
		for range calls {
			requests = append(requests, s.receive())
		}
		for i := len(requests) - 1; i >= 0; i-- {
			s.replyValue(requests[i].ID, "value of "+requests[i].Key)
		}
		for i, call := range calls {
			got := <-call
			require.NoError(t, got.err)
			require.Equal(t, fmt.Sprintf("value of %d", i), got.value)
		}
	})
}

// Otherwise the server would begin a call only after it has answered the one before, which may wait for a majority.
func TestClient_SendsConcurrentRequests(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		call := c.get(t.Context(), "k")
		s := c.accept()
		r := s.receive()
		s.replyValue(r.ID, "v")

		require.NoError(t, (<-call).err)
		require.True(t, r.Concurrent, `the request must have "concurrent": true`)
	})
}

func TestClient_DropsLateResponse(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		must := c.tell("a response belongs to the call with its ID")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		first := c.get(ctx, "a")
		s := c.accept()
		slow := s.receive()
		requireError(must, api.Timeout, (<-first).err)

		second := c.get(t.Context(), "b")
		next := s.receive()
		require.NotEqual(t, slow.ID, next.ID)
		s.replyValue(slow.ID, "value of a")
		s.replyValue(next.ID, "value of b")
		s.replyValue(next.ID, "duplicate")

		got := (<-second).value
		rule.Say(must, "call returns\t%q", got)
		rule.Equal(must, "after the late response to get a, the result of get b", "value of b", got)
	})
}

func TestClient_NeverReusesIDs(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		first := c.get(t.Context(), "a")
		s := c.accept()
		old := s.receive()
		s.Close()
		requireError(t, api.Timeout, (<-first).err)
		c.get(t.Context(), "b")
		require.Greater(t, c.accept().receive().ID, old.ID)
	})
}

func hangingDial(ctx context.Context, _, _ string) (net.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestClient_ContextEndsCall(t *testing.T) {
	for _, tc := range []struct {
		name  string
		code  string
		block func(c *testClient)
	}{
		{"dialing", api.Unavailable, func(c *testClient) { c.Dial = hangingDial }},
		{"waiting for another dial", api.Unavailable, func(c *testClient) {
			c.Dial = hangingDial
			c.get(c.t.Context(), "other")
			synctest.Wait()
		}},
		{"waiting to be sent", api.Unavailable, func(c *testClient) { c.fillQueue() }},
		{"waiting for the response", api.Timeout, func(c *testClient) {}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			withServer(t, func(t *testing.T, c *testClient) {
				tc.block(c)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				got := <-c.get(ctx, "k")
				requireError(t, tc.code, got.err)
				require.ErrorIs(t, got.err, context.DeadlineExceeded)
				require.ErrorContains(t, got.err, ": timed out")
				require.Equal(t, time.Second, got.after)

				ctx, interrupt := context.WithCancel(t.Context())
				call := c.get(ctx, "k")
				synctest.Wait()
				interrupt()
				got = <-call
				requireError(t, tc.code, got.err)
				require.ErrorIs(t, got.err, context.Canceled)
				require.ErrorContains(t, got.err, ": interrupted")
				require.Zero(t, got.after)
			})
		})
	}
}

// fillQueue sends requests until the connection's buffer and the queue are full, because the server reads nothing.
func (c *testClient) fillQueue() {
	go c.put(c.t.Context(), "k", strings.Repeat("x", api.MaxValue))
	synctest.Wait()
	for range queueLength + 1 {
		c.get(c.t.Context(), "k")
	}
	synctest.Wait()
}

func TestClient_DefaultTimeoutEndsCall(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		got := <-asyncGet(t.Context(), c.Client, "k")
		requireError(t, api.Unavailable, got.err)
		require.Equal(t, callTimeout, got.after)
	})
}

func TestClient_CanceledContextSendsNothing(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		first := c.get(t.Context(), "first") // opens a connection
		s := c.accept()
		s.replyValue(s.receive().ID, "v")
		require.NoError(t, (<-first).err)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range 100 { // a select with several ready cases picks one at random
			_, _, err := c.Get(ctx, "k")
			requireError(t, api.Unavailable, err)
			require.ErrorIs(t, err, context.Canceled)
		}
		c.get(t.Context(), "next")
		require.Equal(t, "next", s.receive().Key)
	})
}

func TestClient_AbandonedRequestIsNeverSent(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		must := c.tell("a call that has definitely failed is never sent, not even later")
		rule.Say(must, "client calls\tput large, which fills the connection because the server doesn't read yet")
		go c.put(t.Context(), "large", strings.Repeat("x", api.MaxValue))
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		requireError(must, api.Unavailable, (<-c.get(ctx, "abandoned")).err)

		c.get(t.Context(), "next")
		s := c.accept()
		require.Equal(t, "large", s.receive().Key)
		require.Equal(t, "next", s.receive().Key)
	})
}

func TestClient_PartlyWrittenRequestIsUnknown(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		must := c.tell("a request that's partly written may still be executed, so its outcome is unknown")
		rule.Say(must, "client calls\tput large, of which only the start fits into the connection")
		requireError(must, api.Timeout, c.put(ctx, "large", strings.Repeat("x", api.MaxValue)))
		require.Equal(t, "large", c.accept().receive().Key, "the rest is still sent")
	})
}

func TestClient_ValidatesRequests(t *testing.T) {
	c := New("n1")
	_, _, err := c.Get(t.Context(), "")
	requireError(t, api.BadRequest, err)
	requireError(t, api.TooLarge, c.Put(t.Context(), "k", strings.Repeat("x", api.MaxValue+1)))
	requireError(t, api.BadRequest, c.Put(t.Context(), "k", "\xff"))
	_, _, err = c.CAS(t.Context(), "k", new("\xff"), "")
	require.EqualError(t, err, `bad_request: "\xff" is not valid UTF-8`)
}

func TestClient_RejectsRequestLongerThanLine(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		other := c.get(t.Context(), "k")
		s := c.accept()
		request := s.receive()
		value := strings.Repeat("\x01", api.MaxValue) // JSON needs six bytes for each
		_, err := c.send(t.Context(), api.Request{Op: api.CAS, Key: "k", Expect: &value, Value: &value})
		requireError(t, api.TooLarge, err)
		c.get(t.Context(), "next")
		require.Equal(t, "next", s.receive().Key, "no part of the long request was sent")
		s.replyValue(request.ID, "v")
		require.NoError(t, (<-other).err)
	})
}

func TestClient_DoesNotEscapeHTML(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		value := strings.Repeat("<", api.MaxValue) // escaped, it wouldn't fit on a line
		go c.send(t.Context(), api.Request{Op: api.CAS, Key: "k", Expect: &value, Value: &value})
		request := c.accept().receive()
		require.Equal(t, value, *request.Expect)
		require.Equal(t, value, *request.Value)
	})
}

func TestClient_RefusedConnectionIsDefinite(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		c.listener.Close()
		err := c.put(t.Context(), "k", "v")
		requireError(t, api.Unavailable, err)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		require.EqualError(t, err, "unavailable: no connection to n1: dial mem n1: connection refused")
	})
}

func TestClient_ConnectsOnceServerStarts(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		c.listener.Close()
		for range 3 {
			requireError(t, api.Unavailable, c.put(t.Context(), "k", "v"))
		}
		c.listen()
		call := c.get(t.Context(), "k")
		s := c.accept()
		s.replyValue(s.receive().ID, "v")
		require.Equal(t, "v", (<-call).value)
	})
}

func TestClient_SentRequestFailsAsUnknown(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		first := c.get(t.Context(), "a")
		second := c.get(t.Context(), "b")
		s := c.accept()
		s.receive()
		s.receive()
		s.Close()
		for _, call := range []<-chan result{first, second} {
			got := <-call
			requireError(t, api.Timeout, got.err)
			require.ErrorContains(t, got.err, ": the server closed the connection")
			require.Zero(t, got.after)
		}
	})
}

func TestClient_UnsentRequestFailsAsDefinite(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		c.fillQueue()
		call := c.get(t.Context(), "k")
		synctest.Wait()
		c.accept().Close()
		got := <-call
		requireError(t, api.Unavailable, got.err)
		require.Zero(t, got.after)
	})
}

func TestClient_AcceptsResponseBeforeDisconnect(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		for range 100 { // a select with several ready cases picks one at random
			call := c.get(t.Context(), "k")
			s := c.accept()
			s.replyValue(s.receive().ID, "v")
			s.Close()
			got := <-call
			require.NoError(t, got.err)
			require.Equal(t, "v", got.value)
			synctest.Wait() // until the client has noticed the end of the connection
		}
	})
}

func TestClient_ReportsWhyServerClosed(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		call := c.get(t.Context(), "k")
		s := c.accept()
		s.receive()
		s.reply(`{"id":0,"ok":false,"error":{"code":"unavailable","message":"n1 has too many clients"}}`)
		require.ErrorContains(t, (<-call).err, ": unavailable: n1 has too many clients")
	})
}

func TestClient_ReconnectsAfterRestart(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		disk := memdisk.New(1) // with another, it would be another cluster
		for range 5 {
			stop := startServer(t, c.listener, disk)
			err := c.Put(t.Context(), "k", "v")
			stop()
			require.NoError(t, err)
			synctest.Wait() // until the client has noticed the end of the connection
			c.listen()
		}
	})
}

func TestClient_ReconnectsAfterIdleTimeout(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		defer startServer(t, c.listener, memdisk.New(1))()
		for range 2 { // longer than the client's timeouts, shorter than the server's idle timeout
			require.NoError(t, c.Put(t.Context(), "k", "v"))
			time.Sleep(2 * time.Minute)
		}
		time.Sleep(6 * time.Minute) // the server has closed the connection
		require.NoError(t, c.Put(t.Context(), "k", "v"))
	})
}

func TestClient_ReplacesSilentConnection(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		c.get(t.Context(), "k")
		go io.Copy(io.Discard, c.accept()) // reads, but never responds
		time.Sleep(callTimeout)
		c.get(t.Context(), "k") // uses the same connection, because the server may only be slow
		time.Sleep(readTimeout - callTimeout)
		synctest.Wait()

		call := c.get(t.Context(), "k")
		s := c.accept()
		s.replyValue(s.receive().ID, "v")
		require.Equal(t, "v", (<-call).value)
	})
}

func TestClient_WriteTimeoutClosesConnection(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		started := time.Now()
		requireError(t, api.Timeout, c.put(ctx, "k", strings.Repeat("x", api.MaxValue)))
		require.Equal(t, writeTimeout, time.Since(started))
	})
}

func TestClient_KeepsIdleConnection(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		call := c.get(t.Context(), "k")
		s := c.accept()
		s.replyValue(s.receive().ID, "v")
		<-call
		time.Sleep(10 * readTimeout)
		call = c.get(t.Context(), "k")
		s.replyValue(s.receive().ID, "v")
		require.NoError(t, (<-call).err)
	})
}

func TestClient_KeepsBusyConnection(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		older := c.get(t.Context(), "k")
		s := c.accept()
		for range 10 { // at any time, at least one request waits for its response
			id := s.receive().ID
			newer := c.get(t.Context(), "k")
			time.Sleep(readTimeout / 4)
			s.replyValue(id, "v")
			require.NoError(t, (<-older).err)
			older = newer
		}
	})
}

func TestConn_UnsentRequestExpectsNoResponse(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		call := c.get(t.Context(), "k")
		s := c.accept()
		request := s.receive()
		conn := c.conn()
		unsent := &pendingRequest{id: 1000, response: make(chan api.Response, 1)}
		conn.add(unsent)
		s.reply(`{"id":1000,"ok":true,"found":false}`)
		s.replyValue(request.ID, "v")
		require.NoError(t, (<-call).err)
		require.Empty(t, unsent.response)
		conn.abandon(unsent, context.Canceled)
		time.Sleep(2 * readTimeout)
		require.True(t, conn.alive())
	})
}

func TestClient_ForgetsFinishedRequests(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		var all sync.WaitGroup
		go func() { io.Copy(io.Discard, c.accept()) }()
		for range 2_000 {
			all.Go(func() { c.put(ctx, "k", "v") })
		}
		all.Wait()
		require.Empty(t, c.conn().pending)
	})
}

func TestClient_ReturnsServerErrors(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		call := c.get(t.Context(), "k")
		s := c.accept()
		s.reply(`{"id":%d,"ok":false,"error":{"code":"unavailable","message":"busy"}}`, s.receive().ID)
		require.EqualError(t, (<-call).err, "unavailable: busy")
	})
}

func TestClient_RejectsInvalidResponses(t *testing.T) {
	for _, line := range []string{
		"", "null", "{}", "[]", "HTTP/1.1 400 Bad Request", "\xff",
		`{"id":1,"ok":true}`, `{"id":1,"ok":true,"found":true}`, `{"id":1,"ok":true,"value":"v"}`,
		`{"id":1}`, `{"id":1,"ok":false}`, `{"id":1,"ok":true,"error":{"code":"bad_request"}}`, `{"id":"1","ok":true}`,
		strings.Repeat("x", api.MaxLine),
	} {
		withServer(t, func(t *testing.T, c *testClient) {
			call := c.get(t.Context(), "k")
			s := c.accept()
			s.receive()
			go io.WriteString(s, line+"\n")
			got := <-call
			requireError(t, api.Timeout, got.err)
			require.Zero(t, got.after, line)
		})
	}
}

func TestClient_RejectsIncompleteResponses(t *testing.T) {
	for _, op := range []string{api.Get, api.CAS, api.Append, api.Delete, api.Status} {
		withServer(t, func(t *testing.T, c *testClient) {
			call := async(func() (string, error) {
				_, err := c.send(t.Context(), api.Request{Op: op, Key: "k", Value: new("v")})
				return "", err
			})
			s := c.accept()
			s.reply(`{"id":%d,"ok":true}`, s.receive().ID)
			requireError(t, api.Timeout, (<-call).err)
		})
	}
}

func TestClient_BoundsResponseLength(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		call := c.get(t.Context(), "k")
		s := c.accept()
		s.receive()
		sent := 0
		for chunk := []byte(strings.Repeat("x", 4096)); sent < 8*api.MaxLine; sent += len(chunk) {
			if _, err := s.Write(chunk); err != nil {
				break
			}
		}
		requireError(t, api.Timeout, (<-call).err)
		require.Less(t, sent, api.MaxLine+2*memnet.DefaultBuffer)
	})
}

func TestClose_EndsAllCalls(t *testing.T) {
	for _, tc := range []struct {
		name  string
		block func(c *testClient)
	}{
		{"dialing", func(c *testClient) { c.Dial = hangingDial }},
		{"waiting to be sent", func(c *testClient) { c.fillQueue() }},
		{"waiting for the response", func(c *testClient) {}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			withServer(t, func(t *testing.T, c *testClient) {
				tc.block(c)
				call := asyncGet(t.Context(), c.Client, "k")
				synctest.Wait()
				c.Close()
				got := <-call
				require.Error(t, got.err)
				require.Zero(t, got.after)

				_, _, err := c.Get(t.Context(), "k")
				requireError(t, api.Unavailable, err)
				require.ErrorIs(t, err, errClosed)
				c.Close() // a second time has no effect
			})
		})
	}
}

// A slowConn takes a second to notice that it's closed.
type slowConn struct{ net.Conn }

func (s slowConn) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if err != nil {
		time.Sleep(time.Second)
	}
	return n, err
}

func TestClose_WaitsForGoroutines(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := c.network.DialContext(ctx, network, addr)
			return slowConn{conn}, err
		}
		c.get(t.Context(), "k")
		synctest.Wait()
		started := time.Now()
		c.Close()
		require.Equal(t, time.Second, time.Since(started))
	})
}

// The remaining tests use TCP and real time, so that goroutines run in parallel and the race detector sees them.

func newTCPClient(t *testing.T) (c *Client, addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(startServer(t, l, memdisk.New(1)))
	c = New(l.Addr().String())
	t.Cleanup(c.Close)
	return c, l.Addr().String()
}

func TestClient_ServesManyGoroutines(t *testing.T) {
	c, _ := newTCPClient(t)
	var all sync.WaitGroup
	for g := range 32 {
		all.Go(func() {
			key := strconv.Itoa(g)
			for i := range 20 {
				value := fmt.Sprintf("%d of %d", i, g)
				require.NoError(t, c.Put(t.Context(), key, value))
				got, found, err := c.Get(t.Context(), key)
				require.NoError(t, err)
				require.True(t, found)
				require.Equal(t, value, got)
			}
		})
	}
	all.Wait()
}

func TestClient_ReturnsAllResponseFields(t *testing.T) {
	c, _ := newTCPClient(t)
	ctx := t.Context()
	swapped, current, err := c.CAS(ctx, "k", new("x"), "v")
	require.NoError(t, err)
	require.False(t, swapped)
	require.Nil(t, current)

	swapped, _, err = c.CAS(ctx, "k", nil, "v")
	require.NoError(t, err)
	require.True(t, swapped)
	swapped, current, err = c.CAS(ctx, "k", nil, "w")
	require.NoError(t, err)
	require.False(t, swapped)
	require.Equal(t, "v", *current)

	length, err := c.Append(ctx, "k", "w")
	require.NoError(t, err)
	require.Equal(t, 2, length)
	found, err := c.Delete(ctx, "k")
	require.NoError(t, err)
	require.True(t, found)

	_, found, err = c.Get(ctx, "k")
	require.NoError(t, err)
	require.False(t, found)
}

func TestClose_IsSafeAtAnyTime(t *testing.T) {
	_, addr := newTCPClient(t)
	for round := range 100 {
		c := New(addr)
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for {
					_, err := c.Append(t.Context(), "k", "")
					if errors.Is(err, errClosed) || errors.Is(err, context.Canceled) { // the latter while dialing
						return
					}
					require.NoError(t, err)
				}
			})
		}
		for range round % 3 { // or Close would always come before the first connection
			require.NoError(t, c.Put(t.Context(), "other", "v"))
		}
		all.Go(c.Close)
		all.Wait()
	}
}

// startServer serves l until the returned function is called.
func startServer(t *testing.T, l net.Listener, disk *memdisk.Disk) (stop func()) {
	n, err := server.NewNode(server.Config{
		ID: "n1", PeerAddr: "n1:1", ClientAddr: "n1:2", Data: "data", Files: disk, Logf: t.Logf,
		Random: rand.IntN, Tick: time.Tick,
		Heartbeat: 50 * time.Millisecond, Election: time.Hour, SnapshotBytes: 4 << 20})
	require.NoError(t, err)
	require.Nil(t, n.Init([]api.Member{{ID: n.Status().ID, Peer: "n1:1", Client: "n1:2"}}))
	n.Lead()
	clients := limits.Listen(l)
	go n.Serve(clients)
	return func() {
		require.NoError(t, clients.Close())
		n.Close()
	}
}
