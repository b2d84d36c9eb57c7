package server

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage4-smart-client/api"
	"raftworkbook/stage4-smart-client/raft"
)

// Reads from any node's store.

func TestRead_NeedsCommitIndex(t *testing.T) {
	rule.Is(t, "a new leader refuses reads until its no-op is committed (§8), and a restarted follower until it knows "+
		"of at least one committed entry")

	synctest.Test(t, func(t *testing.T) {
		c := newFollowers(t, 3)
		requireUnavailable := func(id string) {
			t.Helper()
			requireError(t, api.Unavailable, c.do(id, staleGet("x")))
		}

		requireUnavailable("n2")

		c.isolate("n1")
		c.lead("n1")
		requireUnavailable("n1") // no entry of its term is committed

		c.heal()
		time.Sleep(reconnectTime)
		c.put("n1", "x", "1")
		c.requireFresh("n1", "n2", "n3")

		c.crash("n2")
		c.start("n2")
		time.Sleep(2 * tick)     // too short for n2 to hear from the leader
		requireUnavailable("n2") // it has the entry, but doesn't know that it's committed

		time.Sleep(reconnectTime)
		requireFound(t, "1", c.do("n2", staleGet("x")))

		c.isolate("n1")
		c.isolate("n3")
		c.lead("n2")
		requireUnavailable("n2") // it could serve reads as a follower, but can't yet as the leader
	})
}

func TestRead_EnforcesStalenessBound(t *testing.T) {
	rule.Is(t, "a read reports its staleness bound, rounded up, and fails if the bound exceeds the client's limit")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		index := c.put("n1", "x", "1").Index
		c.waitForHeartbeat()
		c.isolate("n3")
		time.Sleep(10*time.Second + 137*time.Microsecond) // not a whole number of milliseconds

		exact := time.Since(c.node("n3").state().freshAt)
		age := uint64(exact.Milliseconds()) + 1 // rounded up
		r := staleGet("x")
		r.MaxStalenessMS = &age
		require.Equal(t, api.Response{
			ID:          7,
			OK:          true,
			Found:       new(true),
			Value:       new("1"),
			Index:       index,
			StalenessMS: &age,
		}, c.do("n3", r))

		r.MaxStalenessMS = new(age - 1)
		requireError(t, api.Stale, c.do("n3", r))
		c.requireAllFail(c.sendAll("n3", c.everyRead("n3", r.MaxStalenessMS)), api.Stale)

		c.isolate("n1") // the limit also applies to a leader, which may have been deposed without knowing it
		time.Sleep(tick)
		c.requireAllFail(c.sendAll("n1", c.everyRead("n1", new(uint64(1)))), api.Stale)
	})
}

func TestRead_WaitsForMinIndex(t *testing.T) {
	rule.Is(t, "a read waits until the node has applied the index that its client has already seen (D§6.4.1)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		old := c.put("n1", "x", "old").Index
		c.waitForHeartbeat()
		c.isolate("n3")
		index := c.put("n1", "x", "new").Index

		resp := c.do("n3", staleGet("x"))
		requireFound(t, "old", resp)
		require.Equal(t, old, resp.Index)

		waiting := c.send("n3", getAfter(index, 5*time.Second))
		time.Sleep(time.Second)
		c.requireWaiting(waiting)

		c.heal()
		c.waitForHeartbeat()
		resp = c.requireAnswered(waiting)
		requireFound(t, "new", resp)
		require.Equal(t, index, resp.Index)
	})
}

func TestRead_NeedsNoLock(t *testing.T) {
	rule.Is(t, "a stale read that doesn't have to wait for an entry is answered even while the node is busy")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		index := c.put("n1", "x", "1").Index
		c.waitForHeartbeat()

		c.node("n3").locked(func() {
			requireFound(t, "1", c.requireAnswered(c.send("n3", getAfter(index, 0))))
		})
	})
}

func TestRead_IndexCoversWriteInSameTurn(t *testing.T) {
	rule.Is(t, "a stale read that sees a write reports at least that write's index, even in the turn that applies "+
		"it (D§6.4.1)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		old := c.put("n1", "x", "old").Index
		c.waitForHeartbeat()

		n := c.node("n3")
		n.locked(func() {
			n.store.Apply(old+1, put("x", "new")) // as a turn does before it publishes the node's state

			resp := c.requireAnswered(c.send("n3", staleGet("x")))
			requireFound(t, "new", resp)
			rule.Equal(t, "the read's index", old+1, resp.Index)
		})
	})
}

func TestRead_IndexCoversNoOp(t *testing.T) {
	rule.Is(t, "a stale read reports the last applied index, even if that entry isn't a write")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		noOp := uint64(c.status("n1").LastIndex)
		c.isolate("n1")
		c.requireWaiting(c.send("n1", put("x", "1"))) // this entry is in the log, but can't be applied

		list := api.Request{Op: api.List, MaxStalenessMS: staleGet("x").MaxStalenessMS}
		rule.Equal(t, "the index in the response to get", noOp, c.do("n1", staleGet("x")).Index)
		rule.Equal(t, "the index in the response to list", noOp, c.do("n1", list).Index)
	})
}

func TestRead_LeaderAdvisesAnotherNode(t *testing.T) {
	rule.Is(t, "a leader that is too stale for a read advises the client to ask another node")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		index := c.put("n1", "x", "1").Index
		c.isolate("n1")
		time.Sleep(2 * tick)

		strict := staleGet("x")
		strict.MaxStalenessMS = new(uint64(1))
		requireErrorSays(t, "ask another node", c.do("n1", strict))
		requireErrorSays(t, "ask another node", c.do("n1", getAfter(index+1, tick)))
		rule.Equal(t, "n1's role", raft.Leader, c.status("n1").Role)
	})
}

func TestRead_TimesOutWaitingForMinIndex(t *testing.T) {
	rule.Is(t, "a read whose minimum index is never reached fails with a stale error when it times out")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)

		for _, id := range []string{"n1", "n3"} {
			for timeout, want := range map[time.Duration]time.Duration{
				0:                     defaultTimeout, // no timeout in the request
				50 * time.Millisecond: 50 * time.Millisecond,
				time.Hour:             maxTimeout,
			} {
				begin := time.Now()
				requireError(t, api.Stale, c.do(id, getAfter(math.MaxUint64, timeout)))
				requireWaited(t, want, begin)
			}

			n := c.node(id)
			n.locked(func() { require.Zero(t, len(n.waiters), "the node must forget finished requests") })
		}
	})
}

func TestClose_FailsWaitingReads(t *testing.T) {
	rule.Is(t, "when a node stops, its pending reads and all later reads fail")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.isolate("n1")
		n := c.node("n1")
		waiting := []sentRequest{c.send("n1", getAfter(farAhead, 0))}
		synctest.Wait()

		n.Close()
		synctest.Wait()

		for _, sent := range waiting {
			requireErrorSays(t, "n1 has stopped", c.requireAnswered(sent))
		}
		requireErrorSays(t, "n1 has stopped", c.do("n1", getAfter(farAhead, 0)))
		requireErrorSays(t, "n1 has stopped", c.do("n1", getAfter(0, 0))) // this read has nothing to wait for
	})
}
