package main

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/linear"
	"raftworkbook/common/check/rule"
	"raftworkbook/common/check/soak"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/labtest"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/node/cli"
)

// The whole program under faults.

func TestScenes(t *testing.T) {
	rule.Is(t, "every scene in the scenes directory produces its expected output")

	labtest.PlayScenes(t, stage, run)
}

func TestServer_LinearizableDespiteRandomBytes(t *testing.T) {
	rule.Is(t, "a client that sends random bytes doesn't affect what other clients see")

	synctest.Test(t, func(t *testing.T) {
		l, addr := startLab(t)
		var sender sync.WaitGroup
		t.Cleanup(sender.Wait)
		sender.Go(func() { sendRandomBytes(t.Context(), l) })

		h := linear.NewHistory()
		w := linear.Workload{Clients: 8, Ops: 20, Keys: 5, Seed: 1} // few keys, to cause contention
		var connections atomic.Int32
		w.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			connections.Add(1)
			conn, err := l.Dial(ctx, network, addr)
			return pacedConn{conn}, err
		}
		require.NoError(t, w.Drive(t.Context(), h, addr))

		linear.Require(t, h)
		require.EqualValues(t, w.Clients+1, connections.Load(), "one for each client, and one for the final reads")
	})
}

func TestCluster_NeedsMajority(t *testing.T) {
	rule.Is(t, "the leader of a three-node cluster acknowledges writes with one follower down, but not with both down")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)

		do(t, l, "kill n3 => ok", "put x 1 => ok")
		do(t, l, "kill n2 => ok", "put x 2 => error timeout")
	})
}

func TestClient_WorksWithSlowCluster(t *testing.T) {
	rule.Is(t, "if a commit takes over a second, every kind of request succeeds with generous timeouts, and each "+
		"append is applied once")

	synctest.Test(t, func(t *testing.T) {
		l, addr := startLab(t)
		do(t, l, "slow n1 n2 600ms", "slow n1 n3 600ms", "slow n2 n3 600ms")

		succeed := func(command string) string {
			args := append(strings.Fields(command), "-timeout=1m", "-servers="+addr)
			stdout, stderr, code := output(labtest.Host(l), args...)
			require.Equal(t, cli.Done, code, "%s: %s", command, stderr)
			return strings.TrimSpace(stdout)
		}

		began := time.Now()
		succeed("put k a")
		require.Greater(t, time.Since(began), time.Second, "the cluster must be slow")

		require.Equal(t, "2", succeed("append k b"))
		require.Equal(t, "3", succeed("append k c"))
		require.Equal(t, "abc", succeed("get k"))
		require.Equal(t, "k", succeed("list"))
		for _, command := range []string{"cas k abc d", "delete k", "status"} {
			succeed(command)
		}
	})
}

// Long tests that only run under "make soak".

func TestSoak_RandomBytesDoNotDelayOthers(t *testing.T) {
	rule.Is(t, "while one client floods the server with random bytes, 99% of another client's writes take under 50 ms")
	soak.Only(t)

	l := labtest.Start(t, lab.Options{Stage: stage, Nodes: 3})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	go sendRandomBytes(ctx, l)

	conn, err := wire.Dial(t.Context(), l.Nodes()[0].Client)
	require.NoError(t, err)
	defer conn.Close()
	var latencies []time.Duration
	for ctx.Err() == nil {
		started := time.Now()
		_, err := conn.Do(t.Context(), wire.Request{Op: "put", Key: "k", Value: new("v")})
		require.NoError(t, err)
		latencies = append(latencies, time.Since(started))
	}

	slices.Sort(latencies)
	require.Less(t, latencies[len(latencies)*99/100], 50*time.Millisecond)
}
