package server

import (
	"context"
	"encoding/json"
	"fmt"
	"runtime"
	"strings"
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

// A write needs a majority.

func TestWrite_ReachesAllNodes(t *testing.T) {
	rule.Is(t, "in a healthy cluster, a write succeeds without delay, reaches every node, and gets one response")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)

		begin := time.Now()
		requireOK(t, c.do("n1", put("x", "1")))
		require.Zero(t, time.Since(begin), "no time may pass")
		c.requireValue("x", "1", "n1", "n2", "n3", "n4", "n5")

		sent := c.send("n1", put("x", "2"))
		time.Sleep(2 * defaultTimeout) // wait until well past the write's deadline
		c.requireAnswered(sent)
	})
}

func TestWrite_NeedsMajorityOfAllNodes(t *testing.T) {
	rule.Is(t, "a write succeeds if the leader can reach more than half of the nodes, counting itself, and doesn't "+
		"wait for the rest")

	for _, test := range []struct {
		size, down int
		ok         bool
	}{{3, 1, true}, {3, 2, false}, {4, 2, false}, {5, 2, true}, {5, 3, false}} {
		t.Run(fmt.Sprintf("%d of %d down", test.down, test.size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, test.size)
				for i := range test.down {
					c.crash(fmt.Sprintf("n%d", i+2)) // n1 is the leader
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

func TestWrite_OnlyOneConcurrentCASSwaps(t *testing.T) {
	rule.Is(t, "in a healthy cluster, when two concurrent cas requests expect the same value, only the first request "+
		"changes it, and all nodes agree")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4)
		c.do("n1", put("x", "old"))
		swap := func(value string) api.Request {
			return api.Request{ID: 1, Op: api.CAS, Key: "x", Expect: new("old"), Value: &value}
		}

		// Hold up the third acknowledgment, so that the first cas is still pending when the second arrives.
		c.crash("n2", "n4")
		a := c.send("n1", swap("a"))
		b := c.send("n1", swap("b"))
		overlapped := len(a.response) == 0
		c.ack(2)
		c.ack(3)
		require.True(t, overlapped, "the first cas must wait for a majority")

		require.Equal(t, new(true), c.receive(a).Swapped, "the first cas must swap")
		require.Equal(t, new(false), c.receive(b).Swapped, "the second cas must not swap")
		c.requireValue("x", "a", "n1", "n3")
	})
}

func TestFollower_RedirectsToLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a follower rejects a write and redirects the client to the leader").
			Given("n2", "follows n1, and gets put x 1")
		c := newCluster(t, 3)

		err := errorOf(c.do("n2", put("x", "1")))

		rule.Equal(must, "the error's Code", api.NotLeader, err.Code)
		rule.Equal(must, "the error's Leader", "n1:7000", err.Leader)
		c.requireValue("x", "absent", "n1", "n2", "n3")
	})
}

func TestApply_AnswersOnlyItsOwnClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t,
			"each write's response goes to the right client, even if another client uses the same request ID").
			Given("waiting", "writes 1 and 2, each an append log x with the request ID 7").
			Given("committed", "entry 2")
		c := newLoneLeader(t)
		first := c.send("n1", appendX)
		second := c.send("n1", appendX)

		c.ack(2)

		rule.Equal(must, "the number of responses to write 1", 0, len(first.response))
		rule.Equal(must, "the number of responses to write 2", 1, len(second.response))
		rule.Equal(must, "the response", api.Response{ID: 7, OK: true, Length: new(1)}, c.receive(second))
	})
}

func TestApply_NeedsNoWaitingClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a node applies a committed entry even if no client is waiting for it on that node (§2)").
			Given("waiting", "no client, as on a follower").
			Given("committed", "entry 1: append log x")
		n := newLoneLeader(t).node("n1")

		apply := func() { n.apply(naive.Entry{Number: 1, Command: encodeCommand(appendX)}) }
		require.NotPanics(must, func() { n.locked(apply) }, "apply must work without a client")
		require.True(must, n.store.Len() == 1, "the store is still empty; apply must execute the write")
	})
}

// A write whose outcome is unknown.

func TestWrite_TimesOutWithoutMajority(t *testing.T) {
	rule.Is(t, "without a majority, a write fails after its requested timeout, and the leader doesn't apply it")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")

		for ms, want := range map[uint64]time.Duration{
			0:       defaultTimeout, // no timeout in the request
			50:      50 * time.Millisecond,
			1 << 62: maxTimeout, // would overflow if converted to nanoseconds
		} {
			r := put("x", "1")
			r.TimeoutMS = ms

			begin := time.Now()
			requireError(t, api.Timeout, c.do("n1", r))
			requireWaited(t, want, begin)
		}

		n := c.node("n1")
		n.locked(func() { require.Zero(t, len(n.writes), "the node must forget finished writes") })
		require.Equal(t, "absent", c.value("n1", "x"))
	})
}

func TestWrite_WaitsUntilItsOwnDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "each write times out at its own deadline, with an unknown outcome").
			Given("cluster", "no follower replies").
			Given("writes 1, 2", "may take 1s and 3s").
			Given("now", "2s have passed")
		c := newLoneLeader(t)
		overdue := c.send("n1", appendX)
		patient := appendX
		patient.TimeoutMS = 3000
		inTime := c.send("n1", patient)

		time.Sleep(2 * time.Second)

		require.True(must, len(inTime.response) == 0, "write 2 has a response; it must still wait")
		require.True(must, len(overdue.response) == 1, "write 1 has no response; it must get one")
		err := c.receive(overdue).Error
		require.True(must, err != nil && err.Code == api.Timeout,
			"the error is %q; its code must be timeout, because followers may have applied the write", err)
	})
}

func TestWrite_IsForgottenAfterItsResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "once a write has been answered, the leader forgets it, and a late reply changes nothing").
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

func TestWrite_StaysOnSomeNodesAfterTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.Tell(t, "a write that fails to reach a majority stays applied on the followers that received it, "+
			"but the leader never applies it")
		c := newCluster(must, 5)
		c.crash("n3", "n4", "n5")

		requireError(t, api.Timeout, c.doAndSay("n1", put("x", "1")))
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

func TestClose_FailsWaitingWrites(t *testing.T) {
	rule.Is(t, "when a node is closed, each waiting call to Do returns with an unknown outcome, and later writes fail")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		n := c.node("n1")
		first := c.send("n1", put("x", "1"))
		second := c.send("n1", put("y", "1"))
		synctest.Wait()

		n.Close()
		synctest.Wait()

		resp := c.requireAnswered(first)
		requireError(t, api.Timeout, resp)
		rule.Equal(t, "the response's ID", first.request.ID, resp.ID)
		requireError(t, api.Timeout, c.requireAnswered(second))
		requireErrorSays(t, "n1 has stopped", c.do("n1", put("x", "1")))
	})
}

// The command that the nodes replicate.

func TestWrite_CommandIsNotConcurrent(t *testing.T) {
	rule.Is(t, "a replicated command omits the request's concurrent flag, which only matters to the client's "+
		"connection")

	r := put("x", "1")
	r.Concurrent = true

	require.JSONEq(t, `{"id":7,"op":"put","key":"x","value":"1"}`, string(encodeCommand(r)))
}

func TestWrite_ProposesEncodedCommand(t *testing.T) {
	must := rule.New(t, "the leader replicates the encoded command rather than the original request").
		Given("request", "an append with Concurrent, which encodeCommand leaves out").
		Given("n1", "is stopping, but must still propose the write")
	n := newManualNode("n1", "n1")
	n.cancel()
	r := appendX
	r.Concurrent = true

	n.write(r, time.Now().Add(time.Hour))

	rd, _ := n.core.Ready()
	rule.Equal(must, "the number of proposed entries", 1, len(rd.Committed))
	rule.Equal(must, "the command", string(encodeCommand(r)), string(rd.Committed[0].Command))
}

func TestWrite_CommandIsNotEscaped(t *testing.T) {
	must := rule.New(t, "a command avoids unnecessary JSON escapes, because it must be sent to every follower")
	command := encodeCommand(put("x", "<&>"))
	rule.Equal(must, "the command", `{"id":7,"op":"put","key":"x","value":"<&>"}`, string(command))
}

func TestFollower_GetsCommandsByteForByte(t *testing.T) {
	rule.Is(t, "the leader sends its commands to a follower byte for byte, whatever characters they contain")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		n2 := c.impersonate("n2")
		r := put("x", "<a & b>\u2028") // encoders differ in which of these they escape

		c.send("n1", r)

		var m naive.Message
		require.NoError(t, n2.Decode(&m), "n2 must get a message")
		require.NotNil(t, m.Write, "the message must be a write")
		rule.Equal(t, "the command that n2 gets", string(encodeCommand(r)), string(m.Write.Command))
	})
}

func TestApply_IgnoresOtherCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "only a valid write may reach the store")
		n := newLoneLeader(t).node("n1")

		for _, command := range []string{`{"id":1,"op":"put","key":"no value"}`, `{"id":1,"op":"status"}`} {
			must := must.Given("command", "%s", command)
			apply := func() { n.apply(naive.Entry{Number: 1, Command: []byte(command)}) }
			require.NotPanics(must, func() { n.locked(apply) }, "apply must ignore this command")
			rule.Equal(must, "the number of keys", 0, n.store.Len())
		}
	})
}

// Synchronization between writes and the event loop.

func TestWrite_HoldsAndReleasesLock(t *testing.T) {
	must := rule.New(t, "a write modifies the node only under the lock and releases the lock on every path")

	for _, leader := range []string{"n1", "n2"} {
		for _, deadline := range []struct {
			name string
			at   time.Time
		}{{"is an hour away", time.Now().Add(time.Hour)}, {"has passed", time.Now().Add(-time.Hour)}} {
			must := must.Given("leader", "%s", leader).
				Given("n1", "gets a write, and is stopping, so n.await returns at once").
				Given("deadline", "%s", deadline.name)
			n := newManualNode(leader, "n1", "n2", "n3")
			n.cancel()
			write := func() { n.write(appendX, deadline.at) }

			write()
			requireUnlocked(must, n)

			requireChangesUnderLock(must, n, write)
		}
	}
}

func TestWrite_RespondsAfterWaiting(t *testing.T) {
	rule.Is(t, "when a write stops waiting, it gets the store's response if it has been applied, and a timeout error "+
		"otherwise")

	for _, end := range endsOfWait {
		synctest.Test(t, func(t *testing.T) {
			must := end.given(rule.New(t, end.rule))
			n, response := startWrite(t, end.timeout)
			synctest.Wait()
			require.True(must, len(response) == 0, "write returned without waiting; it must wait with n.await")

			n.locked(func() {
				end.happen(n)
				n.wake()
			})
			synctest.Wait()

			require.True(must, len(response) == 1, "write is still waiting; it must return %s", end.response)
			requireUnlocked(must, n)
			code := errorOf(<-response).Code
			require.False(must, code == "" && end.code != "",
				"write returned no error; it must return %s", end.response)
			require.True(must, code == end.code, "write returned the error %s; it must return %s", code, end.response)
		})
	}
}

func TestWrite_HoldsLockAfterWaiting(t *testing.T) {
	must := rule.New(t, "no matter why a write stops waiting, it holds the lock while it cleans up")

	for _, end := range endsOfWait {
		n, response := startWrite(t, end.timeout)
		woken := interceptWakeUp(n, response)
		if woken == nil { // on the real clock, a short deadline may pass so soon that write doesn't have to wait
			continue
		}
		n.locked(func() {
			end.happen(n)
			n.wake()
		})

		requireChangesUnderLock(end.given(must), n, func() {
			close(woken)
			<-response
		})
	}
}

func TestWrite_WaitsBeforeEntryIsApplied(t *testing.T) {
	must := rule.New(t, "a write gets its response even if the event loop applies it at the earliest possible moment").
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
		"the write is applied, but its error is %q; n.apply can only complete a write that it finds in n.writes, "+
			"so write must hold n.mu from Propose until n.await", resp.Error)
}

var appendX = api.Request{ID: 7, Op: api.Append, Key: "log", Value: new("x")}

// An endOfWait is an event that ends a write's wait.
type endOfWait struct {
	rule, event string
	timeout     time.Duration // the time until the write's deadline
	happen      func(n *Node) // the caller holds n.mu
	response    string        // describes the right response
	code        string        // that response's error code, or "" if it has no error
}

var endsOfWait = []endOfWait{
	{
		rule:     "a write that has been applied gets the store's response",
		event:    "a follower acknowledges the write, and n1 applies it",
		timeout:  time.Hour,
		happen:   commitFirstWrite,
		response: "the store's response",
	},
	{
		rule:    "a write that the store rejects gets the store's error, because its outcome is known",
		event:   "n1 applies the write, but the store rejects it, because the value would be too long",
		timeout: time.Hour,
		happen: func(n *Node) {
			n.store.Do(put(appendX.Key, strings.Repeat("a", api.MaxValue)))
			commitFirstWrite(n)
		},
		response: "the store's error, " + api.TooLarge,
		code:     api.TooLarge,
	},
	{
		rule:     "a write that still hasn't been applied when its wait times out gets a timeout error",
		event:    "the deadline passes, and no follower has replied",
		timeout:  tick,
		happen:   func(*Node) { time.Sleep(2 * tick) },
		response: "a timeout error",
		code:     api.Timeout,
	},
	{
		rule:     "a write that hasn't been applied when its node stops gets a timeout error, even before its deadline",
		event:    "n1 stops long before the deadline, and no follower has replied",
		timeout:  time.Hour,
		happen:   func(n *Node) { n.cancel() },
		response: "a timeout error",
		code:     api.Timeout,
	},
	{
		rule:    "once a write has been applied, write returns the store's response, even if the node is stopping",
		event:   "n1 applies the write, and stops before n.await returns",
		timeout: time.Hour,
		happen: func(n *Node) {
			commitFirstWrite(n)
			n.cancel()
		},
		response: "the store's response",
	},
	{
		rule:    "once a write has been applied, write returns the store's response, even if the deadline then passes",
		event:   "n1 applies the write in time, but the deadline passes before n.await returns",
		timeout: tick,
		happen: func(n *Node) {
			commitFirstWrite(n)
			time.Sleep(2 * tick)
		},
		response: "the store's response",
	},
}

func (e endOfWait) given(must rule.T) rule.T {
	return must.Given("n1", "leads three nodes, and gets a write").Given("then", "%s", e.event)
}

// startWrite calls write in a new goroutine, on a leader of three nodes whose event loop isn't running.
func startWrite(t *testing.T, timeout time.Duration) (*Node, <-chan api.Response) {
	n := newManualNode("n1", "n1", "n2", "n3")
	t.Cleanup(func() { // an incorrect implementation of write may still be waiting, or may have kept the lock
		n.cancel()
		n.wake()
	})

	response := make(chan api.Response, 1)
	go func() { response <- n.write(appendX, time.Now().Add(timeout)) }()
	return n, response
}

// interceptWakeUp waits until a write from startWrite is blocked in n.await, and returns the channel that it's blocked
// on. From then on, n.wake can't resume the write, so the test can choose the moment by closing that channel. The
// result is nil if the write returns without waiting.
func interceptWakeUp(n *Node, response <-chan api.Response) (woken chan struct{}) {
	for woken == nil && len(response) == 0 {
		runtime.Gosched()
		n.locked(func() {
			if len(n.waiters) > 0 {
				woken = n.waiters[0].woken
				n.waiters[0].woken = make(chan struct{})
			}
		})
	}
	return woken
}

// commitFirstWrite acknowledges entry 1 on n2's behalf, and then applies it. It doesn't send the core's outgoing
// messages, because a node from newManualNode has no transport. The caller holds n.mu.
func commitFirstWrite(n *Node) {
	n.core.Step(naive.Message{From: "n2", To: "n1", Done: 1})
	rd, _ := n.core.Ready()
	for _, e := range rd.Committed {
		n.apply(e)
	}
}

// requireUnlocked checks that write has released n.mu.
func requireUnlocked(must rule.T, n *Node) {
	must.Helper()
	must = rule.New(must, "a write releases the lock on every path")
	require.True(must, n.mu.TryLock(), "write returned with n.mu locked; it must unlock it")
	n.mu.Unlock()
}

// requireChangesUnderLock runs f, which starts or resumes a write, and checks that the node changes only under n.mu.
func requireChangesUnderLock(must rule.T, n *Node, f func()) {
	must.Helper()
	state := func() string { return fmt.Sprint(*n.core, n.writes) }
	require.False(must, contend.ChangesWithoutLock(&n.mu, state, f),
		"write changes n.core or n.writes without the lock; it must hold n.mu")
}

// newLoneLeader returns a three-node cluster in which only the leader, n1, is running. The test sends the followers'
// replies.
func newLoneLeader(t *testing.T) *cluster {
	c := newCluster(t, 3)
	c.crash("n2", "n3")
	return c
}

// impersonate crashes the follower in a cluster of two, and takes its place. It returns a decoder for the messages
// that the leader sends to it from then on.
func (c *cluster) impersonate(id string) *json.Decoder {
	c.t.Helper()
	c.crash(id)
	l, err := c.network.Listen(id + ":7100")
	require.NoError(c.t, err)
	defer l.Close()
	time.AfterFunc(time.Minute, func() { l.Close() }) // ends the wait if the leader never reconnects

	conn, err := l.Accept()
	require.NoError(c.t, err)
	c.t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(time.Minute))

	messages := json.NewDecoder(conn)
	var handshake json.RawMessage
	require.NoError(c.t, messages.Decode(&handshake))
	_, err = conn.Write([]byte("{}\n")) // the reply to the handshake
	require.NoError(c.t, err)
	synctest.Wait()
	return messages
}

// ack delivers n2's acknowledgment of an entry to n1.
func (c *cluster) ack(number uint64) {
	n := c.node("n1")
	n.locked(func() { n.core.Step(naive.Message{From: "n2", To: "n1", Done: number}) })
	n.askForTurn()
	synctest.Wait()
}

// newManualNode returns n1 without starting its goroutines, so that the test controls the order of events.
func newManualNode(leader string, cluster ...string) *Node {
	n := &Node{
		Config: Config{ID: "n1", Leader: leader, Logf: func(string, ...any) {}},
		store:  kv.New(),
		core:   naive.New("n1", leader, cluster),
		writes: map[uint64]*pendingWrite{},
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n
}
