package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/stage4-smart-client/api"
	"raftworkbook/stage4-smart-client/raft"
)

// A client may outlive its cluster. In the next one, it must not use another client's session.
func TestRegister_IDsDifferBetweenClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		register := api.Request{ID: 1, Op: api.Register}
		a := newCluster(t, 1).do("n1", register)
		b := newCluster(t, 1).do("n1", register)
		require.NotZero(t, a.Session)
		require.NotEqual(t, a.Session, b.Session)
	})
}

func TestWrite_NextLeaderRecognizesRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.Tell(t, "a retry gets a second entry, but every node knows the session and applies it once (§8)")
		c := newCluster(must, 3)
		session := c.doAloud("n1", api.Request{ID: 1, Op: api.Register}).Session
		r := api.Request{ID: 2, Op: api.Append, Key: "x", Value: new("1"), Session: session, Seq: 1, Done: 1}
		require.True(t, c.doAloud("n1", r).OK)
		c.requireValue("x", "1", "n2", "n3")
		c.sayNodes("x")

		c.crash("n1")
		rule.Say(must, "lead n2")
		c.lead("n2")
		require.Equal(t, new(1), c.doAloud("n2", r).Length)
		c.requireValue("x", "1", "n2", "n3")
		c.sayNodes("x")
	})
}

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

func TestWrite_CanSucceedAfterTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.Tell(t, "a write that has timed out stays in the log, and is committed once a majority has it")
		c := newCluster(must, 5)
		c.crash("n3", "n4", "n5")
		require.Equal(t, api.Timeout, errorOf(c.doAloud("n1", put("x", "1"))).Code)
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
			c.requireValue("x", missed, "n2")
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
			`{"from":"n3","to":"n1","term":1}`,
			`{"from":"n2","to":"n9","term":1}`,
			`{"from":"n2","to":"n1","term":1}`,
			`{"from":"n2","to":"n1","term":-1,"append":{}}`,
			`{"from":"n2","to":"n1","term":2,"appended":{"success":true,"index":9}}`,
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
			s := c.status("n2")
			c.deliver(raft.Message{From: "n1", To: "n2", Term: s.Term, AppendEntries: &raft.AppendEntries{
				PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm, LeaderCommit: s.LastIndex + 1,
				Entries: []raft.Entry{{Index: s.LastIndex + 1, Term: s.Term, Command: json.RawMessage(command)}}}})
			require.Equal(t, s.LastIndex+1, c.status("n2").AppliedIndex)
		}
		require.Zero(t, c.node("n2").store.Len())
	})
}

func TestNode_AcceptsMessagesOnlyFromTheirSender(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		c.send("n1", put("x", "1"))
		synctest.Wait()
		s := c.status("n1")
		ack := fmt.Appendf(nil, `{"from":"n3","to":"n1","term":%d,"appended":{"success":true,"index":%d}}`, s.Term,
			s.LastIndex)
		require.Error(t, c.node("n1").deliver("n2", ack))
		c.requireValue("x", "absent", "n1")
		require.NoError(t, c.node("n1").deliver("n3", ack))
		c.requireValue("x", "1", "n1")
	})
}

// Six bytes of JSON stand for each control character in a command, and such a command goes alone. In a batch of short
// entries, even the longest indices and terms take less than twice the overhead that the core counts.
func TestNode_LongestCommandFitsMessage(t *testing.T) {
	text := func(n int) string { return strings.Repeat("\x01", n) }
	r := api.Request{
		ID:        1,
		Op:        api.CAS,
		Key:       text(api.MaxKey),
		Value:     new(text(api.MaxValue)),
		Expect:    new(text(api.MaxValue)),
		Prefix:    text(api.MaxKey),
		Delimiter: text(api.MaxKey),
		After:     text(api.MaxKey),
	}
	require.Nil(t, r.Check())
	command := encodeCommand(r)

	const maxLine, envelope = 2 << 20, 1 << 10
	require.Less(t, len(command)+envelope, maxLine)
	require.Less(t, 2*maxBatch+envelope, maxLine)
}

func TestFollower_GetsCommandsByteForByte(t *testing.T) {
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

// blockSyncs makes every fsync of a node wait until release is called. It returns how many there were.
func (c *cluster) blockSyncs(id string) (syncs *atomic.Int32, release func()) {
	synctest.Wait() // until no goroutine uses the disk
	syncs = new(atomic.Int32)
	released := make(chan struct{})
	c.disks[id].Fault = func(op memdisk.Op, _ string) error {
		if op == memdisk.Sync {
			syncs.Add(1)
			<-released
		}
		return nil
	}
	release = sync.OnceFunc(func() { close(released) })
	c.t.Cleanup(release)
	return syncs, release
}

func TestNode_WritesShareOneSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		syncs, release := c.blockSyncs("n1")
		var waiting []chan api.Response
		for range 100 {
			waiting = append(waiting, c.send("n1", put("x", "1")))
		}
		release()
		for _, responses := range waiting {
			require.True(t, c.receive(responses).OK)
		}
		require.EqualValues(t, 2, syncs.Load(), "one for the first write, and one for those that came meanwhile")
	})
}

// The entries stay in the log after their clients have given up.
func TestWrite_UncommittedBytesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		long := put("x", strings.Repeat("a", api.MaxValue))
		fill := func() {
			c.crash("n2", "n3")
			for range maxUncommitted / len(encodeCommand(long)) {
				require.Equal(t, api.Timeout, errorOf(c.do("n1", long)).Code)
			}

			last := c.status("n1").LastIndex
			require.Equal(t, api.Unavailable, errorOf(c.do("n1", long)).Code)
			require.Equal(t, last, c.status("n1").LastIndex, "a rejected write must have no effect")
		}

		fill()
		c.start("n2")
		c.start("n3")
		time.Sleep(time.Minute)

		fill() // has all the room again
		c.deliver(raft.Message{From: "n2", To: "n1", Term: 5, AppendEntries: &raft.AppendEntries{}})
		require.Equal(t, api.NotLeader, errorOf(c.do("n1", long)).Code)
	})
}

func TestFollower_MessagesShareOneSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.status("n2")
		c.crash("n1")
		syncs, release := c.blockSyncs("n2")
		for i := range raft.Index(4) {
			c.deliver(raft.Message{From: "n1", To: "n2", Term: s.Term, AppendEntries: &raft.AppendEntries{
				PrevLogIndex: s.LastIndex + i,
				PrevLogTerm:  s.LastTerm,
				Entries:      []raft.Entry{{Index: s.LastIndex + i + 1, Term: s.Term}},
			}})
		}

		release()
		synctest.Wait()
		require.Equal(t, s.LastIndex+4, c.status("n2").LastIndex)
		require.EqualValues(t, 2, syncs.Load(), "one for the first message, and one for those that came meanwhile")
	})
}

func TestNode_SavesAndAppliesInOneTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		syncs, release := c.blockSyncs("n1")
		release()
		must := rule.New(t, "a node saves an entry, and applies it once it's committed (§5.3)").
			Given("cluster", "only n1, so an entry is committed at once").
			Given("client", "put x 1")

		c.send("n1", put("x", "1"))
		synctest.Wait()
		atOnce := c.value("n1", "x")
		c.waitForHeartbeat()
		rule.Equal(must, "the number of fsyncs", 1, syncs.Load())
		rule.Equal(must, "x in the store", "1", c.value("n1", "x"))
		require.True(must, atOnce == "1", "the write waited for a tick; it must be applied in the same turn")
	})
}

func TestNode_AppliesAllBatchesInOneTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.status("n2")
		c.crash("n1")
		must := rule.New(t, "handleReady calls Ready until ok is false").
			Given("n2", "gets more committed entries than fit into one Ready")

		a := raft.AppendEntries{PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm, LeaderCommit: s.LastIndex + 3}
		command := encodeCommand(put("x", strings.Repeat("a", api.MaxValue)))
		for i := range raft.Index(3) {
			a.Entries = append(a.Entries, raft.Entry{Index: s.LastIndex + i + 1, Term: s.Term, Command: command})
		}
		c.deliver(raft.Message{From: "n1", To: "n2", Term: s.Term, AppendEntries: &a})
		rule.Equal(must, "the last applied index", a.LeaderCommit, c.status("n2").AppliedIndex)
	})
}

func TestFollower_AppliesAfterSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.status("n2")
		c.crash("n1")
		_, release := c.blockSyncs("n2")
		must := rule.New(t, "a node saves Ready.Entries before it applies Ready.Committed").
			Given("n2", "gets the entry put x 1, which is committed already")

		command := json.RawMessage(`{"id":1,"op":"put","key":"x","value":"1"}`)
		c.deliver(raft.Message{From: "n1", To: "n2", Term: s.Term, AppendEntries: &raft.AppendEntries{
			PrevLogIndex: s.LastIndex,
			PrevLogTerm:  s.LastTerm,
			Entries:      []raft.Entry{{Index: s.LastIndex + 1, Term: s.Term, Command: command}},
			LeaderCommit: s.LastIndex + 1,
		}})
		rule.Equal(must, "during the fsync, x in the store", "absent", c.value("n2", "x"))

		release()
		synctest.Wait()
		rule.Equal(must, "after the fsync, x in the store", "1", c.value("n2", "x"))
	})
}

func TestFollower_SavesTermWithoutEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFollowers(t, 3)
		term := c.status("n2").Term + 1
		must := rule.New(t, "a node saves Ready.HardState, even if there are no entries (Figure 2, persistent state)").
			Given("n2", "gets a heartbeat of term %d, and then its power fails", term)

		c.deliver(raft.Message{From: "n1", To: "n2", Term: term, AppendEntries: &raft.AppendEntries{}})
		c.crash("n2")
		c.start("n2")
		rule.Equal(must, "after a restart, its term", term, c.status("n2").Term)
	})
}

func TestFollower_AppliesNothingAfterDiskError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		s := c.status("n2")
		c.crash("n1")
		c.disks["n2"].Fault = memdisk.Nth(1, errors.New("no space left"), memdisk.Write)
		must := rule.New(t, "a node applies nothing that it couldn't save").
			Given("n2", "gets the entry put x 1, which is committed already, and can't write it to its disk")

		c.deliver(raft.Message{From: "n1", To: "n2", Term: s.Term, AppendEntries: &raft.AppendEntries{
			PrevLogIndex: s.LastIndex,
			PrevLogTerm:  s.LastTerm,
			Entries:      []raft.Entry{{Index: s.LastIndex + 1, Term: s.Term, Command: encodeCommand(put("x", "1"))}},
			LeaderCommit: s.LastIndex + 1,
		}})
		rule.Equal(must, "x in the store", "absent", c.value("n2", "x"))
	})
}

func TestNode_ShowsReadyToTracer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		must := rule.New(t, "a trace shows what a node saves, sends and commits").Given("n1", "gets put x 1")

		text := c.trace("n1", func() { c.put("n1", "x", "1") })
		require.True(must, strings.Contains(text, "persist"),
			"the trace doesn't show that n1 saves the entry; handleReady must pass each Ready to n.tracer.ready")
	})
}

func TestLeader_SendsEntriesAfterItsOwnSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		before := c.status("n2").LastIndex
		_, release := c.blockSyncs("n1")
		must := rule.New(t, "a node saves a Ready before it sends any of its messages (Figure 2, persistent state)").
			Given("n1", "the leader, waits for the fsync of put x 1")

		responses := c.send("n1", put("x", "1"))
		synctest.Wait()
		arrived := c.status("n2").LastIndex > before
		require.False(must, arrived, "n2 has the entry already; Ready.Messages must wait for the fsync")

		release()
		require.True(must, c.receive(responses).OK, "the write failed; it must succeed after the fsync")
	})
}

// The deadline of a write passes during the leader's fsync of the next one. But a follower has replied long before.
func TestAwait_SeesRepliesBeforeDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		_, releaseFollower := c.blockSyncs("n2")
		c.send("n1", put("x", "1"))
		index := c.status("n1").LastIndex

		n := c.node("n1")
		woken := make(chan *state, 1)
		go n.locked(func() {
			woken <- n.await(time.Now().Add(time.Second), func(s *state) bool { return s.AppliedIndex >= index })
		})

		_, releaseLeader := c.blockSyncs("n1")
		c.send("n1", put("y", "2"))
		releaseFollower()
		time.Sleep(2 * time.Second)

		releaseLeader()
		require.Equal(t, index, (<-woken).AppliedIndex)
	})
}

func TestLeader_PersistsTermBeforeSendingIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		before := c.status("n1").Term
		_, release := c.blockSyncs("n2")
		done := make(chan struct{})
		go func() { c.node("n2").Lead(); close(done) }()
		c.waitForHeartbeat()
		require.Equal(t, before, c.status("n1").Term)
		select {
		case <-done:
			require.FailNow(t, "Lead returned before the term was on disk")
		default:
		}
		release()
		<-done
		c.waitForHeartbeat()
		require.Equal(t, before+1, c.status("n1").Term)
	})
}

func TestFollower_AcknowledgesAfterSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n3")
		_, release := c.blockSyncs("n2")
		must := rule.New(t, "a follower saves an entry, and then acknowledges it (Figure 2, persistent state)").
			Given("n1", "the leader, gets put x 1").
			Given("n2", "has a slow fsync").
			Given("n3", "is down")

		responses := c.send("n1", put("x", "1"))
		time.Sleep(defaultTimeout / 2)
		require.True(must, len(responses) == 0, "the client was answered during n2's fsync; Ready.Messages must wait")

		release()
		require.True(must, c.receive(responses).OK, "the write failed; Ready.Messages must be sent")
	})
}

func TestNode_ReportsRepairOfItsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		config := c.node("n1").Config
		c.crash("n1")
		f, err := config.Files.Open("data/raft.log")
		require.NoError(t, err)
		_, err = f.WriteAt([]byte("one sector of a long record"), 4096)
		require.NoError(t, err)

		var output string
		config.Logf = func(format string, args ...any) { output += fmt.Sprintf(format, args...) }
		n, err := NewNode(config)
		require.NoError(t, err)
		require.NoError(t, n.Close())
		require.Contains(t, output, "data/raft.log: dropped an incomplete last record")
	})
}

func TestNode_StopsWhenItsDiskFails(t *testing.T) {
	for id, other := range map[string]string{"n1": "n2", "n2": "n1"} {
		t.Run(id, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.crash("n3")
				n := c.node(id)
				broken := errors.New("no space left")
				c.disks[id].Fault = func(op memdisk.Op, _ string) error {
					if op == memdisk.Write {
						return broken
					}
					return nil
				}
				must := rule.New(t, "a node that can't save acknowledges nothing (Figure 2, persistent state)").
					Given("cluster", "n1 is the leader, n3 is down").
					Given(id, "can't write put x 1 to its disk")

				resp := c.do("n1", put("x", "1"))
				require.False(must, resp.OK, "the client got ok; handleReady must return the disk's error at once")
				require.Error(must, n.Context().Err(), "%s still runs; handleReady must return the disk's error", id)
				require.ErrorIs(must, n.Close(), broken, "handleReady must return the disk's error, or wrap it")
				rule.Equal(must, "the client's error", api.Timeout, errorOf(resp).Code) // the outcome is unknown
				require.False(t, c.do(id, put("x", "2")).OK)

				c.restart(id)
				c.lead(other) // its log may be longer
				c.put(other, "x", "3")
				c.requireValue("x", "3", "n1", "n2")
			})
		})
	}
}

func TestLeader_FailsWritesWhenItStepsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		s := c.status("n1")
		responses := c.send("n1", put("x", "mine"))
		synctest.Wait()
		c.deliver(raft.Message{From: "n2", To: "n1", Term: s.Term + 1,
			AppendEntries: &raft.AppendEntries{PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm}})
		require.Len(t, responses, 1)
		require.Equal(t, api.Timeout, errorOf(<-responses).Code)
		require.Equal(t, "n2:7000", errorOf(c.do("n1", put("x", "2"))).Leader)
	})
}

// The entry of a new leader takes the index of this write, and is committed in the same step.
func TestLeader_MatchesResponsesByTermToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		s := c.status("n1")
		responses := c.send("n1", put("x", "mine"))
		synctest.Wait()
		c.deliver(raft.Message{From: "n2", To: "n1", Term: s.Term + 1, AppendEntries: &raft.AppendEntries{
			PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm, LeaderCommit: s.LastIndex + 1,
			Entries: []raft.Entry{{
				Index:   s.LastIndex + 1,
				Term:    s.Term + 1,
				Command: json.RawMessage(`{"id":1,"op":"put","key":"x","value":"other"}`),
			}}}})
		require.Equal(t, api.Timeout, errorOf(c.receive(responses)).Code)
		c.requireValue("x", "other", "n1")
	})
}

func TestNode_RestartsAsFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.put("n1", "x", "1")
		before := c.status("n1")
		c.restart("n1")
		s := c.status("n1")
		require.Equal(t, raft.Follower, s.Role)
		require.Equal(t, before.Term, s.Term)
		require.Equal(t, api.Unavailable, errorOf(c.do("n1", put("x", "2"))).Code)
		c.lead("n1")
		require.Greater(t, c.status("n1").Term, before.Term)
		c.requireValue("x", "1", "n1", "n2", "n3")
	})
}

func TestNode_AppliesEachEntryOnceAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for range 10 {
			require.True(t, c.do("n1", api.Request{ID: 1, Op: api.Append, Key: "x", Value: new("a")}).OK)
		}
		c.waitForHeartbeat()
		c.crash("n1", "n2", "n3")
		for _, m := range c.members {
			c.start(m.ID)
		}
		c.lead("n2")
		c.requireValue("x", "aaaaaaaaaa", "n1", "n2", "n3")
	})
}

func TestLeader_DoesNotWaitForHeartbeatToSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		for range 3 * int(heartbeat/tick) {
			time.Sleep(tick / 2)
			begin := time.Now()
			c.put("n1", "x", "1")
			require.Zero(t, time.Since(begin))
		}
	})
}
