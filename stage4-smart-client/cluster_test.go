package main

import (
	"context"
	"fmt"
	"net"
	"regexp"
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
	"raftworkbook/stage4-smart-client/client"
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

func TestCluster_ResumesAfterLongPause(t *testing.T) {
	rule.Is(t, "a node that has been paused for minutes, while its peers kept dialing it, catches up when it's resumed")

	synctest.Test(t, func(t *testing.T) {
		l := labtest.Start(t, lab.Options{Stage: stage, Machine: labtest.Machine(t, run), Nodes: 3})
		do(t, l, "pause n1", "lead n2", "put x 1")

		do(t, l, "sleep 5m", "resume n1") // long enough for more dials than the connections that a node keeps

		do(t, l, "wait get x @n1 => 1")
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
		for _, command := range []string{"cas k abc d", "delete k", "status", "log", "trace off", "register"} {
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
		l, addr := startLab(t)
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
	rule.Is(t,
		"writes stay linearizable while nodes fail and messages get lost, as long as each new leader is chosen safely")

	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { requireLinearizable(t, inmem.Seed(), f) })
		})
	}
}

func TestAppend_AppliedExactlyOnceDuringFaults(t *testing.T) {
	rule.Is(t, "if leaders are chosen safely, then despite faults, an acknowledged append is applied exactly once, "+
		"and an append that fails with a definite error is never applied (D§6.3)")

	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { requireExactlyOnce(t, inmem.Seed(), f) })
		})
	}
}

func TestFailover_ChecklistKeepsAllWrites(t *testing.T) {
	rule.Is(t, "if a majority is running, the lab's error about a missing leader points to the checklist for "+
		"failover, and following it loses no acknowledged write")

	synctest.Test(t, func(t *testing.T) {
		l := startFive(t)
		require.Contains(t, do(t, l, "kill n1", "put x 1"), `"A checklist for failover" in chapter 3`)

		// n5 dies before anyone hears of its term, so n2 must pass that term before it commits anything.
		do(t, l, "isolate n5", "lead n5 => n5 leads term 5", "kill n5", "heal")
		do(t, l, "isolate n2", "lead n2 => n2 leads term 2", "lead n2 => n2 leads term 7", "heal", "put x 1 => ok")

		// Now n3's log beats n5's, which ends in term 5.
		do(t, l, "kill n2 n3 n4", "restart n3 n4 n5")
		require.Contains(t, do(t, l, "log n3"), "@7 put x 1")
		do(t, l, "isolate n3", "lead n3 => n3 leads term 8", "heal", "wait get x @n5 => 1")
	})
}

func TestFailover_WrongLeaderGetsNoAdvice(t *testing.T) {
	rule.Is(t, "if a write fails because nodes refuse to follow a wrongly chosen leader, the error names a committed "+
		"entry that the leader lacks, but doesn't suggest a fix")

	for name, lines := range map[string]string{
		"minority is running": "kill n5; put x 1; put y 2; kill n1 n3 n4; restart n5",

		// n2 will refuse to follow n5, which lacks x. But n2 lacks y, which is committed too.
		"refuser lacks a write": "cut n1>n5; put x 1; sleep 1s; cut n1>n2; put y 2; kill n1 n3 n4; heal",
		"best log is cut off":   "cut n1>n5; put x 1; sleep 1s; cut n1>n2; put y 2; kill n1 n3; heal; cut n5 n4",
		"best log is paused":    "cut n1>n5; put x 1; sleep 1s; cut n1>n2; put y 2; kill n1 n3; heal; pause n4",

		// n4 will follow n5, so its log will end in the highest term although it lacks both writes.
		"wrong leader has a follower": "cut n1>n4; cut n1>n5; put x 1; put y 2; sleep 1s; kill n1 n3; heal",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := startFive(t)
				do(t, l, strings.Split(lines, "; ")...)

				answer := do(t, l, "sleep 1s", "lead n5", "put z 3")

				fact := regexp.MustCompile(`lacks the committed entry (\d+@1), so [^;]* won't follow it\)$`)
				require.Regexp(t, fact, answer)

				// The entry must be late enough that the longest log with it has both writes.
				do(t, l, "kill n5", "restart all", "heal")
				best := longestLogWith(t, l, fact.FindStringSubmatch(answer)[1])
				do(t, l, "lead "+best, "lead "+best) // the second term is higher than n5's
				do(t, l, "wait get x @n5 => 1", "wait get y @n5 => 2")
			})
		})
	}
}

func TestFailover_StallIsExplained(t *testing.T) {
	rule.Is(t,
		"if a leader stalls because its followers know of a committed entry that it lacks, the error names that entry")

	synctest.Test(t, func(t *testing.T) {
		// n2 and n5 lack the committed write. With n1 dead, n5 needs n3 or n4, and both refuse.
		l := startFive(t)
		do(t, l, "cut n1>n2", "cut n1>n5", "run put x 1", "sleep 1s", "kill n1", "heal", "lead n5")

		const why = " (the leader n5 lacks the committed entry 3@1, so n3 n4 won't follow it)"
		require.Contains(t, do(t, l, "put y 2"), "error unavailable: not sent: no session could be opened: "+
			"no majority acknowledged the new session in time"+why)
		trace := do(t, l, "trace n3")
		require.Equal(t, 1, strings.Count(trace, "refused"), trace)
		require.Contains(t, do(t, l, "run put y 2"), why)
		require.Regexp(t, `^error [^;]*`+regexp.QuoteMeta(why), do(t, l, "get x within 1s @n5"),
			"the lab must drop the node's advice to retry")
		require.Contains(t, do(t, l, "get x within 1s @n3"), "; no majority has confirmed the leader n5",
			"the lab must keep its own reason for a refused read")

		do(t, l, "lead n3", "wait get x @n5 => 1")
	})
}

func TestFailover_RefusedReadIsExplained(t *testing.T) {
	rule.Is(t, "if a node refuses a stale read that not even the leader could serve, the lab says why instead of "+
		"suggesting another node")

	for lines, why := range map[string]string{
		"restart n3 n4 n5; lead n5":                  "the leader n5 lacks entries that this client has seen",
		"restart n3; lead n3":                        "the leader n3 has only applied up to index 0",
		"restart n3":                                 "no leader is running",
		"restart all; lead n3; isolate n3; sleep 2s": "no majority has confirmed the leader n3",
	} {
		synctest.Test(t, func(t *testing.T) {
			l := startFive(t)
			do(t, l, "kill n5", "put x 1 => ok", "kill all")

			do(t, l, strings.Split(lines, "; ")...)

			answer := do(t, l, "timeout 100ms", "get x within 1s @n3 => error stale")
			require.Contains(t, answer, why)
			require.NotContains(t, answer, "ask another node")
		})
	}

	synctest.Test(t, func(t *testing.T) {
		l := startFive(t)
		do(t, l, "kill n1 n2 n5", "restart n3", "lead n3", "sleep 2s") // the client hasn't seen any index yet

		require.Contains(t, do(t, l, "get x within 1s @n4 => error stale"), "not even the leader n3 knows how stale")
	})
}

// Errors and timeouts at the lab's prompt.

func TestLab_UnsentWriteIsNotUnknown(t *testing.T) {
	rule.Is(t,
		"if opening a session times out, the error says that the write wasn't sent, and not that it may be applied")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)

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
		l, _ := startLab(t)
		do(t, l, "put x 1", "kill n3", "slow n1>n2 1500ms", "put x 2 => error timeout: no majority")

		do(t, l, "timeout 3s")

		do(t, l, "retry => ok", "put x 3 => ok")
		do(t, l, "kill n2", "put x 4 => error timeout: no majority")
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
	rule.Is(t, "writes stay linearizable in a hundred runs with random faults")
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
