package raft_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// Rounds tell a leader that it's still the leader (D§6.4).

func TestAppendReply_RepeatsRound(t *testing.T) {
	rule.Is(t, "a reply echoes its request's round, unless the request is from an older term (D§6.4)")

	const (
		repeats = "a reply echoes its request's round, even if it's a rejection (D§6.4)"
		older   = "a reply to a request from an older term carries round 0, " +
			"because the current term may reuse the request's round number (D§6.4)"
	)
	for _, tt := range []struct {
		name string
		rule string
		m    raft.Message
		want uint64
	}{
		{"success", repeats, sentBy("n2", "t4 append prev=2@1 [3@4] commit=0"), 7},
		{"heartbeat", repeats, sentBy("n2", "t4 append prev=2@1 [] commit=0"), 7},
		{"rejection", repeats, sentBy("n2", "t4 append prev=3@4 [] commit=0"), 7},
		{"newer term", repeats, sentBy("n2", "t7 append prev=2@1 [] commit=0"), 7},
		{"older term", older, sentBy("n2", "t3 append prev=2@1 [] commit=0"), 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newFollower(t, 4, "1 1")
			tt.m.AppendEntries.Round = 7
			must := givenAppend(rule.New(t, tt.rule), n, tt.m).Given("Round", "7")

			rule.Equal(must, "the reply's Round", tt.want, n.ask(must, tt.m).AppendEntriesReply.Round)
		})
	}
}

// The server bounds a read's staleness using the time at which the last acknowledged round was sent.
func TestRound_RisesWithHeartbeats(t *testing.T) {
	must := rule.New(t, "each periodic heartbeat belongs to a new round")
	c, _ := newClusterWithLeader(t, 3)

	for range 3 {
		before := lastRound(c)
		c.heartbeats(1)
		if round := lastRound(c); round <= before {
			must.Fatalf("after round %d, the next heartbeats have round %d; they must have a higher one", before, round)
		}
	}
}

func TestAckedRound_RisesWithoutReads(t *testing.T) {
	must := rule.New(t, "a new leader's first messages already form a round that a majority can acknowledge")

	for _, size := range []int{3, 1} {
		must := givenSize(must, size).Given("n1", "becomes the leader of %d nodes, and all messages arrive", size)
		leader := newCluster(t, emptyLogs(size)).makeLeader("n1")

		require.True(must, leader.AckedRound() > 0, "AckedRound is 0; it must be at least 1")
	}
}

// A busy leader may skip heartbeats, but the server's staleness bounds still depend on new rounds.
func TestAckedRound_RisesWhileLeaderIsBusy(t *testing.T) {
	must := rule.New(t, "a leader keeps beginning new rounds while it's busy sending entries").
		Given("n1", "leads three nodes, and gets a command after every tick").
		Given("HeartbeatTicks", "%d", heartbeatTicks)
	c, leader := newClusterWithLeader(t, 3)

	const patience = 2 * heartbeatTicks // one interval to begin a round, and one for an AppendEntries to carry it
	for range 3 {
		before := leader.AckedRound()
		for range patience {
			c.tick(1)
			c.propose("n1", "a")
		}

		if acked := leader.AckedRound(); acked <= before {
			must.Given("before", "AckedRound is %d", before).
				Given("then", "%d ticks pass, and all messages arrive", patience).
				Fatalf("AckedRound is %d, and the highest round sent is %d; n1 must begin a new round at least every "+
					"HeartbeatTicks, and send it with its entries or in a heartbeat", acked, lastRound(c))
		}
	}
}

func TestAckedRound_NeedsMajority(t *testing.T) {
	must := rule.New(t, "AckedRound advances to a round only once more than half of the voters have "+
		"acknowledged it (D§6.4)")

	for size := 2; size <= 7; size++ {
		c, leader := newClusterWithLeader(t, size)
		c.stop(c.ids[1:]...)
		old := lastRound(c)

		for i, id := range c.ids {
			c.resume(id)
			c.heartbeats(2)

			must := must.Given("n1", "leads %d nodes, and all have acknowledged round %d", size, old).
				Given("then", "only %v run, up to round %d", c.ids[:i+1], lastRound(c))
			switch acked, isMajority := leader.AckedRound(), i+1 > size/2; {
			case isMajority && acked <= old:
				must.Fatalf("AckedRound is %d; it must be one of the new rounds", acked)
			case !isMajority && acked > old:
				must.Fatalf("AckedRound is %d; it must stay at %d", acked, old)
			}
		}
	}
}

func TestAckedRound_NeverDecreases(t *testing.T) {
	must := rule.New(t, "a delayed reply never lowers the acknowledged round (D§6.4)").
		Given("n1", "leads two nodes, and n2 acknowledges a new round").
		Given("then", "a copy of an older reply arrives")
	c, leader := newClusterWithLeader(t, 2)
	old := c.repliesOf("n2")
	round := nextRound(must, c)
	c.heartbeats(1)

	leader.Step(old[0])
	requireAcked(must, leader, round)
}

func TestAckedRound_RejectionsCount(t *testing.T) {
	must := rule.New(t, "a rejection also acknowledges its round, because it carries the leader's term (D§6.4)").
		Given("n1", "leads three nodes, and begins a new round").
		Given("then", "n2 is down, and n3 lacks entries, so only its rejections arrive")
	c := newCluster(t, []string{"1 1", "1 1", ""})
	c.stop("n3")
	leader := c.makeLeader("n1")
	c.heartbeats(3)

	c.stop("n2")
	c.resume("n3")
	isSuccess := func(m raft.Message) bool { return m.AppendEntriesReply != nil && m.AppendEntriesReply.Success }
	c.drop = isSuccess
	round := nextRound(must, c)
	c.heartbeats(1)

	if rejections := slices.DeleteFunc(c.repliesOf("n3"), isSuccess); len(rejections) > 0 {
		requireAcked(must, leader, round)
	}
}

// Messages get lost, delayed and duplicated, and any node may try to become the leader at any time.
func TestAckedRound_SentBeforeNewerTerm(t *testing.T) {
	must := rule.New(t, "a round that starts after a majority has seen a newer term is never confirmed (D§6.4)")
	checked := 0
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := newCluster(t, emptyLogs(3+random.IntN(3)))
		loss := random.Float64()

		var inFlight []raft.Message
		termOf := make([]raft.Term, len(c.ids))
		// known maps each term and round to the newest term that a majority had seen when the round began.
		known := map[string]raft.Term{}
		for range 400 {
			n := c.nodes[c.ids[random.IntN(len(c.ids))]]
			switch {
			case random.IntN(40) == 0:
				n.Campaign()
			case len(inFlight) == 0 || random.IntN(3) == 0:
				n.Tick()
			default:
				i := random.IntN(len(inFlight))
				m := inFlight[i]
				if random.IntN(10) > 0 { // one time in ten, keep the message so that it's duplicated
					inFlight = slices.Delete(inFlight, i, i+1)
				}
				if random.Float64() > loss {
					c.deliver(m)
					n = c.nodes[m.To]
				}
			}

			sent := n.handleReady()
			inFlight = append(inFlight, sent...)
			term := n.Status().Term
			termOf[slices.Index(c.ids, n.options.ID)] = term
			ofMajority := slices.Sorted(slices.Values(termOf))[(len(termOf)-1)/2]
			for _, m := range sent {
				if a := m.AppendEntries; a != nil {
					if key := fmt.Sprint(m.Term, a.Round); known[key] == 0 {
						known[key] = max(ofMajority, m.Term)
					}
				}
			}

			if round := n.AckedRound(); round > 0 && ofMajority > term {
				checked++
				if newer := known[fmt.Sprint(term, round)]; newer > term {
					c.given(must).Fatalf("%s's AckedRound is %d; it must be lower: a majority was in term %d by then",
						n.options.ID, round, newer)
				}
			}
		}
	}

	if checked == 0 {
		must.Fatalf("AckedRound was 0 on every deposed leader; it must rise when a majority replies to a heartbeat")
	}
}

// Our design: how a leader counts rounds.

func TestRound_SameForAllFollowers(t *testing.T) {
	must := rule.New(t, "the periodic heartbeats in a Ready all carry the same round, which is higher than any "+
		"earlier one in their term")
	n := newFollower(t, 0, "")
	last := roundsOf(n.lead())["n2"]
	require.Positive(must, last, "the first round")

	for range 3 {
		rounds := roundsOf(n.tick(heartbeatTicks))

		rule.Equal(must, "the round to n3", rounds["n2"], rounds["n3"])
		require.Greater(must, rounds["n2"], last)
		last = rounds["n2"]
	}
}

func TestAckedRound_IsHighestOnMajority(t *testing.T) {
	must := rule.New(t,
		"a reply acknowledges its own round and all earlier rounds, so AckedRound is the highest round that a "+
			"majority has reached")

	for _, tt := range []struct {
		followers []uint64 // the last round that each follower has acknowledged
		want      uint64
	}{
		{[]uint64{5}, 5},
		{[]uint64{0}, 0},
		{[]uint64{5, 0}, 5},
		{[]uint64{5, 6}, 6},
		{[]uint64{6, 5}, 6},
		{[]uint64{5, 0, 0}, 0}, // two of four nodes aren't a majority
		{[]uint64{5, 4, 0}, 4},
		{[]uint64{5, 4, 0, 0}, 4},
		{[]uint64{6, 0, 0, 0}, 0},
		{[]uint64{6, 5, 4, 3}, 5},
	} {
		must := must.Given("leader", "has begun more than 6 rounds").Given("followers", "rounds %v", tt.followers)
		n := newNode(t, "n1", 1+len(tt.followers), disk{})
		n.lead()
		n.tick(6) // each tick is followed by a Ready, which begins a round

		for i, id := range nodeIDs(1 + len(tt.followers))[1:] {
			n.step(sentBy(id, "t1 acknowledges round %d", tt.followers[i]))
		}

		rule.Equal(must, "AckedRound", tt.want, n.AckedRound())
	}
}

func TestAckedRound_CountsCurrentRound(t *testing.T) {
	must := rule.New(t, "AckedRound returns the current round as soon as a majority acknowledges it, even before the "+
		"next Ready")

	for _, size := range []int{3, 1} {
		_, n := newClusterWithLeader(t, size)
		n.tickWithoutReady(heartbeatTicks)
		n.ready()
		round := n.Inspect().Progress[0].AckedRound
		must := must.Given("n1", "leads %d nodes, and has begun round %d", size, round)

		if size > 1 {
			must = must.Given("then", "n2 replies to that round")
			n.Step(sentBy("n2", "t1 acknowledges round %d", round))
		}

		rule.Equal(must, "AckedRound", round, n.AckedRound())
	}
}

func TestAckedRound_IgnoresInvalidReplies(t *testing.T) {
	must := rule.New(t, "a reply doesn't count towards AckedRound if it's from an older term, or if it names a round "+
		"or entry that doesn't exist")
	n := newInRole(t, raft.Leader, "")
	beyondLog := sentBy("n2", "t4 acknowledges round 1")
	beyondLog.AppendEntriesReply.Index = 9

	requireIgnored(must, n, sentBy("n2", "t3 acknowledges round 1"))
	requireIgnored(must, n, sentBy("n2", "t4 acknowledges round 0"))
	requireIgnored(must, n, sentBy("n2", "t4 acknowledges round %d", uint64(math.MaxUint64)))
	requireIgnored(must, n, beyondLog)

	n.tick(heartbeatTicks)
	rule.Equal(must, "AckedRound", 0, n.AckedRound())
}

func TestAckedRound_StartsAgainInNewTerm(t *testing.T) {
	must := rule.New(t, "AckedRound is 0 on a follower, and starts over in each new term (D§6.4)")
	c, n := newClusterWithLeader(t, 3)
	old := lastRound(c)
	must = must.Given("term 1", "n1 leads three nodes, and all acknowledge round %d", old)
	rule.Equal(must, "AckedRound", old, n.AckedRound())

	must = must.Given("term 3", "n1 is a follower, so r.progress is nil")
	n.step(heartbeat("n3", 3))
	require.NotPanics(must, func() { n.AckedRound() }, "AckedRound panics; it must return 0")
	rule.Equal(must, "AckedRound", 0, n.AckedRound())

	must = must.Given("term 4", "n1 leads again, and gets a copy of n2's old reply")
	rule.Equal(must, "the first round", 1, roundsOf(n.lead())["n2"])
	n.tick(int(old)) // make the new term reach the same round number
	n.step(sentBy("n2", "t1 acknowledges round %d", old))
	rule.Equal(must, "AckedRound", 0, n.AckedRound())

	must = must.Given("then", "n2 acknowledges the new round 1")
	n.step(sentBy("n2", "t4 acknowledges round 1"))
	rule.Equal(must, "AckedRound", 1, n.AckedRound())
}

// lastRound returns the highest round that the leader has sent.
func lastRound(c *cluster) (round uint64) {
	for _, m := range c.sent {
		if m.AppendEntries != nil {
			round = max(round, m.AppendEntries.Round)
		}
	}
	return round
}

// nextRound returns a round that n1 hasn't sent yet, but will start no later than its next heartbeat.
func nextRound(must rule.T, c *cluster) uint64 {
	must.Helper()
	round, _ := requireReadIndex(must, c.nodes["n1"])
	return round
}

// requireAcked checks that a majority has acknowledged a round.
func requireAcked(must rule.T, n *node, round uint64) {
	must.Helper()
	if acked := n.AckedRound(); acked < round {
		must.Fatalf("AckedRound is %d; it must have reached round %d", acked, round)
	}
}
