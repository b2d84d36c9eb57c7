package netfault

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/fake/memnet"
	"raftworkbook/common/node/proxy"
)

// A testNetwork is a forwarder on an in-memory network, for use in a synctest bubble.
type testNetwork struct {
	*Forwarder
	t         *testing.T
	network   *memnet.Network
	listener  *memnet.Listener
	listeners map[string]*memnet.Listener
}

// withForwarder runs a test in a bubble, with nodes n1 and n2 listening at n1:1 and n2:1.
func withForwarder(t *testing.T, o Options, test func(*testing.T, *testNetwork)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		network := &memnet.Network{}
		listener, err := network.Listen("forwarder")
		require.NoError(t, err)
		if o.Dial == nil {
			o.Dial = network.DialContext
		}
		l := &testNetwork{New(listener, o), t, network, listener, map[string]*memnet.Listener{}}
		defer l.Close()
		for _, node := range []string{"n1", "n2"} {
			l.listeners[node], err = network.Listen(node + ":1")
			require.NoError(t, err)
			l.Name(node+":1", node)
		}
		test(t, l)
	})
}

// request dials the forwarder and asks for a target.
func (l *testNetwork) request(ctx context.Context, self, target string) (net.Conn, error) {
	return proxy.Dial(ctx, l.network.DialContext, "forwarder", self, target)
}

// connect returns both ends of a connection through the forwarder.
func (l *testNetwork) connect(from, to string) (caller, target *end) {
	l.t.Helper()
	conn, err := l.request(l.t.Context(), from, to+":1")
	require.NoError(l.t, err)
	accepted, err := l.listeners[to].Accept()
	require.NoError(l.t, err)
	return newEnd(l.t, conn), newEnd(l.t, accepted)
}

// An end is one end of a connection, with helpers for sending and receiving lines.
type end struct {
	net.Conn
	t *testing.T
	r *bufio.Reader
}

func newEnd(t *testing.T, c net.Conn) *end {
	t.Cleanup(func() { c.Close() })
	return &end{c, t, bufio.NewReader(c)}
}

func (e *end) send(s string) {
	e.t.Helper()
	_, err := io.WriteString(e, s)
	require.NoError(e.t, err)
}

func (e *end) expect(line string) {
	e.t.Helper()
	got, err := e.r.ReadString('\n')
	require.NoError(e.t, err)
	require.Equal(e.t, line, got)
}

// receivesNothing checks that neither a line nor EOF arrives within an hour of virtual time.
func (e *end) receivesNothing() {
	e.t.Helper()
	require.NoError(e.t, e.SetReadDeadline(time.Now().Add(time.Hour)))
	got, err := e.r.ReadString('\n')
	require.ErrorContains(e.t, err, "timeout", "got %q", got)
	require.NoError(e.t, e.SetReadDeadline(time.Time{}))
}

func (e *end) expectEOF() {
	e.t.Helper()
	rest, err := io.ReadAll(e.r)
	require.NoError(e.t, err)
	require.Empty(e.t, rest)
}

func TestForwarder_PassesLinesBothWays(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		begin := time.Now()
		a, b := l.connect("n1", "n2")
		a.send("hello\n")
		b.expect("hello\n")
		b.send("half a ")
		b.send("line\n")
		a.expect("half a line\n")
		require.Zero(t, time.Since(begin))
	})
}

// A fault affects the data flowing in its direction, regardless of which node opened the connection.
func TestForwarder_CutDropsOneDirection(t *testing.T) {
	for _, caller := range []string{"n1", "n2"} {
		t.Run(caller+" connected", func(t *testing.T) {
			withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
				var n1, n2 *end
				if caller == "n1" {
					n1, n2 = l.connect("n1", "n2")
				} else {
					n2, n1 = l.connect("n2", "n1")
				}
				l.Cut("n1", "n2")
				n1.send("lost\n")
				n2.receivesNothing()
				n2.send("passes\n")
				n1.expect("passes\n")
				l.Heal("n1", "n2")
				n1.send("healed\n")
				n2.expect("healed\n")
			})
		})
	}
}

func TestForwarder_ReportsLossIfReceiverHasHungUp(t *testing.T) {
	for _, hangsUp := range []bool{false, true} {
		reports := make(chan bool, 1)
		watch := func(_, _ string, _ []byte, _ time.Time, lost bool) { reports <- lost }
		withForwarder(t, Options{Watch: watch}, func(t *testing.T, l *testNetwork) {
			a, b := l.connect("n1", "n2")
			l.Stall("n1", "n2")
			a.send("held up\n")
			if hangsUp {
				b.Close()
			}
			synctest.Wait()

			l.Heal("n1", "n2")
			synctest.Wait()

			require.Len(t, reports, 1)
			require.Equal(t, hangsUp, <-reports)
		})
	}
}

func TestForwarder_CutNeverBlocksSender(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		a, b := l.connect("n1", "n2")
		l.Cut("n1", "n2")
		line := strings.Repeat("x", 1<<20) + "\n"
		for range 10 { // more than the queue can hold
			a.send(line)
		}
		synctest.Wait()
		l.HealAll()
		a.send("healed\n")
		b.expect("healed\n")
	})
}

func TestForwarder_CutDropsWhileReceiverIsBlocked(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		a, b := l.connect("n1", "n2")
		for i := range 100 { // fills the buffers on the way to n2
			a.send(fmt.Sprintf("%02d%s\n", i, strings.Repeat("x", 10_000)))
		}
		synctest.Wait() // let the forwarder queue the last of them
		l.Cut("n1", "n2")
		for range 10 {
			a.send(strings.Repeat("lost", 1<<18) + "\n")
		}
		synctest.Wait()
		l.Heal("n1", "n2")
		a.send("healed\n")
		for i := 0; ; i++ {
			line, err := b.r.ReadString('\n')
			require.NoError(t, err)
			if line == "healed\n" {
				require.Less(t, i, 100, "what was queued is lost")
				break
			}
			require.Equal(t, fmt.Sprintf("%02d%s\n", i, strings.Repeat("x", 10_000)), line)
		}
	})
}

func TestForwarder_FaultsApplyBetweenNames(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		l.Cut("client", "n2")
		a, b := l.connect("n1", "n2")
		a.send("n1 is not client\n")
		b.expect("n1 is not client\n")
		c, d := l.connect("client", "n1")
		c.send("n1 is not n2\n")
		d.expect("n1 is not n2\n")
	})
}

func TestForwarder_DelaysEachLineEqually(t *testing.T) {
	const delay = 200 * time.Millisecond
	for _, c := range []struct {
		name  string
		setUp func(*testNetwork) (from, to *end)
	}{
		{"n1 connected before", func(l *testNetwork) (from, to *end) {
			from, to = l.connect("n1", "n2")
			l.Delay("n1", "n2", delay)
			return from, to
		}},
		{"n1 connected after", func(l *testNetwork) (from, to *end) {
			l.Delay("n1", "n2", delay)
			return l.connect("n1", "n2")
		}},
		{"n2 connected after", func(l *testNetwork) (from, to *end) {
			l.Delay("n1", "n2", delay)
			to, from = l.connect("n2", "n1")
			return from, to
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
				from, to := c.setUp(l)
				begin := time.Now()
				go func() {
					for i := range 1000 {
						from.send(fmt.Sprintf("%d\n", i))
						time.Sleep(time.Millisecond)
					}
				}()
				for i := range 1000 {
					to.expect(fmt.Sprintf("%d\n", i))
					require.Equal(t, delay+time.Duration(i)*time.Millisecond, time.Since(begin))
				}
				to.send("the other way\n")
				now := time.Now()
				from.expect("the other way\n")
				require.Zero(t, time.Since(now))
			})
		})
	}
}

func TestForwarder_HealSendsDelayedLines(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		a, b := l.connect("n1", "n2")
		l.Delay("n1", "n2", time.Hour)
		begin := time.Now()
		a.send("1\n")
		synctest.Wait()
		time.Sleep(time.Second)
		a.send("2\n")
		synctest.Wait()
		l.Heal("n1", "n2")
		a.send("3\n")
		b.expect("1\n")
		b.expect("2\n")
		b.expect("3\n")
		require.Equal(t, time.Second, time.Since(begin))
	})
}

func TestForwarder_StallBlocksSenderAndLosesNothing(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		a, b := l.connect("n1", "n2")
		l.Stall("n1", "n2")
		sent := bytes.Repeat([]byte(strings.Repeat("x", 999)+"\n"), 10_000)
		blocked := 0
		go func() {
			require.NoError(t, a.SetWriteDeadline(time.Now().Add(time.Minute)))
			n, err := a.Write(sent)
			require.Error(t, err)
			blocked = n
			require.NoError(t, a.SetWriteDeadline(time.Time{}))
			a.send(string(sent[n:]))
			a.Close()
		}()
		b.receivesNothing()
		require.Greater(t, blocked, maxQueue/2)
		require.Less(t, blocked, maxQueue+maxLine+2*memnet.DefaultBuffer)
		b.send("the other way\n")
		a.expect("the other way\n")
		l.Heal("n1", "n2")
		got, err := io.ReadAll(b.r)
		require.NoError(t, err)
		require.True(t, bytes.Equal(sent, got))
	})
}

func TestForwarder_CutUnblocksStalledSender(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		a, b := l.connect("n1", "n2")
		l.Stall("n1", "n2")
		sent := make(chan error, 1)
		go func() {
			_, err := io.WriteString(a, strings.Repeat(strings.Repeat("x", 999)+"\n", 10_000))
			sent <- err
		}()
		synctest.Wait()
		require.Empty(t, sent, "it waits")
		l.Cut("n1", "n2")
		require.NoError(t, <-sent)
		synctest.Wait()
		l.HealAll()
		a.send("healed\n")
		b.expect("healed\n")
	})
}

func TestForwarder_NeverSplitsLines(t *testing.T) {
	for seed := range uint64(20) {
		withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
			random := rand.New(rand.NewPCG(seed, 2))
			a, b := l.connect("n1", "n2")
			go func() {
				var out []byte
				for i := range 300 {
					out = append(out, fmt.Sprintf("%d.%s.\n", i, strings.Repeat("x", random.IntN(2000)))...)
				}
				for len(out) > 0 {
					n := min(1+random.IntN(3000), len(out))
					a.send(string(out[:n]))
					out = out[n:]
					time.Sleep(time.Duration(random.IntN(2)) * time.Millisecond)
				}
				time.Sleep(time.Second)
				a.Close()
			}()

			go func() {
				random := rand.New(rand.NewPCG(seed, 3))
				for range 200 {
					time.Sleep(time.Duration(random.IntN(3)) * time.Millisecond)
					switch random.IntN(4) {
					case 0:
						l.Cut("n1", "n2")
					case 1:
						l.Stall("n1", "n2")
					case 2:
						l.Delay("n1", "n2", time.Duration(random.IntN(5))*time.Millisecond)
					default:
						l.HealAll()
					}
				}
				l.HealAll()
			}()

			last := -1
			lines := 0
			for {
				line, err := b.r.ReadString('\n')
				if err == io.EOF {
					require.Empty(t, line)
					break
				}
				require.NoError(t, err)
				var i int
				var x string
				_, err = fmt.Sscanf(line, "%d.%s\n", &i, &x)
				require.NoError(t, err, "%q", line)
				require.Equal(t, strings.Repeat("x", len(x)-1)+".", x)
				require.Greater(t, i, last)
				last = i
				lines++
			}
			require.Positive(t, lines)
		})
	}
}

func TestForwarder_ConnectsAfterLinkIsHealed(t *testing.T) {
	for _, c := range []struct {
		name string
		hurt func(*testNetwork)
	}{
		{"cut there", func(l *testNetwork) { l.Cut("n1", "n2") }},
		{"cut back", func(l *testNetwork) { l.Cut("n2", "n1") }},
		{"stalled there", func(l *testNetwork) { l.Stall("n1", "n2") }},
		{"stalled back", func(l *testNetwork) { l.Stall("n2", "n1") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
				c.hurt(l)
				begin := time.Now()
				go func() {
					time.Sleep(time.Second)
					l.Cut("n1", "n3") // a fault on another link has no effect
					time.Sleep(time.Second)
					l.Heal("n1", "n2")
					l.Heal("n2", "n1")
				}()
				a, b := l.connect("n1", "n2")
				require.Equal(t, 2*time.Second, time.Since(begin))
				a.send("x\n")
				b.expect("x\n")
			})
		})
	}
}

func TestForwarder_CallerTimesOutOnCutLink(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		l.Cut("n2", "n1")
		begin := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		_, err := l.request(ctx, "n1", "n2:1")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, 3*time.Second, time.Since(begin))
		synctest.Wait()
		require.Empty(t, l.slots, "the forwarder has noticed")

		_, err = l.request(t.Context(), "n1", "n2:1")
		require.ErrorContains(t, err, "deadline exceeded", "the forwarder gives up by itself")
		require.Equal(t, 3*time.Second+connectTimeout, time.Since(begin))
	})
}

func TestForwarder_ClosesTargetReachedTooLate(t *testing.T) {
	var network memnet.Network
	slow := func(_ context.Context, _, address string) (net.Conn, error) {
		time.Sleep(time.Minute)
		return network.DialContext(context.Background(), "mem", address)
	}
	withForwarder(t, Options{Dial: slow}, func(t *testing.T, l *testNetwork) {
		target, err := network.Listen("n2:1")
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = l.request(ctx, "n1", "n2:1")
		require.ErrorIs(t, err, context.DeadlineExceeded)
		conn, err := target.Accept()
		require.NoError(t, err)
		newEnd(t, conn).expectEOF()
	})
}

func TestForwarder_DeadTargetRefusesConnection(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		begin := time.Now()
		_, err := l.request(t.Context(), "n1", "absent:1")
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		require.Zero(t, time.Since(begin))
	})
}

func TestForwarder_ReportsWhyTargetIsUnreachable(t *testing.T) {
	dial := func(context.Context, string, string) (net.Conn, error) { return nil, syscall.EHOSTUNREACH }
	withForwarder(t, Options{Dial: dial}, func(t *testing.T, l *testNetwork) {
		_, err := l.request(t.Context(), "n1", "n2:1")
		require.ErrorContains(t, err, syscall.EHOSTUNREACH.Error())
		require.NotErrorIs(t, err, syscall.ECONNREFUSED)
	})
}

func TestForwarder_CloseReachesOtherEnd(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		for _, caller := range []bool{true, false} {
			a, b := l.connect("n1", "n2")
			if !caller {
				a, b = b, a
			}
			a.send("last words\n")
			require.NoError(t, a.Close())
			b.expect("last words\n")
			b.expectEOF()
			require.NoError(t, b.Close())
			synctest.Wait()
			require.Empty(t, l.slots, "nothing is left of it")
			require.Empty(t, l.sessions)
		}
	})
}

func TestForwarder_HalfCloseKeepsOtherDirection(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		a, b := l.connect("n1", "n2")
		a.send("question\n")
		closeWrite(a.Conn)
		b.expect("question\n")
		b.expectEOF()
		b.send("answer\n")
		a.expect("answer\n")
	})
}

func TestForwarder_WriteFailsAfterPeerClosed(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		a, b := l.connect("n1", "n2")
		require.NoError(t, b.Close())
		a.expectEOF()
		a.send("to a closed end\n")
		synctest.Wait()
		_, err := a.Write([]byte("x"))
		require.ErrorIs(t, err, syscall.EPIPE)
	})
}

func TestForwarder_CutHidesCloseUntilHealed(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		a, b := l.connect("n1", "n2")
		l.Cut("n2", "n1")
		require.NoError(t, b.Close())
		a.send("n1 does not know\n")
		a.receivesNothing()
		a.send("nor now\n")
		l.HealAll()
		a.expectEOF()
	})
}

func TestForwarder_ClosesConnectionWithTooLongLine(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		a, b := l.connect("n1", "n2")
		longest := strings.Repeat("x", maxLine-1) + "\n"
		go a.send(longest)
		b.expect(longest)
		go a.Write([]byte("y" + longest))
		_, err := b.r.ReadString('\n')
		require.Equal(t, io.EOF, err)
		a.expectEOF()
	})
}

func TestForwarder_RawConnectionWithGapIsClosed(t *testing.T) {
	withForwarder(t, Options{Raw: true}, func(t *testing.T, l *testNetwork) {
		a, b := l.connect("n1", "n2")
		c, d := l.connect("n1", "n2")
		a.send("not a line")
		_, err := io.ReadFull(b, make([]byte, len("not a line")))
		require.NoError(t, err)
		l.Cut("n1", "n2")
		a.send("lost")
		b.receivesNothing()
		l.HealAll()
		b.expectEOF()
		a.expectEOF()
		c.send("lost nothing\n")
		d.expect("lost nothing\n")
	})
}

func TestForwarder_ListsFaults(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		l.Stall("n2", "n1")
		l.Cut("n1", "n2")
		l.Delay("n1", "n2", 200*time.Millisecond)
		l.Delay("client", "n2", time.Second)
		l.Delay("client", "n2", 0)
		require.Equal(t, "[n1>n2 cut n1>n2 delay 200ms n2>n1 stall]", fmt.Sprint(l.Faults()))
		l.Heal("n1", "n2")
		require.Equal(t, []Fault{{From: "n2", To: "n1", Kind: "stall"}}, l.Faults())
		l.HealAll()
		require.Empty(t, l.Faults())
	})
}

func TestForwarder_RejectsInvalidRequest(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		for _, c := range []struct {
			request string
			after   time.Duration
		}{
			{"GET / HTTP/1.1\r\nFrom: n1\r\n\r\n", 0},
			{"CONNECT n2:1 HTTP/1.1\r\nHost: n2:1\r\n\r\n", 0},
			{"CONNECT\r\n\r\n", 0},
			{"CONNECT n2:1 HTTP/1.1\r\nFrom\r\n\r\n", 0},
			{strings.Repeat("x", 4<<10+1), 0},
			{"CONNECT n2:1 HTTP/1.1\r\nFrom: n1\r\n", headTimeout}, // the header is never finished
		} {
			begin := time.Now()
			conn, err := l.network.DialContext(t.Context(), "mem", "forwarder")
			require.NoError(t, err)
			e := newEnd(t, conn)
			e.send(c.request)
			status, err := e.r.ReadString('\n')
			require.NoError(t, err)
			require.Contains(t, status, "HTTP/1.1 502 ")
			_, err = io.ReadAll(e.r)
			require.NoError(t, err)
			require.Equal(t, c.after, time.Since(begin))
		}
	})
}

func TestForwarder_RejectsDataBeforeResponse(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		l.Cut("n1", "n2")
		conn, err := l.network.DialContext(t.Context(), "mem", "forwarder")
		require.NoError(t, err)
		e := newEnd(t, conn)
		e.send("CONNECT n2:1 HTTP/1.1\r\nFrom: n1\r\n\r\n{}\n")
		begin := time.Now()
		response, err := io.ReadAll(e.r)
		require.NoError(t, err)
		require.Contains(t, string(response), "502")
		require.Zero(t, time.Since(begin))
	})
}

func TestForwarder_SurvivesFailedAccept(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		l.listener.FailAccept(syscall.EMFILE)
		a, b := l.connect("n1", "n2")
		a.send("x\n")
		b.expect("x\n")
	})
}

func TestForwarder_LimitsConnections(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) {
		for range maxSessions {
			conn, err := l.network.DialContext(t.Context(), "mem", "forwarder")
			require.NoError(t, err)
			defer conn.Close()
		}
		synctest.Wait()
		_, err := l.request(t.Context(), "n1", "n2:1")
		require.Error(t, err)
		time.Sleep(headTimeout)
		synctest.Wait()
		a, b := l.connect("n1", "n2")
		a.send("there is room again\n")
		b.expect("there is room again\n")
	})
}

func TestForwarder_CloseEndsAllConnections(t *testing.T) {
	withForwarder(t, Options{}, func(t *testing.T, l *testNetwork) { // synctest fails the test if a goroutine leaks
		a, b := l.connect("n1", "n2")
		c, d := l.connect("n2", "n1")
		l.Delay("n1", "n2", time.Hour)
		l.Stall("n2", "n1")
		a.send("held\n")
		c.send("held\n")
		silent, err := l.network.DialContext(t.Context(), "mem", "forwarder")
		require.NoError(t, err)
		waiting := make(chan error, 1)
		go func() {
			_, err := l.request(t.Context(), "n1", "n2:1")
			waiting <- err
		}()
		synctest.Wait()
		begin := time.Now()
		require.NoError(t, l.Close())
		require.Error(t, <-waiting)
		for _, e := range []*end{a, b, c, d, newEnd(t, silent)} {
			e.expectEOF()
		}
		require.Zero(t, time.Since(begin))
	})
}
