package client

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/redial"
	"raftworkbook/stage5-election/api"
)

// How the client finds the leader (§8).

func TestWrite_FollowsRedirect(t *testing.T) {
	rule.Is(t, "a write follows a follower's redirect straight to the leader (§8)")

	handlers := []handler{redirectTo("n4"), noResponse, noResponse, acceptAll, noResponse}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		require.NoError(t, c.Put(t.Context(), "k", "v"))

		require.Equal(t, []string{"n1", "n4"}, c.asked(api.Register))
		require.Equal(t, []string{"n4"}, c.asked(api.Put))
		require.Zero(t, time.Since(c.started), "the call must take no time")
	})
}

func TestWrite_FollowsRedirectToUnknownServer(t *testing.T) {
	rule.Is(t, "the client follows a redirect even to a server that it wasn't given")

	withCluster(t, []handler{redirectTo("n4"), nil, nil, acceptAll, nil}, func(t *testing.T, c *fakeCluster) {
		alone := New("n1")
		alone.Dial = c.network.DialContext
		defer alone.Close()

		require.NoError(t, alone.Put(t.Context(), "k", "v"))

		require.Equal(t, []string{"n4"}, c.asked(api.Put))
	})
}

func TestWrite_AsksNextServerForLeader(t *testing.T) {
	rule.Is(t, "if a server doesn't know the leader, the client asks the next server")

	for _, code := range []string{api.Unavailable, api.NotLeader} {
		handlers := []handler{failWith(code), failWith(code), acceptAll, noResponse}
		withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
			require.NoError(t, c.Put(t.Context(), "k", "v"))

			require.Equal(t, []string{"n1", "n2", "n3"}, c.asked(api.Register))
			require.Equal(t, []string{"n3"}, c.asked(api.Put))
			require.Len(t, c.nodes, len(names))
		})
	}
}

func TestRetry_FirstServerIsRandom(t *testing.T) {
	rule.Is(t, "a new client asks a random server first (§8)")

	first := map[string]bool{}
	for range 100 { // this uses real randomness; the chance that some server is never picked is 1 in 10^9
		withCluster(t, []handler{acceptAll}, func(t *testing.T, c *fakeCluster) {
			c.Random = New("n1").Random
			require.NoError(t, c.Put(t.Context(), "k", "v"))
			first[c.asked("")[0]] = true
		})
	}

	require.Len(t, first, len(names))
}

func TestWrite_LeavesRedirectLoop(t *testing.T) {
	rule.Is(t, "if servers redirect to each other in a loop, the client moves on to servers that it hasn't asked")

	handlers := []handler{redirectTo("n2"), redirectTo("n1"), redirectTo("n1"), redirectTo("n2"), acceptAll}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		require.NoError(t, c.Put(t.Context(), "k", "v"))

		require.Equal(t, []string{"n1", "n2", "n3", "n4", "n5"}, c.asked(api.Register))
		require.Zero(t, time.Since(c.started), "the call must take no time")
	})
}

func TestRetry_RedirectLoopEndsInTime(t *testing.T) {
	rule.Is(t, "if redirects never lead to a leader, the client backs off after each pass over the servers and gives "+
		"up at its deadline")

	for _, tc := range []struct {
		name     string
		handlers []handler
	}{
		{"two name each other", []handler{redirectTo("n2"), redirectTo("n1")}},
		{"five in a ring",
			[]handler{redirectTo("n2"), redirectTo("n3"), redirectTo("n4"), redirectTo("n5"), redirectTo("n1")}},
		{"each names itself",
			[]handler{redirectTo("n1"), redirectTo("n2"), redirectTo("n3"), redirectTo("n4"), redirectTo("n5")}},
		{"no leader known", []handler{redirectTo("")}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var handlers []handler
			for _, h := range tc.handlers {
				handlers = append(handlers, delayed(time.Millisecond, h))
			}

			withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
				ctx := within(t, 5*time.Second)
				err := c.Put(ctx, "k", "v")

				requireError(t, api.Unavailable, err)
				require.ErrorIs(t, err, context.DeadlineExceeded)
				require.Equal(t, 5*time.Second, time.Since(c.started))

				const maxPasses = 20 // without backoff, a client would make a thousand passes in five seconds
				require.Less(t, len(c.requests("")), maxPasses*len(names))
			})
		})
	}
}

func TestRetry_BoundsServersLearnedFromRedirects(t *testing.T) {
	rule.Is(t, "the client remembers a bounded number of servers, even if redirects keep naming new addresses")

	var mu sync.Mutex
	n := 0
	elsewhere := func(r api.Request) *api.Response {
		mu.Lock()
		defer mu.Unlock()
		n++
		return redirectTo(fmt.Sprintf("x%d", n))(r)
	}

	withCluster(t, []handler{elsewhere}, func(t *testing.T, c *fakeCluster) {
		requireError(t, api.Unavailable, c.Put(t.Context(), "k", "v"))
		require.Len(t, c.nodes, maxNodes)
	})
}

func TestNextNode_WritesPreferLeaderStaleReadsSpareIt(t *testing.T) {
	rule.Is(t, "the client asks each server at most once per pass; a write prefers the leader, and a retried stale "+
		"read prefers the followers")

	const (
		once  = "the client asks each server only once per pass, so that redirects can't send it in circles"
		spare = "after a failed attempt, a stale read asks the responsive followers before the leader"
	)
	write := api.Request{Op: api.Put}
	read := api.Request{Op: api.Get, MaxStalenessMS: new(uint64(1000))}

	for _, tc := range []struct {
		rule                string
		request             api.Request
		leader, asked, want string
	}{
		{"a write goes to the leader first (§8)", write, "n2", "", "n2"},
		{"a write follows a redirect immediately (§8)", write, "n4", "n1", "n4"},
		{"without a known leader, a write goes to a random server (§8)", write, "unknown", "", "n1 n2 n3 n4 n5"},
		{once, write, "unknown", "n1 n3", "n2 n4 n5"},
		{once, write, "n2", "n2", "n1 n3 n4 n5"},
		{once, write, "n2", "n1 n2 n3 n4 n5", "nil"},
		{"a stale read's first attempt may go to any server, even the leader", read, "n2", "", "n1 n2 n3 n4 n5"},
		{spare, read, "n2", "n1", "n3 n4 n5"},
		{spare, read, "n2", "n1 n3 n4 n5", "n2"},
		{once, read, "n2", "n1 n2 n3 n4 n5", "nil"},
	} {
		must := rule.New(t, tc.rule).
			Given("request", "%s", tc.request.Op).
			Given("leader", "%s", tc.leader).
			Given("asked", "[%s] of %v", tc.asked, names)

		c := New(names...)
		c.leader = findNode(c.nodes, tc.leader)
		var asked []*node
		for _, addr := range strings.Fields(tc.asked) {
			asked = append(asked, findNode(c.nodes, addr))
		}

		got := possibleNodes(must, &call{client: c, request: tc.request}, asked)
		rule.Equal(must, "as client.Random returns 0, 1, 2 and so on, nextNode's choice", tc.want, got)
	}
}

// When the leader changes.

func TestRetry_FindsNewLeader(t *testing.T) {
	rule.Is(t, "no matter how the old leader fails, a write finds the new leader, and the client remembers it")

	for _, tc := range []struct {
		name string
		old  handler
		cost time.Duration
	}{
		{"old leader redirects", redirectTo("n2"), 0},
		{"old leader knows no other", failWith(api.Unavailable), 0},
		{"old leader is down", nil, 0},
		{"old leader disconnects", disconnect, 0},
		{"old leader does not respond", noResponse, maxHedgeDelay},
		{"old leader lost quorum", delayed(900*time.Millisecond, failWith(api.Timeout)), 900 * time.Millisecond},
	} {
		t.Run(tc.name, func(t *testing.T) {
			withCluster(t, []handler{acceptAll, redirectTo("n1")}, func(t *testing.T, c *fakeCluster) {
				require.NoError(t, c.Put(t.Context(), "k", "1"))
				require.Equal(t, []string{"n1"}, c.asked(api.Put))

				c.set("n1", tc.old)
				c.set("n2", acceptAll) // n2 is the new leader, but the others still redirect to n1
				require.NoError(t, c.Put(t.Context(), "k", "2"))
				require.Equal(t, tc.cost, time.Since(c.started))

				c.Random = pickLast // so that a client that has forgotten the leader doesn't find it by luck
				require.NoError(t, c.Put(t.Context(), "k", "3"))
				require.Equal(t, tc.cost, time.Since(c.started), "the new leader is remembered")
				require.Equal(t, "n2", c.asked(api.Put)[len(c.asked(api.Put))-1])
			})
		})
	}
}

func TestRetry_ForgetsFailedLeader(t *testing.T) {
	rule.Is(t, "after a write has failed because the leader was down, silent or unavailable, the next write doesn't "+
		"prefer that server, unless a redirect has named it again")

	for _, h := range []handler{noResponse, nil, failWith(api.Unavailable)} {
		withCluster(t, []handler{acceptAll, failWith(api.Unavailable)}, func(t *testing.T, c *fakeCluster) {
			require.NoError(t, c.Put(t.Context(), "k", "v"))

			c.set("n1", h)
			c.Random = pickLast
			ctx := within(t, time.Second)
			require.Error(t, c.Put(ctx, "k", "v"))

			c.set("n5", acceptAll)
			before := len(c.asked(api.Put))
			require.NoError(t, c.Put(t.Context(), "k", "v"))
			require.Equal(t, []string{"n5"}, c.asked(api.Put)[before:])
		})
	}
}

func TestRetry_RejectedWriteKeepsLeader(t *testing.T) {
	rule.Is(t, "if the leader rejects a write that no server would accept, the client still sends its next write "+
		"straight to that leader")

	handlers := []handler{redirectTo("n2"), inSequence(failWith(api.TooLarge), acceptAll)}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		requireError(t, api.TooLarge, c.Put(t.Context(), "k", "v"))

		require.NoError(t, c.Put(t.Context(), "k", "v"))

		require.Equal(t, []string{"n2", "n2"}, c.asked(api.Put))
	})
}

func TestWrite_RetriesUntilLeaderElected(t *testing.T) {
	rule.Is(t, "a write keeps retrying while there is no leader, and succeeds soon after a leader appears")

	const (
		leaderless = 2 * time.Second
		lastPass   = 20 * time.Millisecond // more than enough to ask each server, and then to write
		maxTries   = 40                    // per server; without backoff, a client would send hundreds
	)
	for seed := range uint64(20) {
		handlers := []handler{delayed(time.Millisecond, failWith(api.Unavailable))}
		withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
			c.Random = seeded(seed)
			time.AfterFunc(leaderless, func() { c.set("n3", delayed(time.Millisecond, acceptAll)) })

			require.NoError(t, c.Put(t.Context(), "k", "v"))

			require.Greater(t, time.Since(c.started), leaderless)
			require.Less(t, time.Since(c.started), leaderless+maxBackoff+lastPass)
			require.Less(t, len(c.requests("")), maxTries*len(names))
		})
	}
}

func TestRetry_RecoversAfterLostQuorum(t *testing.T) {
	rule.Is(t, "after its writes have timed out on a leader without a majority, the same client works again")

	m := newReplica()
	withCluster(t, []handler{m.leader, redirectTo("n1")}, func(t *testing.T, c *fakeCluster) {
		require.NoError(t, c.Put(t.Context(), "k", ""))

		// Without a majority, the leader times out each write.
		c.set("n1", delayed(900*time.Millisecond, failWith(api.Timeout)))
		var calls []<-chan result
		for range 100 {
			calls = append(calls, async(func() (string, error) {
				ctx := within(t, 3*time.Second)
				_, err := c.Append(ctx, "k", "x")
				return "", err
			}))
		}

		for _, call := range calls {
			requireError(t, api.Timeout, (<-call).err)
		}

		c.set("n1", m.leader)
		for range 100 {
			_, err := c.Append(t.Context(), "k", "y")
			require.NoError(t, err)
		}
		require.Equal(t, strings.Repeat("y", 100), m.value("k"))
	})
}

func TestRetry_WaitsForServersToStart(t *testing.T) {
	rule.Is(t,
		"a read or write that begins while all servers are down succeeds soon after one of them is able to answer it")

	withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
		call := asyncGet(t.Context(), c.Client, "k")

		time.Sleep(3 * time.Second)
		c.set("n2", acceptAll)

		got := <-call
		require.NoError(t, got.err)
		require.LessOrEqual(t, got.after, 3*time.Second+maxBackoff)
	})
}

func TestRetry_ReconnectsToRestartedServers(t *testing.T) {
	rule.Is(t, "the client reconnects to a server each time that server restarts")

	withCluster(t, []handler{acceptAll, nil}, func(t *testing.T, c *fakeCluster) {
		for range 20 {
			require.NoError(t, c.Put(t.Context(), "k", "v"))
			_, _, err := c.Get(t.Context(), "k")
			require.NoError(t, err)

			c.set("n1", nil)
			time.AfterFunc(time.Second, func() { c.set("n1", acceptAll) })
		}
	})
}

// Which server gets a read.

func TestRetry_SpreadsStaleReadsOverServers(t *testing.T) {
	rule.Is(t, "the leader gets every write, but reads that may be stale are spread evenly over all servers")

	const reads = 1000
	handlers := []handler{redirectTo("n4"), redirectTo("n4"), redirectTo("n4"), acceptAll, redirectTo("n4")}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		c.Random = seeded(1)
		require.NoError(t, c.Put(t.Context(), "k", "v")) // the first write finds the leader

		for range 100 {
			require.NoError(t, c.Put(t.Context(), "k", "v"))
		}
		require.Equal(t, slices.Repeat([]string{"n4"}, 1+100), c.asked(api.Put))

		for range 100 {
			_, err := c.Do(t.Context(), api.Request{Op: api.List})
			require.NoError(t, err)
		}
		require.Equal(t, slices.Repeat([]string{"n4"}, 100), c.asked(api.List))

		c.MaxStaleness = time.Second
		for range reads {
			_, _, err := c.Get(t.Context(), "k")
			require.NoError(t, err)
		}

		at := map[string]int{}
		for _, name := range c.asked(api.Get) {
			at[name]++
		}
		for _, name := range names {
			require.InEpsilon(t, reads/len(names), at[name], 0.25, name) // 25% is about four standard deviations
		}
	})
}

func TestRead_LinearizableReadFindsLeader(t *testing.T) {
	rule.Is(t, "a linearizable read follows a redirect, and later reads and writes go straight to that leader")

	handlers := []handler{redirectTo("n4"), noResponse, noResponse, acceptAll, noResponse}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		for range 2 {
			_, _, err := c.Get(t.Context(), "k")
			require.NoError(t, err)
		}
		require.NoError(t, c.Put(t.Context(), "k", "v"))

		require.Equal(t, []string{"n1", "n4", "n4"}, c.asked(api.Get))
		require.Equal(t, []string{"n4"}, c.asked(api.Register))
		require.Zero(t, time.Since(c.started), "the call must take no time")
	})
}

func TestRead_StaleReadDoesNotSetLeader(t *testing.T) {
	rule.Is(t, "the client doesn't assume that a server is the leader just because it answered a stale read")

	handlers := []handler{acceptAll, acceptAll, acceptAll, acceptAll, acceptAll}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		c.MaxStaleness = time.Second

		_, _, err := c.Get(t.Context(), "k")
		require.NoError(t, err)

		require.True(t, c.leader == nil, "the client must not treat any server as the leader")
	})
}

func TestRead_MovesOnFromDeposedLeader(t *testing.T) {
	rule.Is(t, "if the old leader can't answer a linearizable read, the client finds and remembers the new leader")

	withCluster(t, []handler{acceptAll, acceptAll, failWith(api.Unavailable)}, func(t *testing.T, c *fakeCluster) {
		_, _, err := c.Get(t.Context(), "k")
		require.NoError(t, err)

		c.set("n1", failWith(api.Unavailable))
		for range 2 {
			_, _, err = c.Get(t.Context(), "k")
			require.NoError(t, err)
		}

		require.Equal(t, []string{"n1", "n1", "n2", "n2"}, c.asked(api.Get))
	})
}

func TestRead_RetriesAfterAnyFailure(t *testing.T) {
	rule.Is(t, "a read moves on to the next server if one is down, silent or stale, or sends an invalid response")

	for _, h := range []handler{
		noResponse, disconnect, nil, failWith(api.Unavailable), failWith(api.NotLeader),
		failWith(api.Stale), failWith(api.Timeout),
		failWith("new_in_a_later_version"),
		func(api.Request) *api.Response { return &api.Response{} }, // a response without a result
	} {
		withCluster(t, []handler{h, acceptAll}, func(t *testing.T, c *fakeCluster) {
			got := <-asyncGet(t.Context(), c.Client, "k")

			require.NoError(t, got.err)
			require.Equal(t, "v", got.value)
			require.LessOrEqual(t, got.after, maxHedgeDelay)
		})
	}
}

func TestRead_AvoidsServerThatTimedOut(t *testing.T) {
	rule.Is(t, "once a read has waited too long for a hung or lagging server, stale reads avoid that server for a "+
		"while, and then return to it")

	lagging := func(r api.Request) *api.Response { // waits for entries that never arrive
		return delayed(time.Duration(r.TimeoutMS)*time.Millisecond, failWith(api.Stale))(r)
	}

	for _, bad := range []handler{noResponse, lagging} {
		withCluster(t, []handler{bad, acceptAll}, func(t *testing.T, c *fakeCluster) {
			c.MaxStaleness = time.Second
			read := func() { require.NoError(t, (<-asyncGet(t.Context(), c.Client, "k")).err) }

			read()
			time.Sleep(cooldown - time.Millisecond)
			read()
			require.Equal(t, []string{"n1", "n2", "n2"}, c.asked(api.Get))

			c.set("n1", acceptAll)
			time.Sleep(time.Millisecond)
			read()
			require.Equal(t, []string{"n1", "n2", "n2", "n1"}, c.asked(api.Get))
		})
	}
}

func TestRead_AsksAvoidedServerLast(t *testing.T) {
	rule.Is(t, "a server that was silent is still asked if no other can answer, and isn't avoided once it has")

	behind := delayed(maxHedgeDelay+time.Millisecond, failWith(api.Stale))
	withCluster(t, []handler{inSequence(behind, acceptAll), failWith(api.Stale)}, func(t *testing.T, c *fakeCluster) {
		c.MaxStaleness = time.Second

		for range 2 {
			_, _, err := c.Get(t.Context(), "k")
			require.NoError(t, err)
		}

		firstPass, secondPass, secondRead := "n1 n2 n3 n4 n5", " n2 n3 n4 n5 n1", " n1"
		require.Equal(t, firstPass+secondPass+secondRead, strings.Join(c.asked(api.Get), " "))
	})
}

func TestRetry_OneConnectionPerServer(t *testing.T) {
	rule.Is(t, "the client opens one connection per server, no matter how many calls run concurrently")

	withCluster(t, []handler{acceptAll}, func(t *testing.T, c *fakeCluster) {
		c.Random = seeded(1)
		c.MaxStaleness = time.Second // so that any server may respond
		var mu sync.Mutex
		dialed := map[string]int{}
		c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			mu.Lock()
			dialed[addr]++
			mu.Unlock()
			time.Sleep(time.Millisecond) // so that other calls ask for the connection during the dial
			return c.network.DialContext(ctx, network, addr)
		}

		var all sync.WaitGroup
		for range 64 {
			all.Go(func() {
				for range 20 {
					_, _, err := c.Get(t.Context(), "k")
					require.NoError(t, err)
				}
			})
		}
		all.Wait()

		require.Equal(t, map[string]int{"n1": 1, "n2": 1, "n3": 1, "n4": 1, "n5": 1}, dialed)
	})
}

func TestNew_WithoutServersSaysSo(t *testing.T) {
	rule.Is(t, "a client without any servers rejects every request, and says what's missing")

	c := New()
	defer c.Close()

	for _, r := range []api.Request{{Op: api.Get, Key: "k"}, {Op: api.Delete, Key: "k"}, {Op: api.Status}} {
		_, err := c.Do(t.Context(), r)
		require.EqualError(t, err, "bad_request: the client has no servers; pass at least one address to New")
	}
}

func TestClient_LocalRequestsAskFirstServerOnce(t *testing.T) {
	rule.Is(t, "a request about one server, such as status, goes to the first server in the list and is never retried")

	requests := []api.Request{{Op: api.Status}, {Op: api.Lead}, {Op: api.Log}, {Op: api.Trace, Value: new("on")}}
	withoutResponse := map[string]string{
		api.Status: api.Unavailable, // status changes nothing, so its failure is always definite
		api.Log:    api.Unavailable,
		api.Lead:   api.Timeout,
		api.Trace:  api.Timeout,
	}

	for _, r := range requests {
		withCluster(t, []handler{acceptAll}, func(t *testing.T, c *fakeCluster) {
			c.Random = pickLast
			_, err := c.Do(t.Context(), r)
			require.NoError(t, err)
			require.Equal(t, []string{"n1"}, c.asked(""))
		})

		withCluster(t, []handler{disconnect, acceptAll}, func(t *testing.T, c *fakeCluster) {
			_, err := c.Do(t.Context(), r)
			requireError(t, withoutResponse[r.Op], err)
			require.Equal(t, []string{"n1"}, c.asked(""))
		})

		withCluster(t, []handler{nil, acceptAll}, func(t *testing.T, c *fakeCluster) {
			_, err := c.Do(t.Context(), r)
			requireError(t, api.Unavailable, err)
			require.Zero(t, time.Since(c.started), "the call must take no time")
		})
	}
}

// A client's reads never go back in time (D§6.4.1).

func TestRetry_ReadsItsOwnWrites(t *testing.T) {
	rule.Is(t, "a client reads its own writes, even from followers that are seconds behind (D§6.4.1)")

	leader := newReplica()
	handlers := []handler{nil}
	var followers []*replica
	for range names[1:] {
		m := newReplica()
		followers = append(followers, m)
		handlers = append(handlers, m.follower)
	}
	handlers[0] = func(r api.Request) *api.Response {
		if r.Kind() == api.Write {
			time.Sleep(time.Millisecond) // so that two writes never reach a follower at the same time
			for i, m := range followers {
				time.AfterFunc(time.Duration(i)*time.Second, func() { m.leader(r) }) // follower i lags by i seconds
			}
		}
		return leader.leader(r)
	}

	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		c.Random = seeded(1)
		c.MaxStaleness = time.Hour

		for i := range 50 {
			want := fmt.Sprint(i)
			require.NoError(t, c.Put(t.Context(), "k", want))
			got, _, err := c.Get(t.Context(), "k")
			require.NoError(t, err)
			rule.Equal(t, "the value that the client reads", want, got)
		}

		time.Sleep(time.Minute) // wait until all followers have the last write
		for _, m := range followers {
			require.Equal(t, "49", m.value("k"))
		}
	})
}

func TestRead_SendsHighestSeenIndex(t *testing.T) {
	rule.Is(t, "each read asks for at least the highest log index that the client has seen in any response (D§6.4.1)")

	answers := []handler{acceptAtIndex(5), acceptAtIndex(9), acceptAtIndex(3), acceptAtIndex(12)}
	withCluster(t, []handler{inSequence(answers...), nil}, func(t *testing.T, c *fakeCluster) {
		require.NoError(t, c.Put(t.Context(), "k", "v"))
		for range 3 {
			_, _, err := c.Get(t.Context(), "k")
			require.NoError(t, err)
		}
		_, err := c.Do(t.Context(), api.Request{Op: api.List})
		require.NoError(t, err)

		var least []uint64
		for _, r := range slices.Concat(c.requests(api.Get), c.requests(api.List)) {
			least = append(least, r.MinIndex)
		}
		rule.Equal(t, "the list of the reads' min_index", []uint64{5, 9, 9, 12}, least)
	})
}

func TestRead_KeepsCallersMinIndex(t *testing.T) {
	rule.Is(t, "a read asks for its caller's minimum index if that is higher than any index that the client has seen")

	const seen = 5
	withCluster(t, []handler{acceptAtIndex(seen)}, func(t *testing.T, c *fakeCluster) {
		require.NoError(t, c.Put(t.Context(), "k", "v"))

		_, err := c.Do(t.Context(), api.Request{Op: api.Get, Key: "k", MinIndex: seen + 1})

		require.NoError(t, err)
		rule.Equal(t, "the read's min_index", uint64(seen+1), c.requests(api.Get)[0].MinIndex)
	})
}

func TestWrite_NeverLowersSeenIndex(t *testing.T) {
	rule.Is(t, "a write response with a lower index doesn't lower the minimum index of later reads")

	handlers := []handler{inSequence(acceptAtIndex(9), acceptAtIndex(2)), nil}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		require.NoError(t, c.Put(t.Context(), "k", "1"))
		require.NoError(t, c.Put(t.Context(), "k", "2"))

		_, _, err := c.Get(t.Context(), "k")
		require.NoError(t, err)

		require.Equal(t, uint64(9), c.requests(api.Get)[0].MinIndex)
	})
}

func TestRetry_IgnoresIndexOfInvalidResponse(t *testing.T) {
	rule.Is(t, "the index in an invalid response is ignored, so later reads don't wait for an unreachable index")

	invalid := func(api.Request) *api.Response { return &api.Response{Index: 1 << 60} }
	withCluster(t, []handler{inSequence(invalid, acceptAll), nil}, func(t *testing.T, c *fakeCluster) {
		for range 2 {
			_, _, err := c.Get(t.Context(), "k")
			require.NoError(t, err)
		}

		for _, r := range c.requests(api.Get) {
			require.Zero(t, r.MinIndex, "the read must not ask for a minimum index")
		}
	})
}

// Bounded staleness.

func TestRead_SendsStalenessBoundOnlyIfSet(t *testing.T) {
	rule.Is(t, "the client's staleness bound, if set, applies only to reads, and a request's own bound overrides it")

	withCluster(t, []handler{acceptAll}, func(t *testing.T, c *fakeCluster) {
		for _, c.MaxStaleness = range []time.Duration{0, time.Millisecond - 1} { // less than a millisecond counts as 0
			_, _, err := c.Get(t.Context(), "k")
			require.NoError(t, err)
		}

		c.MaxStaleness = time.Second
		require.NoError(t, c.Put(t.Context(), "k", "v"))
		_, err := c.Do(t.Context(), api.Request{Op: api.Get, Key: "k", MaxStalenessMS: new(uint64(0))})
		require.NoError(t, err)

		for _, r := range c.requests("")[:4] { // the first two gets, the register and the put
			require.True(t, r.MaxStalenessMS == nil, "the %s must not carry a staleness bound", r.Op)
		}
		require.Equal(t, new(uint64(0)), c.requests("")[4].MaxStalenessMS)
	})
}

func TestRead_SendsSmallestStalenessBound(t *testing.T) {
	rule.Is(t, "a staleness bound of one millisecond is sent to the server, and isn't rounded down to none")

	withCluster(t, []handler{acceptAll}, func(t *testing.T, c *fakeCluster) {
		c.MaxStaleness = time.Millisecond

		_, _, err := c.Get(t.Context(), "k")

		require.NoError(t, err)
		require.Equal(t, new(uint64(1)), c.requests(api.Get)[0].MaxStalenessMS)
	})
}

func TestRead_SkipsStaleServers(t *testing.T) {
	rule.Is(t, "a read skips servers that are too stale, without backing off, until it finds one that is fresh enough")

	for seed := range uint64(20) {
		handlers := []handler{
			failWith(api.Stale),
			failWith(api.Stale),
			failWith(api.Stale),
			acceptAll,
			failWith(api.Stale),
		}
		withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
			c.Random = seeded(seed)
			c.MaxStaleness = 1500 * time.Millisecond

			_, _, err := c.Get(t.Context(), "k")
			require.NoError(t, err)

			require.Zero(t, time.Since(c.started), "the call must take no time")
			for _, r := range c.requests("") {
				require.Equal(t, new(uint64(1500)), r.MaxStalenessMS)
			}
		})
	}
}

func TestRead_EveryAttemptHasStalenessBound(t *testing.T) {
	rule.Is(t, "a read never relaxes its staleness bound, no matter how often it's rejected")

	withCluster(t, []handler{failWith(api.Stale)}, func(t *testing.T, c *fakeCluster) {
		c.MaxStaleness = 300 * time.Millisecond
		_, _, err := c.Get(t.Context(), "k")
		requireError(t, api.Stale, err)

		attempts := c.requests(api.Get)
		require.Greater(t, len(attempts), 2*len(names), "several passes")
		for _, r := range attempts {
			require.Equal(t, new(uint64(300)), r.MaxStalenessMS)
		}
	})
}

func TestRead_ReturnsStaleError(t *testing.T) {
	rule.Is(t, "if all servers are too stale, a read retries until its deadline and then returns a stale error")

	withCluster(t, []handler{failWith(api.Stale)}, func(t *testing.T, c *fakeCluster) {
		c.MaxStaleness = time.Millisecond

		_, _, err := c.Get(t.Context(), "k")

		requireError(t, api.Stale, err)
		require.Equal(t, callTimeout, time.Since(c.started))
	})
}

// Hedging: when a server is slow or silent.

func TestHedge_SilentServerCostsLittle(t *testing.T) {
	rule.Is(t, "a read or write waits at most a second for a silent server before asking the next one, and moves on "+
		"sooner if the call's timeout is short")

	for _, tc := range []struct {
		name    string
		handler handler
		costs   bool
	}{
		{"no response", noResponse, true},
		{"unreachable", nil, true},
		{"connection refused", nil, false},
		{"disconnect", disconnect, false},
	} {
		for _, limit := range []struct{ call, delay time.Duration }{
			{time.Second, 100 * time.Millisecond}, // half of the timeout, divided among five servers
			{5 * time.Second, 500 * time.Millisecond},
			{time.Hour, maxHedgeDelay},
		} {
			t.Run(fmt.Sprintf("%s/%s", tc.name, limit.call), func(t *testing.T) {
				handlers := []handler{tc.handler, redirectTo("n5"), redirectTo("n5"), redirectTo("n5"), acceptAll}
				withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
					if tc.name == "unreachable" {
						c.makeUnreachable("n1")
					}
					want := time.Duration(0)
					if tc.costs {
						want = limit.delay
					}

					ctx := within(t, limit.call)
					require.NoError(t, c.Put(ctx, "k", "v"))
					require.Equal(t, want, time.Since(c.started))

					time.Sleep(cooldown) // so that the client is willing to ask n1 first again
					c.leader = nil
					began := time.Now()
					ctx = within(t, limit.call)
					_, _, err := c.Get(ctx, "k")
					require.NoError(t, err)
					require.Equal(t, want, time.Since(began))
				})
			})
		}
	}
}

func TestRetry_AsksAllServersInHalfTheTime(t *testing.T) {
	rule.Is(t, "even if all other servers are silent, a read or write tries the last server within the first half of "+
		"the call's timeout")

	handlers := []handler{noResponse, noResponse, noResponse, noResponse, acceptAll}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		const timeout = 6 * time.Second // a full second for each of the four would take more than half of it

		_, _, err := c.Get(within(t, timeout), "k")

		require.NoError(t, err)
		require.Equal(t, names, c.asked(api.Get))
		require.Less(t, time.Since(c.started), timeout/2)
	})
}

func TestHedge_SlowCommitNeedsOneCopy(t *testing.T) {
	rule.Is(t, "if a commit is slow but within the server's own time limit, the leader gets one copy of the write, and "+
		"the call takes no longer than the commit")

	for _, commit := range []time.Duration{1200 * time.Millisecond, 3 * time.Second, 9900 * time.Millisecond} {
		withCluster(t, []handler{inSequence(slowLeader(commit)), redirectTo("n1")}, func(t *testing.T, c *fakeCluster) {
			require.NoError(t, c.Put(within(t, commit*5/4), "k", "v"), "a commit takes %v", commit)

			require.Equal(t, commit, time.Since(c.started))
			require.Contains(t, c.asked(api.Put), "n2", "the call must have hedged")
			rule.Equal(t, "the number of copies sent to the leader", 1, c.copies(api.Put, "n1"))
		})
	}
}

func TestHedge_FirstSuccessEndsCall(t *testing.T) {
	rule.Is(t, "a call that has asked two servers returns as soon as either succeeds, whichever was asked first")

	const second = 1500 * time.Millisecond // n2 is asked after one second, and responds half a second later
	for _, first := range []time.Duration{1200 * time.Millisecond, 3 * time.Second} {
		handlers := []handler{delayed(first, acceptAll), delayed(second-maxHedgeDelay, acceptAll)}
		withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
			got := <-asyncGet(t.Context(), c.Client, "k")

			require.Equal(t, result{value: "v", after: min(first, second)}, got)
			require.Equal(t, []string{"n1", "n2"}, c.asked(api.Get))
		})
	}
}

func TestHedge_OutlastsSlowNetwork(t *testing.T) {
	rule.Is(t, "a write succeeds even if every server takes longer to respond than the client waits before moving on")

	const roundTrip = 2500 * time.Millisecond
	handlers := []handler{delayed(roundTrip, acceptAll), delayed(roundTrip, redirectTo("n1"))}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		require.NoError(t, c.Put(t.Context(), "k", "v"))

		require.Equal(t, 2*roundTrip, time.Since(c.started)) // one for the session and one for the write
	})
}

func TestHedge_FindsSuccessorOfSilentLeader(t *testing.T) {
	rule.Is(t, "while a hung or isolated leader owes a response, the call keeps asking the others, and finds its "+
		"successor")

	for _, old := range []handler{noResponse, slowLeader(time.Hour)} {
		withCluster(t, []handler{inSequence(old), redirectTo("n1")}, func(t *testing.T, c *fakeCluster) {
			const election = 6 * time.Second
			time.AfterFunc(election, func() { c.set("n5", acceptAll) })

			require.NoError(t, c.Put(t.Context(), "k", "v"))

			require.LessOrEqual(t, time.Since(c.started), election+maxBackoff+maxHedgeDelay)
			rule.Equal(t, "the number of copies sent to the old leader", 1, c.copies(api.Put, "n1"))
			require.LessOrEqual(t, c.copies(api.Put, "n2"), int(election/maxHedgeDelay), "each pass must wait for n1")
		})
	}
}

func TestHedge_AsksAgainOnceAttemptHasEnded(t *testing.T) {
	rule.Is(t, "a silent server is asked again once it has responded with an error or its connection has broken")

	const silence = 3 * time.Second
	for _, ends := range []handler{failWith(api.Timeout), disconnect} {
		handlers := []handler{inSequence(delayed(silence, ends), acceptAll), redirectTo("n1")}
		withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
			require.NoError(t, c.Put(t.Context(), "k", "v"))

			require.GreaterOrEqual(t, time.Since(c.started), silence)
			require.LessOrEqual(t, time.Since(c.started), silence+maxBackoff)
		})
	}
}

func TestHedge_OverloadedLeaderDoesOnlyUsefulWork(t *testing.T) {
	rule.Is(t, "when writes queue up at an overloaded leader but don't time out, the client causes no retry storm: "+
		"each is committed once")

	const writers, writes = 100, 3
	const perCommit = 25 * time.Millisecond // so each write waits 2.5 seconds for its turn
	var mu sync.Mutex
	var idleAt time.Time
	overloaded := func(r api.Request) *api.Response { // commits every copy, even if nobody waits for it any longer
		mu.Lock()
		wait := max(time.Until(idleAt), 0) + perCommit
		idleAt = time.Now().Add(wait)
		mu.Unlock()
		return slowLeader(wait)(r)
	}

	withCluster(t, []handler{inSequence(overloaded), redirectTo("n1")}, func(t *testing.T, c *fakeCluster) {
		var all sync.WaitGroup
		var failed atomic.Int64
		for range writers {
			all.Go(func() {
				for range writes {
					if c.Put(t.Context(), "k", "v") != nil {
						failed.Add(1)
					}
				}
			})
		}
		all.Wait()

		rule.Equal(t, "the number of failed writes", int64(0), failed.Load())
		rule.Equal(t, "the number of commits", writers*writes, c.copies(api.Put, "n1"))
		require.Contains(t, c.asked(api.Put), "n2", "the calls must have hedged")
	})
}

func TestHedge_OpenAttemptMakesFinalErrorUnknown(t *testing.T) {
	rule.Is(t, "if one server rejects a write with an error that isn't worth a retry while another still owes a "+
		"response, the outcome is unknown")

	withCluster(t, []handler{inSequence(noResponse), failWith(api.TooLarge)}, func(t *testing.T, c *fakeCluster) {
		err := c.Put(t.Context(), "k", "v")

		requireError(t, api.Timeout, err)
		require.ErrorContains(t, err, "injected error")
		require.Equal(t, maxHedgeDelay, time.Since(c.started), "the call must not wait for the silent server")
	})
}

func TestHedge_CallCollectsOpenAttempts(t *testing.T) {
	rule.Is(t, "a call reports its error only after its open attempts have recorded whether they sent the write")

	withCluster(t, []handler{noResponse, failWith(api.TooLarge)}, func(t *testing.T, c *fakeCluster) {
		ctx, end := c.begin(t.Context())
		defer end()
		call := c.newCall(ctx, api.Request{Op: api.Delete, Key: "k", Session: sessionID, Seq: 1, Done: 1})

		// A canceled attempt usually ends so quickly that a call would get away with not waiting for it. Start this one
		// by hand, in a context that the call doesn't cancel, so that it's certain to end late.
		ended := make(chan struct{})
		call.attempts[c.nodes[0]] = ended
		go call.attempt(ctx, c.nodes[0], ended)

		_, err := call.do(ctx)

		requireError(t, api.Timeout, err)
		require.Equal(t, []string{"n1", "n2"}, c.asked(api.Delete))
	})
}

func TestHedge_ResponsesThatArriveTogether(t *testing.T) {
	rule.Is(t, "if another response arrives just as a final error ends the call, a success still wins, and an unknown "+
		"outcome still counts")

	for _, tc := range []struct {
		other handler
		code  string // empty for a success
	}{{acceptAll, ""}, {failWith(api.SessionExpired), api.Timeout}} {
		withCluster(t, []handler{tc.other, failWith(api.TooLarge)}, func(t *testing.T, c *fakeCluster) {
			// Run the two attempts by hand, in a context that the first one doesn't cancel.
			ctx, end := c.begin(t.Context())
			defer end()
			call := c.newCall(ctx, api.Request{Op: api.Delete, Key: "k", Session: sessionID, Seq: 1, Done: 1})
			call.end = func() {}
			call.attempt(ctx, c.nodes[1], make(chan struct{}))
			call.attempt(ctx, c.nodes[0], make(chan struct{}))
			end()

			_, err := call.do(ctx)

			if tc.code == "" {
				require.Nil(t, err)
			} else {
				requireError(t, tc.code, err)
			}
		})
	}
}

func TestHedge_ConnectionsAreProbed(t *testing.T) {
	rule.Is(t, "the client probes a silent connection every second, so that it breaks if the server has forgotten it")

	withCluster(t, []handler{acceptAll}, func(t *testing.T, c *fakeCluster) {
		var probed probedConn
		c.Dial = func(ctx context.Context, network, addr string) (_ net.Conn, err error) {
			probed.Conn, err = c.network.DialContext(ctx, network, addr)
			return &probed, err
		}

		require.NoError(t, c.Put(t.Context(), "k", "v"))

		require.True(t, probed.config.Enable, "keepalive must be on")
		require.Equal(t, time.Second, probed.config.Idle)
		require.Equal(t, time.Second, probed.config.Interval)
	})
}

func TestRetry_DialOutlivesCall(t *testing.T) {
	rule.Is(t, "a dial continues after its call has timed out, so that a later call can use the connection")

	const timeout = time.Second
	withCluster(t, []handler{acceptAll, nil}, func(t *testing.T, c *fakeCluster) {
		c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			sleep(ctx, timeout*3/2)
			return c.network.DialContext(ctx, network, addr)
		}

		_, _, err := c.Get(within(t, timeout), "k")
		requireError(t, api.Unavailable, err)

		_, _, err = c.Get(within(t, timeout), "k")
		require.NoError(t, err)
	})
}

func TestRetry_ReplacesDialThatHangs(t *testing.T) {
	rule.Is(t, "a hanging dial eventually times out and is replaced by a new one")

	withCluster(t, []handler{acceptAll}, func(t *testing.T, c *fakeCluster) {
		c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if time.Since(c.started) < redial.Timeout {
				return hangingDial(ctx, network, addr)
			}
			return c.network.DialContext(ctx, network, addr)
		}

		_, _, err := c.Get(t.Context(), "k")
		require.NoError(t, err)
	})
}

func TestRetry_ServerTimeoutEndsBeforeCall(t *testing.T) {
	rule.Is(t, "the client gives the server slightly less time than the call has left, so that the server's error "+
		"arrives before the call ends")

	withCluster(t, []handler{acceptAll}, func(t *testing.T, c *fakeCluster) {
		const timeoutMS = 5000
		require.NoError(t, c.Put(within(t, timeoutMS*time.Millisecond), "k", "v"))

		for _, r := range c.requests("") {
			require.Greater(t, r.TimeoutMS, uint64(timeoutMS*3/4), r.Op)
			require.Less(t, r.TimeoutMS, uint64(timeoutMS), r.Op)
		}
	})
}

// Backing off and giving up.

func TestRetry_BackoffIsRandomAndDoubles(t *testing.T) {
	rule.Is(t, "the backoff after each pass over the servers is random, and its limit doubles up to a maximum")

	withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
		var limits []time.Duration
		c.Random = func(n int) int {
			limits = append(limits, time.Duration(n))
			return n / 2
		}

		for pass := range 100 { // enough passes for unchecked doubling to overflow
			began := time.Now()
			c.backOff(t.Context(), pass)
			require.Equal(t, limits[pass]/2, time.Since(began))
		}

		for pass, want := range []time.Duration{20, 40, 80, 160, 320, 500, 500} {
			require.Equal(t, want*time.Millisecond, limits[pass])
		}
		require.Equal(t, maxBackoff, limits[99])
	})
}

func TestRetry_BackoffSpreadsClients(t *testing.T) {
	rule.Is(t, "clients that fail at the same moment retry at different times")

	withCluster(t, []handler{failWith(api.Unavailable)}, func(t *testing.T, c *fakeCluster) {
		const clients = 20
		var all sync.WaitGroup
		for i := range clients {
			other := New("n1")
			other.Dial = c.network.DialContext
			other.Random = seeded(uint64(i))
			t.Cleanup(other.Close)
			all.Go(func() { other.Get(t.Context(), "k") })
		}
		all.Wait()

		at := map[time.Duration]int{}
		for _, r := range c.requests("") {
			at[r.when.Truncate(time.Microsecond)]++
		}
		require.Equal(t, clients, at[0])

		delete(at, 0)
		for when, n := range at {
			require.LessOrEqual(t, n, 2, when) // two retries may happen to coincide
		}
		require.Greater(t, len(at), 20*clients) // each client makes about 40 attempts in ten seconds
	})
}

func TestRetry_FinalErrorsAreNotRetried(t *testing.T) {
	rule.Is(t, "a request that every server would reject, such as one that's too large, isn't retried")

	for _, code := range []string{api.BadRequest, api.UnknownOp, api.TooLarge} {
		for _, r := range []api.Request{{Op: api.Get, Key: "k"}, {Op: api.Append, Key: "k", Value: new("v")}} {
			withCluster(t, []handler{inSequence(failWith(code), acceptAll)}, func(t *testing.T, c *fakeCluster) {
				_, err := c.Do(t.Context(), r)

				requireError(t, code, err)
				require.EqualError(t, err, code+": injected error")
				require.Len(t, c.requests(r.Op), 1)
				require.Zero(t, time.Since(c.started), "the call must take no time")
			})
		}
	}
}

func TestRetry_SilenceDoesNotEndCall(t *testing.T) {
	rule.Is(t, "a silent server doesn't end the call, and the call's error reports what finally ended it")

	withCluster(t, []handler{noResponse}, func(t *testing.T, c *fakeCluster) {
		ctx, interrupt := context.WithCancel(t.Context())
		call := asyncGet(ctx, c.Client, "k")
		const patience = 3*maxHedgeDelay + maxHedgeDelay/2 // runs out during the fourth attempt
		time.Sleep(patience)
		interrupt()

		got := <-call
		require.Equal(t, patience, got.after)
		require.ErrorIs(t, got.err, context.Canceled)
		require.NotErrorIs(t, got.err, context.DeadlineExceeded)
		require.Len(t, c.requests(api.Get), 4)

		got = <-asyncGet(t.Context(), c.Client, "k")
		require.Equal(t, callTimeout, got.after)
		require.ErrorIs(t, got.err, context.DeadlineExceeded)
	})
}

func TestRetry_ContextEndsBackoff(t *testing.T) {
	rule.Is(t, "a call that is canceled during a backoff returns immediately")

	withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
		ctx, interrupt := context.WithCancel(t.Context())
		call := asyncGet(ctx, c.Client, "k")

		time.Sleep(time.Second + time.Millisecond) // the call is backing off at this point
		interrupt()

		got := <-call
		require.Equal(t, time.Second+time.Millisecond, got.after)
		require.ErrorIs(t, got.err, context.Canceled)
	})
}

func TestClose_EndsRetries(t *testing.T) {
	rule.Is(t, "closing the client ends a write immediately, whether it's waiting for a session, a retry or a response")

	for _, tc := range []struct {
		name     string
		handlers []handler
		block    func(c *fakeCluster)
	}{
		{"during backoff", []handler{nil}, nil},
		{"opening a session", []handler{noResponse}, nil},
		{"sharing the wait for a session", []handler{noResponse}, func(c *fakeCluster) { c.asyncPut(c.t, "k") }},
		{"waiting for older writes", []handler{inSequence(noResponse), redirectTo("n1")}, func(c *fakeCluster) {
			for range window {
				c.asyncPut(c.t, "k")
			}
		}},
		{"waiting for the response", []handler{inSequence(noResponse)}, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			withCluster(t, tc.handlers, func(t *testing.T, c *fakeCluster) {
				if tc.block != nil {
					tc.block(c)
				}
				synctest.Wait()
				call := c.asyncPut(t, "k")
				time.Sleep(time.Millisecond)

				c.Close()
				got := <-call
				require.ErrorIs(t, got.err, errClosed)
				require.Equal(t, time.Millisecond, got.after)

				err := c.Put(t.Context(), "k", "v")
				requireError(t, api.Unavailable, err)
				require.ErrorIs(t, err, errClosed)
			})
		})
	}
}

func TestClose_CancelsLaterCallsBeforeTheyStart(t *testing.T) {
	rule.Is(t, "a call on a closed client is canceled from the start, so it has no chance to send anything")

	c := New("n1")
	c.Close()

	ctx, end := c.begin(t.Context())
	defer end()

	require.ErrorIs(t, context.Cause(ctx), errClosed)
}

// possibleNodes returns every server that nextNode can pick as the random number varies, such as "n1 n3" or "nil".
func possibleNodes(t testing.TB, c *call, asked []*node) string {
	nodes := c.client.allNodes()
	var picked []string
	for random := range names {
		c.client.Random = func(n int) int { return random % n }
		addr := "nil"
		if n := c.nextNode(asked); n != nil {
			addr = n.addr
		}

		require.True(t, c.client.mu.TryLock(), "nextNode left client.mu locked; it must unlock it on every path")
		c.client.mu.Unlock()
		require.True(t, slices.Equal(nodes, c.client.nodes), "nextNode changed client.nodes; it must filter a copy")

		if !slices.Contains(picked, addr) {
			picked = append(picked, addr)
		}
	}
	return strings.Join(picked, " ")
}

// A probedConn records its keepalive settings.
type probedConn struct {
	net.Conn
	config net.KeepAliveConfig
}

func (c *probedConn) SetKeepAliveConfig(config net.KeepAliveConfig) error {
	c.config = config
	return nil
}

var _ keepAliver = (*net.TCPConn)(nil)
