package main

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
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
	"raftworkbook/common/lab/inmem"
	"raftworkbook/common/lab/labtest"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/node/cli"
	"raftworkbook/stage6-compaction/client"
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
		do(t, l, "restart n2 => ok", "wait get x => 2") // the write that timed out is applied after all
	})
}

func TestClient_WorksWithSlowCluster(t *testing.T) {
	rule.Is(t, "if the election timeout and the client's timeout are long enough, requests succeed even when a commit "+
		"takes over a second, and each append is applied once")

	synctest.Test(t, func(t *testing.T) {
		l, addr := startLab(t, "-election=5s")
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
		for _, command := range []string{"cas k abc d", "delete k", "status", "log", "trace off", "register", "snapshot"} {
			succeed(command)
		}

		succeed("lead")
		succeed("put k e")
	})
}

func TestClient_WaitingWritesLeaveRoomForReads(t *testing.T) {
	rule.Is(t, "as long as none of a client's writes is canceled or times out, its stale reads don't queue behind "+
		"its small writes that are waiting for a majority")

	synctest.Test(t, func(t *testing.T) {
		l, addr := startLab(t, "-election=1h")
		c := client.New(addr)
		c.Dial = labtest.Host(l).Dial
		c.MaxStaleness = time.Hour
		var writes sync.WaitGroup
		defer writes.Wait()
		defer c.Close()
		require.NoError(t, c.Put(t.Context(), "k", "v"))
		do(t, l, "kill n2", "kill n3")

		const window = 128 // the client holds back any further writes
		for range 2 * window {
			writes.Go(func() { c.Put(t.Context(), "waiting", "v") })
		}
		time.Sleep(3 * time.Second) // long enough for a client that sends further copies to do so
		require.Contains(t, do(t, l, "log n1"), "put waiting")

		began := time.Now()
		value, _, err := c.Get(t.Context(), "k")

		require.NoError(t, err)
		require.Equal(t, "v", value)
		require.Less(t, time.Since(began), time.Second, "the read must not wait for the writes")
	})
}

func TestCluster_LinearizableDuringFaults(t *testing.T) {
	rule.Is(t, "reads and writes stay linearizable while nodes fail, messages get lost and the leader changes (§8)")

	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { requireLinearizable(t, inmem.Seed(), f) })
		})
	}
}

func TestAppend_AppliedExactlyOnceDuringFaults(t *testing.T) {
	rule.Is(t, "despite faults, an acknowledged append is applied exactly once, and an append that fails with a "+
		"definite error is never applied (D§6.3)")

	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { requireExactlyOnce(t, inmem.Seed(), f) })
		})
	}
}

func TestCluster_WritesResumeAfterLeaderCrash(t *testing.T) {
	rule.Is(t, "after the leader is killed, writes usually resume within a few election timeouts (§9.3)")

	// The limits are three to four times the minimum election timeout: up to two for the election timer, and the rest
	// for the client's backoff.
	synctest.Test(t, func(t *testing.T) {
		require.Less(t, medianOutage(t), time.Second)
		require.Less(t, medianOutage(t, "-heartbeat=20ms", "-election=100ms"), 400*time.Millisecond)
	})
}

// Errors and timeouts at the lab's prompt.

func TestLab_UnsentWriteIsNotUnknown(t *testing.T) {
	rule.Is(t,
		"if opening a session times out, the error says that the write wasn't sent, and not that it may be applied")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h") // keeps the leader from stepping down

		do(t, l, "kill n2 n3")

		for _, line := range []string{"put x 1", "run put x 1 -timeout 1s"} {
			answer := do(t, l, line+" => error unavailable: not sent")
			require.Contains(t, answer, "no majority")
			require.NotRegexp(t, "may or may not|unknown|the write", answer)
		}
	})
}

func TestLab_RunGetsItsWholeTimeout(t *testing.T) {
	rule.Is(t, "the lab lets the stage's own client run for as long as its -timeout says")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)

		require.Contains(t, do(t, l, "kill all", "run get x -timeout 45s"), "gave up after 45s")
	})
}

func TestLab_LongerTimeoutReachesLeader(t *testing.T) {
	rule.Is(t, "a longer timeout at the prompt gives the leader more time, but it still responds before the prompt "+
		"gives up")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h") // keeps the leader from stepping down
		do(t, l, "put x 1", "kill n3", "slow n1>n2 1500ms", "put x 2 => error timeout: no majority")

		do(t, l, "timeout 3s")

		do(t, l, "retry => ok", "put x 3 => ok", "get x => 3")
		do(t, l, "kill n2", "put x 4 => error timeout: no majority")
	})
}

func TestLab_GetWorksWherePutDoes(t *testing.T) {
	rule.Is(t, "on slow links, the lab gives the leader as much time for a linearizable read as for a write")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")

		do(t, l, "slow n1 n2 450ms", "slow n1 n3 450ms")

		do(t, l, "put x 1 => ok", "get x => 1")
	})
}

func TestLab_LostVoteIsNotRefusal(t *testing.T) {
	rule.Is(t, "if a vote is lost on its way to the candidate, the lab doesn't claim that it was never cast")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")
		do(t, l, "kill n1", "cut n3>n2")

		answer := do(t, l, "lead n2")

		require.Contains(t, do(t, l, "trace n3"), "granted n2's request for a vote")
		require.Contains(t, answer, "it has votes only from n2")
	})
}

func TestLab_TimeoutNamesPausedLeader(t *testing.T) {
	rule.Is(t, "if the old leader is paused, the timeout names it and the new leader, so it doesn't look as if "+
		"failover had failed")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)

		do(t, l, "put x 1", "pause n1", "sleep 2s")

		answer := do(t, l, "put x 2 => error timeout: outcome unknown: no response from n1 within 2s")
		_, leader, _ := strings.Cut(do(t, l, "put x 3 => ok"), "ok ")
		require.Regexp(t, `^\(n[23] is the leader now\)$`, leader)
		require.Contains(t, answer, leader)
	})
}

func TestLab_MissingLeaderMentionsLongTimeout(t *testing.T) {
	rule.Is(t, "if every link works, but a long election timeout keeps the cluster without a leader, the error says so")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election", "1h")

		do(t, l, "kill n1")

		const why = " (the nodes are waiting for their election timeout, which is set to 1h)"
		require.Equal(t, "error unavailable: there is no leader"+why, do(t, l, "put x 1"))
		require.Contains(t, do(t, l, "get x @n2"), why)
		require.NotContains(t, do(t, l, "cut n2 n3", "put x 1"), why, "no timeout would help these nodes")
		require.NotContains(t, do(t, l, "heal", "lead n2", "get x @n1"), why)
	})
}

func TestLab_LeaderDoesNotWinAgain(t *testing.T) {
	rule.Is(t, "if the leader is told to lead, the lab doesn't answer as if it had won an election")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")

		require.Regexp(t, `^n2 leads term \d$`, do(t, l, "lead n2"))
		require.Regexp(t, `^n2 leads term \d \(it was already the leader\)$`, do(t, l, "kill n1 n3", "lead n2"))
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

func TestSoak_FollowerCatchesUpUnderLoad(t *testing.T) {
	rule.Is(t, "a follower catches up on 100,000 entries, and in the three seconds after it returns, write "+
		"throughput averages more than two thirds of normal")
	soak.Only(t)

	l := labtest.Start(t, lab.Options{Stage: stage, Nodes: 3, Direct: true})
	writes := keepWriting(t, l)
	writesPerSecond := func(d time.Duration) float64 {
		before := writes.Load()
		started := time.Now()
		time.Sleep(d)
		return float64(writes.Load()-before) / time.Since(started).Seconds()
	}

	// A shared machine's speed can halve within seconds, so we compare up to five pairs of rates, and stop as soon as
	// three of them agree.
	var fast, slow int
	for fast < 3 && slow < 3 {
		do(t, l, "kill n3")
		for target := writes.Load() + 100_000; writes.Load() < target; {
			require.Positive(t, writesPerSecond(time.Second))
		}

		do(t, l, "restart n3")
		during := writesPerSecond(3 * time.Second)

		require.Eventually(t, func() bool {
			written := writes.Load() // n3 also needs the writes that were made since it restarted
			index, _, _ := strings.Cut(do(t, l, "log n3 1"), "@")
			last, _ := strconv.ParseInt(index, 10, 64)
			return last >= written
		}, time.Minute, 10*time.Millisecond)

		// The nodes share one machine, so two of them are faster than three. Only a rate with all three is comparable.
		normal := writesPerSecond(3 * time.Second)
		t.Logf("%.0f writes a second after n3 returned, and %.0f later", during, normal)
		if during > normal*2/3 {
			fast++
		} else {
			slow++
		}
	}

	require.Greater(t, fast, slow, "writes were too slow in most of the measurements")
}

func TestSoak_ClusterLinearizableDuringFaults(t *testing.T) {
	rule.Is(t, "a hundred runs with random faults are all linearizable")
	soak.Only(t)

	for i := range uint64(100) {
		seed := soak.FirstSeed() + i
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { requireLinearizable(t, seed, manyFaults(seed)...) })
		})
	}
}

func TestSoak_AppendAppliedExactlyOnceDuringFaults(t *testing.T) {
	rule.Is(t, "across thousands of appends under random faults, none is applied twice or lost after being "+
		"acknowledged (D§6.3)")
	soak.Only(t)

	for i := range uint64(30) {
		seed := soak.FirstSeed() + i
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { requireExactlyOnce(t, seed, manyFaults(seed)...) })
		})
	}
}

func TestSoak_LeaderIsStableWithoutFaults(t *testing.T) {
	rule.Is(t, "without faults, the leader and the term stay the same for ten minutes (§5.2)")
	soak.Only(t)

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		leader, term := currentLeader(t, l)
		require.NotEmpty(t, leader)

		time.Sleep(10 * time.Minute)

		leaderAfter, termAfter := currentLeader(t, l)
		require.Equal(t, []string{leader, term}, []string{leaderAfter, termAfter})
	})
}
