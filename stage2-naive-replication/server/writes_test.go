package server

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/contend"
	"raftworkbook/common/check/rule"
	"raftworkbook/stage2-naive-replication/api"
	"raftworkbook/stage2-naive-replication/kv"
	"raftworkbook/stage2-naive-replication/naive"
)

var appendX = api.Request{ID: 7, Op: api.Append, Key: "log", Value: new("x")}

// newLoneLeader returns a cluster of three in which only n1, the leader, runs. The test replies for the others.
func newLoneLeader(t *testing.T) *cluster {
	c := newCluster(t, 3)
	c.crash("n2", "n3")
	return c
}

// ack tells n1 that n2 has an entry.
func (c *cluster) ack(number uint64) {
	n := c.node("n1")
	n.locked(func() { n.core.Step(naive.Message{From: "n2", To: "n1", Done: number}) })
	n.askForTurn()
	synctest.Wait()
}

// newManualNode returns n1 without its goroutines, so the test decides what happens in which order.
func newManualNode(leader string, cluster ...string) *Node {
	n := &Node{
		Config: Config{ID: "n1", Leader: leader},
		store:  kv.New(),
		core:   naive.New("n1", leader, cluster),
		writes: map[uint64]*pendingWrite{},
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n
}

func TestWrite_HoldsAndReleasesLock(t *testing.T) {
	for _, leader := range []string{"n1", "n2"} {
		must := rule.New(t, "n.mu guards n.core and n.writes, and is released on every path").
			Given("leader", "%s", leader).
			Given("n1", "gets a write, and is stopping, so n.await returns at once")
		n := newManualNode(leader, "n1", "n2", "n3")
		n.cancel()
		write := func() { n.write(appendX, time.Now()) }

		write()
		require.True(must, n.mu.TryLock(), "write returned with n.mu locked; it must unlock it")
		n.mu.Unlock()

		state := func() string { return fmt.Sprint(*n.core, n.writes) }
		require.False(must, contend.ChangesWithoutLock(&n.mu, state, write),
			"write changes n.core or n.writes without the lock; it must hold n.mu")
	}
}

func TestWrite_ProposesEncodedCommand(t *testing.T) {
	must := rule.New(t, "the nodes replicate the command that encodeCommand makes").
		Given("request", "an append with Concurrent, which is only about its connection")
	n := newManualNode("n1", "n1")
	n.cancel()
	r := appendX
	r.Concurrent = true

	n.write(r, time.Now())
	rd, _ := n.core.Ready()
	rule.Equal(must, "the number of proposed entries", 1, len(rd.Committed))
	rule.Equal(must, "the command", string(encodeCommand(r)), string(rd.Committed[0].Command))
}

func TestWrite_WaitsBeforeEntryIsApplied(t *testing.T) {
	must := rule.New(t, "n.apply can only complete a write that it finds in n.writes").
		Given("cluster", "only n1, so an entry is committed at once").
		Given("event loop", "takes a turn as soon as write releases n.mu, and then the node stops")
	n := newManualNode("n1", "n1")

	var resp api.Response
	contend.InOrder(&n.mu, func() { resp = n.write(appendX, time.Now().Add(time.Hour)) }, func() {
		n.locked(func() {
			n.handleReady()
			n.cancel()
			n.wake()
		})
	})
	require.False(must, n.store.Len() == 1 && !resp.OK,
		"the write is applied, but its error is %q; write must hold n.mu from Propose until n.await", resp.Error)
}

func TestApply_AnswersOnlyItsOwnClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "the client of a committed write gets the store's response").
			Given("waiting", "writes 1 and 2, each an append log x with the request ID 7").
			Given("committed", "entry 2")
		c := newLoneLeader(t)
		first := c.send("n1", appendX)
		second := c.send("n1", appendX)

		c.ack(2)
		rule.Equal(must, "the number of responses to write 1", 0, len(first))
		rule.Equal(must, "the number of responses to write 2", 1, len(second))
		rule.Equal(must, "the response", api.Response{ID: 7, OK: true, Length: new(1)}, <-second)
	})
}

func TestApply_NeedsNoWaitingClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "every node applies a write, although its client waits at only one (§2)").
			Given("waiting", "no client, as on a follower").
			Given("committed", "entry 1: append log x")
		n := newLoneLeader(t).node("n1")

		apply := func() { n.apply(naive.Entry{Number: 1, Command: encodeCommand(appendX)}) }
		require.NotPanics(must, func() { n.locked(apply) }, "apply must work without a client")
		require.True(must, n.store.Len() == 1, "the store is still empty; apply must execute the write")
	})
}

func TestApply_IgnoresOtherCommands(t *testing.T) {
	for _, command := range []string{`{"id":1,"op":"put","key":"no value"}`, `{"id":1,"op":"status"}`} {
		synctest.Test(t, func(t *testing.T) {
			must := rule.New(t, "only a valid write may reach the store").Given("command", "%s", command)
			n := newLoneLeader(t).node("n1")

			apply := func() { n.apply(naive.Entry{Number: 1, Command: []byte(command)}) }
			require.NotPanics(must, func() { n.locked(apply) }, "apply must ignore this command")
			rule.Equal(must, "the number of keys", 0, n.store.Len())
		})
	}
}

func TestWrite_WaitsUntilItsOwnDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a write waits until its deadline, and then its outcome is unknown").
			Given("cluster", "no follower replies").
			Given("writes 1, 2", "may take 1s and 3s").
			Given("now", "2s have passed")
		c := newLoneLeader(t)
		overdue := c.send("n1", appendX)
		patient := appendX
		patient.TimeoutMS = 3000
		inTime := c.send("n1", patient)

		time.Sleep(2 * time.Second)
		require.True(must, len(inTime) == 0, "write 2 has a response; it must still wait")
		require.True(must, len(overdue) == 1, "write 1 has no response; it must get one")
		err := (<-overdue).Error
		require.True(must, err != nil && err.Code == api.Timeout,
			"the error is %q; its code must be timeout, because followers may have applied the write", err)
	})
}

func TestWrite_IsForgottenAfterItsResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "neither the node nor its core keeps a write forever").
			Given("write 1", "has succeeded").
			Given("write 2", "has timed out, and then a follower's reply to it arrives")
		c := newLoneLeader(t)
		c.send("n1", appendX)
		c.ack(1)
		c.do("n1", appendX)

		c.ack(2)
		n := c.node("n1")
		n.locked(func() { rule.Equal(must, "the number of writes in n.writes", 0, len(n.writes)) })
		require.True(must, c.value("n1", "log") == "x", "the core was still waiting for replies; write must Abandon it")
	})
}
