package transport

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memnet"
	"raftworkbook/common/node/members"
)

// A testNetwork connects nodes in memory and in virtual time. The address of a node is its id.
type testNetwork struct {
	memnet.Network
	t *testing.T

	// These settings apply to nodes created afterwards.
	cluster string
	random  func(n int) int
	admit   func(Handshake) *Rejection

	mu    sync.Mutex
	dials []time.Time
}

func inNetwork(t *testing.T, test func(t *testing.T, n *testNetwork)) {
	synctest.Test(t, func(t *testing.T) { test(t, &testNetwork{t: t, cluster: "c", random: rand.IntN}) })
}

func (n *testNetwork) dial(ctx context.Context, addr string) (net.Conn, error) {
	n.mu.Lock()
	n.dials = append(n.dials, time.Now())
	n.mu.Unlock()
	return n.DialContext(ctx, "mem", addr)
}

func (n *testNetwork) listen(addr string) net.Listener {
	l, err := n.Listen(addr)
	require.NoError(n.t, err)
	n.t.Cleanup(func() { l.Close() })
	return l
}

// A testNode is a transport, with the lines that it has received and logged.
type testNode struct {
	*Transport
	mu               sync.Mutex
	received, logged []string
}

// newNode returns a node that dials its peers, but can't be dialed.
func (n *testNetwork) newNode(id string, peers ...string) *testNode {
	node := n.newNodeWith(n.dial, id)
	node.SetPeers(n.cluster, named(peers...))
	return node
}

// newNodeWith returns a node without peers.
func (n *testNetwork) newNodeWith(dial func(ctx context.Context, addr string) (net.Conn, error), id string) *testNode {
	node := &testNode{}
	node.Transport = New(Config{
		ID: id, Protocol: 2, Dial: dial, Random: n.random,
		Deliver: node.deliverLine, Logf: node.logLine, Admit: n.admit,
	})
	n.t.Cleanup(node.Close)
	return node
}

func admitAll(Handshake) *Rejection { return nil }

// named returns members whose addresses are their IDs.
func named(ids ...string) (all []members.Member) {
	for _, id := range ids {
		all = append(all, members.Member{ID: id, Peer: id})
	}
	return all
}

// start returns a node that dials its peers, and can be dialed.
func (n *testNetwork) start(id string, peers ...string) *testNode {
	node := n.newNode(id, peers...)
	go node.Serve(n.listen(id))
	return node
}

func (d *testNode) connections() []*link {
	d.Transport.mu.Lock()
	defer d.Transport.mu.Unlock()
	return append([]*link{}, d.links...)
}

func (d *testNode) deliverLine(from string, line []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if string(line) == "nonsense" {
		return errors.New("not a message")
	}
	d.received = append(d.received, from+": "+string(line))
	return nil
}

func (d *testNode) logLine(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.logged = append(d.logged, fmt.Sprintf(format, args...))
}

// take returns the lines received since the last call.
func (d *testNode) take() []string {
	synctest.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	received := d.received
	d.received = nil
	return received
}

func (d *testNode) log() []string {
	synctest.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.logged
}

// A testConn is the test's end of a connection to a testNode.
type testConn struct {
	net.Conn
	t  *testing.T
	in *bufio.Reader
}

func (n *testNetwork) newConn(conn net.Conn, err error) *testConn {
	n.t.Helper()
	require.NoError(n.t, err)
	n.t.Cleanup(func() { conn.Close() })
	return &testConn{conn, n.t, bufio.NewReader(conn)}
}

// connect dials a node and sends text.
func (n *testNetwork) connect(to, text string) *testConn {
	n.t.Helper()
	c := n.newConn(n.DialContext(n.t.Context(), "mem", to))
	go io.WriteString(c, text)
	return c
}

// join dials n1 and introduces itself as id.
func (n *testNetwork) join(id string) *testConn {
	n.t.Helper()
	c := n.connect("n1", fmt.Sprintf(`{"protocol":2,"cluster":"c","from":%q,"to":"n1"}`+"\n", id))
	require.Nil(n.t, c.reply().Error)
	return c
}

// accept accepts the next connection on l and completes its handshake.
func (n *testNetwork) accept(l net.Listener) *testConn {
	n.t.Helper()
	c := n.newConn(l.Accept())
	_, err := c.in.ReadString('\n')
	require.NoError(n.t, err)
	c.send("{}\n")
	return c
}

func (c *testConn) send(text string) {
	c.t.Helper()
	_, err := io.WriteString(c, text)
	require.NoError(c.t, err)
}

func (c *testConn) reply() (r handshakeReply) {
	c.t.Helper()
	line, err := c.in.ReadBytes('\n')
	require.NoError(c.t, err)
	require.NoError(c.t, json.Unmarshal(line, &r))
	return r
}

// readAll returns what arrives until the other end closes the connection, and how long that took.
func (c *testConn) readAll() (string, time.Duration) {
	c.t.Helper()
	begin := time.Now()
	c.SetReadDeadline(begin.Add(time.Minute))
	text, err := io.ReadAll(c.in)
	require.NoError(c.t, err)
	return string(text), time.Since(begin)
}

func TestSend_DeliversInOrderBothWays(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.start("n1", "n2")
		n2 := n.start("n2", "n1")
		time.Sleep(2 * maxPause)
		var want []string
		for i := range 100 {
			n1.Send("n2", fmt.Appendf(nil, "%d\n", i))
			want = append(want, fmt.Sprintf("n1: %d", i))
		}
		require.Equal(t, want, n2.take())
		n2.Send("n1", []byte("reply\n"))
		require.Equal(t, []string{"n2: reply"}, n1.take())
		n1.Send("n3", []byte("to an unknown node\n"))
		time.Sleep(time.Hour)
		n1.Send("n2", []byte("after an idle hour\n"))
		require.Equal(t, []string{"n1: after an idle hour"}, n2.take())
		require.Empty(t, append(n1.log(), n2.log()...))
	})
}

func TestSend_UsesConnectionFromPeer(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.start("n1", "n2")
		time.Sleep(time.Minute) // let the backoff reach its maximum
		n2 := n.newNode("n2", "n1")
		synctest.Wait()
		require.Equal(t, 1, n1.Connected())
		n1.Send("n2", []byte("hello\n"))
		require.Equal(t, []string{"n1: hello"}, n2.take())
	})
}

func TestSend_TooLongLineBreaksConnection(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.start("n1", "n2")
		n2 := n.start("n2", "n1")
		time.Sleep(2 * maxPause)
		longest := strings.Repeat("x", maxLine-1)
		n1.Send("n2", []byte(longest+"\n"))
		require.Equal(t, []string{"n1: " + longest}, n2.take())
		n1.Send("n2", []byte(longest+"x\n"))
		require.Empty(t, n2.take())
		time.Sleep(2 * maxPause)
		n1.Send("n2", []byte("next\n"))
		require.Equal(t, []string{"n1: next"}, n2.take())
	})
}

func TestSend_QueueIsBoundedAndNeverBlocks(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.newNode("n1", "n2")
		listener := n.listen("n2")
		n.accept(listener) // this peer stops reading after the handshake
		synctest.Wait()
		send := func(count int, line string) {
			t.Helper()
			var sent atomic.Int32
			go func() {
				for range count {
					n1.Send("n2", []byte(line))
					sent.Add(1)
				}
			}()
			synctest.Wait()
			require.EqualValues(t, count, sent.Load(), "the rest blocked")
		}
		line := strings.Repeat("x", 1<<20) + "\n"
		send(100, line)
		l := n1.connections()[0]
		require.LessOrEqual(t, l.queued.Load(), int64(maxQueued))
		require.Len(t, l.queue, int(l.queued.Load())/len(line))
		send(2*maxQueuedLines, "x\n")
		require.Len(t, l.queue, maxQueuedLines)
		require.LessOrEqual(t, l.queued.Load(), int64(maxQueued))

		time.Sleep(silenceTimeout + maxPause)
		next := n.accept(listener)
		n1.Close()
		text, _ := next.readAll()
		require.Empty(t, text, "a new connection starts with an empty queue")
	})
}

func TestSend_QueueHoldsExactlyMaxQueued(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.newNode("n1", "n2")
		n.accept(n.listen("n2")) // this peer stops reading after the handshake
		synctest.Wait()
		line := func(size int) []byte { return []byte(strings.Repeat("x", size-1) + "\n") }
		n1.Send("n2", line(maxLine)) // this line blocks the connection, so later ones stay in the queue
		synctest.Wait()
		queue := n1.connections()[0].queue

		n1.Send("n2", line(maxQueued-1))
		n1.Send("n2", line(2))
		require.Equal(t, 1, len(queue), "the second line is one byte too long")

		n1.Send("n2", line(1))
		require.Equal(t, 2, len(queue), "the third line just fits")
	})
}

func TestSend_SentLinesLeaveTheQueue(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.start("n1", "n2")
		n2 := n.start("n2", "n1")
		time.Sleep(2 * maxPause)
		line := []byte(strings.Repeat("x", 1<<20) + "\n")
		for range 2 * maxQueued / len(line) {
			n1.Send("n2", line)
			require.Len(t, n2.take(), 1)
		}
	})
}

func TestDial_RetriesUntilPeerStarts(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.start("n1", "n2")
		time.Sleep(time.Hour)
		log := n1.log()
		require.Len(t, log, 1)
		require.Contains(t, log[0],
			"dial mem n2: connection refused; check that the node is running and that this is its peer address")
		n1.Send("n2", []byte("lost\n"))
		begin := time.Now()
		n2 := n.accept(n.listen("n2"))
		require.Less(t, time.Since(begin), maxPause)
		synctest.Wait()
		n1.Send("n2", []byte("hello\n"))
		line, err := n2.in.ReadString('\n')
		require.NoError(t, err)
		require.Equal(t, "hello\n", line)
	})
}

func TestDial_BacksOffWithJitter(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n.newNode("n1", "n2")
		time.Sleep(time.Minute)
		n.mu.Lock()
		defer n.mu.Unlock()
		different := map[time.Duration]bool{}
		longest := minPause
		for i := range n.dials[1:] {
			pause := n.dials[i+1].Sub(n.dials[i])
			require.GreaterOrEqual(t, pause, longest/2)
			require.Less(t, pause, longest)
			longest = min(2*longest, maxPause)
			different[pause] = true
		}
		require.Greater(t, len(different), len(n.dials)/2)
		require.Greater(t, len(n.dials), 60)
		require.Less(t, len(n.dials), 130)
	})
}

func TestDial_RepeatsWithSameRandomness(t *testing.T) {
	dials := func() (times []time.Time) {
		inNetwork(t, func(t *testing.T, n *testNetwork) {
			n.random = rand.New(rand.NewPCG(1, 2)).IntN
			n1 := n.newNode("n1", "n2")
			time.Sleep(time.Minute)
			n1.Close()
			times = n.dials
		})
		return times
	}
	require.Equal(t, dials(), dials())
}

func TestDial_LogsTemporaryRejectionOnlyIfItLasts(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n.admit = func(Handshake) *Rejection { return &Rejection{Reason: "not yet", Temporary: true} }
		n.start("n2")
		n1 := n.newNode("n1", "n2")
		time.Sleep(silenceTimeout)
		require.Empty(t, n1.log())
		time.Sleep(maxPause)
		require.Equal(t, []string{"can't connect to n2 at n2: not yet"}, n1.log())
	})
}

func TestDial_LogsNewReasonOfOneOutage(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.newNode("n1", "n2")
		time.Sleep(time.Minute)
		n.cluster = "other"
		n.start("n2", "n1")
		time.Sleep(time.Minute)
		require.Len(t, n1.log(), 2)
		require.Contains(t, n1.log()[1], "different clusters")
	})
}

func TestDial_LogsReasonOnceAlthoughItsTimeOrPortChanges(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		port := 50000
		n1 := n.newNodeWith(func(context.Context, string) (net.Conn, error) {
			port++
			return nil, fmt.Errorf("127.0.0.1:%d failed at %s", port, time.Now().Format(time.RFC3339))
		}, "n1")
		n1.SetPeers(n.cluster, named("n2"))
		time.Sleep(time.Minute)
		require.Len(t, n1.log(), 1)
	})
}

func TestDial_BoundsLinesOfOneOutage(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n.admit = func(Handshake) *Rejection { return rejectf("reason %d", time.Now().UnixNano()) }
		n.start("n2")
		n1 := n.newNode("n1", "n2")
		time.Sleep(time.Minute)
		require.Len(t, n1.log(), maxReasons)
	})
}

func TestDial_ReconnectsAtOnce(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n.newNode("n1", "n2")
		time.Sleep(time.Minute) // let the backoff reach its maximum
		l := n.listen("n2")
		c := n.accept(l)
		time.Sleep(2 * maxPause)
		c.Close()
		begin := time.Now()
		n.accept(l)
		require.Less(t, time.Since(begin), minPause)
	})
}

func TestDial_BacksOffIfPeerHangsUp(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n.newNode("n1", "n2")
		l := n.listen("n2")
		begin := time.Now()
		for range 20 {
			n.accept(l).Close()
		}
		require.Greater(t, time.Since(begin), 5*maxPause)
	})
}

func TestDial_LogsRejectionOnce(t *testing.T) {
	const notNode = "this is n2's client address, or not a node at all; use the peer address"
	for reply, reason := range map[string]string{
		`{"protocol":2,"error":{"code":"bad_request","message":"try another"}}`:   "try another",
		`{"id":0,"ok":false,"error":{"code":"bad_request","message":"no field"}}`: notNode,
		"HTTP/1.1 400 Bad Request": notNode,
	} {
		inNetwork(t, func(t *testing.T, n *testNetwork) {
			n1 := n.newNode("n1", "n2")
			l := n.listen("n2")
			for range 20 {
				c := n.newConn(l.Accept())
				go io.WriteString(c, reply+"\n")
			}
			log := n1.log()
			require.Len(t, log, 1)
			require.Contains(t, log[0], reason)
			require.Zero(t, n1.Connected())
		})
	}
}

func TestDial_RetriesQuietlyIfHandshakeReplyIsLost(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.newNode("n1", "n2")
		l := n.listen("n2")

		n.newConn(l.Accept()).send("\n") // n2's first keepalive, without the reply that came before it
		n.accept(l)
		synctest.Wait()

		require.Empty(t, n1.log())
		require.Equal(t, 1, n1.Connected())
	})
}

func TestDial_LogsOneLineIfAllPeersRejectAlike(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.newNode("n1", "n2", "n3")
		n2 := n.listen("n2")
		n3 := n.listen("n3")
		reject := func(l net.Listener) {
			c := n.newConn(l.Accept())
			c.send(`{"protocol":2,"error":{"code":"bad_request","message":"a flag is wrong"}}` + "\n")
			synctest.Wait()
		}
		for range 5 {
			reject(n2)
			reject(n3)
		}
		log := n1.log()
		require.Len(t, log, 1)
		require.Contains(t, log[0], "a flag is wrong")

		c := n.newConn(n2.Accept())
		c.send(`{"protocol":2}` + "\n")
		time.Sleep(2 * maxPause)
		c.Close()
		reject(n2)
		require.Len(t, n1.log(), 2, "a rejection is logged again after a stable connection")
	})
}

func TestConnection_SilenceClosesIt(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n.start("n1", "n2")
		l := n.listen("n2")
		for _, c := range []*testConn{n.accept(l), n.join("n2")} {
			text, took := c.readAll()
			require.NotEmpty(t, text)
			require.Empty(t, strings.TrimSpace(text), "only pings")
			require.LessOrEqual(t, took, silenceTimeout)
		}
		n.accept(l) // n1 dials again
	})
}

func TestConnection_PingsKeepItOpen(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.start("n1", "n2")
		c := n.join("n2")
		for range 100 {
			time.Sleep(silenceTimeout - 1)
			c.send("\n")
		}
		c.send("hello\n")
		require.Equal(t, []string{"n2: hello"}, n1.take())
	})
}

func TestHandshake_RejectsWithReason(t *testing.T) {
	for name, test := range map[string]struct{ handshake, reason string }{
		"other version": {`{"protocol":1,"cluster":"c","from":"n2","to":"n1"}`, "version 1"},
		"other cluster": {`{"protocol":2,"cluster":"d","from":"n2","to":"n1"}`, "different clusters"},
		"other node":    {`{"protocol":2,"cluster":"c","from":"n2","to":"n3"}`, "address belongs to n1"},
		"not a member":  {`{"protocol":2,"cluster":"c","from":"n4","to":"n1"}`, "isn't in its peer's member list"},
		"itself":        {`{"protocol":2,"cluster":"c","from":"n1","to":"n1"}`, "isn't in its peer's member list"},
		"client":        {`{"id":1,"op":"get","key":"x"}`, "must use its client address"},
		"browser":       {"GET / HTTP/1.1\r\n\r", "must use its client address"},
	} {
		t.Run(name, func(t *testing.T) {
			inNetwork(t, func(t *testing.T, n *testNetwork) {
				n1 := n.start("n1", "n2", "n3")
				conn := n.connect("n1", test.handshake+"\na line\n")
				rejected := conn.reply().Error
				require.NotNil(t, rejected)
				require.Equal(t, "bad_request", rejected.Code)
				require.Contains(t, rejected.Message, test.reason)
				text, _ := conn.readAll()
				require.Empty(t, text)
				require.Empty(t, n1.take())
				require.Empty(t, n1.log(), "the other end logs it")
			})
		})
	}
}

func TestServe_BadInputHarmsNoOthers(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.start("n1", "n2")
		n2 := n.start("n2", "n1")
		time.Sleep(2 * maxPause)
		for _, text := range []string{"", "{", "\xff\x00\n", strings.Repeat("x", maxLine+1)} {
			_, took := n.connect("n1", text).readAll()
			require.LessOrEqual(t, took, handshakeTimeout, "%.20q", text)
		}
		n2.Send("n1", []byte("nonsense\n"))
		n2.Send("n1", []byte("nonsense\n"))
		n2.Send("n1", []byte("hello\n"))
		require.Equal(t, []string{"n2: hello"}, n1.take())
		require.Equal(t, []string{"dropped a message from n2: not a message"}, n1.log())
	})
}

// Anyone can open a connection, so it must cost little until the other end has introduced itself.
func TestServe_BufferGrowsOnlyAfterHandshake(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.start("n1", "n2")
		c := n.connect("n1", "")
		synctest.Wait()
		l := n1.connections()[0]
		require.LessOrEqual(t, l.in.Size(), 4<<10)

		c.send(`{"protocol":2,"cluster":"c","from":"n2","to":"n1"}` + "\nsent with the handshake\n")
		require.Nil(t, c.reply().Error)

		require.Equal(t, []string{"n2: sent with the handshake"}, n1.take())
		require.Equal(t, bufferSize, l.in.Size())
	})
}

func TestServe_SilentClientsMakeRoom(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.start("n1", "n2")
		peer := n.join("n2")
		var silent []*testConn
		for range maxLinks {
			silent = append(silent, n.connect("n1", ""))
			synctest.Wait()
		}
		require.Len(t, n1.connections(), maxLinks)
		_, took := silent[0].readAll()
		require.Zero(t, took, "the oldest was closed")
		peer.send("hello\n")
		require.Equal(t, []string{"n2: hello"}, n1.take())
		_, took = silent[1].readAll()
		require.Equal(t, handshakeTimeout, took)
		synctest.Wait()
		require.Len(t, n1.connections(), 1)
	})
}

func TestServe_LimitHoldsAfterDialing(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.start("n1", "n2")
		for range maxLinks {
			n.connect("n1", "")
			synctest.Wait()
		}
		n.start("n2", "n1")
		time.Sleep(2 * maxPause)
		require.Equal(t, 1, n1.Connected(), "a peer that n1 dials needs no room")
		for range 10 {
			n.connect("n1", "")
			synctest.Wait()
			require.Len(t, n1.connections(), maxLinks+1)
		}
	})
}

func TestClose_EndsHandshakesAndListener(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.start("n1", "n2", "n3")
		n.newConn(n.listen("n2").Accept())
		n.connect("n1", "")
		synctest.Wait()
		begin := time.Now()
		n1.Close()
		require.Zero(t, time.Since(begin))
		n1.Serve(n.listen("n1")) // a closed transport must close this new listener too
		_, err := n.Listen("n1")
		require.NoError(t, err)
	})
}

func TestSetPeers_AlsoTriesGivenAddress(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n.admit = admitAll
		moved := n.newNode("n2")
		go moved.Serve(n.listen("elsewhere"))
		n1 := n.newNodeWith(n.dial, "n1")
		n1.config.Moved = []members.Member{{ID: "n2", Peer: "elsewhere"}}
		n1.SetPeers(n.cluster, named("n2"))
		time.Sleep(2 * maxPause)
		require.Equal(t, 1, n1.Connected())
	})
}

func TestSetPeers_ChangesConnections(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n.admit = admitAll
		n1 := n.newNode("n1", "n2", "n3")
		old := n.start("n2")
		time.Sleep(2 * maxPause)
		link := n1.connections()[0]
		n1.SetPeers(n.cluster, named("n1", "n2"))
		synctest.Wait()
		require.Same(t, link, n1.connections()[0], "n2 stays connected")

		moved := n.newNode("n2")
		go moved.Serve(n.listen("elsewhere"))
		n1.SetPeers(n.cluster, []members.Member{{ID: "n2", Peer: "elsewhere"}})
		time.Sleep(2 * maxPause)
		n1.Send("n2", []byte("hello\n"))
		require.Equal(t, []string{"n1: hello"}, moved.take())
		require.Empty(t, old.connections())

		n1.SetPeers(n.cluster, nil)
		synctest.Wait()
		require.Empty(t, n1.connections())
		n.dials = nil
		time.Sleep(time.Minute)
		require.Empty(t, n.dials)
	})
}

// This node may not have heard yet that the other one is a member.
func TestSend_RepliesToNonMember(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n.admit = admitAll
		n1 := n.start("n1")
		n4 := n.newNode("n4", "n1")
		synctest.Wait()
		n4.Send("n1", []byte("am I a member?\n"))
		require.Equal(t, []string{"n4: am I a member?"}, n1.take())
		n1.Send("n4", []byte("not yet\n"))
		require.Equal(t, []string{"n1: not yet"}, n4.take())
		n4.Close()
		synctest.Wait()
		require.Empty(t, n1.connections())
	})
}

// The "init" command relies on this: it waits RedialTime to see whether an existing cluster dials the node.
func TestDial_IsRepeatedWithinRedialTime(t *testing.T) {
	inNetwork(t, func(t *testing.T, n *testNetwork) {
		n1 := n.newNodeWith(func(ctx context.Context, addr string) (net.Conn, error) {
			if addr == "n2" { // dials to the old address hang
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return n.dial(ctx, addr)
		}, "n1")
		n1.config.Moved = []members.Member{{ID: "n2", Peer: "elsewhere"}}
		n1.SetPeers(n.cluster, named("n2"))
		time.Sleep(time.Minute)
		n1.Close()
		require.Greater(t, len(n.dials), 50)
		for i, at := range n.dials[1:] {
			require.Less(t, at.Sub(n.dials[i]), RedialTime)
		}
	})
}
