package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memnet"
	"raftworkbook/stage1-client/api"
)

// Calls that share a connection.

func TestClient_ReturnsAllResponseFields(t *testing.T) {
	rule.Is(t, "each client method returns the result from the server's response")

	c, _ := newTCPClient(t)
	ctx := t.Context()

	swapped, current, err := c.CAS(ctx, "k", new("x"), "v")
	require.NoError(t, err)
	require.False(t, swapped, "the cas must not swap")
	require.True(t, current == nil, "the cas must return no value for a missing key")

	swapped, _, err = c.CAS(ctx, "k", nil, "v")
	require.NoError(t, err)
	require.True(t, swapped, "the cas must swap")

	swapped, current, err = c.CAS(ctx, "k", nil, "w")
	require.NoError(t, err)
	require.False(t, swapped, "the cas must not swap")
	require.Equal(t, "v", *current)

	length, err := c.Append(ctx, "k", "w")
	require.NoError(t, err)
	require.Equal(t, 2, length)

	found, err := c.Delete(ctx, "k")
	require.NoError(t, err)
	require.True(t, found, "the key must be found")

	_, found, err = c.Get(ctx, "k")
	require.NoError(t, err)
	require.False(t, found, "the key must be gone")
}

func TestClient_MatchesResponsesByID(t *testing.T) {
	rule.Is(t, "responses may arrive in any order, and are matched to their calls by ID")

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

func TestClient_DropsLateResponse(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		must := rule.Tell(t, "a late or duplicate response is dropped and never reaches another call")
		c.t = must // so that the harness's steps appear in the test's narration

		ctx := within(t, time.Second)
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
	rule.Is(t, "a request ID is never reused, not even on a new connection")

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

func TestClient_ServesManyGoroutines(t *testing.T) {
	rule.Is(t, "many goroutines can share one client, and each gets its own responses")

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
				require.True(t, found, "the key must be found")
				require.Equal(t, value, got)
			}
		})
	}
	all.Wait()
}

func TestClient_ForgetsFinishedRequests(t *testing.T) {
	rule.Is(t, "an abandoned request doesn't leak memory")

	withServer(t, func(t *testing.T, c *testClient) {
		ctx := within(t, time.Millisecond)
		go func() { io.Copy(io.Discard, c.accept()) }() // reads, but never responds

		var all sync.WaitGroup
		for range 2_000 { // far more requests than the queue can hold
			all.Go(func() { c.put(ctx, "k", "v") })
		}
		all.Wait()

		require.Zero(t, len(c.conn().pending), "the connection must forget finished requests")
	})
}

// A context holds on to its child contexts and callbacks until they are released. If calls didn't release them, a
// long-lived context would use more memory with every call.
func TestClient_ReleasesContexts(t *testing.T) {
	rule.Is(t, "a call that has returned leaves nothing attached to its caller's context or to the client's")

	withServer(t, func(t *testing.T, c *testClient) {
		call := asyncGet(t.Context(), c.Client, "k") // opens a connection
		s := c.accept()
		s.replyValue(s.receive().ID, "v")
		require.NoError(t, (<-call).err)

		c.ctx = opaqueContext{c.ctx}
		for _, ctx := range []context.Context{t.Context(), within(t, time.Hour)} { // without and with a deadline
			existing := goleak.IgnoreCurrent()

			call = asyncGet(opaqueContext{ctx}, c.Client, "k")
			s.replyValue(s.receive().ID, "v")
			require.NoError(t, (<-call).err)

			require.NoError(t, goleak.Find(existing), "the call must release both contexts")
		}
	})
}

func TestClient_AbandonedRequestHoldsUpNoOther(t *testing.T) {
	rule.Is(t, "a queued request is sent without delay, even if the request behind it has been abandoned")

	withServer(t, func(t *testing.T, c *testClient) {
		go c.put(t.Context(), "large", strings.Repeat("x", api.MaxValue)) // blocks, because the server doesn't read yet
		synctest.Wait()
		c.get(t.Context(), "wanted")
		synctest.Wait()
		requireError(t, api.Unavailable, (<-c.get(within(t, time.Second), "abandoned")).err)

		s := c.accept()
		require.Equal(t, "large", s.receive().Key)

		s.SetReadDeadline(time.Now().Add(time.Millisecond)) // receive fails the test if it has to wait
		require.Equal(t, "wanted", s.receive().Key)
	})
}

// Whether a failed request may have had an effect.

func TestClient_ContextEndsCall(t *testing.T) {
	rule.Is(t, "a request returns as soon as its context is done, and its outcome is unknown only if it was sent")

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

				ctx := within(t, time.Second)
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
				require.Zero(t, got.after, "the call must return immediately")
			})
		})
	}
}

func TestClient_DialReportsWhyCallEnded(t *testing.T) {
	rule.Is(t, "if a call's context ends during a dial, the error wraps the context's cause")

	withServer(t, func(t *testing.T, c *testClient) {
		c.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			deadline, _ := ctx.Deadline()
			select {
			case <-time.After(time.Until(deadline)): // like a real socket, this dial has its own timer
				return nil, os.ErrDeadlineExceeded
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		cause := errors.New("the caller's reason")

		// The context ends either well before its deadline, or just after the dial has noticed that deadline.
		for _, after := range []time.Duration{time.Millisecond, time.Second + time.Millisecond} {
			ctx, cancel := context.WithCancelCause(t.Context())
			time.AfterFunc(after, func() { cancel(cause) })

			_, err := c.Do(announcedDeadline{ctx, time.Now().Add(time.Second)}, api.Request{Op: api.Status})

			requireError(t, api.Unavailable, err)
			require.ErrorIs(t, err, cause, "the context ended after %v", after)
		}
	})
}

func TestClient_DefaultTimeoutEndsCall(t *testing.T) {
	rule.Is(t, "a call without a deadline still ends after the client's default timeout")

	withServer(t, func(t *testing.T, c *testClient) {
		got := <-asyncGet(t.Context(), c.Client, "k")

		requireError(t, api.Timeout, got.err)
		require.Equal(t, callTimeout, got.after)
	})
}

func TestClient_CanceledContextSendsNothing(t *testing.T) {
	rule.Is(t, "a call whose context is already canceled sends nothing and returns a definite error")

	withServer(t, func(t *testing.T, c *testClient) {
		first := c.get(t.Context(), "first") // opens a connection
		s := c.accept()
		s.replyValue(s.receive().ID, "v")
		require.NoError(t, (<-first).err)

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		for range 100 { // repeat, because select picks at random among its ready cases
			_, _, err := c.Get(ctx, "k")
			requireError(t, api.Unavailable, err)
			require.ErrorIs(t, err, context.Canceled)
		}

		c.get(t.Context(), "next")
		require.Equal(t, "next", s.receive().Key)
	})
}

func TestClient_CanceledCallDoesNotDial(t *testing.T) {
	rule.Is(t, "a call doesn't open a connection if its context is already canceled or the client is closed")

	for _, cause := range []error{context.Canceled, errClosed} {
		withServer(t, func(t *testing.T, c *testClient) {
			var dials atomic.Int64
			c.Dial = func(context.Context, string, string) (net.Conn, error) {
				dials.Add(1)
				return nil, syscall.ECONNREFUSED
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if cause == errClosed {
				c.Close()
			} else {
				cancel()
			}

			for range 100 { // repeat, because select picks at random among its ready cases
				_, err := c.Do(ctx, api.Request{Op: api.Status})
				require.ErrorIs(t, err, cause)
			}

			synctest.Wait()
			require.Zero(t, dials.Load(), "the client must not dial after this: %v", cause)
		})
	}
}

func TestClient_AbandonedRequestIsNeverSent(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		must := rule.Tell(t, "once a call has returned a definite error, its request is never sent")
		c.t = must // so that the harness's steps appear in the test's narration

		rule.Say(must, "client calls\tput large, which fills the connection because the server doesn't read yet")
		go c.put(t.Context(), "large", strings.Repeat("x", api.MaxValue))
		synctest.Wait()

		ctx := within(t, time.Second)
		requireError(must, api.Unavailable, (<-c.get(ctx, "abandoned")).err)

		c.get(t.Context(), "next")
		s := c.accept()
		require.Equal(t, "large", s.receive().Key)
		require.Equal(t, "next", s.receive().Key)
	})
}

func TestClient_PartlyWrittenRequestIsUnknown(t *testing.T) {
	withServer(t, func(t *testing.T, c *testClient) {
		must := rule.Tell(t, "a partially written request may still be executed, so its outcome is unknown")
		c.t = must // so that the harness's steps appear in the test's narration

		ctx := within(t, time.Second)
		rule.Say(must, "client calls\tput large, of which only the start fits into the connection")
		requireError(must, api.Timeout, c.put(ctx, "large", strings.Repeat("x", api.MaxValue)))

		require.Equal(t, "large", c.accept().receive().Key, "the rest is still sent")
	})
}

func TestClient_RefusedConnectionIsDefinite(t *testing.T) {
	rule.Is(t, "a refused connection results in a definite error")

	withServer(t, func(t *testing.T, c *testClient) {
		c.listener.Close()

		err := c.put(t.Context(), "k", "v")

		requireError(t, api.Unavailable, err)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		require.EqualError(t, err, "unavailable: no connection to n1: dial mem n1: connection refused")
	})
}

func TestClient_SentRequestFailsAsUnknown(t *testing.T) {
	rule.Is(t, "when a connection breaks, requests that were already sent return immediately with an unknown outcome")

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
			require.Zero(t, got.after, "the call must return immediately")
		}
	})
}

func TestClient_UnsentRequestFailsAsDefinite(t *testing.T) {
	rule.Is(t, "when a connection breaks, requests that are still queued fail immediately with a definite error")

	withServer(t, func(t *testing.T, c *testClient) {
		c.fillQueue()
		call := c.get(t.Context(), "k")
		synctest.Wait()

		c.accept().Close()

		got := <-call
		requireError(t, api.Unavailable, got.err)
		require.Zero(t, got.after, "the call must return immediately")
	})
}

func TestClient_FailedWriteSendsNothingMore(t *testing.T) {
	rule.Is(t, "if writing a request to the connection fails, the requests that are still queued get a definite error")

	withServer(t, func(t *testing.T, c *testClient) {
		ctx := within(t, time.Hour) // far longer than writeTimeout
		go c.put(ctx, "large", strings.Repeat("x", api.MaxValue))
		synctest.Wait()

		got := <-c.get(ctx, "k")

		require.Equal(t, writeTimeout, got.after)
		requireError(t, api.Unavailable, got.err)
	})
}

func TestClient_AcceptsResponseBeforeDisconnect(t *testing.T) {
	rule.Is(t, "a response is delivered even if the server closes the connection right after sending it")

	withServer(t, func(t *testing.T, c *testClient) {
		for range 100 { // repeat, because select picks at random among its ready cases
			call := c.get(slowContext{within(t, time.Minute)}, "k")
			s := c.accept()
			s.replyValue(s.receive().ID, "v")
			s.Close()

			got := <-call
			require.NoError(t, got.err)
			require.Equal(t, "v", got.value)
			synctest.Wait() // let the client notice that the connection has closed
		}
	})
}

func TestClient_ReturnsServerErrors(t *testing.T) {
	rule.Is(t, "a request that the server rejects fails with the server's code and message")

	withServer(t, func(t *testing.T, c *testClient) {
		call := c.get(t.Context(), "k")
		s := c.accept()

		s.reply(`{"id":%d,"ok":false,"error":{"code":"unavailable","message":"busy"}}`, s.receive().ID)

		require.EqualError(t, (<-call).err, "unavailable: busy")
	})
}

// What the client refuses to send.

func TestClient_ValidatesRequests(t *testing.T) {
	rule.Is(t, "the client itself rejects an empty key, a value that's too large, and text that isn't UTF-8")

	c := New("n1")

	_, _, err := c.Get(t.Context(), "")
	requireError(t, api.BadRequest, err)
	require.NotPanics(t, func() { _, err = c.Append(t.Context(), "", "v") })
	requireError(t, api.BadRequest, err)
	require.NotPanics(t, func() { _, err = c.Delete(t.Context(), "") })
	requireError(t, api.BadRequest, err)

	requireError(t, api.TooLarge, c.Put(t.Context(), "k", strings.Repeat("x", api.MaxValue+1)))
	requireError(t, api.BadRequest, c.Put(t.Context(), "k", "\xff"))

	_, _, err = c.CAS(t.Context(), "k", new("\xff"), "")
	require.EqualError(t, err, "bad_request: a key or value is not valid UTF-8")
}

func TestClient_RejectsRequestLongerThanLine(t *testing.T) {
	rule.Is(t, "an oversized request is never sent, so it doesn't break other requests on the same connection")

	withServer(t, func(t *testing.T, c *testClient) {
		other := c.get(t.Context(), "k")
		s := c.accept()
		request := s.receive()

		value := strings.Repeat("\x01", api.MaxValue) // each of these takes six bytes in JSON
		_, err := c.send(t.Context(), api.Request{Op: api.CAS, Key: "k", Expect: &value, Value: &value})
		requireError(t, api.TooLarge, err)

		c.get(t.Context(), "next")
		require.Equal(t, "next", s.receive().Key, "no part of the long request was sent")
		s.replyValue(request.ID, "v")
		require.NoError(t, (<-other).err)
	})
}

func TestEncode_AllowsLongestLine(t *testing.T) {
	rule.Is(t, "the client sends a request that exactly fills a line, but not one that is a byte longer")

	r := api.Request{ID: 1, Op: api.Put, Key: "k", Value: new("")}
	empty, err := encode(r)
	require.Nil(t, err)

	r.Value = new(strings.Repeat("x", api.MaxLine-len(empty)))
	line, err := encode(r)
	require.Nil(t, err)
	require.Equal(t, api.MaxLine, len(line))

	*r.Value += "x"
	_, err = encode(r)
	require.NotNil(t, err)
	require.Equal(t, api.TooLarge, err.Code)
}

func TestClient_DoesNotEscapeHTML(t *testing.T) {
	rule.Is(t, "a request full of \"<\" characters stays within the line limit, because the client doesn't escape HTML")

	withServer(t, func(t *testing.T, c *testClient) {
		value := strings.Repeat("<", api.MaxValue) // too long for a line if it were escaped
		go c.send(t.Context(), api.Request{Op: api.CAS, Key: "k", Expect: &value, Value: &value})

		request := c.accept().receive()
		require.Equal(t, value, *request.Expect)
		require.Equal(t, value, *request.Value)
	})
}

// A server that breaks the protocol.

func TestClient_RejectsInvalidResponses(t *testing.T) {
	rule.Is(t, "an invalid response ends the request immediately, with an unknown outcome")

	for _, line := range []string{
		"", "null", "{}", "[]", "HTTP/1.1 400 Bad Request", "\xff",
		`{"id":1,"ok":true}`, `{"id":1,"ok":true,"found":true}`, `{"id":1,"ok":true,"value":"v"}`,
		`{"id":1}`, `{"id":1,"ok":false}`, `{"id":1,"ok":true,"error":{"code":"bad_request"}}`, `{"id":"1","ok":true}`,
		`{"id":1,"ok":true,"found":false,"error":{"code":"bad_request"}}`,
		strings.Repeat("x", api.MaxLine),
	} {
		withServer(t, func(t *testing.T, c *testClient) {
			call := c.get(t.Context(), "k")
			s := c.accept()
			s.receive()

			go io.WriteString(s, line+"\n")

			got := <-call
			requireError(t, api.Timeout, got.err)
			require.Zero(t, got.after, "the call must return immediately after the line %s", line)
		})
	}
}

func TestClient_RejectsIncompleteResponses(t *testing.T) {
	rule.Is(t, "a response that reports success but lacks the operation's result leaves the outcome unknown")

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
	rule.Is(t, "the client stops reading a response that exceeds the line limit")

	withServer(t, func(t *testing.T, c *testClient) {
		call := c.get(t.Context(), "k")
		s := c.accept()
		s.receive()

		// Send an endless line until the client hangs up or has read far more than the limit.
		sent := 0
		for chunk := []byte(strings.Repeat("x", 4096)); sent < 8*api.MaxLine; sent += len(chunk) {
			if _, err := s.Write(chunk); err != nil {
				break
			}
		}

		requireError(t, api.Timeout, (<-call).err)
		require.Less(t, sent, api.MaxLine+2*memnet.DefaultBuffer) // allow for the connection's buffers
	})
}

// Reusing connections and reconnecting.

func TestClient_ConnectsOnceServerStarts(t *testing.T) {
	rule.Is(t, "after failed connection attempts, the next call succeeds as soon as the server is up")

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

func TestClient_ReconnectsAfterRestart(t *testing.T) {
	rule.Is(t, "if a server's restart has closed the connection, the next call reconnects and succeeds")

	withServer(t, func(t *testing.T, c *testClient) {
		for range 5 {
			stop := startServer(t, c.listener)
			err := c.Put(t.Context(), "k", "v")
			stop()
			require.NoError(t, err)

			synctest.Wait() // let the client notice that the connection has closed
			c.listen()
		}
	})
}

func TestClient_ReportsWhyServerClosed(t *testing.T) {
	rule.Is(t, "if the server gives a reason for closing the connection, the caller's error includes it, but the "+
		"outcome of a request that was sent is still unknown")

	withServer(t, func(t *testing.T, c *testClient) {
		call := c.get(t.Context(), "k")
		s := c.accept()
		s.receive()

		s.reply(`{"id":0,"ok":false,"error":{"code":"unavailable","message":"n1 has too many clients"}}`)

		err := (<-call).err
		requireError(t, api.Timeout, err)
		require.ErrorContains(t, err, ": unavailable: n1 has too many clients")
	})
}

func TestClient_ReplacesSilentConnection(t *testing.T) {
	rule.Is(t, "the client replaces a connection that stays silent for too long while responses are outstanding")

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

		// A connection can also fall silent after it has delivered some of the outstanding responses.
		ctx := within(t, time.Hour)
		c.get(ctx, "answered")
		answered := s.receive()
		ignored := c.get(ctx, "ignored")
		s.receive()
		s.replyValue(answered.ID, "v")
		require.Equal(t, readTimeout, (<-ignored).after, "the time until the client gives up on the connection")

		// Or it can fall silent after it has delivered all of them.
		call = c.get(ctx, "answered")
		s = c.accept()
		s.replyValue(s.receive().ID, "v")
		require.NoError(t, (<-call).err)
		got := <-c.get(ctx, "ignored")
		require.Equal(t, readTimeout, got.after, "the time until the client gives up on the connection")
		require.ErrorContains(t, got.err, ": the server stopped responding")
	})
}

func TestClient_WriteTimeoutClosesConnection(t *testing.T) {
	rule.Is(t, "the client gives up on a connection if the server stops reading, even if the call has plenty of time "+
		"left")

	withServer(t, func(t *testing.T, c *testClient) {
		ctx := within(t, time.Hour) // far longer than writeTimeout
		started := time.Now()

		requireError(t, api.Timeout, c.put(ctx, "k", strings.Repeat("x", api.MaxValue)))
		require.Equal(t, writeTimeout, time.Since(started))
	})
}

func TestClient_KeepsIdleConnection(t *testing.T) {
	rule.Is(t, "the client keeps a silent connection open if no responses are outstanding")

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
	rule.Is(t, "a connection that always has a request waiting stays open as long as responses keep coming")

	withServer(t, func(t *testing.T, c *testClient) {
		older := c.get(t.Context(), "k")
		s := c.accept()

		// Keep at least one request outstanding for more than twice readTimeout.
		for range 10 {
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
	rule.Is(t,
		"an unsent request can't receive a response and doesn't start the connection's read timeout")

	withServer(t, func(t *testing.T, c *testClient) {
		call := c.get(t.Context(), "k")
		s := c.accept()
		request := s.receive()
		conn := c.conn()
		unsent := &pendingRequest{id: 1000, response: make(chan api.Response, 1)} // an unused ID
		conn.add(unsent)

		s.reply(`{"id":1000,"ok":true,"found":false}`)
		s.replyValue(request.ID, "v")
		require.NoError(t, (<-call).err)
		require.Zero(t, len(unsent.response), "a request that isn't sent must get no response")

		conn.abandon(unsent, context.Canceled)
		time.Sleep(2 * readTimeout)
		require.True(t, conn.alive(), "the connection must stay open")
	})
}

// Closing a client.

func TestClose_EndsAllCalls(t *testing.T) {
	rule.Is(t, "closing the client immediately ends every pending call, and later calls get a definite error")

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
				require.ErrorIs(t, got.err, errClosed)
				require.Zero(t, got.after, "the call must return immediately")

				_, _, err := c.Get(t.Context(), "k")
				requireError(t, api.Unavailable, err)
				require.ErrorIs(t, err, errClosed)
				c.Close() // closing twice is harmless
			})
		})
	}
}

func TestClose_WaitsForGoroutines(t *testing.T) {
	rule.Is(t, "Close doesn't return until all of the client's goroutines have exited")

	for _, slow := range []string{"dial", "read", "write"} {
		withServer(t, func(t *testing.T, c *testClient) {
			c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if slow == "dial" {
					time.Sleep(time.Second)
				}
				conn, err := c.network.DialContext(ctx, network, addr)
				return slowConn{conn, slow}, err
			}
			go c.put(t.Context(), "k", strings.Repeat("x", api.MaxValue)) // blocks, because the server doesn't read
			synctest.Wait()

			started := time.Now()
			c.Close()

			require.Equal(t, time.Second, time.Since(started), "the time that Close waits for a slow %s", slow)
		})
	}
}

func TestClose_IsSafeAtAnyTime(t *testing.T) {
	rule.Is(t, "it's safe to close the client while many goroutines are using it")

	_, addr := newTCPClient(t)

	for round := 0; round < 100 && !t.Failed(); round++ {
		c := New(addr)
		var dialed sync.Map // the keys are the client's connections
		c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, addr)
			if err == nil {
				dialed.Store(conn, true)
			}
			return conn, err
		}

		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for {
					_, err := c.Append(t.Context(), "k", "")
					if errors.Is(err, errClosed) {
						return
					}
					require.NoError(t, err)
				}
			})
		}

		for range round % 3 { // otherwise Close would always run before the first connection is made
			require.NoError(t, c.Put(t.Context(), "other", "v"))
		}
		all.Go(c.Close)
		all.Wait()

		for conn := range dialed.Range {
			require.ErrorIs(t, conn.(net.Conn).Close(), net.ErrClosed, "the client must have closed its connection")
		}
	}
}

// A slowConn takes a second to notice that it's closed.
type slowConn struct {
	net.Conn
	slow string // the operation that is slow: "read" or "write"
}

func (s slowConn) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	if err != nil && s.slow == "read" {
		time.Sleep(time.Second)
	}
	return n, err
}

func (s slowConn) Write(b []byte) (int, error) {
	n, err := s.Conn.Write(b)
	if err != nil && s.slow == "write" {
		time.Sleep(time.Second)
	}
	return n, err
}

// A slowContext delays a call just before each select, so that several of the cases can become ready in the meantime.
type slowContext struct{ context.Context }

func (s slowContext) Done() <-chan struct{} {
	time.Sleep(time.Millisecond)
	return s.Context.Done()
}
