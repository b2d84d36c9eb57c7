package server

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/raft"
)

// Followers that are down, slow or stuck.

func TestFollower_ReceivesWritesAfterRestart(t *testing.T) {
	rule.Is(t, "a restarted follower receives the writes that it missed, followed by new writes (§5.3)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)

		for i := range 3 { // the leader must reconnect each time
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
	rule.Is(t, "a follower that keeps its connection open but stops reading doesn't delay writes if the other nodes "+
		"form a majority")

	for _, size := range []int{32, 4096} { // the send queue limits both the number of lines and their total size
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.crash("n2")

			l, err := c.network.Listen("n2:7100")
			require.NoError(t, err)
			defer l.Close()
			time.AfterFunc(time.Minute, func() { l.Close() }) // ends the wait if a node never reconnects

			for range 2 { // accept the connections from n1 and n3, but never read from them
				conn, err := l.Accept()
				require.NoError(t, err)
				defer conn.Close()
				_, err = conn.Write([]byte("{}\n")) // the reply to the handshake
				require.NoError(t, err)
			}
			synctest.Wait()
			require.Equal(t, 2, c.node("n1").transport.Connected())

			padding := strings.Repeat(" ", size)
			line := []byte(padding + "\n")
			go func() { // send more than the connection and the queue can hold
				for range 10_000 {
					c.node("n1").transport.Send(c.id("n2"), line)
				}
			}()
			synctest.Wait()

			begin := time.Now()
			requireOK(t, c.do("n1", put("x", padding)))
			require.Zero(t, time.Since(begin), "no time may pass")
		})
	}
}

func TestFollower_ThatCatchesUpDelaysNoWrites(t *testing.T) {
	rule.Is(t, "a follower that is still catching up doesn't delay writes if the other nodes form a majority (§5.3)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n3")
		for range 200 { // more than fits into one message
			c.put("n1", "x", strings.Repeat("a", maxBatch/100))
		}

		c.start("n3")
		syncs, release := c.blockSyncs("n3")
		time.Sleep(reconnectTime)
		require.NotZero(t, syncs.Load(), "n3 must have started to catch up")

		begin := time.Now()
		c.put("n1", "x", "b")
		require.Zero(t, time.Since(begin), "no time may pass")

		release()
		c.waitForHeartbeat()
		c.requireValue("x", "b", "n3")
	})
}

// What the event loop does in one turn.

func TestNode_SavesAndAppliesInOneTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a node first saves an entry, and then applies it as soon as it's committed (§5.3)").
			Given("cluster", "only n1, so the next Ready commits what it has saved").
			Given("client", "put x 1")
		c := newCluster(t, 1)
		syncs, release := c.blockSyncs("n1")
		release()

		c.send("n1", put("x", "1"))
		synctest.Wait()
		atOnce := c.value("n1", "x")
		c.waitForHeartbeat()

		rule.Equal(must, "the number of fsyncs", 1, syncs.Load())
		rule.Equal(must, "x in the store", "1", c.value("n1", "x"))
		require.True(must, atOnce == "1", "the write waited for a tick; handleReady must call Ready until ok is false")
	})
}

func TestFollower_AppliesOnlyCommittedEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a node doesn't apply an entry until it's committed, even if the entry is already saved "+
			"(§5.3)").
			Given("n2", `receives the entry "put x 1", which isn't committed yet, so it's in Ready.Entries but not in `+
				"Ready.Committed")
		c := newCluster(t, 3)
		c.crash("n1")
		s := c.status("n2")
		e := raft.Entry{Index: s.LastIndex + 1, Term: s.Term, Command: commandFor(put("x", "1"))}

		c.deliver(raft.Message{From: "n1", To: "n2", Term: s.Term, AppendEntries: &raft.AppendEntries{
			PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm, Entries: []raft.Entry{e},
		}})
		require.True(must, c.value("n2", "x") == "absent", "x is in the store; the entry must not be applied yet")

		must = rule.New(must, "a node applies a saved entry when it learns that the entry is committed (§5.3)").
			Given("then", "a heartbeat commits the entry, so it's in Ready.Committed but not in Ready.Entries")
		c.deliverCommitted("n2")
		rule.Equal(must, "x in the store", "1", c.value("n2", "x"))
	})
}

func TestFollower_SavesUncommittedEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a node saves an entry when it enters the log, without waiting for it to be committed "+
			"(Figure 2, persistent state)").
			Given("n2", "receives an entry that is in Ready.Entries, but not yet in Ready.Committed").
			Given("then", "its power fails")
		c := newCluster(t, 3)
		c.crash("n1")
		s := c.status("n2")
		e := raft.Entry{Index: s.LastIndex + 1, Term: s.Term}

		c.deliver(raft.Message{From: "n1", To: "n2", Term: s.Term, AppendEntries: &raft.AppendEntries{
			PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm, Entries: []raft.Entry{e},
		}})
		c.crash("n2")
		c.start("n2")

		rule.Equal(must, "after a restart, its last index", e.Index, c.status("n2").LastIndex)
	})
}

func TestNode_AppliesAllBatchesInOneTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a node applies several committed batches in one turn if that takes less than a tick").
			Given("n2", "gets more committed entries than fit into one Ready")
		c := newCluster(t, 3)
		c.crash("n1")

		long := commandFor(put("x", strings.Repeat("a", api.MaxValue))) // fills a batch
		last := c.deliverCommitted("n2", long, long, long)

		applied := c.status("n2").AppliedIndex
		require.True(must, applied == last,
			"the last applied index is %d, not %d; handleReady must call Ready until ok is false", applied, last)
	})
}

func TestNode_LogsNewRoleOrLeader(t *testing.T) {
	rule.Is(t, "a node tells the operator whenever its role or its leader changes")

	synctest.Test(t, func(t *testing.T) {
		c := newFollowers(t, 3)

		c.lead("n2")

		require.Len(t, c.logged("n2", "now candidate"), 1, "the lines about n2's election")
		require.Len(t, c.logged("n2", "now leader"), 1, "the lines about n2's new role")
		require.Len(t, c.logged("n3", "now follower of n2"), 1, "the lines about n3's new leader")
	})
}

func TestClose_WaitsForEndOfTurn(t *testing.T) {
	rule.Is(t, "a stopping node lets the event loop finish its turn and then releases its data directory, so that no "+
		"disk write outlives the node")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.node("n1")
		_, release := c.blockSyncs("n1")
		c.send("n1", put("x", "1"))

		var closed atomic.Bool
		go func() { n.Close(); closed.Store(true) }()
		synctest.Wait()
		require.False(t, closed.Load(), "Close has returned during an fsync; it must still wait")
		_, err := c.disks["n1"].Lock("data")
		require.Error(t, err, "the directory must stay locked during the fsync")

		release()
		synctest.Wait()
		require.True(t, closed.Load(), "Close must return once the fsync has ended")
		_, err = c.disks["n1"].Lock("data")
		require.NoError(t, err, "another process must be able to use the directory")
	})
}

func TestNode_WritesShareOneSync(t *testing.T) {
	rule.Is(t, "all writes that arrive during one fsync share the next fsync")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		syncs, release := c.blockSyncs("n1")

		const writes = 100 // any number would do
		var waiting []sentRequest
		for range writes {
			waiting = append(waiting, c.send("n1", put("x", "1")))
		}
		release()

		for _, sent := range waiting {
			requireOK(t, c.receive(sent))
		}
		require.EqualValues(t, 2, syncs.Load(), "one for the first write, and one for all the others")
	})
}

func TestFollower_MessagesShareOneSync(t *testing.T) {
	rule.Is(t, "messages that reach a follower during one fsync share the next fsync, if they fit in its inbox")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		syncs, release := c.blockSyncs("n2")

		for range maxInflight { // the leader sends this many batches without waiting for a reply
			c.put("n1", "x", "1")
			synctest.Wait()
		}
		release()
		synctest.Wait()

		require.Equal(t, c.status("n1").LastIndex, c.status("n2").LastIndex)
		require.EqualValues(t, 2, syncs.Load(), "one for the first message, and one for all the others")
	})
}

// The deadline passes during the leader's fsync, long after both followers have replied.
func TestAwait_SeesRepliesBeforeDeadline(t *testing.T) {
	rule.Is(t, "a request doesn't time out if the replies arrived in time but were queued behind the leader's fsync")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		_, release := c.blockSyncs("n1")
		time.AfterFunc(2*time.Second, release) // the fsync finishes after the request's deadline

		n := c.node("n1")
		n.locked(func() {
			index, _, err := n.core.Propose(commandFor(put("x", "1")))
			require.NoError(t, err)
			s := n.await(time.Now().Add(time.Second), func(s *state) bool { return s.AppliedIndex >= index })
			require.Equal(t, index, s.AppliedIndex)
		})
	})
}
