package server

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/stage4-smart-client/api"
)

// getAfter reads a store that has applied the entry at index.
func getAfter(index uint64, timeout time.Duration) api.Request {
	r := staleGet("x")
	r.MinIndex = index
	r.TimeoutMS = uint64(timeout.Milliseconds())
	return r
}

func TestRead_WaitsForMinIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		old := c.put("n1", "x", "old").Index
		c.waitForHeartbeat()
		c.isolate("n3")
		index := c.put("n1", "x", "new").Index
		resp := c.do("n3", staleGet("x"))
		require.Equal(t, "old", *resp.Value)
		require.Equal(t, old, resp.Index)

		waiting := c.send("n3", getAfter(index, 5*time.Second))
		time.Sleep(time.Second)
		require.Empty(t, waiting)
		c.heal()
		c.waitForHeartbeat()
		require.Len(t, waiting, 1)
		resp = <-waiting
		require.Equal(t, "new", *resp.Value)
		require.Equal(t, index, resp.Index)

		n := c.node("n3")
		n.locked(func() { require.True(t, n.Do(getAfter(index, 0)).OK, "it must not wait for the lock") })
	})
}

func TestRead_TimesOutWaitingForMinIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for _, id := range []string{"n1", "n3"} {
			for timeout, want := range map[time.Duration]time.Duration{
				0:                     defaultTimeout,
				50 * time.Millisecond: 50 * time.Millisecond,
				time.Hour:             maxTimeout,
			} {
				begin := time.Now()
				require.Equal(t, api.Stale, errorOf(c.do(id, getAfter(math.MaxUint64, timeout))).Code)
				require.GreaterOrEqual(t, time.Since(begin), want)
				require.Less(t, time.Since(begin), want+2*tick)
			}
			n := c.node(id)
			n.locked(func() { require.Empty(t, n.waiters) })
		}
	})
}

func TestRead_DelaysNoOtherRequestWhileItWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		client := c.connect("n3")
		client.send(`{"id":1,"op":"get","key":"x","min_index":3,"timeout_ms":1000,"max_staleness_ms":5000,` +
			`"concurrent":true}`)
		client.send(`{"id":2,"op":"get","key":"x","max_staleness_ms":5000}`)
		client.send(`{"id":3,"op":"list","min_index":99,"timeout_ms":20,"max_staleness_ms":5000,` +
			`"concurrent":true}`)
		client.expect(`{"id":2,"ok":true,"found":false}`)
		client.expectError(3, api.Stale)
		c.put("n1", "x", "1")
		c.put("n1", "x", "1")
		client.expect(`{"id":1,"ok":true,"found":true,"value":"1"}`)
	})
}

func TestRead_WaitingOnesDoNotBlockClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		other := c.flood("n1", getAfter(99, 0)).connect()
		other.expectWorks()
		other.send(`{"id":1,"op":"put","key":"x","value":"1","concurrent":true}`)
		other.expect(`{"id":1,"ok":true}`)
	})
}

func TestRead_EnforcesStalenessBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		index := c.put("n1", "x", "1").Index
		c.waitForHeartbeat()
		c.isolate("n3")
		time.Sleep(10*time.Second + 137*time.Microsecond)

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
		require.Equal(t, api.Stale, errorOf(c.do("n3", r)).Code)
	})
}

func TestRead_NeedsCommitIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFollowers(t, 3)
		requireUnavailable := func(id string) {
			t.Helper()
			require.Equal(t, api.Unavailable, errorOf(c.do(id, staleGet("x"))).Code)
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
		time.Sleep(2 * tick)
		requireUnavailable("n2") // it has the entry, but doesn't know that it's committed
		time.Sleep(reconnectTime)
		require.Equal(t, "1", *c.do("n2", staleGet("x")).Value)
		c.isolate("n1")
		c.isolate("n3")
		c.lead("n2")
		requireUnavailable("n2") // it could read as a follower, but not yet as a leader
	})
}

func TestClose_FailsWaitingReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.isolate("n1")
		n := c.node("n1")
		waiting := []chan api.Response{c.send("n1", getAfter(99, 0))}
		synctest.Wait()
		n.Close()
		synctest.Wait()
		for _, responses := range waiting {
			require.Len(t, responses, 1)
			require.Contains(t, errorOf(<-responses).Message, "n1 has stopped")
		}
		require.Contains(t, errorOf(c.do("n1", getAfter(99, 0))).Message, "n1 has stopped")
	})
}
