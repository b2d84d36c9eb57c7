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
	"raftworkbook/stage6-compaction/api"
	"raftworkbook/stage6-compaction/raft"
)

// staleness returns how stale a node says it can be.
func (c *cluster) staleness(id string) time.Duration {
	c.t.Helper()
	resp := c.do(id, staleGet("x"))
	require.True(c.t, resp.OK, "%s: %+v", id, resp.Error)
	return time.Duration(*resp.StalenessMS) * time.Millisecond
}

// requireFresh checks nodes that are connected to the leader.
func (c *cluster) requireFresh(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		require.LessOrEqual(c.t, c.staleness(id), 4*heartbeat, id)
	}
}

// requireStale checks nodes that were fresh until since.
func (c *cluster) requireStale(since time.Time, ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		require.GreaterOrEqual(c.t, c.staleness(id), time.Since(since), id)
		require.LessOrEqual(c.t, c.staleness(id), time.Since(since)+4*heartbeat, id)
	}
}

func TestStaleness_IsSmallInIdleCluster(t *testing.T) {
	for _, size := range []int{1, 3, 5} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, size)
			for range 100 {
				time.Sleep(7 * time.Millisecond)
				require.LessOrEqual(t, c.staleness("n1"), heartbeat+tick)
				for _, m := range c.members {
					require.LessOrEqual(t, c.staleness(m.ID), 3*heartbeat+2*tick)
				}
			}
		})
	}
}

func TestStaleness_GrowsWhileNodeIsIsolated(t *testing.T) {
	for _, id := range []string{"n1", "n3"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.isolate(id)
			cut := time.Now()
			for range 10 {
				time.Sleep(time.Second)
				c.requireStale(cut, id)
			}
			c.heal()
			time.Sleep(reconnectTime)
			c.requireFresh("n1", "n2", "n3")
		})
	}
}

// A deposed leader and the followers that still hear from it must not seem fresh, nor make others seem so.
func TestStaleness_GrowsUnderDeposedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.Tell(t, "a follower that hears only from a deposed leader knows that its value grows stale")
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
			require.Equal(t, "old", *c.do("n2", staleGet("x")).Value)
			require.Equal(t, "new", *c.do("n4", staleGet("x")).Value)
			rule.Say(must, "after %v, the staleness of n2 is %v, and that of n4 is %v",
				time.Since(cut).Truncate(time.Second), c.staleness("n2"), c.staleness("n4"))
			c.setFault(fault{}, "n1>n4")
		}
		c.sayNodes("x")

		c.heal()
		time.Sleep(reconnectTime)
		c.requireFresh("n1", "n2", "n3", "n4", "n5")
	})
}

// Such a follower has every write, but can't know that: the leader never returns a recent clock of it.
func TestStaleness_GrowsWhileRepliesAreLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.setFault(fault{cut: true}, "n3>n1")
		cut := time.Now()
		for i := range maxInflight {
			c.put("n1", "x", fmt.Sprint(i))
			time.Sleep(time.Second)
			require.Equal(t, fmt.Sprint(i), *c.do("n3", staleGet("x")).Value)
			c.requireStale(cut, "n3")
		}
	})
}

func TestStaleness_CountsPause(t *testing.T) {
	for _, id := range []string{"n1", "n2"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			begin := time.Now()
			go c.node(id).locked(func() { time.Sleep(time.Minute) })
			time.Sleep(time.Minute - time.Millisecond)
			require.GreaterOrEqual(t, c.staleness(id), time.Since(begin))
			time.Sleep(4 * heartbeat)
			c.requireFresh("n1", "n2", "n3")
		})
	}
}

// The leader still returns clocks that the node sent before it restarted.
func TestStaleness_IsUnknownAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		index := c.put("n1", "x", "1").Index
		c.waitForHeartbeat()
		c.setFault(fault{cut: true}, "n3>n1")
		c.crash("n3")
		c.start("n3")
		for range 500 { // until it has run longer than before the restart
			time.Sleep(tick)
			require.False(t, c.do("n3", staleGet("x")).OK)
		}
		require.EqualValues(t, index, c.status("n3").AppliedIndex)
		require.Equal(t, api.Stale, errorOf(c.do("n3", staleGet("x"))).Code)
		c.heal()
		time.Sleep(reconnectTime)
		c.requireFresh("n3")
	})
}

// The other tests need no nodes, only their clocks.

// leading is a leader that has committed and applied everything up to an index; following a follower that has applied
// it.
func leading(commit raft.Index) raft.Status {
	return raft.Status{Role: raft.Leader, Term: 2, CommitTerm: 2, CommitIndex: commit, AppliedIndex: commit}
}

func following(applied raft.Index) raft.Status {
	return raft.Status{Role: raft.Follower, Term: 2, AppliedIndex: applied}
}

func appendMessage(round uint64, commit raft.Index) raft.Message {
	return raft.Message{From: "n1", To: "n2", AppendEntries: &raft.AppendEntries{Round: round, LeaderCommit: commit}}
}

var appendReply = raft.Message{From: "n2", To: "n1", AppendEntriesReply: &raft.AppendEntriesReply{}}

func TestStaleness_LeaderCountsFromAcknowledgedRound(t *testing.T) {
	s := newStaleness()
	at := func(ms int) time.Time { return s.started.Add(time.Duration(ms) * time.Millisecond) }
	for round := 1; round <= 6; round++ {
		s.wrap(appendMessage(uint64(round), 0), at(100*round))
		s.wrap(appendMessage(uint64(round), 0), at(100*round+50)) // to another follower
	}
	notCommitted := leading(3)
	notCommitted.CommitTerm = 1
	for _, test := range []struct {
		name   string
		status raft.Status
		acked  uint64
		want   int // milliseconds; 0 if unknown
	}{
		{"no round is acknowledged", leading(3), 0, 0},
		{"no entry of the term is committed", notCommitted, 1, 0},
		{"the first round is acknowledged", leading(3), 1, 100},
		{"replies to two rounds are lost", leading(3), 4, 400},
		{"a reply is late", leading(3), 2, 400},
		{"the last round is acknowledged", leading(3), 6, 600},
		{"it's a follower", following(3), 0, 600},
		{"it's the leader again", notCommitted, 0, 600},
	} {
		s.update(test.status, test.acked, at(1000))
		want := at(test.want)
		if test.want == 0 {
			want = time.Time{}
		}
		require.Equal(t, want, s.freshAt, test.name)
	}
}

func TestStaleness_SnapshotsCountAsRounds(t *testing.T) {
	s := newStaleness()
	sent := s.started.Add(time.Second)
	s.wrap(raft.Message{To: "n2", InstallSnapshot: &raft.InstallSnapshot{Round: 5}}, sent)
	s.update(leading(3), 5, sent.Add(time.Second))
	require.Equal(t, sent, s.freshAt)
}

func TestStaleness_EachTermHasItsOwnRounds(t *testing.T) {
	s := newStaleness()
	at := func(ms int) time.Time { return s.started.Add(time.Duration(ms) * time.Millisecond) }
	for round := 1; round <= 10; round++ {
		s.wrap(appendMessage(uint64(round), 0), at(100*round))
	}
	s.update(leading(3), 10, at(1050))
	for round := 1; round <= 3; round++ { // the leader goes straight to its next term
		s.wrap(appendMessage(uint64(round), 0), at(2000+100*round))
	}
	s.update(leading(4), 2, at(2400))
	require.Equal(t, at(2200), s.freshAt)

	s.update(following(4), 0, at(2500))
	s.update(leading(5), 1, at(3000))
	require.Equal(t, at(3000), s.freshAt, "without rounds it's the only node")
}

func TestStaleness_RemembersLimitedRounds(t *testing.T) {
	s := newStaleness()
	at := func(round int) time.Time { return s.started.Add(time.Duration(round) * time.Second) }
	const rounds = 2 * maxRounds
	for round := 1; round <= rounds; round++ {
		s.wrap(appendMessage(uint64(round), 0), at(round))
		require.LessOrEqual(t, len(s.sent), maxRounds)
	}
	s.update(leading(1), 5, at(rounds))
	require.Zero(t, s.freshAt)
	s.update(leading(1), rounds-maxRounds+1, at(rounds))
	require.Equal(t, at(rounds-maxRounds+1), s.freshAt)
}

// exchange lets a follower send a message and the leader reply. sent and replied are times since the leader's start.
// The leader is stale by age when it replies.
func exchange(leader, follower *staleness, sent, replied, age time.Duration) envelope {
	now := leader.started.Add(replied)
	leader.unwrap(follower.wrap(appendReply, leader.started.Add(sent)), now)
	leader.freshAt = now.Add(-age)
	return leader.wrap(appendMessage(1, 9), now)
}

// newClocks returns clocks that were started at different times and show different numbers.
func newClocks() (leader, follower *staleness) {
	a := newStaleness()
	b := newStaleness()
	b.started = a.started.Add(-3 * time.Second)
	return &a, &b
}

// requireFreshAt requires the follower's freshAt: a time since the leader's start, such as "700ms", or "unknown".
func requireFreshAt(t testing.TB, leader, follower *staleness, want string) {
	t.Helper()
	got := "unknown"
	if !follower.freshAt.IsZero() {
		got = follower.freshAt.Sub(leader.started).Round(5 * time.Microsecond).String()
	}
	rule.Equal(t, "the follower's freshAt", want, got)
}

func TestStaleness_EchoesEveryStamp(t *testing.T) {
	s := newStaleness()
	s.next = &bound{commit: 9}
	for _, m := range []raft.Message{appendMessage(1, 9), appendReply} {
		must := rule.New(t, "a node notes the Stamp of every message, to return it as its next Echo").
			Given("envelope", "from %s, with Stamp 1000 and no bound", m.From).
			Given("message", "%v", m)
		s.unwrap(envelope{Message: m, Stamp: 1000}, s.started)
		rule.Equal(must, "heard["+m.From+"]", 1000, s.heard[m.From])
	}
}

func TestStaleness_FollowerCountsFromItsLastMessage(t *testing.T) {
	must := rule.New(t, "with LeaderCommit applied, a follower is fresh as of its echoed time minus the leader's Age").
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

// A follower that's behind gets envelope after envelope with a commit index that it hasn't reached. If it kept only the
// last, it would never know its staleness.
func TestStaleness_FollowerKeepsFirstBound(t *testing.T) {
	must := rule.New(t, "a bound stays in s.next until the store has reached it").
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
	must := rule.New(t, "a bound that's no better than s.freshAt is dropped, or it would block s.next").
		Given("follower", "fresh at 1s").
		Given("first bound", "fresh at 500ms").
		Given("second bound", "fresh at 2s")
	a, b := newClocks()
	b.freshAt = a.started.Add(time.Second)
	now := a.started.Add(2 * time.Second)
	b.unwrap(exchange(a, b, time.Second/2, time.Second/2, 0), now) // from a deposed leader
	b.unwrap(exchange(a, b, 2*time.Second, 2*time.Second, 0), now)
	b.update(following(10), 0, now)
	requireFreshAt(must, a, b, "2s")
}

func TestStaleness_NeverGoesBack(t *testing.T) {
	a, b := newClocks()
	b.unwrap(exchange(a, b, time.Second, time.Second, 0), a.started.Add(time.Second))
	b.update(following(8), 0, a.started.Add(time.Second))
	sent := a.started.Add(3 * time.Second) // by now it's the leader, and applies what the bound waits for
	b.wrap(appendMessage(1, 9), sent)
	b.update(leading(10), 1, a.started.Add(4*time.Second))
	require.Equal(t, sent, b.freshAt)
}

func TestStaleness_FollowerIsNeverFresherThanLeader(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	// In nanoseconds, while envelopes have microseconds.
	short := func() time.Duration { return time.Duration(random.IntN(5000)) }
	for range 3000 {
		a, b := newClocks()
		b.started = b.started.Add(short())
		sent := time.Second + short()
		replied := sent + short()
		age := short() + 1
		b.unwrap(exchange(a, b, sent, replied, age), a.started.Add(replied+short()))
		require.False(t, b.next.freshAt.IsZero())
		require.False(t, b.next.freshAt.After(a.freshAt))
		require.WithinDuration(t, a.freshAt.Add(sent-replied), b.next.freshAt, 3*time.Microsecond)
	}
}

func TestStaleness_IgnoresInvalidEnvelopes(t *testing.T) {
	for _, test := range []struct {
		name  string
		spoil func(e *envelope)
	}{
		{"no age", func(e *envelope) { e.Age = 0 }},
		{"largest age", func(e *envelope) { e.Age = math.MaxUint64 }},
		{"age that wraps around", func(e *envelope) { e.Age = math.MaxUint64 - 500_000 }},
		{"age of more than a day", func(e *envelope) { e.Age = micros(maxAge) + 1 }},
		{"no echo", func(e *envelope) { e.Echo = 0 }},
		{"echo from before the start", func(e *envelope) { e.Echo -= 10_000_000 }},
		{"echo from the future", func(e *envelope) { e.Echo += 10_000_000 }},
		{"largest echo", func(e *envelope) { e.Echo = math.MaxUint64 }},
		{"largest of all", func(e *envelope) {
			e.Echo = math.MaxUint64
			e.Age = math.MaxUint64
			e.Stamp = math.MaxUint64
		}},
		{"reply", func(e *envelope) { e.Message = appendReply }},
	} {
		t.Run(test.name, func(t *testing.T) {
			must := rule.New(t, "a bound needs an AppendEntries, a valid Echo and an Age from 1 to micros(maxAge)").
				Given("envelope", "%s", test.name)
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
			requireFreshAt(must.Given("then", "a valid one"), a, b, "700ms")
		})
	}
}

func TestStaleness_ClockStartsAtRandom(t *testing.T) {
	a := newStaleness()
	b := newStaleness()
	require.NotEqual(t, a.wrap(appendReply, a.started).Stamp, b.wrap(appendReply, b.started).Stamp)
}

func TestEnvelope_IsJSON(t *testing.T) {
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
