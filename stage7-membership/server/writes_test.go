package server

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/kv"
	"raftworkbook/stage7-membership/raft"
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
	rule.Is(t, "a write succeeds if the leader can reach more than half of the voters, counting itself, and doesn't "+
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
	rule.Is(t, "when two concurrent cas requests expect the same value, only the first request changes it, and all "+
		"nodes agree")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.do("n1", put("x", "old"))
		swap := func(value string) api.Request {
			return api.Request{ID: 1, Op: api.CAS, Key: "x", Expect: new("old"), Value: &value}
		}

		// Hold up the followers, so that the first cas is still pending when the second arrives.
		c.node("n2").mu.Lock()
		c.node("n3").mu.Lock()
		a := c.send("n1", swap("a"))
		b := c.send("n1", swap("b"))
		overlapped := len(a.response) == 0
		c.node("n2").mu.Unlock()
		c.node("n3").mu.Unlock()
		require.True(t, overlapped, "the first cas must wait for a majority")

		require.Equal(t, new(true), c.receive(a).Swapped, "the first cas must swap")
		require.Equal(t, new(false), c.receive(b).Swapped, "the second cas must not swap")
		c.requireValue("x", "a", "n1", "n2", "n3")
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

func TestLeader_DoesNotWaitForHeartbeatToSend(t *testing.T) {
	rule.Is(t, "a leader replicates a write immediately instead of waiting for its next heartbeat")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)

		for range 3 * int(heartbeat/tick) { // write every half tick, for longer than one heartbeat interval
			time.Sleep(tick / 2)
			begin := time.Now()
			c.put("n1", "x", "1")
			require.Zero(t, time.Since(begin), "no time may pass")
		}
	})
}

// A write whose outcome is unknown.

func TestWrite_TimesOutWithoutMajority(t *testing.T) {
	rule.Is(t, "a leader without a majority doesn't apply a write, and unless it steps down first, the write fails "+
		"after its requested timeout")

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
	rule.Is(t, "each write times out at its own deadline, with an unknown outcome")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		overdue := c.send("n1", put("x", "1"))
		patient := put("x", "2")
		patient.TimeoutMS = uint64(3 * defaultTimeout.Milliseconds())
		inTime := c.send("n1", patient)

		time.Sleep(2 * defaultTimeout)

		requireError(t, api.Timeout, c.requireAnswered(overdue))
		require.Empty(t, inTime.response, "the second write must still be waiting")
	})
}

func TestWrite_IsForgottenAfterItsResponse(t *testing.T) {
	rule.Is(t, "once a write has been answered, the leader no longer tracks it as pending, whether it succeeded or "+
		"timed out")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.put("n1", "x", "1")
		c.crash("n2", "n3")
		requireError(t, api.Timeout, c.do("n1", put("x", "2")))

		n := c.node("n1")
		n.locked(func() { require.Empty(t, n.writes) })
	})
}

func TestWrite_CanSucceedAfterTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.Tell(t, "a write that has timed out stays in the leader's log and can still be committed later")
		c := newCluster(must, 5)
		c.crash("n3", "n4", "n5")

		requireError(t, api.Timeout, c.doAndSay("n1", put("x", "1")))
		c.requireValue("x", "absent", "n1")
		c.requireValue("x", "absent", "n2")
		c.sayNodes("x")

		rule.Say(must, "restart n3")
		c.start("n3")
		time.Sleep(reconnectTime)
		c.requireValue("x", "1", "n1", "n2", "n3")
		c.sayNodes("x")
	})
}

func TestLeader_FailsWritesWhenItStepsDown(t *testing.T) {
	rule.Is(t, "as soon as a leader steps down, it tells each client with a pending write that the outcome is unknown")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		s := c.status("n1")
		sent := c.send("n1", put("x", "mine"))
		synctest.Wait()

		c.deliver(raft.Message{From: "n2", To: "n1", Term: s.Term + 1,
			AppendEntries: &raft.AppendEntries{PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm}})

		err := requireError(t, api.Timeout, c.requireAnswered(sent))
		require.Contains(t, err.Message, "leadership was lost")
		requireRedirect(t, "n2:7000", c.do("n1", put("x", "2")))
	})
}

// A single message from the new leader overwrites this write's entry and commits the replacement.
func TestLeader_MatchesResponsesByTermToo(t *testing.T) {
	rule.Is(t, "a write isn't acknowledged when another leader's entry is committed at its index")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		s := c.status("n1")
		sent := c.send("n1", put("x", "mine"))
		synctest.Wait()

		c.deliver(raft.Message{From: "n2", To: "n1", Term: s.Term + 1, AppendEntries: &raft.AppendEntries{
			PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm, LeaderCommit: s.LastIndex + 1,
			Entries: []raft.Entry{{
				Index:   s.LastIndex + 1,
				Term:    s.Term + 1,
				Command: json.RawMessage(`{"id":1,"op":"put","key":"x","value":"other"}`),
			}}}})

		requireError(t, api.Timeout, c.receive(sent))
		c.requireValue("x", "other", "n1")
	})
}

// The entries stay in the log after their clients have given up.
func TestWrite_UncommittedBytesAreBounded(t *testing.T) {
	rule.Is(t, "a leader without a majority rejects new writes once its uncommitted entries reach a size limit")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		long := put("x", strings.Repeat("a", api.MaxValue))
		c.put("n1", "x", *long.Value)
		c.restart("n1")
		c.lead("n1") // n1 applies that write again, which must not raise the limit

		fill := func() {
			c.crash("n2", "n3")
			for range maxUncommitted / len(commandFor(long)) {
				requireError(t, api.Timeout, c.do("n1", long))
			}

			last := c.status("n1").LastIndex
			requireError(t, api.Unavailable, c.do("n1", long))
			room := maxUncommitted%len(commandFor(long)) - len(commandFor(put("x", ""))) // for one more value
			requireError(t, api.Unavailable, c.do("n1", put("x", strings.Repeat("a", room+1))))
			require.Equal(t, last, c.status("n1").LastIndex, "a rejected write must have no effect")

			requireError(t, api.Timeout, c.do("n1", put("x", strings.Repeat("a", room))))
		}

		fill()
		c.start("n2")
		c.start("n3")
		time.Sleep(time.Minute) // wait until everything is committed

		fill() // the full limit is available again

		// Committing one long write makes room for exactly one more.
		s := c.status("n1")
		c.deliver(raft.Message{From: "n2", To: "n1", Term: s.Term,
			AppendEntriesReply: &raft.AppendEntriesReply{Success: true, Index: s.CommitIndex + 1}})
		requireError(t, api.Timeout, c.do("n1", long))
		requireError(t, api.Unavailable, c.do("n1", long))

		// Once n1 is a follower, it must redirect the client instead of reporting too many pending writes.
		const laterTerm = 5
		c.deliver(raft.Message{From: "n2", To: "n1", Term: laterTerm, AppendEntries: &raft.AppendEntries{}})
		requireError(t, api.NotLeader, c.do("n1", long))
	})
}

func TestWrite_RejectedOneDoesNotCountAsUncommitted(t *testing.T) {
	rule.Is(t, "a write that a node refuses to propose doesn't count towards the size limit for uncommitted entries")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)

		requireError(t, api.NotLeader, c.do("n2", put("x", "1")))

		n := c.node("n2")
		n.locked(func() { require.Zero(t, n.uncommitted, "the bytes that n2 counts as uncommitted") })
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

// Sessions in a cluster (§8).

func TestWrite_NextLeaderRecognizesRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.Tell(t, "a retried write gets a second log entry, but every node uses the session to apply the "+
			"write only once (§8)")
		c := newCluster(must, 3)

		session := c.doAndSay("n1", api.Request{ID: 1, Op: api.Register}).Session
		r := api.Request{ID: 2, Op: api.Append, Key: "x", Value: new("1"), Session: session, Seq: 1, Done: 1}
		requireOK(t, c.doAndSay("n1", r))
		c.requireValue("x", "1", "n2", "n3")
		c.sayNodes("x")

		c.crash("n1")
		rule.Say(must, "lead n2")
		c.lead("n2")

		require.Equal(t, new(1), c.doAndSay("n2", r).Length)
		c.requireValue("x", "1", "n2", "n3")
		c.sayNodes("x")
	})
}

func TestRegister_IDsDifferBetweenClusters(t *testing.T) {
	rule.Is(t, "two clusters give out different session IDs, since a client may outlive its cluster")

	synctest.Test(t, func(t *testing.T) {
		register := api.Request{ID: 1, Op: api.Register}

		a := newCluster(t, 1).do("n1", register)
		b := newCluster(t, 1).do("n1", register)

		require.NotZero(t, a.Session, "the response must have a session")
		require.NotEqual(t, a.Session, b.Session)
	})
}

// The command that the nodes replicate.

func TestWrite_CommandIsNotConcurrent(t *testing.T) {
	rule.Is(t, "a replicated command omits the request's concurrent flag, which only matters to the client's "+
		"connection")

	r := put("x", "1")
	r.Concurrent = true

	require.JSONEq(t, `{"id":7,"op":"put","key":"x","value":"1"}`, withID7(commandFor(r)))
}

func TestWrite_CommandIsNotEscaped(t *testing.T) {
	must := rule.New(t, "a command avoids unnecessary JSON escapes, because it must be sent to every follower")
	command := commandFor(put("x", "<&>"))
	rule.Equal(must, "the command", `{"id":7,"op":"put","key":"x","value":"<&>"}`, withID7(command))
}

func TestLeader_ProposesOnlyWhatItCanApply(t *testing.T) {
	for _, test := range []struct {
		request      api.Request
		code, reason string
	}{
		{api.Request{Op: api.Delete, Key: "x"}, api.BadRequest, `"id" must be set`},
		{api.Request{ID: 7, Op: api.Put, Key: "x"}, api.BadRequest, `put needs a "value"`},
		{api.Request{ID: 7, Op: api.Delete, Key: "x", Value: new("1")}, api.BadRequest, `delete doesn't use "value"`},
		{put(strings.Repeat("k", api.MaxKey+1), "1"), api.TooLarge, "the key is"},
		{put(strings.Repeat("\xff", api.MaxKey), "1"), api.BadRequest, "invalid UTF-8"}, // too long if it were repaired
	} {
		synctest.Test(t, func(t *testing.T) {
			must := rule.New(t, "a leader rejects a malformed write before it reaches the log, even if Do is called "+
				"directly").
				Given("the write's fault", "%s", test.reason)
			c := newCluster(t, 3)
			last := c.status("n1").LastIndex

			resp := c.node("n1").Do(test.request)

			requireError(must, test.code, resp)
			requireErrorSays(must, test.reason, resp)
			rule.Equal(must, "the last index", last, c.status("n1").LastIndex)
		})
	}
}

func TestNode_StopsAtEntryThatItCannotApply(t *testing.T) {
	for _, command := range []string{
		`{"id":1,"op":"frob","key":"x"}`,
		`{"id":1,"op":"put","key":"x","value":"2","foo":60}`,
		`{"id":1,"op":"delete","key":"x","expect":"2"}`,
		`{"id":1,"op":"put","key":"x"}`,
		`{"id":1,"op":"get","key":"x"}`,
		`{"id":1,"op":"status"}`,
		`{}`,
		`"x"`,
	} {
		synctest.Test(t, func(t *testing.T) {
			must := rule.New(t, "a node that can't apply a committed entry stops, and applies nothing after it").
				Given("n2", "gets three committed entries: put x 1, then %s, and then put x 3", command)
			c := newCluster(t, 3)
			c.crash("n1")
			n := c.node("n2")
			term := c.status("n2").Term

			last := c.deliverCommitted("n2", commandFor(put("x", "1")), []byte(command), commandFor(put("x", "3")))

			require.True(must, n.stopped(), "n2 is still running; handleReady must return the error of n.apply")
			rule.Equal(must, "x", "1", c.value("n2", "x"))
			require.ErrorContains(must, n.Close(), fmt.Sprintf("entry %d@%d", last-1, term))
			require.NotContains(must, n.Close().Error(), command, "the command may contain a secret")
			require.ErrorContains(must, n.Close(), "upgrade this node")

			c.restart("n2")
			rule.Equal(must, "the last index after a restart", last, c.status("n2").LastIndex)
		})
	}
}

// FuzzWrite checks that a node can apply every write that it accepts. A committed write that it couldn't apply would
// stop every node, and would stop them again after each restart.
func FuzzWrite(f *testing.F) {
	for _, line := range []string{
		`{"id":1,"op":"put","key":"k","value":"null","concurrent":true,"timeout_ms":18446744073709551615}`,
		`{"id":2,"op":"cas","key":"k","expect":null,"value":"\u0000\u2028\ud83d\ude00<"}`,
		`{"id":3,"op":"cas","key":"k","expect":"","value":""}`,
		`{"id":4,"op":"append","key":"\ufffd","value":"\\"}`,
		`{"id":5,"op":"delete","key":"k","value":null,"prefix":"","limit":0}`,
		`{"id":6,"op":"register"}`,
		`{"id":7,"op":"cas","key":"k","value":"v","session":1,"seq":2,"done":1}`,
		`{"id":8,"op":"append","key":"k","value":"v","session":1,"seq":18446744073709551615,"done":9}`,
	} {
		f.Add([]byte(line))
	}

	f.Fuzz(func(t *testing.T, line []byte) {
		r, invalid := api.DecodeRequest(line)
		if invalid != nil || r.Kind() != api.Write {
			return
		}

		n := &Node{store: kv.New()}
		n.store.Apply(1, api.Request{Op: api.Register, Session: r.Session})
		for range 2 { // the second time, the store contains the result of the first
			require.NoError(t, n.apply(raft.Entry{Index: 2, Term: 1, Command: commandFor(r)}))
		}
		require.NoError(t, kv.New().Restore(2, encode(n.store.Freeze())), "a node must be able to read its snapshot")
	})
}

func TestFollower_GetsCommandsByteForByte(t *testing.T) {
	rule.Is(t, "a follower stores the leader's commands byte for byte, whatever characters they contain")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)

		c.put("n1", "x", "<a & b>\u2028") // encoders differ in which of these they escape
		c.waitForHeartbeat()

		entries := func(id string) (all []raft.Entry) {
			n := c.node(id)
			n.locked(func() { all = n.core.Entries(0) })
			return all
		}
		require.Equal(t, entries("n1"), entries("n2"))
	})
}

// The longest command consists of control characters, which take six bytes each in JSON, and is sent in a batch by
// itself. In a batch of short entries, even the largest indexes and terms take less than twice the per-entry overhead
// that the core allows for.
func TestNode_LongestCommandFitsMessage(t *testing.T) {
	rule.Is(t, "the longest possible command and the largest batch each fit in one message")

	text := func(n int) string { return strings.Repeat("\x01", n) }
	r := api.Request{
		ID:     1,
		Op:     api.CAS,
		Key:    text(api.MaxKey),
		Value:  new(text(api.MaxValue)),
		Expect: new(text(api.MaxValue)),
	}
	require.Nil(t, r.Check(), "the request must be valid")
	command := commandFor(r)

	const (
		maxLine  = 2 << 20 // the longest line that the transport accepts
		envelope = 1 << 10 // an upper bound on the rest of a message
	)
	require.Less(t, len(command)+envelope, maxLine, "the longest command must fit into a message")
	require.Less(t, 2*maxBatch+envelope, maxLine, "the largest batch must fit into a message")
}

// withID7 returns a command with 7 in place of its random request ID.
func withID7(command []byte) string {
	return regexp.MustCompile(`^{"id":\d+`).ReplaceAllString(string(command), `{"id":7`)
}
