package raft_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

func TestAppendReply_RepeatsRound(t *testing.T) {
	const (
		repeats = "a reply repeats the round of its request, even if it's a rejection (D§6.4)"
		older   = "the reply to an older term has round 0, because the current term may have a round 7 too (D§6.4)"
	)
	for _, tt := range []struct {
		name string
		rule string
		m    raft.Message
		want uint64
	}{
		{"success", repeats, appendEntries("n2", 4, 2, 1, "4", 0), 7},
		{"heartbeat", repeats, appendEntries("n2", 4, 2, 1, "", 0), 7},
		{"rejection", repeats, appendEntries("n2", 4, 3, 4, "", 0), 7},
		{"newer term", repeats, appendEntries("n2", 7, 2, 1, "", 0), 7},
		{"older term", older, appendEntries("n2", 3, 2, 1, "", 0), 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newFollower(t, 4, "1 1")
			tt.m.AppendEntries.Round = 7
			must := givenAppend(rule.New(t, tt.rule), n, tt.m).Given("Round", "7")

			rule.Equal(must, "the reply's Round", tt.want, n.ask(must, tt.m).AppendEntriesReply.Round)
		})
	}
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

// The server bounds the staleness of a read by when the last acknowledged round was sent.
func TestRound_RisesWithHeartbeats(t *testing.T) {
	must := rule.New(t, "each heartbeat belongs to a new round, even if no read waits for one")
	c, _ := newClusterWithLeader(t, 3)
	for range 3 {
		before := lastRound(c)
		c.heartbeats(1)
		if round := lastRound(c); round <= before {
			must.Fatalf("after round %d, the next heartbeats have round %d; they must have a higher one", before, round)
		}
	}
}

func TestAckedRound_NeedsMajority(t *testing.T) {
	for size := 2; size <= 7; size++ {
		c, leader := newClusterWithLeader(t, size)
		c.stop(c.ids[1:]...)
		old := lastRound(c)

		for i, id := range c.ids {
			c.resume(id)
			c.heartbeats(2)

			must := rule.New(t, "a round counts once more than half of all nodes have acknowledged it (D§6.4)").
				Given("n1", "leads %d nodes, and all have acknowledged round %d", size, old).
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

// Messages get lost, delayed and duplicated, and any node may try to become the leader at any time.
func TestAckedRound_SentBeforeNewerTerm(t *testing.T) {
	must := rule.New(t, "when an acknowledged round began, no majority had seen a newer term (D§6.4)")
	checked := 0
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := newCluster(t, emptyLogs(3+random.IntN(3)))
		loss := random.Float64()

		var inFlight []raft.Message
		termOf := make([]raft.Term, len(c.ids))
		known := map[string]raft.Term{} // by term and round: the newest term that a majority knew when it began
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
				if random.IntN(10) > 0 { // or deliver it again later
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
