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

// Several batches on their way at once (D§10.2.2).

// Time is virtual here, so disks and processors take none. What's left is the wait for the network.
func TestPipelining_MoreWritesOnSlowLinks(t *testing.T) {
	rule.Is(t, "on slow links, a leader commits more writes if it doesn't wait for each batch's reply (D§10.2.2)")

	var without, with int
	synctest.Test(t, func(t *testing.T) { without = writesPerSecond(t, 1) })
	synctest.Test(t, func(t *testing.T) { with = writesPerSecond(t, maxInflight) })

	t.Logf("window of 1: %d writes a second", without)
	t.Logf("window of %d: %d writes a second", maxInflight, with)
	require.Less(t, without, with*4/5, "waiting for each reply must cost more than a fifth of the writes")
}

// writesPerSecond lets 64 clients write to three nodes, with a round trip of 50 ms between the nodes. window is how
// many batches may be on their way to a follower.
func writesPerSecond(t *testing.T, window int) int {
	const clients, seconds = 64, 5

	c := newDistantFollowers(t, 25*time.Millisecond)
	leader := c.node("n1")
	leader.locked(func() { // its core hasn't done anything yet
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
				// Each client takes up to 10 ms between a response and its next write, so they don't march in step.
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

// newDistantFollowers starts three nodes whose messages each take latency. Unlike with a fault's delay, many can be on
// their way at once.
func newDistantFollowers(t *testing.T, latency time.Duration) *cluster {
	var c *cluster
	started := make(chan struct{})

	var toProxy memnet.Network
	l, err := toProxy.Listen("proxy:1")
	require.NoError(t, err)
	forwarder := netfault.New(l, netfault.Options{
		Latency: latency,
		Dial: func(ctx context.Context, network, addr string) (net.Conn, error) {
			<-started
			return c.network.DialContext(ctx, network, addr)
		},
	})
	t.Cleanup(func() { require.NoError(t, forwarder.Close()) })

	c = newFollowers(t, 3, func(config *Config) {
		config.Logf = func(string, ...any) {}
		config.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return proxy.Dial(ctx, toProxy.DialContext, "proxy:1", config.ID, addr)
		}
	})
	close(started)

	time.Sleep(reconnectTime)
	return c
}
