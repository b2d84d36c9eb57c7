package server

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/raft"
)

// The staleness that a node reports.

func TestStaleness_IsSmallInIdleCluster(t *testing.T) {
	rule.Is(t, "in a healthy cluster without writes, no node is more than about three heartbeats stale")

	for _, size := range []int{1, 3, 5} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, size)

			const samples, interval = 100, 7 * time.Millisecond // samples many points between heartbeats
			for range samples {
				time.Sleep(interval)
				require.LessOrEqual(t, c.staleness("n1"), heartbeat+tick, "n1's staleness")

				// A follower's bound is the leader's bound plus two heartbeat intervals for the round trip of its
				// stamp.
				for _, m := range c.members {
					require.LessOrEqual(t, c.staleness(m.ID), 3*heartbeat+2*tick, "%s's staleness", m.ID)
				}
			}
		})
	}
}

func TestStaleness_GrowsWhileNodeIsIsolated(t *testing.T) {
	rule.Is(t, "the staleness of an isolated leader or follower keeps growing until it reconnects")

	for _, id := range []string{"n1", "n3"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)

			c.isolate(id)
			cut := time.Now()
			for range 10 { // ten seconds is far more than a healthy node's staleness
				time.Sleep(time.Second)
				c.requireStale(cut, id)
			}

			c.heal()
			time.Sleep(reconnectTime)
			c.requireFresh("n1", "n2", "n3")
		})
	}
}

func TestStaleness_CountsSuspendedTime(t *testing.T) {
	rule.Is(t, "a node's staleness includes the time for which its machine was suspended")

	for _, id := range []string{"n1", "n3"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.waitForHeartbeat()
			read := staleGet("x")
			read.MaxStalenessMS = new(uint64(3000))

			c.isolate(id)
			c.node(id).clock.Skip(time.Minute)

			require.GreaterOrEqual(t, c.staleness(id), time.Minute)
			requireError(t, api.Stale, c.do(id, read))

			c.heal()
			time.Sleep(reconnectTime)
			c.requireFresh("n1", "n2", "n3")
		})
	}
}

func TestStaleness_LeaderReadsClockAfterMessagesArrive(t *testing.T) {
	rule.Is(t, "a leader's age is never measured before the stamp that it echoes has arrived, so a leader that wakes "+
		"from a suspend can't make a follower look fresh")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)
		c.waitForHeartbeat()
		c.isolate("n1", "n2")
		synctest.Wait()
		leader, follower := c.node("n1"), c.node("n2")
		reply := raft.Message{From: c.status("n2").ID, To: c.status("n1").ID, Term: c.status("n1").Term}
		reply.AppendEntriesReply = &raft.AppendEntriesReply{Success: true}

		// A minute passes between two of the leader's turns. The second one takes n2's reply and sends an entry.
		leader.clock.Skip(time.Minute)
		follower.clock.Skip(time.Minute)
		follower.locked(func() { leader.inbox <- follower.staleness.wrap(reply, follower.clock.Now()) })
		leader.locked(func() {
			leader.core.Propose(commandFor(put("x", "1")))
			require.NoError(t, leader.turn())
		})
		c.waitForHeartbeat()

		require.GreaterOrEqual(t, c.staleness("n2"), time.Minute)
	})
}

// A deposed leader and the followers that still hear from it must not appear fresh or make other nodes appear fresh.
func TestStaleness_GrowsUnderDeposedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.Tell(t, "a follower that hears only from a deposed leader knows that it's becoming stale")
		c := newCluster(must, 5)
		c.put("n1", "x", "old")
		c.waitForHeartbeat()
		rule.Say(must, "put x old")
		c.sayNodes("x")

		rule.Say(must, "cut n1 and n2 off from the others")
		c.isolate("n1", "n2")
		cut := time.Now()
		time.Sleep(time.Second)
		c.requireStale(cut, "n1", "n2", "n3", "n4", "n5")

		rule.Say(must, "lead n3, and put x new")
		c.lead("n3")
		c.put("n3", "x", "new")
		for range 5 {
			time.Sleep(time.Second)
			c.requireStale(cut, "n1", "n2")
			c.requireFresh("n3", "n4", "n5")
			requireFound(t, "old", c.do("n2", staleGet("x")))
			requireFound(t, "new", c.do("n4", staleGet("x")))
			rule.Say(must, "after %v, n2's staleness is %v and n4's is %v",
				time.Since(cut).Truncate(time.Second), c.staleness("n2"), c.staleness("n4"))
			c.setFault(fault{}, "n1>n4") // from now on, n4 hears from the deposed leader too
		}
		c.sayNodes("x")

		c.heal()
		time.Sleep(reconnectTime)
		c.requireFresh("n1", "n2", "n3", "n4", "n5")
	})
}

// The new leader's commit index is lower than the follower's, but it refers to other entries.
func TestStaleness_GrowsOnDivergedFollower(t *testing.T) {
	rule.Is(t, "a follower whose committed entries differ from the leader's takes no staleness bound from that leader")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.isolate("n3")
		for range 5 { // more entries than n3 will append
			c.put("n1", "x", "old")
		}
		c.waitForHeartbeat()

		c.crash("n1")
		c.forceLeader("n3") // although it lacks the writes
		c.heal()
		c.start("n1") // it has forgotten its commit index, so it lets n3 overwrite them
		time.Sleep(reconnectTime)
		c.put("n3", "x", "new")
		written := time.Now()
		time.Sleep(time.Second)

		requireFound(t, "old", c.do("n2", staleGet("x")))
		require.GreaterOrEqual(t, c.staleness("n2"), time.Since(written), "n2's staleness")
		require.Len(t, c.takeViolations(), 1, "n2 must have heard from n3, and warned of it")
		c.requireFresh("n1", "n3")
	})
}

// The follower isn't missing any writes, but it can't know that, because the leader never echoes a recent stamp.
func TestStaleness_GrowsWhileRepliesAreLost(t *testing.T) {
	rule.Is(t, "a follower whose replies are lost reports growing staleness, even though it receives the writes")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)

		c.setFault(fault{cut: true}, "n3>n1")
		cut := time.Now()

		for i := range maxInflight { // the leader sends this many batches without waiting for a reply
			c.put("n1", "x", fmt.Sprint(i))
			time.Sleep(time.Second)
			requireFound(t, fmt.Sprint(i), c.do("n3", staleGet("x")))
			c.requireStale(cut, "n3")
		}
	})
}

func TestStaleness_CountsPause(t *testing.T) {
	rule.Is(t, "a leader or follower that's paused for a minute counts that minute as staleness")

	for _, id := range []string{"n1", "n2"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)

			begin := time.Now()
			go c.node(id).locked(func() { time.Sleep(time.Minute) })
			time.Sleep(time.Minute - time.Millisecond)
			require.GreaterOrEqual(t, c.staleness(id), time.Since(begin), "%s's staleness", id)

			time.Sleep(freshEnough)
			c.requireFresh("n1", "n2", "n3")
		})
	}
}

func TestStaleness_HoldsWhileEntryIsBeingApplied(t *testing.T) {
	rule.Is(t, "a follower's staleness bound improves only once the entries that it depends on are in the store")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.put("n1", "x", "old")
		c.waitForHeartbeat()
		c.setFault(fault{cut: true}, "n1>n3")
		c.put("n1", "x", "new")
		const age = 10 * heartbeat
		time.Sleep(age)

		// A stale read doesn't wait for the turn to end, so we can run one just before n3 applies the new value.
		n := c.node("n3")
		var during api.Response
		n.locked(func() { n.beforeApply = func(raft.Entry) { during = n.Do(staleGet("x")) } })

		// n3's reply to a delayed heartbeat gives n1 a recent stamp to echo. The missing entry therefore arrives with a
		// much smaller staleness bound, which n3 must not use until it has applied that entry.
		c.deliver(raft.Message{From: "n1", To: "n3", Term: c.status("n1").Term, AppendEntries: &raft.AppendEntries{}})
		c.heal()
		c.requireValue("x", "new", "n3")

		requireFound(t, "old", during)
		require.GreaterOrEqual(t, time.Duration(*during.StalenessMS)*time.Millisecond, age,
			"n3's staleness bound must cover the time since the old value was overwritten")
	})
}

// The leader keeps echoing a stamp that the node sent before it restarted.
func TestStaleness_IsUnknownAfterRestart(t *testing.T) {
	rule.Is(t, "a node that restarts doesn't know how stale it is until the leader has heard from it")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		index := c.put("n1", "x", "1").Index
		c.waitForHeartbeat()

		c.setFault(fault{cut: true}, "n3>n1")
		c.crash("n3")
		c.start("n3")
		for range 500 { // continue until n3 has been up for longer than it was before the restart
			time.Sleep(tick)
			requireFailed(t, c.do("n3", staleGet("x")))
		}

		require.EqualValues(t, index, c.status("n3").AppliedIndex)
		requireError(t, api.Stale, c.do("n3", staleGet("x")))

		c.heal()
		time.Sleep(reconnectTime)
		c.requireFresh("n3")
	})
}

// How a leader bounds its staleness.

func TestStaleness_HealthyLeaderServesBoundedRead(t *testing.T) {
	for _, size := range []int{3, 1} {
		synctest.Test(t, func(t *testing.T) {
			must := rule.New(t, "a leader's freshAt keeps moving forward while a majority acknowledges its rounds").
				Given("n1", "has led a healthy cluster of %d for a second", size)
			c := newCluster(t, size)
			c.put("n1", "x", "1")

			time.Sleep(time.Second)

			resp := c.do("n1", boundedGet("x"))
			require.True(must, resp.OK, "n1 refused \"get x within %v\", which it must serve:\n%s",
				readBound, errorOf(resp).Message)
		})
	}
}

func TestStaleness_MinorityProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a leader's freshAt stands still while no majority acknowledges a new round (D§6.4)").
			Given("n1", "leads five nodes, and x is old").
			Given("then", "n1 and n2 are cut off from the others").
			Given("then", "n1 keeps sending rounds, but only n2 replies, so acked stays the same").
			Given("then", "n3 takes over, and commits put x new")
		c := newCluster(t, 5)
		c.put("n1", "x", "old")
		c.waitForHeartbeat()

		c.isolate("n1", "n2")
		c.lead("n3")
		c.put("n3", "x", "new")

		c.requireNoStaleRead(must, "n1", time.Now())
	})
}

func TestStaleness_LateReplyProvesNothingAboutNow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a reply says nothing about what happened while it was on its way (D§6.4)").
			Given("n1", "leads three nodes, and x is old").
			Given("then", "n2 replies to a round, but the reply takes %v", 2*readBound).
			Given("meanwhile", "n3 takes over, and commits put x new with n2").
			Given("then", "the reply arrives, so acked rises")
		c := newCluster(t, 3)
		c.put("n1", "x", "old")
		c.waitForHeartbeat()

		c.isolate("n3")
		c.setFault(fault{delay: 2 * readBound}, "n2>n1")
		c.waitForHeartbeat()
		c.setFault(fault{cut: true}, "n1>n2")
		c.setFault(fault{}, "n2>n3", "n3>n2")
		c.lead("n3")
		c.put("n3", "x", "new")
		acked := c.ackedRound("n1")

		c.requireNoStaleRead(must, "n1", time.Now())
		require.Greater(t, c.ackedRound("n1"), acked, "this test needs the reply to arrive after the write")
	})
}

// A leader refuses reads until it has applied its no-op, but it keeps its freshAt when it steps down.
func TestStaleness_NewLeaderWaitsForNoOp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a round says nothing about earlier leaders' writes, which a new leader's store may "+
			"lack until an entry of its own term is committed (§8)").
			Given("n1", "commits put x new with n2, and is cut off before n2 learns of the commit").
			Given("then", "n2 takes over a second later").
			Given("then", "n3 rejects n2's no-op because its log is too short, but that acknowledges the round").
			Given("then", "n2 hears of a newer term, and serves reads as a follower")
		c := newCluster(t, 3)
		c.put("n1", "x", "old")
		c.waitForHeartbeat()
		c.isolate("n3")
		c.put("n1", "x", "new")
		written := time.Now()
		c.isolate("n1")
		time.Sleep(time.Second)

		c.setFault(fault{}, "n2>n3")
		c.setFault(fault{delay: tick}, "n3>n2")
		c.forceLeader("n2")
		c.setFault(fault{cut: true}, "n2>n3") // before n2 can send the missing entry
		c.waitForHeartbeat()
		require.NotZero(t, c.ackedRound("n2"), "this test needs n3 to acknowledge a round")
		require.Equal(t, "old", c.value("n2", "x"), "this test needs n2 not to know that the write is committed")

		newer := c.status("n2").Term + 1
		c.deliver(raft.Message{From: "n3", To: "n2", Term: newer, AppendEntriesReply: &raft.AppendEntriesReply{}})

		c.requireNoStaleRead(must, "n2", written)
	})
}

func TestStaleness_LeaderCountsFromAcknowledgedRound(t *testing.T) {
	must := rule.New(t, "a leader measures its staleness from the start of the latest heartbeat round that a "+
		"majority acknowledged").
		Given("rounds", "1 to 6, sent at 100ms, 200ms and so on").
		Given("now", "1s")

	s := newStaleness()
	at := func(ms int) time.Time { return s.started.Add(time.Duration(ms) * time.Millisecond) }
	for round := 1; round <= 6; round++ { // round 1 begins at 100 ms, round 2 at 200 ms, and so on
		s.wrap(appendMessage(uint64(round), 0), at(100*round))
		s.wrap(appendReply, at(100*round+20))                     // this message isn't part of any round
		s.wrap(appendMessage(uint64(round), 0), at(100*round+50)) // the same round goes to another follower 50 ms later
	}

	notCommitted := leading(3)
	notCommitted.CommitTerm = 1
	for _, test := range []struct {
		name  string
		state *state
		acked uint64
		want  int // milliseconds; 0 if unknown
	}{
		{"no round is acknowledged", leading(3), 0, 0},
		{"no entry of the term is committed", notCommitted, 1, 0},
		{"the first round is acknowledged", leading(3), 1, 100},
		{"replies to two rounds are lost", leading(3), 4, 400},
		{"a reply is late", leading(3), 2, 400},
		{"the last round is acknowledged", leading(3), 6, 600},
		{"another turn ends, with no new round", leading(3), 6, 600},
		{"it's a follower", following(3), 0, 600},
		{"it's the leader again", notCommitted, 0, 600},
	} {
		s.update(test.state, test.acked, at(1000)) // by 1000 ms, all six rounds have been sent
		want := at(test.want)
		if test.want == 0 {
			want = time.Time{}
		}
		must = must.Given("then", "%s: acked is %d", test.name, test.acked)
		requireLeaderFreshAt(must, &s, want)
	}
}

func TestStaleness_EachTermHasItsOwnRounds(t *testing.T) {
	rule.Is(t, "a leader doesn't mistake a round of its earlier term for this term's round with the same number")

	s := newStaleness()
	at := func(ms int) time.Time { return s.started.Add(time.Duration(ms) * time.Millisecond) }
	for round := 1; round <= 10; round++ { // one round every 100 ms
		s.wrap(appendMessage(uint64(round), 0), at(100*round))
	}
	s.update(leading(3), 10, at(1050))

	// The node is elected again, and round 2 of its new term begins at 2200 ms.
	for round := 1; round <= 3; round++ {
		s.wrap(appendMessage(uint64(round), 0), at(2000+100*round))
	}
	s.update(leading(4), 2, at(2400))
	require.Equal(t, at(2200), s.freshAt, "the time as of which the node is fresh")

	s.update(following(4), 0, at(2500))
	s.update(leading(5), 1, at(3000))
	require.Equal(t, at(3000), s.freshAt, "a leader that sends no rounds is alone, so it's always fresh")
}

func TestStaleness_RemembersLimitedRounds(t *testing.T) {
	must := rule.New(t, "a leader remembers a limited number of rounds and ignores acknowledgments of older rounds")

	s := newStaleness()
	at := func(round int) time.Time { return s.started.Add(time.Duration(round) * time.Second) }

	const rounds = 2 * maxRounds
	for round := 1; round <= rounds; round++ {
		s.wrap(appendMessage(uint64(round), 0), at(round))
		s.wrap(appendMessage(uint64(round), 0), at(round)) // a round counts once, however many followers it goes to
		require.LessOrEqual(t, len(s.sent), maxRounds, "the rounds that the leader remembers")
	}

	const forgotten, oldestKept = 5, rounds - maxRounds + 1
	must = must.Given("rounds", "1 to %d, one every second; s.sent begins with round %d", rounds, oldestKept)
	s.update(leading(1), forgotten, at(rounds))
	requireLeaderFreshAt(must.Given("acked", "%d", forgotten), &s, time.Time{})

	s.update(leading(1), oldestKept, at(rounds))
	requireLeaderFreshAt(must.Given("acked", "%d", oldestKept), &s, at(oldestKept))
}

func TestStaleness_SnapshotsCountAsRounds(t *testing.T) {
	rule.Is(t, "a reply to a snapshot chunk confirms the leader's freshness, just like a reply to a heartbeat")

	s := newStaleness()
	sent := s.started.Add(time.Second)

	const round = 5
	s.wrap(raft.Message{To: "n2", InstallSnapshot: &raft.InstallSnapshot{Round: round}}, sent)
	s.update(leading(3), round, sent.Add(time.Second))

	require.Equal(t, sent, s.freshAt, "the time as of which the node is fresh")
}

func TestStaleness_NeverGoesBack(t *testing.T) {
	rule.Is(t, "an old staleness bound that a node received as a follower doesn't make it appear staler once it's the "+
		"leader")

	a, b := newClocks()
	b.unwrap(exchange(a, b, time.Second, time.Second, 0), a.started.Add(time.Second))
	b.update(following(8), 0, a.started.Add(time.Second)) // the bound stays pending until entry 9 is applied

	sent := a.started.Add(3 * time.Second) // by this time, b is the leader and applies entry 9
	b.wrap(appendMessage(1, 9), sent)
	b.update(leading(10), 1, a.started.Add(4*time.Second))

	require.Equal(t, sent, b.freshAt, "the time as of which the node is fresh")
}

// How a follower bounds its staleness.

func TestStaleness_EchoesEveryStamp(t *testing.T) {
	must := rule.New(t,
		"a node records the timestamp of every message from a member, so that it can echo it back to the sender")
	s := newStaleness()
	s.next = &bound{commit: 9} // stamps must be recorded even while a bound is pending

	const stamp = 1000
	for _, m := range []raft.Message{appendMessage(1, 9), appendReply} {
		must := must.Given("envelope", "from %s, with Stamp %d and no bound", m.From, stamp).Given("message", "%v", m)
		s.unwrap(envelope{Message: m, Stamp: stamp}, s.started)
		rule.Equal(must, "heard["+m.From+"]", stamp, s.heard[m.From])
	}
}

func TestStaleness_FollowerCountsFromItsLastMessage(t *testing.T) {
	must := rule.New(t, "when the leader echoes a follower's timestamp and the follower has applied the entries up "+
		"to LeaderCommit, its staleness is that timestamp's age plus the staleness that the leader reported").
		Given("at 1s", "the follower sends its Stamp").
		Given("at 2s", "the leader echoes it, with LeaderCommit 9 and an Age of 300ms, in microseconds").
		Given("at 5s", "that arrives")
	a, b := newClocks()
	e := exchange(a, b, time.Second, 2*time.Second, 300*time.Millisecond)
	now := a.started.Add(5 * time.Second)

	b.unwrap(e, now)
	b.update(following(8), 0, now)
	requireFreshAt(must.Given("applied", "only up to 8"), a, b, "unknown")

	b.update(following(9), 0, now)
	requireFreshAt(must.Given("applied", "up to 9"), a, b, "700ms")

	b.unwrap(e, now)
	b.update(following(9), 0, now)
	requireFreshAt(must.Given("then", "a second copy arrives"), a, b, "700ms")
}

// A lagging follower keeps receiving bounds for commit indexes that it hasn't reached. If each replaced the previous
// one, it would never learn its staleness.
func TestStaleness_FollowerKeepsFirstBound(t *testing.T) {
	must := rule.New(t,
		"a lagging follower doesn't replace a pending staleness bound until it has applied the entries that the bound "+
			"requires").
		Given("first bound", "fresh at 1s, with LeaderCommit 9").
		Given("second bound", "fresh at 2s, with LeaderCommit 50").
		Given("then applied", "up to 10")
	a, b := newClocks()
	b.unwrap(exchange(a, b, time.Second, time.Second, 0), a.started.Add(time.Second))

	later := exchange(a, b, 2*time.Second, 2*time.Second, 0)
	later.AppendEntries.LeaderCommit = 50
	b.unwrap(later, a.started.Add(2*time.Second))

	b.update(following(10), 0, a.started.Add(2*time.Second))
	requireFreshAt(must, a, b, "1s")
}

func TestStaleness_FollowerIgnoresOldBound(t *testing.T) {
	must := rule.New(t,
		"a follower ignores a staleness bound that is no better than its current bound, so that it can accept a "+
			"better one").
		Given("follower", "fresh at 1s").
		Given("first bound", "fresh at 500ms").
		Given("second bound", "fresh at 2s")
	a, b := newClocks()
	b.freshAt = a.started.Add(time.Second)
	now := a.started.Add(2 * time.Second)

	b.unwrap(exchange(a, b, time.Second/2, time.Second/2, 0), now) // an old bound, as a deposed leader would send
	b.unwrap(exchange(a, b, 2*time.Second, 2*time.Second, 0), now)
	b.update(following(10), 0, now)

	requireFreshAt(must, a, b, "2s")
}

func TestStaleness_FollowerIsNeverFresherThanLeader(t *testing.T) {
	rule.Is(t, "rounding timestamps never makes a follower appear fresher than its leader")

	random := rand.New(rand.NewPCG(1, 0))
	// These durations have nanosecond precision, whereas envelopes round to microseconds.
	short := func() time.Duration { return time.Duration(random.IntN(5000)) }

	const samples = 3000 // enough to cover every rounding case
	for range samples {
		a, b := newClocks()
		b.started = b.started.Add(short())
		sent := time.Second + short()
		replied := sent + short()
		age := short() + 1

		b.unwrap(exchange(a, b, sent, replied, age), a.started.Add(replied+short()))

		require.False(t, b.next.freshAt.IsZero(), "the follower must get a bound")
		require.False(t, b.next.freshAt.After(a.freshAt), "the follower is fresher than its leader by %v",
			b.next.freshAt.Sub(a.freshAt))
		const rounding = 3 * time.Microsecond // at most one microsecond per clock reading
		require.WithinDuration(t, a.freshAt.Add(sent-replied), b.next.freshAt, rounding)
	}
}

func TestStaleness_IgnoresInvalidEnvelopes(t *testing.T) {
	must := rule.New(t, "a follower doesn't derive a staleness bound from a reply, or from a message with an invalid "+
		"Echo or Age field")

	const tenSeconds = 10_000_000 // in microseconds; longer than the follower has been running
	for _, test := range []struct {
		name  string
		spoil func(e *envelope)
	}{
		{"no age", func(e *envelope) { e.Age = 0 }},
		{"largest age", func(e *envelope) { e.Age = math.MaxUint64 }},
		{"age that wraps around", func(e *envelope) { e.Age = math.MaxUint64 - 500_000 }},
		{"age of more than a day", func(e *envelope) { e.Age = micros(maxAge) + 1 }},
		{"no echo", func(e *envelope) { e.Echo = 0 }},
		{"echo from before the start", func(e *envelope) { e.Echo -= tenSeconds }},
		{"echo from the future", func(e *envelope) { e.Echo += tenSeconds }},
		{"largest echo", func(e *envelope) { e.Echo = math.MaxUint64 }},
		{"largest of all", func(e *envelope) {
			e.Echo = math.MaxUint64
			e.Age = math.MaxUint64
			e.Stamp = math.MaxUint64
		}},
		{"reply", func(e *envelope) { e.Message = appendReply }},
	} {
		must := must.Given("envelope", "%s", test.name)
		a, b := newClocks()
		valid := exchange(a, b, time.Second, 2*time.Second, 300*time.Millisecond)
		invalid := valid
		test.spoil(&invalid)
		now := a.started.Add(3 * time.Second)

		b.unwrap(invalid, now)
		b.update(following(9), 0, now)
		requireFreshAt(must, a, b, "unknown")

		b.unwrap(valid, now)
		b.update(following(9), 0, now)
		requireFreshAt(must.Given("then", "a valid one"), a, b, "700ms") // 1s minus 300ms
	}
}

func TestStaleness_AcceptsSmallestAndLargestAge(t *testing.T) {
	must := rule.New(t, "a follower derives a staleness bound from any Age between a microsecond and a day")

	for _, age := range []time.Duration{time.Microsecond, maxAge} {
		a, b := newClocks()
		e := exchange(a, b, time.Second, 2*time.Second, 0)
		e.Age = micros(age)
		now := a.started.Add(3 * time.Second)

		b.unwrap(e, now)
		b.update(following(9), 0, now)

		want := (time.Second - age).Round(5 * time.Microsecond) // as precise as requireFreshAt
		requireFreshAt(must.Given("age", "%v", age), a, b, want.String())
	}
}

func TestStaleness_ClockStartsAtRandom(t *testing.T) {
	rule.Is(t, "a node's timestamps start at a random number, so an echoed timestamp from before a restart isn't "+
		"mistaken for a recent one")

	a := newStaleness()
	b := newStaleness()

	require.NotEqual(t, a.wrap(appendReply, a.started).Stamp, b.wrap(appendReply, b.started).Stamp)
}

func TestEnvelope_IsJSON(t *testing.T) {
	rule.Is(t, "the timestamps are encoded in the same JSON object as the message and survive a round trip")

	e := envelope{
		Message: raft.Message{From: "n1", To: "n2", Term: 3, AppendEntries: &raft.AppendEntries{Round: 4}},
		Stamp:   5,
		Echo:    6,
		Age:     7,
	}

	line, err := json.Marshal(e)
	require.NoError(t, err)
	require.Equal(t,
		`{"from":"n1","to":"n2","term":3,"append":{"prev_index":0,"prev_term":0,"commit":0,"round":4},`+
			`"stamp":5,"echo":6,"age":7}`, string(line))

	var decoded envelope
	require.NoError(t, json.Unmarshal(line, &decoded))
	require.Equal(t, e, decoded)
}

// freshEnough is more than the staleness of any node in a healthy cluster.
const freshEnough = 4 * heartbeat

// staleness returns the staleness bound that a node reports.
func (c *cluster) staleness(id string) time.Duration {
	c.t.Helper()
	resp := c.do(id, staleGet("x"))
	require.True(c.t, resp.OK, "%s: %+v", id, resp.Error)
	return time.Duration(*resp.StalenessMS) * time.Millisecond
}

// requireFresh checks that each node reports a staleness of at most freshEnough.
func (c *cluster) requireFresh(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		require.LessOrEqual(c.t, c.staleness(id), freshEnough, "%s's staleness", id)
	}
}

// requireStale checks that each node's staleness has been growing since the given time.
func (c *cluster) requireStale(since time.Time, ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		require.GreaterOrEqual(c.t, c.staleness(id), time.Since(since), "%s's staleness", id)
		require.LessOrEqual(c.t, c.staleness(id), time.Since(since)+freshEnough, "%s's staleness", id)
	}
}

// readBound is the staleness that boundedGet allows.
const readBound = 300 * time.Millisecond

func boundedGet(key string) api.Request {
	r := get(key)
	r.MaxStalenessMS = new(uint64(readBound.Milliseconds()))
	return r
}

// requireNoStaleRead keeps reading x for a second from a node that lacks the write that was acknowledged at the given
// time. The node must refuse these reads as soon as that write is older than they allow.
func (c *cluster) requireNoStaleRead(must rule.T, id string, written time.Time) {
	must.Helper()
	for range time.Second / tick {
		time.Sleep(tick)
		synctest.Wait()

		if resp := c.do(id, boundedGet("x")); resp.OK && time.Since(written) > readBound {
			must.Fatalf("%s answered \"get x within %v\" with %q, although x was overwritten %v ago;\n"+
				"it claims to be at most %dms stale, so its freshAt is later than it can prove",
				id, readBound, *resp.Value, time.Since(written), *resp.StalenessMS)
		}
	}
}

func (c *cluster) ackedRound(id string) (round uint64) {
	n := c.node(id)
	n.locked(func() { round = n.core.AckedRound() })
	return round
}

// requireLeaderFreshAt checks a leader's freshAt. want is zero if it must be unknown.
func requireLeaderFreshAt(must rule.T, s *staleness, want time.Time) {
	must.Helper()
	show := func(at time.Time) string {
		if at.IsZero() {
			return "unknown"
		}
		return at.Sub(s.started).String()
	}

	harm := "refuse reads that it could safely serve"
	if s.freshAt.After(want) {
		harm = "pass off its values as fresh, although another leader may have overwritten them"
	}
	require.True(must, s.freshAt.Equal(want), "freshAt is %s; it must be %s\nthe node would %s",
		show(s.freshAt), show(want), harm)
}

// leading returns the state of a leader that has committed and applied everything up to commit.
func leading(commit raft.Index) *state {
	status := raft.Status{Role: raft.Leader, Term: 2, CommitTerm: 2, CommitIndex: commit, AppliedIndex: commit}
	return &state{Status: status, appliedTerm: 2}
}

func following(applied raft.Index) *state {
	return &state{Status: raft.Status{Role: raft.Follower, Term: 2, AppliedIndex: applied}}
}

func appendMessage(round uint64, commit raft.Index) raft.Message {
	return raft.Message{From: "n1", To: "n2", AppendEntries: &raft.AppendEntries{Round: round, LeaderCommit: commit}}
}

var appendReply = raft.Message{From: "n2", To: "n1", AppendEntriesReply: &raft.AppendEntriesReply{}}

// exchange simulates a message from the follower and returns the leader's next AppendEntries, with commit index 9. sent
// and replied are the send times of the two messages, measured from the leader's start. age is the leader's staleness
// when it replies.
func exchange(leader, follower *staleness, sent, replied, age time.Duration) envelope {
	now := leader.started.Add(replied)
	leader.unwrap(follower.wrap(appendReply, leader.started.Add(sent)), now)
	leader.freshAt = now.Add(-age)
	return leader.wrap(appendMessage(1, 9), now)
}

// newClocks returns two staleness trackers with different start times and unrelated stamps.
func newClocks() (leader, follower *staleness) {
	a := newStaleness()
	b := newStaleness()
	b.started = a.started.Add(-3 * time.Second)
	return &a, &b
}

// requireFreshAt checks the follower's freshAt. want is either a time since the leader's start, such as "700ms", or
// "unknown".
func requireFreshAt(t testing.TB, leader, follower *staleness, want string) {
	t.Helper()
	got := "unknown"
	if !follower.freshAt.IsZero() {
		got = follower.freshAt.Sub(leader.started).Round(5 * time.Microsecond).String()
	}
	rule.Equal(t, "the follower's freshAt", want, got)
}
