package server

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memnet"
	"raftworkbook/common/lab/netfault"
	"raftworkbook/common/node/proxy"
	"raftworkbook/stage6-compaction/raft"
)

// Pipelining: several batches in flight at a time (D§10.2.2).

// In virtual time, disks and processors are infinitely fast, so this test measures only network latency.
func TestPipelining_MoreWritesWithLongRoundTrips(t *testing.T) {
	rule.Is(t, "when round trips are long, a busy leader commits more writes if it doesn't wait for each batch's "+
		"reply (D§10.2.2)")

	var without, with int
	synctest.Test(t, func(t *testing.T) { without = writesPerSecond(t, 1) })
	synctest.Test(t, func(t *testing.T) { with = writesPerSecond(t, maxInflight) })

	t.Logf("window of 1: %d writes a second", without)
	t.Logf("window of %d: %d writes a second", maxInflight, with)
	require.Less(t, without, with*4/5, "waiting for each reply must cost more than a fifth of the writes")
}

// writesPerSecond measures the throughput of 64 clients writing to three nodes, with a 50 ms round trip between the
// nodes. window is the maximum number of batches in flight to a follower.
func writesPerSecond(t *testing.T, window int) int {
	const clients, seconds = 64, 5

	c := newDistantFollowers(t, 25*time.Millisecond)
	leader := c.node("n1")
	leader.locked(func() { // it's safe to replace the core, which hasn't done anything yet
		options := leader.coreOptions()
		options.MaxInflight = window
		leader.core = raft.New(options, raft.HardState{}, raft.Snapshot{}, nil)
	})
	leader.Lead()
	c.waitForLeader("")

	var writes atomic.Int64
	var running sync.WaitGroup
	end := time.Now().Add(seconds * time.Second)
	for i := range clients {
		random := rand.New(rand.NewPCG(uint64(i), 0))
		running.Go(func() {
			for time.Now().Before(end) {
				// Pause for up to 10 ms between writes, so that the clients don't run in lockstep.
				time.Sleep(time.Duration(random.Int64N(int64(10 * time.Millisecond))))
				if leader.Do(put("x", "1")).OK && time.Now().Before(end) {
					writes.Add(1)
				}
			}
		})
	}
	running.Wait()
	return int(writes.Load()) / seconds
}

// newDistantFollowers starts three nodes with the given one-way latency between them. Unlike fault.delay, this lets
// many messages be in flight at the same time.
func newDistantFollowers(t *testing.T, latency time.Duration) *cluster {
	var direct func(ctx context.Context, addr string) (net.Conn, error)

	var toProxy memnet.Network
	l, err := toProxy.Listen("proxy:1")
	require.NoError(t, err)
	forwarder := netfault.New(l, netfault.Options{
		Latency: latency,
		Dial:    func(ctx context.Context, _, addr string) (net.Conn, error) { return direct(ctx, addr) },
	})
	t.Cleanup(func() { require.NoError(t, forwarder.Close()) })

	c := newFollowers(t, 3, func(config *Config) {
		if direct == nil { // no node is running yet
			direct = config.Dial
		}
		config.Logf = func(string, ...any) {}
		config.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return proxy.Dial(ctx, toProxy.DialContext, "proxy:1", config.ID, addr)
		}
	})

	time.Sleep(reconnectTime)
	return c
}
