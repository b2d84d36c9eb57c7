package server

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/linear"
	"raftworkbook/common/check/rule"
	"raftworkbook/stage2-naive-replication/api"
)

func TestWrite_ReachesAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)
		begin := time.Now()
		require.True(t, c.do("n1", put("x", "1")).OK)
		require.Zero(t, time.Since(begin))
		c.requireValue("x", "1", "n1", "n2", "n3", "n4", "n5")
		responses := c.send("n1", put("x", "2"))
		time.Sleep(2 * defaultTimeout)
		require.Len(t, responses, 1)
	})
}

func TestWrite_NeedsMajorityOfAllNodes(t *testing.T) {
	for _, test := range []struct {
		size, down int
		ok         bool
	}{{3, 1, true}, {3, 2, false}, {4, 2, false}, {5, 2, true}, {5, 3, false}} {
		t.Run(fmt.Sprintf("%d of %d down", test.down, test.size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, test.size)
				for i := range test.down {
					c.crash(fmt.Sprintf("n%d", i+2))
				}
				begin := time.Now()
				resp := c.do("n1", put("x", "1"))
				require.Equal(t, test.ok, resp.OK)
				if resp.OK {
					require.Zero(t, time.Since(begin), "a node that's down must not delay writes")
				}
			})
		})
	}
}

func TestWrite_TimesOutWithoutMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")

		for ms, want := range map[uint64]time.Duration{
			0:       defaultTimeout,
			50:      50 * time.Millisecond,
			1 << 62: maxTimeout,
		} {
			r := put("x", "1")
			r.TimeoutMS = ms
			begin := time.Now()
			require.Equal(t, api.Timeout, errorOf(c.do("n1", r)).Code)
			require.GreaterOrEqual(t, time.Since(begin), want)
			require.Less(t, time.Since(begin), want+2*tick)
		}
		n := c.node("n1")
		n.locked(func() { require.Empty(t, n.writes) })
		require.Equal(t, "absent", c.value("n1", "x"))
	})
}

func TestWrite_StaysOnSomeNodesAfterTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.Tell(t, "a write without a majority stays on the followers that got it, and the leader lacks it")
		c := newCluster(must, 5)
		c.crash("n3", "n4", "n5")
		require.Equal(t, api.Timeout, errorOf(c.doAloud("n1", put("x", "1"))).Code)
		c.requireValue("x", "absent", "n1")
		c.requireValue("x", "1", "n2")
		c.sayNodes("x")

		const reply = `{"from":"n3","to":"n1","done":1}`
		rule.Say(must, "a third node's reply comes too late: %s", reply)
		c.node("n1").deliver("n3", []byte(reply))
		c.requireValue("x", "absent", "n1")
		c.sayNodes("x")
	})
}

func TestWrite_OnlyOneConcurrentCASSwaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.do("n1", put("x", "old"))
		swap := func(value string) api.Request {
			return api.Request{ID: 1, Op: api.CAS, Key: "x", Expect: new("old"), Value: &value}
		}
		a := c.send("n1", swap("a"))
		b := c.send("n1", swap("b"))
		require.True(t, *c.receive(a).Swapped)
		require.False(t, *c.receive(b).Swapped)
		c.requireValue("x", "a", "n1", "n2", "n3")
	})
}

func TestWrite_RejectedWhenTooManyWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		c.flood("n1", put("x", "1"))

		n := c.node("n1")
		time.Sleep(defaultTimeout + 2*tick)
		n.locked(func() { require.Empty(t, n.waiters) })
	})
}

func TestWrite_CommandIsNotConcurrent(t *testing.T) {
	r := put("x", "1")
	r.Concurrent = true
	require.JSONEq(t, `{"id":7,"op":"put","key":"x","value":"1"}`, string(encodeCommand(r)))
}

func TestWrite_CommandIsNotEscaped(t *testing.T) {
	must := rule.New(t, "a command is no longer than JSON demands, because it must travel to each follower")
	command := encodeCommand(put("x", "<&>"))
	rule.Equal(must, "the command", `{"id":7,"op":"put","key":"x","value":"<&>"}`, string(command))
}

func TestFollower_RedirectsToLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a follower rejects a write with notLeader, which says where the leader is").
			Given("n2", "follows n1, and gets put x 1")
		c := newCluster(t, 3)
		err := errorOf(c.do("n2", put("x", "1")))
		rule.Equal(must, "the error's Code", api.NotLeader, err.Code)
		rule.Equal(must, "the error's Leader", "n1:7000", err.Leader)
		c.requireValue("x", "absent", "n1", "n2", "n3")
	})
}

func TestFollower_ReceivesWritesAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for i := range 3 {
			c.crash("n2")
			missed := fmt.Sprint(i)
			c.put("n1", "x", missed)
			c.start("n2")
			time.Sleep(reconnectTime)
			c.requireValue("x", "absent", "n2")
			c.put("n1", "y", missed)
			c.requireValue("y", missed, "n2")
		}
	})
}

func TestFollower_ThatHangsDelaysNoWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2")
		l, err := c.network.Listen("n2:7100")
		require.NoError(t, err)
		defer l.Close()
		for range 2 { // accepts n1 and n3, and then reads no more
			conn, err := l.Accept()
			require.NoError(t, err)
			defer conn.Close()
			_, err = conn.Write([]byte("{}\n"))
			require.NoError(t, err)
		}
		synctest.Wait()
		require.Equal(t, 2, c.node("n1").transport.Connected())

		go func() { // more than the connection and the queue can hold
			for range 10_000 {
				c.node("n1").transport.Send("n2", []byte("                                \n"))
			}
		}()
		synctest.Wait()

		begin := time.Now()
		require.True(t, c.do("n1", put("x", "1")).OK)
		require.Zero(t, time.Since(begin))
	})
}

func TestClose_FailsWaitingWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		n := c.node("n1")
		waiting := c.send("n1", put("x", "1"))
		synctest.Wait()
		n.Close()
		synctest.Wait()
		require.Len(t, waiting, 1)
		require.Equal(t, api.Timeout, errorOf(<-waiting).Code)
		require.Contains(t, errorOf(c.do("n1", put("x", "1"))).Message, "n1 has stopped")
	})
}

func TestNode_IgnoresInvalidMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for _, line := range []string{
			"",
			"null",
			"[]",
			`{"from":"n3","to":"n1","done":1}`,
			`{"from":"n2","to":"n9","done":1}`,
			`{"from":"n2","to":"n1","write":{"number":1,"command":5}}`,
			`{"from":"n2","to":"n1","done":-1}`,
		} {
			c.node("n1").deliver("n2", []byte(line))
		}
		for _, command := range []string{
			`"x"`,
			`{}`,
			`{"id":1,"op":"put","key":"x"}`,
			`{"id":1,"op":"get","key":"x"}`,
			`{"id":1,"op":"status"}`,
		} {
			c.node("n2").deliver("n1", []byte(`{"from":"n1","to":"n2","write":{"number":1,"command":`+command+`}}`))
		}
		require.Zero(t, c.node("n2").store.Len())
		c.put("n1", "x", "1")
		c.requireValue("x", "1", "n2")
	})
}

func TestNode_AcceptsMessagesOnlyFromTheirSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		c.send("n1", put("x", "1"))
		synctest.Wait()
		ack := []byte(`{"from":"n3","to":"n1","done":1}`)
		require.Error(t, c.node("n1").deliver("n2", ack))
		c.requireValue("x", "absent", "n1")
		require.NoError(t, c.node("n1").deliver("n3", ack))
		c.requireValue("x", "1", "n1")
	})
}

// This test passes if what clients see is wrong: a node that restarts has an empty store, and still answers.
func TestRead_IsNotLinearizableAfterRestart(t *testing.T) {
	var h *linear.History
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		begin := time.Now()
		h = linear.NewHistoryWithClock(func() time.Duration { return time.Since(begin) })
		write := h.Begin(linear.Op{Client: 1, Kind: linear.Put, Key: "x", Value: "1"})
		c.put("n1", "x", "1")
		write.Return(linear.Response{})
		c.restart("n3")
		read := h.Begin(linear.Op{Client: 2, Kind: linear.Get, Key: "x"})
		read.Return(linear.Response{Found: *c.do("n3", get("x")).Found})
	})
	require.Equal(t, linear.Violation, h.Check(10*time.Second).Verdict)
}
