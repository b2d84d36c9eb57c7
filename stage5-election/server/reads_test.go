package server

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage5-election/api"
	"raftworkbook/stage5-election/raft"
)

// Reads from any node's store.

func TestRead_NeedsCommitIndex(t *testing.T) {
	rule.Is(t, "a new leader refuses stale reads until its no-op is committed (§8), and a restarted follower until it "+
		"knows of at least one committed entry")

	synctest.Test(t, func(t *testing.T) {
		c := newFollowers(t, 3)
		requireUnavailable := func(id string) {
			t.Helper()
			requireError(t, api.Unavailable, c.do(id, staleGet("x")))
		}

		requireUnavailable("n2")

		c.isolate("n1")
		c.forceLeader("n1")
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
		c.forceLeader("n2")
		requireUnavailable("n2") // it could serve reads as a follower, but can't yet as the leader
	})
}

func TestRead_EnforcesStalenessBound(t *testing.T) {
	rule.Is(t, "a stale read reports its staleness bound, rounded up, and fails if that exceeds the client's limit")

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
	rule.Is(t, "a stale read waits until the node has applied the index that its client has already seen (D§6.4.1)")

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
	rule.Is(t, "a stale read whose minimum index is never reached fails with a stale error when it times out")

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
		for range 2 { // the second read has to wait for a later round than the first
			synctest.Wait()
			waiting = append(waiting, c.send("n1", get("x")))
		}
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

// Linearizable reads in a running cluster (§8).

func TestGet_OnlyLeaderAnswers(t *testing.T) {
	rule.Is(t, "only the leader answers a linearizable read: a follower redirects it, and a candidate rejects it (§8)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)

		err := requireError(t, api.NotLeader, c.do("n2", get("x")))
		rule.Equal(t, "the leader that the error names", "n1:7000", err.Leader)
		c.requireAllFail(c.sendAll("n2", c.everyRead("n2", nil)), api.NotLeader)

		c.isolate("n2")
		c.node("n2").Lead()
		rule.Equal(t, "n2's role", raft.Candidate, c.status("n2").Role)
		err = requireError(t, api.Unavailable, c.do("n2", get("x")))
		require.Empty(t, err.Leader, "the error must not name a leader")
	})
}

func TestGet_DoesNotWaitForHeartbeat(t *testing.T) {
	rule.Is(t, "a linearizable read starts a round of heartbeats instead of waiting for the next scheduled one")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		index := c.put("n1", "x", "1").Index

		begin := time.Now()
		require.Equal(t, api.Response{
			ID:    7,
			OK:    true,
			Found: new(true),
			Value: new("1"),
			Index: index,
		}, c.do("n1", get("x")))
		require.Zero(t, time.Since(begin), "no time may pass")
	})
}

func TestGet_ManyShareOneRound(t *testing.T) {
	rule.Is(t, "linearizable reads that arrive together share a round of heartbeats (D§6.4)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		before := c.lastRound("n1")

		const reads = 100
		var waiting []sentRequest
		c.node("n1").locked(func() { // so that all the reads arrive before the next turn
			for range reads {
				waiting = append(waiting, c.send("n1", get("x")))
			}
		})

		for _, sent := range waiting {
			requireOK(t, c.receive(sent))
		}
		const fewRounds = reads / 10 // allow several rounds, because those that send no messages count too
		require.Less(t, c.lastRound("n1"), before+fewRounds, "n1's last round")
	})
}

// The read arrives just after the leader has sent a round of heartbeats. That round proves nothing, because a majority
// could have acknowledged it and then elected another leader.
func TestGet_NeedsRoundThatBeganAfterIt(t *testing.T) {
	rule.Is(t, "heartbeats that were sent before a read arrived can't confirm it (D§6.4)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.isolate("n1")
		earlier := c.send("n1", get("x"))
		round := c.lastRound("n1")
		later := c.send("n1", get("x"))

		s := c.status("n1")
		c.deliver(raft.Message{From: "n2", To: "n1", Term: s.Term,
			AppendEntriesReply: &raft.AppendEntriesReply{Success: true, Index: s.LastIndex, Round: round}})

		c.requireAnswered(earlier)
		c.requireWaiting(later)
	})
}

func TestGet_IndexCoversLaterWrite(t *testing.T) {
	rule.Is(t, "a linearizable read that sees a write from after its read index reports at least that write's "+
		"index (D§6.4.1)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.isolate("n1")
		read := c.send("n1", get("x"))
		round := c.lastRound("n1")
		write := c.send("n1", put("x", "new"))

		s := c.status("n1")
		reply := raft.AppendEntriesReply{Success: true, Index: s.LastIndex, Round: round} // confirms both requests
		c.deliver(raft.Message{From: "n2", To: "n1", Term: s.Term, AppendEntriesReply: &reply})

		resp := c.requireAnswered(read)
		requireFound(t, "new", resp)
		rule.Equal(t, "the read's index", c.requireAnswered(write).Index, resp.Index)
	})
}

func TestGet_TimesOutWithoutMajority(t *testing.T) {
	rule.Is(t, "a linearizable read times out if the leader can reach only a minority and hasn't stepped down (§8)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)
		c.isolate("n1", "n2")

		for timeout, want := range map[uint64]time.Duration{
			0:              defaultTimeout, // no timeout in the request
			50:             50 * time.Millisecond,
			math.MaxUint64: maxTimeout,
		} {
			r := get("x")
			r.TimeoutMS = timeout
			begin := time.Now()
			started := c.send("n1", r)
			synctest.Wait()
			queued := c.send("n1", r)

			requireError(t, api.Unavailable, c.receive(started))
			requireError(t, api.Unavailable, c.receive(queued))
			requireWaited(t, want, begin)
		}
		c.requireAllFail(c.sendAll("n1", c.everyRead("n1", nil)), api.Unavailable)

		n := c.node("n1")
		n.locked(func() { require.Zero(t, len(n.waiters), "the node must forget finished requests") })
	})
}

// A majority's replies are still in flight to the old leader when a new leader is elected. They confirm the reads that
// arrived before their round was sent, but not later reads.
func TestGet_DeposedLeaderReturnsNoOldValue(t *testing.T) {
	rule.Is(t, "a deposed leader never returns an old value to a linearizable read that began after a newer write "+
		"completed (§8)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)
		c.put("n1", "x", "old")
		c.waitForHeartbeat()
		s := c.status("n1")

		c.isolate("n1")
		before := c.send("n1", get("x"))
		round := c.lastRound("n1")

		c.lead("n3")
		c.put("n3", "x", "new")
		after := c.sendAll("n1", c.everyRead("n1", nil))

		for _, id := range []string{"n2", "n3"} {
			c.deliver(raft.Message{From: id, To: "n1", Term: s.Term,
				AppendEntriesReply: &raft.AppendEntriesReply{Success: true, Index: s.LastIndex, Round: round}})
		}
		requireFound(t, "old", c.requireAnswered(before))
		for _, sent := range after {
			c.requireWaiting(sent)
		}

		c.heal()
		c.requireAllFail(after, api.NotLeader, api.Unavailable)
		requireFound(t, "new", c.do("n3", get("x")))
	})
}

// A new leader's log contains every acknowledged write, but the leader may not know yet that they are committed.
func TestGet_WaitsForFirstEntryOfTerm(t *testing.T) {
	rule.Is(t, "a new leader holds a linearizable read until it has committed an entry of its own term (§8)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.put("n1", "x", "old")
		c.waitForHeartbeat()

		c.setFault(fault{cut: true}, "n1>n3")
		c.put("n1", "x", "new") // n2 has it, but won't learn that it's committed
		c.isolate("n1")
		c.isolate("n3")
		c.forceLeader("n2")
		require.Equal(t, "old", c.value("n2", "x"))

		sent := c.send("n2", get("x"))
		synctest.Wait()
		c.requireWaiting(sent)

		c.heal()
		c.isolate("n1")
		requireFound(t, "new", c.receive(sent))
	})
}

// Round numbers restart in each term, so a round in the next term must not confirm reads from this one.
func TestGet_FailsWhenLeaderStepsDown(t *testing.T) {
	rule.Is(t, "a leader that steps down rejects its pending linearizable reads, names the new leader if it knows of "+
		"one, and never answers those reads later")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.isolate("n1")
		var waiting []sentRequest
		for range 3 { // each read gets its own turn
			waiting = append(waiting, c.send("n1", get("x")))
			synctest.Wait()
		}

		s := c.status("n1")
		c.deliver(raft.Message{From: "n2", To: "n1", Term: s.Term + 1,
			AppendEntries: &raft.AppendEntries{PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm}})
		for _, sent := range waiting {
			requireRedirect(t, "n2:7000", c.requireAnswered(sent))
		}

		c.heal()
		c.lead("n1")
		requireOK(t, c.do("n1", get("x")))
		for _, sent := range waiting {
			c.requireWaiting(sent)
		}
	})
}

func TestGet_FailsWhenNewLeaderStepsDown(t *testing.T) {
	rule.Is(t, "a read that is waiting for a new leader's first commit is rejected as soon as that leader steps down")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.isolate("n2")
		c.forceLeader("n2")
		sent := c.send("n2", get("x"))
		c.requireWaiting(sent)

		c.deliver(raft.Message{From: "n3", To: "n2", Term: c.status("n2").Term + 1,
			AppendEntries: &raft.AppendEntries{}})

		requireRedirect(t, "n3:7000", c.requireAnswered(sent))
	})
}

// lastRound returns the latest round that a leader has begun.
func (c *cluster) lastRound(id string) (round uint64) {
	n := c.node(id)
	n.locked(func() {
		for _, p := range n.core.Inspect().Progress {
			round = max(round, p.AckedRound) // the leader acknowledges its own rounds immediately
		}
	})
	return round
}
