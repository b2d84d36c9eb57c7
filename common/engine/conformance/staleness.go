package conformance

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/stage7-membership/api"
)

// anHour is a staleness bound, in milliseconds, that no test can exceed.
const anHour = 3_600_000

// readYourWrites checks that a read with "min_index" sees the client's latest write, whichever node it goes to.
func readYourWrites(c *client) {
	c.promise = `a read with the "index" of a write as its "min_index" sees that write, or is "stale"`
	for i := range 2 * len(c.Addrs) {
		before := c.index
		written := c.do(put("mine", fmt.Sprint(i)))
		require.Greater(c.t, written.Index, before, `the response to a write must include a new, higher "index"`)

		read := c.retry(within(anHour, get("mine")), api.NotLeader, api.Unavailable, api.Stale)
		require.Equal(c.t, new(fmt.Sprint(i)), read.Value)
		require.GreaterOrEqual(c.t, read.Index, written.Index)
		require.NotNil(c.t, read.StalenessMS, `a read with "max_staleness_ms" must get "staleness_ms"`)
	}

	ahead := within(anHour, get("mine"))
	ahead.MinIndex = c.index + 1e9
	ahead.TimeoutMS = 100
	c.expect(ahead, refusal(api.Stale))

	if !c.StaleGets {
		c.promise = `a linearizable read ignores "min_index"`
		c.do(wire.Request{Op: api.Get, Key: "mine", MinIndex: ahead.MinIndex})
	}
}

func listMayBeStale(c *client) {
	c.promise = `like get, list accepts "min_index" and "max_staleness_ms", and returns "index" and "staleness_ms"`
	written := c.do(put("stale list", ""))
	list := within(anHour, wire.Request{Op: api.List, Prefix: "stale list"})

	resp := c.retry(list, api.NotLeader, api.Unavailable, api.Stale)
	require.Equal(c.t, []string{"stale list"}, resp.Keys)
	require.GreaterOrEqual(c.t, resp.Index, written.Index)
	require.NotNil(c.t, resp.StalenessMS)

	list.MinIndex = c.index + 1e9
	list.TimeoutMS = 50
	c.expect(list, refusal(api.Stale))
}

// timeoutBoundsWait checks that nodes honor "timeout_ms". One prompt response is enough to pass, because a busy machine
// may delay the others.
func timeoutBoundsWait(c *client) {
	c.needsReplicas()
	r := within(anHour, get("x"))
	r.MinIndex = 1e9
	r.TimeoutMS = 20

	c.eventually(`a request waits no longer than its "timeout_ms"`, func() bool {
		began := time.Now()
		resp := c.send(c.next(""), r)
		return time.Since(began) < 500*time.Millisecond && resp.Error != nil && resp.Error.Code == api.Stale
	})

	needMajority := []wire.Request{put("timeout", "")}
	if !c.StaleGets {
		needMajority = append(needMajority, get("timeout"))
	}
	for _, r := range needMajority {
		r.TimeoutMS = 20
		c.eventually(`a request waits for a majority no longer than its "timeout_ms"`, func() bool {
			leader := findNode(c.t, c.links, "leader")
			command(c.t, c.links, "isolate "+leader.ID)
			defer command(c.t, c.links, "heal")

			began := time.Now()
			resp := c.send(leader.Client, r)
			prompt := time.Since(began) < 500*time.Millisecond
			return prompt && !resp.OK && c.status(leader).Role == "leader" // stepping down would also end the wait
		})
	}
}

func followerNamesLeader(c *client) {
	c.needsStage(grammar.FirstSession)
	redirects := func(r wire.Request) func() bool {
		return func() bool {
			leader := findNode(c.t, c.links, "leader")
			err := c.send(findNode(c.t, c.links, "follower").Client, r).Error
			return err != nil && err.Code == api.NotLeader && err.Leader == leader.Client
		}
	}
	c.eventually(`a follower responds to a write with "not_leader" and the leader's address`, redirects(put("x", "")))

	for _, read := range []wire.Request{get("x"), {Op: api.List, Prefix: "x"}} {
		if !c.StaleGets {
			c.eventually(`only the leader answers a read without "max_staleness_ms"`, redirects(read))
			continue
		}
		c.eventually(`any node answers a read without "max_staleness_ms", and says how stale it is`, func() bool {
			resp := c.send(findNode(c.t, c.links, "follower").Client, read)
			return resp.OK && resp.StalenessMS != nil
		})
	}
}

func isolatedFollowerIsStale(c *client) {
	c.needsReplicas()
	c.promise = `a follower answers a read if and only if it can satisfy "max_staleness_ms" and "min_index"`
	follower := findNode(c.t, c.links, "follower")
	c.do(put("isolated", "old"))
	c.awaitValue(follower.Client, "isolated", "old")
	applied := c.send(follower.Client, within(anHour, get("isolated"))).Index

	command(c.t, c.links, "isolate "+follower.ID)
	defer command(c.t, c.links, "heal")
	c.do(put("isolated", "new"))
	const age = 300 // in milliseconds; the old value is at least this stale
	time.Sleep(age * time.Millisecond)

	satisfiable := within(anHour, get("isolated"))
	satisfiable.MinIndex = applied
	resp := c.send(follower.Client, satisfiable)
	require.Equal(c.t, new("old"), resp.Value, "an isolated follower must answer a read that allows stale data: %v",
		resp.Error)
	require.NotNil(c.t, resp.StalenessMS)
	require.GreaterOrEqual(c.t, *resp.StalenessMS, uint64(age))

	for _, read := range []wire.Request{get("isolated"), {Op: api.List, Prefix: "isolated"}} {
		tooOld := within(age-1, read)
		behind := within(anHour, read)
		behind.MinIndex = c.index
		for _, r := range []wire.Request{tooOld, behind} {
			r.TimeoutMS = 100
			resp := c.send(follower.Client, r)
			require.NotNil(c.t, resp.Error, describe(r))
			require.Equal(c.t, api.Stale, resp.Error.Code, describe(r))
		}
	}
}

// slowFollowerBecomesFresh delays a follower's messages for longer than an election timeout. The leader's heartbeats
// still arrive on time, so the delay doesn't cause an election.
func slowFollowerBecomesFresh(c *client) {
	c.needsReplicas()
	follower := findNode(c.t, c.links, "follower")
	for _, other := range c.links.Nodes() {
		if other.ID != follower.ID {
			command(c.t, c.links, "slow "+follower.ID+">"+other.ID+" 1500ms")
		}
	}
	defer command(c.t, c.links, "heal")
	slowed := time.Now()

	c.eventually(`a follower's staleness doesn't keep growing just because its links are slow`, func() bool {
		sinceSlowed := uint64(time.Since(slowed).Milliseconds())
		return c.send(follower.Client, within(sinceSlowed, get("x"))).OK
	})
}

// isolatedLeaderAnswersNoRead sends reads immediately after isolating the leader, while the node still believes that
// it is the leader.
func isolatedLeaderAnswersNoRead(c *client) {
	if c.links == nil || c.StaleGets {
		c.t.Skip("this store has no elections, or no links that the lab can cut")
	}
	c.promise = `a read without "max_staleness_ms" is linearizable`
	c.do(put("leader", "old"))
	leader := findNode(c.t, c.links, "leader")

	command(c.t, c.links, "isolate "+leader.ID)
	defer command(c.t, c.links, "heal")

	list := wire.Request{Op: api.List, Prefix: "leader", TimeoutMS: 20} // gives up before the leader steps down
	require.False(c.t, c.send(leader.Client, list).OK, "a leader without a majority must not answer a list")

	resp := c.send(leader.Client, get("leader"))
	require.NotNil(c.t, resp.Error, "a leader without a majority must not answer a linearizable read")
	require.Contains(c.t, []string{api.Unavailable, api.NotLeader}, resp.Error.Code)
}

// awaitValue waits until a stale read of key from addr returns want.
func (c *client) awaitValue(addr, key, want string) {
	c.t.Helper()
	await(c.t, "the node returns the value", func() bool {
		value := c.send(addr, within(anHour, get(key))).Value
		return value != nil && *value == want
	})
}
