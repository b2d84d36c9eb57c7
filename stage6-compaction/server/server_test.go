package server

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"raftworkbook/common/fake/memnet"
	"raftworkbook/common/node/limits"
	"raftworkbook/stage6-compaction/api"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// newServer returns a server whose node is the only one of its cluster.
func newServer(t *testing.T) *Server {
	n := newFollowers(t, 1).node("n1")
	n.Lead()
	return New(n)
}

// A testServer serves clients over a network in memory, for tests in virtual time (testing/synctest).
type testServer struct {
	*Server
	t        *testing.T
	network  memnet.Network
	listener *memnet.Listener
}

// startServer serves clients until the end of the test.
func startServer(t *testing.T, s *Server) *testServer {
	ts := &testServer{Server: s, t: t, network: memnet.Network{Buffer: 1 << 10}}
	var err error
	ts.listener, err = ts.network.Listen("n1")
	require.NoError(t, err)
	serve(t, s, ts.listener)
	return ts
}

// serve serves the clients that connect to l until the end of the test.
func serve(t *testing.T, s *Server, l net.Listener) {
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		s.Shutdown()
		require.NoError(t, <-served)
	})
}

func (s *testServer) connections() int {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// A testClient sends lines and checks the responses.
type testClient struct {
	net.Conn
	t  *testing.T
	in *bufio.Reader
}

func newClient(t *testing.T, conn net.Conn) *testClient {
	t.Cleanup(func() { conn.Close() })
	return &testClient{conn, t, bufio.NewReader(conn)}
}

func (s *testServer) connect() *testClient {
	s.t.Helper()
	conn, err := s.network.DialContext(s.t.Context(), "mem", "n1")
	require.NoError(s.t, err)
	synctest.Wait() // until it's accepted
	return newClient(s.t, conn)
}

// send sends a line. write sends text that may be a part of a line or several.
func (c *testClient) send(line string) { c.t.Helper(); c.write(line + "\n") }

func (c *testClient) write(text string) {
	c.t.Helper()
	_, err := io.WriteString(c, text)
	require.NoError(c.t, err)
}

// line returns the next response. It leaves out the index and the staleness, which have tests of their own.
func (c *testClient) line() string {
	c.t.Helper()
	line, err := c.in.ReadString('\n')
	require.NoError(c.t, err)
	return indexOrStaleness.ReplaceAllString(strings.TrimSuffix(line, "\n"), "")
}

var indexOrStaleness = regexp.MustCompile(`,"(index|staleness_ms)":\d+`)

// expect checks the next responses, which may come in any order.
func (c *testClient) expect(want ...string) {
	c.t.Helper()
	var got []string
	for range want {
		got = append(got, c.line())
	}
	slices.Sort(got)
	slices.Sort(want)
	require.Equal(c.t, want, got)
}

// expectError checks that the next response to request id has an error with this code.
func (c *testClient) expectError(id int, code string) {
	c.t.Helper()
	require.Contains(c.t, c.line(), fmt.Sprintf(`{"id":%d,"ok":false,"error":{"code":%q,`, id, code))
}

// expectWorks checks that the server executes requests of this client.
func (c *testClient) expectWorks() {
	c.t.Helper()
	c.send(`{"id":9,"op":"get","key":"absent"}`)
	c.expect(`{"id":9,"ok":true,"found":false}`)
}

// expectClosed checks that the server has closed the connection and sent nothing more.
func (c *testClient) expectClosed() {
	c.t.Helper()
	rest, err := io.ReadAll(c.in)
	require.NoError(c.t, err)
	require.Empty(c.t, string(rest))
}

func TestServer_ExecutesEveryOperation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startServer(t, newServer(t)).connect()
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
				`{"id":9,"ok":true,"status":{"node":"n1","role":"leader","term":1,"leader":"n1",` +
					`"last_index":6,"commit_index":6,"applied_index":6,"peers":0,"keys":2,"clients":1,` +
					`"snapshot_index":0,"log_bytes":723}}`,
			},
			{
				`{"id":10,"op":"snapshot"}`,
				`{"id":10,"ok":true,"status":{"node":"n1","role":"leader","term":1,"leader":"n1",` +
					`"last_index":6,"commit_index":6,"applied_index":6,"peers":0,"keys":2,"clients":1,` +
					`"snapshot_index":6,"log_bytes":133}}`,
			},
		} {
			c.send(test.request)
			c.expect(test.response)
		}
	})
}

// A program that leaks connections must not lock the others out.
func TestServer_IdleClientsMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t, newServer(t))
		idlest := s.connect()
		for range maxClients - 1 {
			time.Sleep(time.Millisecond)
			s.connect()
		}
		s.connect().expectWorks()
		idlest.expectClosed()
		require.Equal(t, maxClients, s.connections())
	})
}

func TestServer_WaitingClientIsNotIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		s := startServer(t, New(c.node("n1")))
		writer := s.connect()
		writer.send(`{"id":1,"op":"put","key":"k","value":"v","timeout_ms":100}`)
		time.Sleep(time.Millisecond)
		first := s.connect()
		time.Sleep(time.Millisecond)
		second := s.connect()
		for range maxClients - 3 {
			s.connect().write("{") // it's busy until the line ends
		}

		s.connect().write("{")
		writer.expectError(1, api.Timeout)
		first.expectClosed()

		// The writer is idle now, but only since its response.
		for _, idlest := range []*testClient{second, writer} {
			synctest.Wait()
			s.connect().write("{")
			idlest.expectClosed()
		}
	})
}

func TestServer_RejectsTooManyClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t, newServer(t))
		for range maxClients {
			s.connect().write("{") // it's busy until the line ends
		}
		synctest.Wait()
		rejected := s.connect()
		rejected.expectError(0, api.Unavailable)
		rejected.expectClosed()
		rejected.Close()
		for range maxRejected {
			s.connect()
		}
		s.connect().expectClosed() // without an error
	})
}

func TestServer_AcceptsAgainAfterError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t, newServer(t))
		begin := time.Now()
		const failures = 20
		for range failures {
			s.listener.FailAccept(syscall.EMFILE)
		}
		s.connect().expectWorks()
		require.Greater(t, time.Since(begin), time.Second, "it must not use up a CPU")
		require.Less(t, time.Since(begin), failures*time.Second)
	})
}

func TestShutdown_AnswersRequestsThatHaveArrived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t, newServer(t))
		idle := s.connect()
		busy := s.connect()
		halfLine := s.connect()
		busy.write(`{"id":1,"op":"put","key":"k","value":"v"}` + "\n" + `{"id":2,"op":"get","key":"other"}` + "\n")
		halfLine.write(`{"id":3,"op":"put",`)
		synctest.Wait()
		done := make(chan struct{})
		go func() { s.Shutdown(); close(done) }()

		busy.expect(`{"id":1,"ok":true}`, `{"id":2,"ok":true,"found":false}`)
		for _, c := range []*testClient{idle, busy, halfLine} {
			c.expect(`{"id":0,"ok":false,"error":{"code":"unavailable","message":"n1 is shutting down"}}`)
			c.expectClosed()
			c.Close()
		}
		<-done
		_, err := s.network.DialContext(t.Context(), "mem", "n1")
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	})
}

func TestShutdown_DoesNotWaitForClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t, newServer(t))
		s.connect() // sends nothing, and never closes
		slow := s.connect()
		slow.send(`{"id":1,"op":"put","key":"k","value":"` + strings.Repeat("x", api.MaxValue) + `"}`)
		slow.expect(`{"id":1,"ok":true}`)
		slow.write(strings.Repeat(`{"id":1,"op":"get","key":"k"}`+"\n", 20))
		synctest.Wait()

		left := make(chan struct{})
		go func() { // it reads a little at a time, so no single write to it is late
			defer close(left)
			for err := error(nil); err == nil; time.Sleep(time.Second) {
				_, err = io.CopyN(io.Discard, slow, 20<<10)
			}
		}()

		begin := time.Now()
		s.Shutdown()
		require.Equal(t, limits.WriteTimeout+lingerTimeout, time.Since(begin))
		require.Zero(t, s.connections())
		<-left
	})
}

func TestShutdown_ClosesConnectionAcceptedLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t, newServer(t))
		synctest.Wait()
		s.Shutdown()
		s.Shutdown() // a second one does no harm
		client, conn := memnet.Pipe(0)
		s.start(conn)
		newClient(t, client).expectClosed()
		l, err := s.network.Listen("n1")
		require.NoError(t, err)
		require.NoError(t, s.Serve(l))
		require.ErrorIs(t, l.Close(), net.ErrClosed)
	})
}

// startTCP starts a server for tests on the real clock. It returns a function that connects clients.
func startTCP(t *testing.T) (connect func() *testClient) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	serve(t, newServer(t), l)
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
