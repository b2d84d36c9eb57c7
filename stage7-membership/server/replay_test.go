package server

import (
	"bytes"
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

// A node with a long log to apply.

func TestReplay_AppliesOneEntryAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a node applies entries one at a time, in log order (§5.3)").
			Given("n2", "gets three committed entries: one that takes %v to apply, put x 1, and put y", batchTime).
			Given("put y", "is so large that it has to wait for the next Ready")
		c := newCluster(t, 3)
		c.crash("n1")
		c.node("n2").applySlowly()

		large := put("y", strings.Repeat("a", api.MaxValue))
		c.deliverCommitted("n2", slowCommand, commandFor(put("x", "1")), commandFor(large))
		earlyX := c.value("n2", "x")
		earlyY := c.value("n2", "y")
		time.Sleep(2 * batchTime)

		require.True(must, earlyX == "absent",
			"put x 1 overtook the entry before it; handleReady must wait for each call of n.apply")
		require.True(must, earlyY == "absent",
			"put y overtook the entries before it; handleReady must apply one Ready's entries before it takes the next")
		rule.Equal(must, "x in the end", "1", c.value("n2", "x"))
	})
}

func TestReplay_TurnEndsBetweenBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t,
			"the event loop ends its turn after applying entries for a whole tick, but never in the middle of a batch").
			Given("n1", "has %d committed batches to apply, and each takes %v", replayBatches, batchTime)
		c := newReplay(t)

		n := c.node("n1")
		for range 3 { // check the first few turns
			var s *state
			var x string
			n.locked(func() { s, x = n.state(), c.value("n1", "x") })
			require.True(must, s.AppliedIndex < s.CommitIndex,
				"one turn has applied the whole log; handleReady must return once applying has taken a tick")
			want := c.valueAt(s.AppliedIndex)
			require.True(must, x == want, "after entry %d, x is %q, not %q; handleReady must apply all of a Ready",
				s.AppliedIndex, x, want)
			time.Sleep(batchTime)
		}

		time.Sleep(replayTime)
		rule.Equal(must, "x in the end", strings.Repeat("a", replayBatches), c.value("n1", "x"))
	})
}

func TestReplay_ShortBatchesAddUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "the event loop ends its turn once several short batches together have taken a tick").
			Given("n2", "gets three committed batches, and each takes half a tick to apply")
		c := newCluster(t, 2)
		c.crash("n1")
		n := c.node("n2")
		n.locked(func() { n.beforeApply = func(raft.Entry) { time.Sleep(tick / 2) } })

		last := c.deliverCommitted("n2", slowCommand, slowCommand, slowCommand) // no two fit into one batch

		applied := c.status("n2").AppliedIndex // waits for the end of the turn
		rule.Equal(must, "the number of batches left for the next turn", 1, last-applied)
	})
}

func TestReplay_LeaderRefusesStaleReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a new leader refuses stale reads while it applies the entries of earlier terms")
		c := newReplay(t)

		err := errorOf(c.do("n1", staleGet("x")))
		rule.Equal(must, "the error's Code", api.Unavailable, err.Code)
		rule.Equal(must, "the error's Message", "n1 is still applying its log; retry", err.Message)

		time.Sleep(replayTime)
		rule.Equal(must, "x in the end", new(strings.Repeat("a", replayBatches)), c.do("n1", staleGet("x")).Value)
	})
}

func TestReplay_WriteTimesOutWithTrueReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "if a committed write times out waiting to be applied, the error says that it's committed")
		c := newReplay(t)

		r := put("y", "1")
		r.TimeoutMS = uint64(replayTime.Milliseconds() / 4) // expires long before the replay ends
		err := errorOf(c.do("n1", r))

		rule.Equal(must, "the error's Code", api.Timeout, err.Code)
		require.Contains(must, err.Message, "the write is committed")

		time.Sleep(replayTime)
		c.requireValue("y", "1", "n1")
	})
}

func TestReplay_LeaderClaimsNoFreshness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "while a new leader is still applying entries from earlier terms, it doesn't treat "+
			"replies to its heartbeats as proof that its store is fresh")
		c := newReplay(t)

		time.Sleep(replayTime / 2)
		require.Nil(must, c.node("n1").Status().StalenessMS, "n1 must not report a staleness bound")

		time.Sleep(replayTime)
		c.requireFresh("n1")
	})
}

func TestReplay_BusyLeaderSendsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a leader keeps sending heartbeats while it applies a long log, even under load")
		c := newReplay(t)

		var heartbeats atomic.Int32
		c.watch(func(link string, lines []byte) {
			if link == "n1>n2" {
				heartbeats.Add(int32(strings.Count(string(lines), `"append"`)))
			}
		})

		const turns = 30 // fewer than the replay needs
		for range 2 * turns {
			c.node("n1").askForTurn()
			time.Sleep(batchTime / 2)
		}

		const want = turns/int32(heartbeat/tick) - 1 // one heartbeat may fall just outside the measured period
		require.GreaterOrEqual(must, heartbeats.Load(), want, "the heartbeats that n1 has sent")
	})
}

func TestReplay_KeepsFirstLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a leader keeps leading even if applying its log takes longer than an election timeout")
		c := newReplay(t, withElections)

		time.Sleep(2 * replayTime)
		for _, m := range c.members {
			rule.Equal(must, "the term of "+m.ID, c.term, c.status(m.ID).Term)
		}
	})
}

func TestReplay_LinearizableReadWaitsForIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a linearizable read waits until the store has applied all entries up to the commit index "+
			"(D§6.4)")
		c := newReplay(t)

		hasty := get("x")
		hasty.TimeoutMS = uint64(replayTime.Milliseconds() / 4) // expires long before the replay ends
		rule.Equal(must, "the error", "n1 is still applying its log; retry", errorOf(c.do("n1", hasty)).Message)

		rule.Equal(must, "x", new(strings.Repeat("a", replayBatches)), c.do("n1", get("x")).Value)
	})
}

func TestReplay_SnapshotMatchesItsIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a snapshot taken during a replay reflects exactly the entries up to its index (§7)")
		c := newReplay(t)

		require.Nil(t, c.node("n1").Snapshot(), "the snapshot must succeed")
		s := c.status("n1")
		require.Less(t, s.SnapshotIndex, s.CommitIndex, "the snapshot must be from the middle of the log")

		c.restart("n1")
		rule.Equal(must, "x in the snapshot", c.valueAt(s.SnapshotIndex), c.value("n1", "x"))
		rule.Equal(rule.New(t, "compaction keeps every entry after the snapshot, even if it's committed (§7)"),
			"n1's last index after a restart", s.LastIndex, c.status("n1").LastIndex)

		c.lead("n1")
		c.requireValue("x", strings.Repeat("a", replayBatches), "n1")
	})
}

func TestReplay_DelaysSnapshotUntilHalfApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a node that restarts with an oversized log applies half of it before taking an "+
			"automatic snapshot")
		c := newReplay(t)
		n := c.node("n1")
		n.locked(func() { n.SnapshotBytes = 1000 }) // far less than the log's size

		time.Sleep(replayTime)

		require.GreaterOrEqual(must, int(c.status("n1").SnapshotIndex), replayBatches, "a batch has two entries")
	})
}

// Writes that arrive faster than a node applies them.

func TestBacklog_NodesServeStaleReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a busy leader and its followers serve stale reads once the leader has applied its no-op")
		c := newBacklog(t)

		r := get("x")
		r.MaxStalenessMS = new(uint64(busyStaleness.Milliseconds()))
		// Run for longer than busyStaleness, so that reads fail unless each node keeps refreshing its staleness bound.
		for range replayBatches {
			require.True(t, c.node("n1").state().hasBacklog(), "this test needs n1 to have a backlog")
			for _, m := range c.members {
				requireFound(must, strings.Repeat("a", replayBatches), c.do(m.ID, r))
			}
			time.Sleep(batchTime)
		}
	})
}

func TestBacklog_StalenessBoundHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "while an established leader or a follower has committed entries left to apply, "+
			"no read is staler than the bound reported in its response").
			Given("n1", "leads, and has a backlog").
			Given("n3", "has restarted, and replays its log while heartbeats keep arriving")
		c := newBacklog(t)
		c.crash("n3")
		c.start("n3").applySlowly()

		// The leader acknowledges a write at the end of the turn that applies it, so we track its applied index.
		acknowledged := map[time.Time]raft.Index{}
		for range replayBatches {
			acknowledged[time.Now()] = c.node("n1").state().AppliedIndex

			for _, m := range c.members {
				resp := c.do(m.ID, staleGet("x"))
				if m.ID == "n3" && !resp.OK {
					continue // n3 may refuse the read, as long as it doesn't report a false bound
				}
				requireOK(must, resp)

				bound := time.Duration(*resp.StalenessMS) * time.Millisecond
				for at, index := range acknowledged {
					if raft.Index(resp.Index) < index {
						require.GreaterOrEqual(must, bound, time.Since(at), "%s lacks entry %d", m.ID, index)
					}
				}
			}
			time.Sleep(batchTime)
		}

		require.True(t, c.node("n1").state().hasBacklog(), "this test needs n1 to have a backlog")
		require.True(t, c.node("n3").state().hasBacklog(), "this test needs n3 to be in the middle of its replay")
	})

	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a follower's staleness bound covers the committed entries that it has yet to apply").
			Given("n3", "was up to date, but applies new entries more slowly than the leader")
		c := newCluster(t, 3)
		c.waitForHeartbeat()
		c.node("n3").applySlowly()
		n := c.node("n1")
		for range replayBatches / 4 {
			n.locked(func() { n.core.Propose(slowCommand) })
		}
		c.put("n1", "x", "1")

		const age = 5 * batchTime
		time.Sleep(age)
		resp := c.do("n3", staleGet("x"))

		requireOK(must, resp)
		require.Nil(t, resp.Value, "this test needs n3 to lack the write")
		require.NotNil(must, resp.StalenessMS, "n3's bound")
		require.GreaterOrEqual(must, time.Duration(*resp.StalenessMS)*time.Millisecond, age, "n3's bound")
	})
}

func TestFollower_AcceptsNoMoreThanItApplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a follower with a backlog of committed entries accepts batches no faster than it can "+
			"apply them").
			Given("n3", "gets committed batches twice as fast as it applies them")
		c := newCluster(t, 3)
		s := c.status("n3")
		c.crash("n1")
		n := c.node("n3")
		n.applySlowly()

		for i := range raft.Index(replayBatches) {
			prev := s.LastIndex + i
			a := raft.AppendEntries{PrevLogIndex: prev, PrevLogTerm: s.Term, LeaderCommit: prev + 1}
			a.Entries = []raft.Entry{{Index: prev + 1, Term: s.Term, Command: slowCommand}}
			c.deliver(raft.Message{From: "n1", To: "n3", Term: s.Term, AppendEntries: &a})
			time.Sleep(batchTime / 2)
		}

		s = c.status("n3")
		require.LessOrEqual(must, int(s.LastIndex-s.AppliedIndex), maxInbox, "the entries that it hasn't applied")
		time.Sleep(replayTime) // let n3 finish applying
	})
}

const (
	replayBatches = 40
	batchTime     = 2 * tick // so that each turn applies one batch
	replayTime    = replayBatches * batchTime
)

// slowCommand is a write that fills more than half of a batch.
var slowCommand = commandFor(put("slow", strings.Repeat("x", maxBatch/2)))

// applySlowly makes a node spend batchTime on each slowCommand, which would otherwise take no virtual time.
func (n *Node) applySlowly() {
	n.locked(func() {
		n.beforeApply = func(e raft.Entry) {
			if bytes.Equal(e.Command, slowCommand) {
				time.Sleep(batchTime)
			}
		}
	})
}

// A replay is a cluster that has restarted with a long log, which its leader n1 has just begun to apply.
type replay struct {
	*cluster
	before raft.Index // the last entry before the batches
	term   raft.Term  // the term in which n1 was elected
}

// newReplay writes a long log in which each batch holds a slowCommand and an append to x. It then restarts the cluster,
// and returns when the leader n1 has just begun to apply that log slowly.
func newReplay(t *testing.T, options ...func(*Config)) *replay {
	c := &replay{cluster: newCluster(t, 3, options...)}
	c.before = c.status("n1").LastIndex
	for range replayBatches {
		n := c.node("n1")
		n.locked(func() { n.core.Propose(slowCommand) })
		requireOK(t, c.do("n1", api.Request{ID: 1, Op: api.Append, Key: "x", Value: new("a")}))
	}
	c.waitForHeartbeat()

	c.crash("n1", "n2", "n3")
	c.start("n2")
	c.start("n3")
	n := c.start("n1")
	n.applySlowly()

	c.waitForHeartbeat() // let n1 connect to the others
	n.Lead()
	c.term = n.state().Term
	time.Sleep(2 * batchTime) // wait until n1 has committed its no-op and applied the first batch
	return c
}

// busyStaleness is more than any node's staleness under a busy leader, whose ticks each take batchTime.
const busyStaleness = freshEnough * (batchTime / tick)

// newBacklog returns a cluster whose leader n1 has finished its replay, but is still behind with the commands that
// arrived in the meantime. It stays behind for more than replayTime.
func newBacklog(t *testing.T) *replay {
	c := newReplay(t)
	n := c.node("n1")
	n.locked(func() {
		for range 2 * replayBatches {
			n.core.Propose(slowCommand)
		}
	})

	time.Sleep(replayTime + busyStaleness)
	return c
}

// valueAt returns the value that x has after the entry at index is applied.
func (c *replay) valueAt(index raft.Index) string {
	return strings.Repeat("a", min(int(index-c.before)/2, replayBatches))
}
