package server

import (
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memnet"
	"raftworkbook/common/node/limits"
	"raftworkbook/stage5-election/api"
)

func TestConn_SplitsStreamIntoLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startServer(t, newServer(t)).connect()
		for _, b := range []byte(`{"id":1,"op":"put","key":"k","value":"v"}` + "\n") {
			c.write(string(b))
			synctest.Wait()
		}
		c.expect(`{"id":1,"ok":true}`)
		c.write(`{"id":7,"op":"put","key":"k","value":"v"}` + "\n" +
			`{"id":5,"op":"get","key":"other"}` + "\n" +
			`{"id":6,"op":`)
		c.expect(`{"id":7,"ok":true}`, `{"id":5,"ok":true,"found":false}`)
		c.write(`"delete","key":"k"}` + "\n")
		c.expect(`{"id":6,"ok":true,"found":true}`)
	})
}

func TestConn_ContinuesAfterInvalidLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startServer(t, newServer(t)).connect()
		for _, line := range []string{
			"",
			"null",
			"[]",
			"{}",
			`"`,
			`{"id":2,"op":"put","key":[],"value":5}`,
			`{"id":2,"op":"put","key":"k"}`,
			"\xff\x00",
			"get x",
		} {
			c.send(line)
			require.Contains(t, c.line(), `"ok":false`, line)
		}
		c.expectWorks()
	})
}

func TestConn_AcceptsLargestValueAndLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startServer(t, newServer(t)).connect()
		value := strings.Repeat("x", api.MaxValue)
		c.send(`{"id":1,"op":"put","key":"k","value":"` + value + `"}`)
		c.expect(`{"id":1,"ok":true}`)
		c.send(`{"id":2,"op":"get","key":"k"}`)
		c.expect(`{"id":2,"ok":true,"found":true,"value":"` + value + `"}`)
		c.send(`{"id":3,"op":"put","key":"k","value":"x` + value + `"}`)
		c.expectError(3, api.TooLarge)

		line := `{"id":4,"op":"get","key":"k2"}`
		c.send(line + strings.Repeat(" ", api.MaxLine-len(line)-1))
		c.expect(`{"id":4,"ok":true,"found":false}`)
	})
}

// If the server closed the connection while it has unread bytes, TCP would reset it, and the reset could overtake the
// error.
func TestConn_ReadsRestOfLineTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startServer(t, newServer(t)).connect()
		c.write(strings.Repeat("x", 2*api.MaxLine))
		c.expectError(0, api.TooLarge)
		c.expectClosed()

		begin := time.Now()
		var err error
		for err == nil {
			require.LessOrEqual(t, time.Since(begin), lingerTimeout)
			time.Sleep(lingerTimeout / 10)
			_, err = c.Write([]byte("x"))
		}
	})
}

func TestConn_IgnoresLineWithoutNewline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t, newServer(t))
		c := s.connect()
		c.write(`{"id":1,"op":"put","key":"absent","value":"v"}`)
		c.Conn.(*memnet.Conn).CloseWrite()
		c.expectError(0, api.BadRequest)
		c.expectClosed()
		s.connect().expectWorks()
	})
}

func TestConn_FlushesOnlyBeforeItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "responses are sent when the server has to wait for a line, and no earlier").
			Given("client", `sends "a\nb\n" at once, and waits for the responses`)
		client, server := memnet.Pipe(0)
		newClient(t, client).write("a\nb\n")
		c := newConn(newServer(t).node, server)

		line, _ := c.nextLine()
		rule.Equal(must, "the first line", "a", string(line))
		c.respond(api.Response{ID: 1})

		line, _ = c.nextLine()
		rule.Equal(must, "the second line", "b", string(line))
		require.True(must, c.out.Buffered() > 0, "nextLine flushed although b was ready; it must just return that line")

		go c.nextLine()
		synctest.Wait()
		require.True(must, c.out.Buffered() == 0, "nextLine waits with a response in the buffer; it must flush first")

		must = rule.New(must, "a client between two lines is idle, so a full server can replace it")
		_, idle := c.idle()
		require.True(must, idle, "the client doesn't count as idle; nextLine must wait with waitIdle")
	})
}

// expectTimeout checks that the server ends the connection after exactly this time, and says why.
func (c *testClient) expectTimeout(t testing.TB, want time.Duration) {
	t.Helper()
	begin := time.Now()
	c.SetReadDeadline(begin.Add(time.Hour))
	_, err := c.in.Peek(1)
	require.False(t, errors.Is(err, os.ErrDeadlineExceeded),
		"the server still waits after an hour; it must give up after %s", want)

	c.expectError(0, api.Unavailable)
	c.expectClosed()
	rule.Equal(t, "the time until the server gives up", want, time.Since(begin))
}

func TestConn_ClosesIdleConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a client may be silent for idleTimeout before each line").
			Given("client", "connects, and is silent for almost %s", idleTimeout)
		s := startServer(t, newServer(t))
		c := s.connect()
		time.Sleep(idleTimeout - time.Nanosecond)
		require.True(must, s.connections() == 1, "the server has closed the connection; it must still wait")

		must = must.Given("then", "sends one request, and nothing more")
		c.expectWorks()
		c.expectTimeout(must, idleTimeout)

		time.Sleep(lingerTimeout) // the client doesn't close its end
		rule.Equal(must, "the number of connections afterwards", 0, s.connections())
	})
}

func TestConn_ClosesWhenLineTakesTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a line must end within lineTimeout of its first byte").
			Given("client", "begins a line, adds a byte each second for 9s, and never ends it")
		c := startServer(t, newServer(t)).connect()
		time.Sleep(time.Minute)

		for i := range 10 {
			time.AfterFunc(time.Duration(i)*time.Second, func() { io.WriteString(c, " ") })
		}
		c.expectTimeout(must, lineTimeout)
	})
}

func TestConn_ClientThatDoesNotReadDelaysOnlyItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t, newServer(t))
		c := s.connect()
		c.send(`{"id":1,"op":"put","key":"k","value":"` + strings.Repeat("x", api.MaxValue) + `"}`)
		c.expect(`{"id":1,"ok":true}`)
		begin := time.Now()
		const request = `{"id":1,"op":"get","key":"k"}` + "\n"
		var sent atomic.Int64
		go func() {
			for err := error(nil); err == nil; sent.Add(1) {
				_, err = io.WriteString(c, request)
			}
		}()
		s.connect().expectWorks()
		require.Zero(t, time.Since(begin))
		require.Less(t, int(sent.Load()), 8<<10/len(request), "the server must stop reading when its buffers are full")

		time.Sleep(limits.WriteTimeout)
		require.Equal(t, 1, s.connections())
	})
}

// A connWithHook calls a function just before the next deadline is set.
type connWithHook struct {
	net.Conn
	hook func()
}

func (c *connWithHook) SetReadDeadline(at time.Time) error {
	if hook := c.hook; hook != nil {
		c.hook = nil
		hook()
	}
	return c.Conn.SetReadDeadline(at)
}

func TestConn_ShutdownEndsWaitThatBeginsMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t, newServer(t))
		client, conn := memnet.Pipe(0)
		defer client.Close()
		done := make(chan struct{})
		begin := time.Now()
		s.start(&connWithHook{conn, func() {
			go func() { s.Shutdown(); close(done) }()
			synctest.Wait() // until all connections have been told
		}})
		<-done

		must := rule.New(t, "a silent client can't delay a shutdown").
			Given("server", "begins to shut down just before nextLine sets a deadline")
		require.True(must, time.Since(begin) <= lingerTimeout,
			"the shutdown took %s; nextLine must return the error of setReadDeadline at once", time.Since(begin))
	})
}

func TestConn_ClientThatDoesNotReadDelaysNoWrites(t *testing.T) {
	for name, request := range map[string]string{
		"write": `{"id":1,"op":"cas","key":"large","value":""}`, // each returns the large value
		"list":  `{"id":1,"op":"list"}`,

		"stale read": `{"id":1,"op":"get","key":"large","min_index":1005,"max_staleness_ms":9999}`,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.put("n1", "large", strings.Repeat("x", api.MaxValue))
				for i := range 1000 {
					c.put("n1", strings.Repeat("k", 100)+strconv.Itoa(i), "")
				}
				client := c.connect("n1")
				go io.WriteString(client, strings.Repeat(request+"\n", 10*maxReserved))
				synctest.Wait()
				begin := time.Now()
				for range 10 { // the stale reads wait for one of these
					c.put("n1", "x", "1")
				}
				require.Zero(t, time.Since(begin))
				client.Close()
			})
		})
	}
}

func TestConn_BoundsWaitingWrites(t *testing.T) {
	for length, batch := range map[int]int{
		1:                 maxReserved,
		15 * reserveBytes: maxReserved / 16,
		api.MaxValue:      maxReserved / 33,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.crash("n2", "n3")
			client := c.connect("n1")
			begin := time.Now()
			go func() {
				line := `{"id":1,"op":"put","key":"x","value":"` + strings.Repeat("v", length) + `"}` + "\n"
				io.WriteString(client, strings.Repeat(line, 2*batch))
				client.Conn.(*memnet.Conn).CloseWrite() // it still gets every response
			}()
			for i := range 2 * batch {
				client.expectError(1, api.Timeout)
				// the second half must wait for responses to the first
				require.GreaterOrEqual(t, time.Since(begin), time.Duration(1+i/batch)*defaultTimeout)
			}
			client.expectClosed()
		})
	}
}

// A web page can make a browser send this, without its user's knowledge.
func TestConn_EndsAfterHTTPRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t, newServer(t))
		c := s.connect()
		c.write("POST / HTTP/1.1\r\nHost: 127.0.0.1:7001\r\n\r\n" + `{"id":1,"op":"put","key":"k","value":"v"}` + "\n")
		c.expectError(0, api.BadRequest)
		c.expectClosed()
		other := s.connect()
		other.send(`{"id":1,"op":"get","key":"k"}`)
		other.expect(`{"id":1,"ok":true,"found":false}`)
	})
}
