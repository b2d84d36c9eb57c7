package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memnet"
	"raftworkbook/common/node/auth"
	"raftworkbook/common/node/limits"
	"raftworkbook/common/node/transport"
	"raftworkbook/stage7-membership/api"
)

func TestServer_ExecutesEveryOperation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startServer(t, newNode(t)).connect()
		for _, test := range []struct{ request, response string }{
			{`{"id":1,"op":"put","key":"/app/color","value":"red"}`, `{"id":1,"ok":true}`},
			{`{"id":2,"op":"get","key":"/app/color"}`, `{"id":2,"ok":true,"found":true,"value":"red"}`},
			{
				`{"id":3,"op":"cas","key":"/app/color","expect":"blue","value":"x"}`,
				`{"id":3,"ok":true,"found":true,"value":"red","swapped":false}`,
			},
			{`{"id":4,"op":"delete","key":"k"}`, `{"id":4,"ok":true,"found":false}`},
			{`{"id":5,"op":"put","key":"/app/db/host","value":"<&>"}`, `{"id":5,"ok":true}`},
			{`{"id":6,"op":"get","key":"/app/db/host"}`, `{"id":6,"ok":true,"found":true,"value":"<&>"}`},
			{
				`{"id":7,"op":"list","prefix":"/app/","delimiter":"/"}`,
				`{"id":7,"ok":true,"keys":["/app/color"],"prefixes":["/app/db/"]}`,
			},
			{`{"id":8,"op":"append","key":"/app/color","value":"dish"}`, `{"id":8,"ok":true,"length":7}`},
			{
				`{"id":9,"op":"status"}`,
				`{"id":9,"ok":true,"status":{"node":"n1","role":"leader","term":2,"leader":"n1",` +
					`"last_index":7,"commit_index":7,"applied_index":7,"peers":0,"keys":2,"clients":1,` +
					`"snapshot_index":0,"log_bytes":952,"id":"n1"}}`,
			},
			{
				`{"id":10,"op":"snapshot"}`,
				`{"id":10,"ok":true,"status":{"node":"n1","role":"leader","term":2,"leader":"n1",` +
					`"last_index":7,"commit_index":7,"applied_index":7,"peers":0,"keys":2,"clients":1,` +
					`"snapshot_index":7,"log_bytes":360,"id":"n1"}}`,
			},
			{
				`{"id":11,"op":"members"}`,
				`{"id":11,"ok":true,"members":[{"id":"n1","peer":"n1:7100","client":"n1:7000",` +
					`"state":"voter"}],"stale":true}`,
			},
		} {
			c.send(test.request)
			c.expect(test.response)
		}
	})
}

func TestConn_JoinsBytesIntoLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startServer(t, newNode(t)).connect()
		for _, b := range []byte(`{"id":1,"op":"put","key":"k","value":"v"}` + "\n") {
			c.write(string(b))
			synctest.Wait()
		}
		c.expect(`{"id":1,"ok":true}`)
		c.expectWorks()
	})
}

func TestConn_SplitsStreamIntoLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.Tell(t, "TCP delivers bytes, so a request ends at its newline, and not where a write ends")
		c := startServer(must, newNode(t)).connect()
		c.write(`{"id":7,"op":"put","key":"k","value":"v"}` + "\n" +
			`{"id":5,"op":"get","key":"other"}` + "\n" +
			`{"id":6,"op":`)
		c.expect(`{"id":7,"ok":true}`, `{"id":5,"ok":true,"found":false}`)
		c.write(`"delete","key":"k"}` + "\n")
		c.expect(`{"id":6,"ok":true,"found":true}`)
	})
}

func TestConn_AnswersRequestsInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a node answers a connection's request before it begins the next").
			Given("client", "sends put k 1, get k, put k 2, get k and so on, all at once")
		c := startServer(must, newNode(t)).connect()

		var requests strings.Builder
		for i := 1; i <= 50; i++ {
			fmt.Fprintf(&requests, `{"id":1,"op":"put","key":"k","value":"%d"}`+"\n", i)
			requests.WriteString(`{"id":2,"op":"get","key":"k"}` + "\n")
		}
		go io.WriteString(c, requests.String())

		for i := 1; i <= 50; i++ {
			rule.Equal(must, "the response to the put", `{"id":1,"ok":true}`, c.line())
			rule.Equal(must, "the next one", fmt.Sprintf(`{"id":2,"ok":true,"found":true,"value":"%d"}`, i), c.line())
		}
	})
}

func TestConn_ContinuesAfterInvalidLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const staysOpen = "a bad request gets an error, and the connection stays open"
		c := startServer(t, newNode(t)).connect()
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
			c.t = rule.New(t, staysOpen).Given("line", "%q", line)
			c.send(line)
			response := c.line()
			require.True(c.t, strings.Contains(response, `"code":"bad_request"`),
				"the response is %s; it must have the error of DecodeRequest", response)
			c.expectWorks()
		}

		const noValue = `{"id":3,"op":"put","key":"k"}`
		c.t = rule.New(t, "an error has the ID of its request, if the line has one").Given("line", "%s", noValue)
		c.send(noValue)
		c.expectError(3, api.BadRequest)
		c.expectWorks()
	})
}

func TestConn_AcceptsLargestValueAndLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startServer(t, newNode(t)).connect()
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
		c := startServer(t, newNode(t)).connect()
		c.write(strings.Repeat("x", 2*api.MaxLine))
		c.expectError(0, api.TooLarge)
		c.expectClosed()

		begin := time.Now()
		var err error
		for err == nil {
			require.LessOrEqual(t, time.Since(begin), limits.LingerTimeout)
			time.Sleep(limits.LingerTimeout / 10)
			_, err = c.Write([]byte("x"))
		}
	})
}

func TestConn_IgnoresLineWithoutNewline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.Tell(t, "a request without its newline may be incomplete, so it isn't executed")
		s := startServer(must, newNode(t))
		c := s.connect()
		c.write(`{"id":1,"op":"put","key":"absent","value":"v"}`)
		c.Conn.(*memnet.Conn).CloseWrite()
		rule.Say(must, "client closes\tits direction of the connection")
		c.expectError(0, api.BadRequest)
		c.expectClosed()

		rule.Say(must, "client opens\tanother connection")
		s.connect().expectWorks()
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
		must := rule.New(t, "a client may be silent for limits.IdleTimeout before each line").
			Given("client", "connects, and is silent for almost %s", limits.IdleTimeout)
		s := startServer(t, newNode(t))
		c := s.connect()
		time.Sleep(limits.IdleTimeout - time.Nanosecond)
		require.True(must, s.connections() == 1, "the server has closed the connection; it must still wait")

		must = must.Given("then", "sends one request, and nothing more")
		c.expectWorks()
		c.expectTimeout(must, limits.IdleTimeout)

		time.Sleep(limits.LingerTimeout) // the client doesn't close its end
		rule.Equal(must, "the number of connections afterwards", 0, s.connections())
	})
}

func TestConn_ClosesWhenLineTakesTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a line must end within limits.LineTimeout of its first byte").
			Given("client", "begins a line, adds a byte each second for 9s, and never ends it")
		c := startServer(t, newNode(t)).connect()
		time.Sleep(time.Minute)

		for i := range 10 {
			time.AfterFunc(time.Duration(i)*time.Second, func() { io.WriteString(c, " ") })
		}
		c.expectTimeout(must, limits.LineTimeout)
	})
}

func TestConn_ClientThatDoesNotReadDelaysOnlyItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t, newNode(t))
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

func TestConn_ClientThatDoesNotReadDelaysNoWrites(t *testing.T) {
	for name, request := range map[string]string{
		"write": `{"id":1,"op":"cas","key":"large","value":"","concurrent":true}`, // each returns the large value
		"list":  `{"id":1,"op":"list","concurrent":true}`,

		"stale read": `{"id":1,"op":"get","key":"large","min_index":1005,"max_staleness_ms":9999,"concurrent":true}`,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.put("n1", "large", strings.Repeat("x", api.MaxValue))
				for i := range 1000 {
					c.put("n1", strings.Repeat("k", 100)+strconv.Itoa(i), "")
				}
				client := c.connect("n1")
				go io.WriteString(client, strings.Repeat(request+"\n", 10*limits.ClientSlots))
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

func TestConn_OnlyConcurrentRequestIsOvertaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		client := c.connect("n1")
		begin := time.Now()
		client.send(`{"id":1,"op":"put","key":"x","value":"1","timeout_ms":5000,"concurrent":true}`)
		client.send(`{"id":2,"op":"get"}`)
		client.send(`{"id":3,"op":"put","key":"x","value":"2"}`)
		client.send(`{"id":4,"op":"get"}`)

		client.expectError(2, api.BadRequest)
		require.Zero(t, time.Since(begin))
		client.expectError(3, api.Timeout)
		client.expectError(4, api.BadRequest)
		client.expectError(1, api.Timeout)
	})
}

// flood sends a concurrent request from so many clients that the node has to reject some. It checks that, and returns
// the server.
func (c *cluster) flood(id string, r api.Request) *testServer {
	c.t.Helper()
	r.Concurrent = true
	line, err := json.Marshal(r)
	require.NoError(c.t, err)

	s := startServer(c.t, c.node(id))
	begin := time.Now()
	var last *testClient
	for range limits.NodeSlots/limits.ClientSlots + 2 {
		last = s.connect()
		go io.WriteString(last, strings.Repeat(string(line)+"\n", limits.ClientSlots))
		synctest.Wait()
	}

	require.Contains(c.t, last.line(), errBusy.Message)
	require.Zero(c.t, time.Since(begin))
	return s
}

func TestConn_BoundsWaitingWrites(t *testing.T) {
	for length, batch := range map[int]int{
		1:                     limits.ClientSlots,
		15 * limits.SlotBytes: limits.ClientSlots / 16,
		api.MaxValue:          limits.ClientSlots / 33,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.crash("n2", "n3")
			client := c.connect("n1")
			begin := time.Now()
			go func() {
				value := strings.Repeat("v", length)
				line := `{"id":1,"op":"put","key":"x","value":"` + value + `","concurrent":true}` + "\n"
				io.WriteString(client, strings.Repeat(line, 2*batch))
				client.Conn.(*memnet.Conn).CloseWrite() // it still gets every response
			}()
			for i := range 2 * batch {
				client.expectError(1, api.Timeout)
				// the second half must wait for responses to the first
				require.Equal(t, time.Duration(1+i/batch)*defaultTimeout, time.Since(begin).Truncate(defaultTimeout))
			}
			client.expectClosed()
		})
	}
}

func TestConn_TellsClientAboutNewMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		s := startServer(t, c.node("n1"))
		asked := s.connect()
		silent := s.connect()
		n1 := `{"id":"n1","peer":"n1:7100","client":"n1:7000","state":"voter"}`
		asked.send(`{"id":1,"op":"members"}`)
		asked.expect(`{"id":1,"ok":true,"members":[` + n1 + `],"stale":true}`)
		asked.expectWorks()

		c.send("n1", c.changeOf("+n2"))
		asked.send(`{"id":3,"op":"cas"}`)
		asked.expectError(3, api.BadRequest)
		asked.send(`{"id":4,"op":"list"}`) // a list and a log may fill the line
		asked.expect(`{"id":4,"ok":true,"keys":[]}`)
		asked.send(`{"id":5,"op":"log","limit":1}`)
		asked.expect(`{"id":5,"ok":true,"more":true,"log":["3@2 members n1, learners n2"]}`)
		asked.send(`{"id":6,"op":"get","key":"x"}`)
		asked.expect(`{"id":6,"ok":true,"found":false,"members":[` + n1 + `,` +
			`{"id":"n2","peer":"n2:7100","client":"n2:7000","state":"joining"}]}`)
		asked.expectWorks()
		silent.expectWorks()
	})
}

// A web page can make a browser send this, without its user's knowledge.
func TestConn_EndsAfterHTTPRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t, newNode(t))
		c := s.connect()
		c.write("POST / HTTP/1.1\r\nHost: 127.0.0.1:7001\r\n\r\n" + `{"id":1,"op":"put","key":"k","value":"v"}` + "\n")
		c.expectError(0, api.BadRequest)
		c.expectClosed()
		other := s.connect()
		other.send(`{"id":1,"op":"get","key":"k"}`)
		other.expect(`{"id":1,"ok":true,"found":false}`)
	})
}

// startTCP starts a server for tests on the real clock. It returns a function that connects clients.
func startTCP(t *testing.T) (connect func() *testClient) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	serve(t, newNode(t), l)
	return func() *testClient {
		conn, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		conn.SetDeadline(time.Now().Add(30 * time.Second))
		return newClient(t, conn)
	}
}

// Only with TCP can a reset overtake the error.
func TestTCP_ErrorArrivesDespiteUnreadBytes(t *testing.T) {
	connect := startTCP(t)
	for range 5 {
		c := connect()
		c.Write(make([]byte, 4*api.MaxLine)) // fails if the server closes first
		c.expectError(0, api.TooLarge)
	}
}

func TestTCP_ClientsGetTheirOwnResponses(t *testing.T) {
	connect := startTCP(t)
	var clients sync.WaitGroup
	for n := range 8 {
		c := connect()
		c.send(fmt.Sprintf(`{"id":1,"op":"put","key":"%d","value":"of %d"}`, n, n))
		c.expect(`{"id":1,"ok":true}`)
		var requests strings.Builder
		var responses []string
		for i := range 200 {
			fmt.Fprintf(&requests, `{"id":%d,"op":"append","key":"%d-%d","value":"x"}`+"\n", 2*i+2, n, i)
			fmt.Fprintf(&requests, `{"id":%d,"op":"get","key":"%d"}`+"\n", 2*i+3, n)
			responses = append(responses, fmt.Sprintf(`{"id":%d,"ok":true,"length":1}`, 2*i+2),
				fmt.Sprintf(`{"id":%d,"ok":true,"found":true,"value":"of %d"}`, 2*i+3, n))
		}
		clients.Go(func() { io.WriteString(c, requests.String()) })
		clients.Go(func() { c.expect(responses...) })

		rude := connect()
		rude.write(strings.Repeat(`{"id":1,"op":"append","key":"x","value":"x"}`+"\n", 20))
		rude.Conn.(*net.TCPConn).SetLinger(0) // closes with a reset
		rude.Close()
	}
	clients.Wait()
}

func TestTLS_ServesClientsWithCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		authority, err := auth.NewAuthority(t.TempDir())
		require.NoError(t, err)
		node, err := authority.Issue("n1", true)
		require.NoError(t, err)
		alice, err := authority.Issue("alice", false)
		require.NoError(t, err)

		network := memnet.Network{Buffer: 1 << 10}
		l, err := network.Listen("n1")
		require.NoError(t, err)
		clients := serve(t, newNode(t), node.Listen(l, auth.Options{Refusal: transport.TLSOnly, Log: t.Logf}))
		dial := func(ctx context.Context, addr string) (net.Conn, error) {
			return network.DialContext(ctx, "mem", addr)
		}

		conn, err := alice.Dialer(dial)(t.Context(), "n1")
		require.NoError(t, err)
		c := newClient(t, conn)
		c.expectWorks()
		conn, err = dial(t.Context(), "n1")
		require.NoError(t, err)
		plain := newClient(t, conn)
		plain.send(`{"id":1,"op":"get","key":"k"}`)
		require.Contains(t, plain.line(), "this node accepts only TLS")

		c.send(`{"id":1,"op":"put","key":"k","value":"` + strings.Repeat("x", api.MaxValue) + `"}`)
		c.expect(`{"id":1,"ok":true}`)
		c.send(`{"id":2,"op":"get","key":"k"}`) // and doesn't read the response
		synctest.Wait()
		begin := time.Now()
		clients.Close()
		require.Zero(t, time.Since(begin))
	})
}
