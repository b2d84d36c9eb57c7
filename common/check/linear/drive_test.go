package linear

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A request holds the fields that the test servers use.
type request struct {
	ID             uint64
	Op, Key, Value string
}

// serve starts a server that answers each request with the result of respond, or stays silent if the result is empty.
// The server stops when the test ends.
func serve(t *testing.T, respond func(r request) string) (addr string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	t.Cleanup(func() { l.Close() })
	all.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			all.Go(func() {
				defer conn.Close()
				for lines := bufio.NewScanner(conn); lines.Scan(); {
					var r request
					json.Unmarshal(lines.Bytes(), &r)
					if s := respond(r); s != "" {
						fmt.Fprintln(conn, s)
					}
				}
			})
		}
	})
	return l.Addr().String()
}

// A server is a minimal store that supports put and get. Every cas fails.
type server struct {
	mu     sync.Mutex
	values map[string]string
	gets   int
}

func (s *server) do(r request) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	value, found := s.values[r.Key]
	switch r.Op {
	case "put":
		s.values[r.Key] = r.Value
		return fmt.Sprintf(`{"id":%d,"ok":true}`, r.ID)
	case "cas":
		return fmt.Sprintf(`{"id":%d,"ok":true,"swapped":false,"found":%v,"value":%q}`, r.ID, found, value)
	}
	s.gets++
	return fmt.Sprintf(`{"id":%d,"ok":true,"found":%v,"value":%q}`, r.ID, found, value)
}

func reject(r request, code, leader string) string {
	return fmt.Sprintf(`{"id":%d,"ok":false,"error":{"code":%q,"leader":%q}}`, r.ID, code, leader)
}

// outcomes counts the operations by outcome.
func outcomes(h *History) (count struct{ returned, failed, unknown int }) {
	for _, e := range h.events {
		switch {
		case e.failed:
			count.failed++
		case e.response != nil:
			count.returned++
		default:
			count.unknown++
		}
	}
	return count
}

func newClient(t *testing.T, timeout time.Duration, addrs ...string) *client {
	c := &client{Workload: Workload{Timeout: timeout}, history: NewHistory(), number: 1, addrs: addrs}
	t.Cleanup(c.disconnect)
	return c
}

var (
	putK = Op{Kind: Put, Key: "k"}
	getK = Op{Kind: Get, Key: "k"}
)

func TestDrive_FindsLeader(t *testing.T) {
	s := server{values: map[string]string{}}
	leader := serve(t, s.do)
	follower := serve(t, func(r request) string { return reject(r, "not_leader", leader) })
	silent := serve(t, func(request) string { return "" })
	isolated := serve(t, func(r request) string { return reject(r, "unavailable", "127.0.0.1:1") })
	for _, addrs := range [][]string{
		{leader},
		{follower, silent, leader},
		{isolated, "127.0.0.1:1", leader},
		{isolated, follower, silent, leader},
	} {
		c := newClient(t, 10*time.Second, addrs...)
		require.True(t, c.do(t.Context(), putK))
		require.Equal(t, leader, addrs[c.server])
		require.True(t, c.do(t.Context(), getK))
		require.Equal(t, fmt.Sprintf("1.%d,", c.attempts-1), c.lastRead)
		count := outcomes(c.history)
		require.Equal(t, 2, count.returned)
		require.Equal(t, c.attempts-2, count.failed)
	}
}

func TestDrive_DoesNotRetryUnknownOutcome(t *testing.T) {
	s := server{values: map[string]string{}}
	c := newClient(t, 50*time.Millisecond, serve(t, func(request) string { return "" }), serve(t, s.do))
	require.True(t, c.do(t.Context(), putK))
	c.Timeout = 10 * time.Second
	require.True(t, c.do(t.Context(), getK))
	count := outcomes(c.history)
	require.Equal(t, 1, count.unknown)
	require.Equal(t, 1, c.history.Unknowns())
	require.Equal(t, 1, count.returned)
	require.Empty(t, s.values)
}

func TestDrive_DetectsRejectedWriteThatWasApplied(t *testing.T) {
	s := server{values: map[string]string{}}
	correct := serve(t, s.do)
	wrong := serve(t, func(r request) string {
		s.do(r)
		return reject(r, "not_leader", correct)
	})
	c := newClient(t, 10*time.Second, wrong, correct)
	failed := c.attempt(t.Context(), putK)
	require.True(t, failed)
	failed = c.attempt(t.Context(), getK)
	require.False(t, failed)
	require.Equal(t, Violation, c.history.Check(10*time.Second).Verdict)
}

func TestDrive_GivesUpWhenAllServersReject(t *testing.T) {
	rejecting := serve(t, func(r request) string { return reject(r, "unavailable", "") })
	h := NewHistory()
	w := Workload{Clients: 2, Ops: 1000, Keys: 1000, Timeout: 50 * time.Millisecond}
	require.EqualError(t, w.Drive(t.Context(), h, rejecting, "127.0.0.1:1"), "only 0 of 2000 operations were completed")
	require.Positive(t, outcomes(h).failed)
	require.Zero(t, outcomes(h).returned)
	require.Less(t, len(h.events), 1000)
}

func TestDrive_UnknownOutcomeIsNotCompleted(t *testing.T) {
	addr := serve(t, func(r request) string { return reject(r, "timeout", "") })
	w := Workload{Clients: 2, Ops: 3, Keys: 1, Timeout: 5 * time.Millisecond}
	require.EqualError(t, w.Drive(t.Context(), NewHistory(), addr), "only 0 of 6 operations were completed")
	w.Ops = 0
	require.EqualError(t, w.Drive(t.Context(), NewHistory(), addr), "no server completed the last read of k0")
}

func TestDrive_ReadsByFailedCAS(t *testing.T) {
	s := server{values: map[string]string{"k": "v"}}
	c := newClient(t, 10*time.Second, serve(t, s.do))
	c.CASReads = true
	require.True(t, c.do(t.Context(), getK))
	require.Equal(t, "v", c.lastRead)
	require.Zero(t, s.gets)
}

func TestDrive_RecordsOutcomes(t *testing.T) {
	for _, c := range []struct {
		name, response string // the response to every request except gets, which always find nothing
		want           Verdict
	}{
		{"rejected", `{"id":%d,"ok":false,"error":{"code":"unavailable"}}`, Linearizable},
		{"timed out", `{"id":%d,"ok":false,"error":{"code":"timeout"}}`, Linearizable},
		{"connection closes", `{"id":0,"ok":false,"error":{"code":"unavailable"}}%.0d`, Linearizable},
		{"acknowledged", `{"id":%d,"ok":true,"swapped":true,"found":true,"length":5}`, Violation},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := Workload{Clients: 3, Ops: 20, Keys: 2, Seed: 1, Timeout: 20 * time.Millisecond}
			if c.want == Violation {
				w.Timeout = 10 * time.Second // an acknowledgement that comes too late counts as unknown
			}
			h := NewHistory()
			w.Drive(t.Context(), h, serve(t, func(r request) string {
				if r.Op == "get" {
					return fmt.Sprintf(`{"id":%d,"ok":true,"found":false}`, r.ID)
				}
				return fmt.Sprintf(c.response, r.ID)
			}))
			r := h.Check(10 * time.Second)
			require.Equal(t, c.want, r.Verdict, r.Reason)
		})
	}
}

func TestDrive_GoesOnUntilTold(t *testing.T) {
	s := server{values: map[string]string{}}
	until := make(chan struct{})
	requests := 0
	c := newClient(t, 10*time.Second, serve(t, func(r request) string {
		requests++
		if requests == 5 {
			close(until)
		}
		return s.do(r)
	}))
	c.Workload = Workload{Ops: 1, Keys: 1, Timeout: c.Timeout, Until: until}

	c.sendOps(t.Context(), rand.New(rand.NewPCG(1, 1)))
	require.Equal(t, 5, c.attempts)
}

func TestDrive_OutlastsOutageUntilTold(t *testing.T) {
	until := make(chan struct{})
	dials := 0
	c := newClient(t, -1, "down") // every operation is given up after one attempt
	c.Keys = 1
	c.Until = until
	c.Dial = func(context.Context, string, string) (net.Conn, error) {
		dials++
		if dials == 5 {
			close(until)
		}
		return nil, net.ErrClosed
	}

	c.sendOps(t.Context(), rand.New(rand.NewPCG(1, 1)))
	require.Equal(t, 5, c.attempts)
}

func TestDrive_ReaderStaysWithItsServer(t *testing.T) {
	const anHour = 3_600_000
	for _, tt := range []struct {
		name     string
		allowed  *uint64
		reported int
		want     Verdict
	}{
		{"staleness isn't allowed", nil, anHour, Violation},
		{"staleness is reported", new(uint64(anHour)), anHour, Linearizable},
		{"staleness is underreported", new(uint64(anHour)), 0, Violation},
	} {
		t.Run(tt.name, func(t *testing.T) {
			until := make(chan struct{})
			refused := false
			stale := serve(t, func(r request) string {
				if !refused {
					refused = true
					return reject(r, "not_leader", "127.0.0.1:1")
				}
				close(until)
				return fmt.Sprintf(`{"id":%d,"ok":true,"found":false,"staleness_ms":%d}`, r.ID, tt.reported)
			})
			c := newClient(t, 10*time.Second, stale, "127.0.0.1:1")
			c.Workload = Workload{Keys: 1, Timeout: c.Timeout, Until: until, MaxStalenessMS: tt.allowed}
			c.history.Begin(Op{Kind: Put, Key: keyName(0), Value: "v"}).Return(Response{})

			c.keepReading(t.Context())

			require.Equal(t, 1, outcomes(c.history).failed)
			require.Equal(t, tt.want, c.history.Check(10*time.Second).Verdict)
		})
	}
}

func TestDrive_ReadersMustGetResponses(t *testing.T) {
	until := make(chan struct{})
	stop := sync.OnceFunc(func() { close(until) })
	s := server{values: map[string]string{}}
	addr := serve(t, func(r request) string {
		stop()
		return s.do(r) // has no "staleness_ms"
	})
	w := Workload{Keys: 1, Until: until, Readers: true, MaxStalenessMS: new(uint64(1))}

	require.EqualError(t, w.Drive(t.Context(), NewHistory(), addr), "no reader got a response that could be checked")
}

func TestDrive_FirstClientOnlyWritesBesideReaders(t *testing.T) {
	s := server{values: map[string]string{}}
	h := NewHistory()
	w := Workload{Clients: 2, Ops: 20, Keys: 1, Seed: 1, Readers: true}

	w.Drive(t.Context(), h, serve(t, s.do))

	gets := map[int]int{} // by client
	for _, e := range h.events {
		if e.op.Kind == Get {
			gets[e.op.Client]++
		}
	}
	require.Zero(t, gets[1])
	require.Positive(t, gets[2])
}
