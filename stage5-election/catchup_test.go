package main

import (
	"context"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab"
	"raftworkbook/common/lab/labtest"
	"raftworkbook/common/lab/wire"
)

// While a follower that lacks 100,000 entries catches up, the leader's clients keep at least two thirds of their speed.
func TestSoak_FollowerCatchesUpUnderLoad(t *testing.T) {
	if os.Getenv("RAFT_SOAK") == "" {
		t.Skip("takes a minute; make soak sets RAFT_SOAK=1")
	}
	l := labtest.Start(t, lab.Options{Stage: stage, Nodes: 3, Direct: true})
	run := func(command string) string {
		answer, err := l.Run(t.Context(), command)
		require.NoError(t, err)
		return answer
	}
	run("kill n3")

	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	var writes atomic.Int64
	value := strings.Repeat("x", 100)
	for n := range 64 {
		clients.Go(func() {
			conn, err := wire.Dial(t.Context(), l.Nodes()[0].Client)
			require.NoError(t, err)
			defer conn.Close()
			for i := 0; ctx.Err() == nil; i++ {
				key := strconv.Itoa(n*1000 + i%1000)
				_, err := conn.Do(t.Context(), wire.Request{Op: "put", Key: key, Value: &value})
				require.NoError(t, err)
				writes.Add(1)
			}
		})
	}
	writesPerSecond := func(d time.Duration) float64 {
		before := writes.Load()
		started := time.Now()
		time.Sleep(d)
		return float64(writes.Load()-before) / time.Since(started).Seconds()
	}
	for writes.Load() < 100_000 {
		require.Positive(t, writesPerSecond(time.Second))
	}
	alone := writesPerSecond(5 * time.Second)
	missing := writes.Load()
	run("restart n3")
	during := writesPerSecond(5 * time.Second)
	require.Eventually(t, func() bool {
		index, _, _ := strings.Cut(run("log n3 1"), "@")
		last, _ := strconv.ParseInt(index, 10, 64)
		return last >= missing
	}, time.Minute, 10*time.Millisecond)
	t.Logf("%.0f writes a second before, %.0f while n3 caught up", alone, during)
	require.Greater(t, during, alone*2/3)
}
