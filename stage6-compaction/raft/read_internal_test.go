package raft

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

// roundsOf returns the round of the message to each node.
func roundsOf(messages []Message) map[string]uint64 {
	rounds := map[string]uint64{}
	for _, m := range messages {
		rounds[m.To] = m.AppendEntries.Round
	}
	return rounds
}

// roundReply returns the reply to a heartbeat of a round.
func roundReply(by string, term Term, round uint64) Message {
	return appendReply(by, term, AppendEntriesReply{Success: true, Round: round})
}

// newLeaderInRound6 returns a leader that has sent at least six rounds, and the last of them.
func newLeaderInRound6(t *testing.T, size int) (*Raft, uint64) {
	r := newSyncedLeader(options("n1", size))
	for r.round < 6 {
		require.Len(t, sendHeartbeat(r), size-1)
	}
	return r, r.round
}

func TestRound_SameForAllFollowers(t *testing.T) {
	r := newLeader(options("n1", 3))
	last := r.round
	require.Positive(t, last)
	for range 3 {
		rounds := roundsOf(sendHeartbeat(r))
		require.Equal(t, rounds["n2"], rounds["n3"])
		require.Greater(t, rounds["n2"], last)
		last = rounds["n2"]
	}
}

func TestRound_SurvivesJSON(t *testing.T) {
	for _, m := range []Message{appendTo("n2", 1, AppendEntries{Round: math.MaxUint64}),
		roundReply("n2", 1, math.MaxUint64),
		installTo("n2", 1, InstallSnapshot{Round: math.MaxUint64}),
		installReply("n2", 1, InstallSnapshotReply{Round: math.MaxUint64})} {
		line, err := json.Marshal(m)
		require.NoError(t, err)
		require.Contains(t, string(line), `"round":18446744073709551615`)
		var got Message
		require.NoError(t, json.Unmarshal(line, &got))
		require.Equal(t, m, got)
		require.Equal(t, m.AppendEntries != nil || m.InstallSnapshot != nil,
			m.Round() == math.MaxUint64, "replies start no round")
	}
}

func TestAppendReply_RepeatsRound(t *testing.T) {
	for _, tt := range []struct {
		name string
		term Term
		a    AppendEntries
		want uint64
	}{
		{"success", 4, appendEntries(2, 1, entries(3, 4), 0), 7},
		{"heartbeat", 4, appendEntries(2, 1, nil, 0), 7},
		{"rejection", 4, appendEntries(3, 4, nil, 0), 7},
		{"newer term", 7, appendEntries(2, 1, nil, 0), 7},
		{"older term", 3, appendEntries(2, 1, nil, 0), 0}, // the current term may have a round 7 too
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newFollower(4, entries(1, 1, 1)...)
			tt.a.Round = 7
			r.Step(appendTo("n2", tt.term, tt.a))
			require.Equal(t, tt.want, ready(r).Messages[0].AppendEntriesReply.Round)
		})
	}
}

func TestAckedRound_NeedsMajority(t *testing.T) {
	must := rule.New(t, "a round counts once more than half of all nodes have acknowledged it or a later one (D§6.4)")
	for _, tt := range []struct {
		followers []uint64 // the last round that each has acknowledged
		want      uint64
	}{
		{[]uint64{5}, 5},
		{[]uint64{0}, 0},
		{[]uint64{5, 0}, 5},
		{[]uint64{5, 6}, 6},
		{[]uint64{5, 0, 0}, 0}, // two of four
		{[]uint64{5, 4, 0}, 4},
		{[]uint64{5, 4, 0, 0}, 4},
		{[]uint64{6, 0, 0, 0}, 0},
		{[]uint64{6, 5, 4, 3}, 5},
	} {
		r, _ := newLeaderInRound6(t, len(tt.followers)+1)
		for i, round := range tt.followers {
			id := fmt.Sprintf("n%d", i+2)
			r.progress[id].ackedRound = 0
			r.Step(roundReply(id, 1, round))
		}
		must := must.Given("leader", "round %d", r.round).Given("followers", "rounds %v", tt.followers)
		rule.Equal(must, "AckedRound", tt.want, r.AckedRound())
	}

	r := newLeader(options("n1", 1))
	require.Positive(t, r.round)
	rule.Equal(must.Given("leader", "round %d, the only node", r.round), "AckedRound", r.round, r.AckedRound())
}

func TestAckedRound_NeverDecreases(t *testing.T) {
	r, _ := newLeaderInRound6(t, 3)
	sendHeartbeat(r)
	last := r.round
	for _, tt := range []struct {
		reply Message
		want  uint64
	}{
		{roundReply("n2", 1, 4), 4},
		{roundReply("n2", 1, 4), 4},
		{roundReply("n2", 1, 2), 4},
		{roundReply("n3", 1, 6), 6},
		{roundReply("n2", 1, 5), 6},
		// a rejection acknowledges its round too
		{appendReply("n2", 1, AppendEntriesReply{Index: 1, Round: last}), last},
	} {
		r.Step(tt.reply)
		require.Equal(t, tt.want, r.AckedRound())
	}
}

func TestAckedRound_IgnoresInvalidReplies(t *testing.T) {
	r, last := newLeaderInRound6(t, 3)
	for name, m := range map[string]Message{
		"from itself":       roundReply("n1", 1, last),
		"from a non-member": roundReply("n4", 1, last),
		"older term":        roundReply("n2", 0, last),
		"beyond the log":    appendReply("n2", 1, AppendEntriesReply{Success: true, Index: 9, Round: last}),
		"without a round":   roundReply("n2", 1, 0),
	} {
		r.Step(m)
		require.Zero(t, r.AckedRound(), name)
	}
	r.Step(roundReply("n2", 1, math.MaxUint64))
	require.LessOrEqual(t, r.AckedRound(), last, "no more than was sent")
	sendHeartbeat(r)
	require.LessOrEqual(t, r.AckedRound(), last)
}

func panics(f func()) (did bool) {
	defer func() { did = recover() != nil }()
	f()
	return false
}

func TestAckedRound_StartsAgainInNewTerm(t *testing.T) {
	r, last := newLeaderInRound6(t, 3)
	r.Step(roundReply("n2", 1, last))
	must := rule.New(t, "only the leader has acknowledged rounds, and only those of its term (D§6.4)").
		Given("term 1", "n1 leads three nodes, and n2 acknowledges round %d", last)
	rule.Equal(must, "AckedRound", last, r.AckedRound())

	r.Step(Message{From: "n2", To: "n1", Term: 2, AppendEntries: &AppendEntries{}})
	must = must.Given("term 2", "n1 is a follower, so r.progress is nil")
	require.False(must, panics(func() { r.AckedRound() }), "AckedRound panics; it must return 0")
	rule.Equal(must, "AckedRound", 0, r.AckedRound())

	winElection(r)
	for range last { // so the new term has such a round too
		r.Ready()
	}
	r.Step(roundReply("n2", 1, last))
	must = must.Given("later", "n1 leads again, and gets a copy of n2's old reply")
	rule.Equal(must, "AckedRound", 0, r.AckedRound())

	r.Step(roundReply("n2", r.currentTerm, 1))
	rule.Equal(must.Given("then", "n2 acknowledges the new round 1"), "AckedRound", 1, r.AckedRound())
}

// If a majority acknowledges a round, no majority had heard of a newer term when the round was sent. So no newer leader
// had committed anything. Messages get lost, delayed and duplicated, and any node may become a candidate at any time.
func TestAckedRound_SentBeforeNewerTerm(t *testing.T) {
	checked := 0
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		size := 3 + random.IntN(3)
		nodes := map[string]*Raft{}
		for _, id := range nodeIDs(size) {
			nodes[id] = newNode(options(id, size), HardState{}, nil)
		}
		majorityAt := map[Term]int{} // when a majority had heard of this term or a newer one
		sentAt := map[[2]uint64]int{}
		var inFlight []Message
		loss := random.Float64()
		for now := range 400 {
			node := nodes[fmt.Sprintf("n%d", 1+random.IntN(size))]
			switch n := len(inFlight); {
			case random.IntN(40) == 0:
				node.Campaign()
			case n == 0 || random.IntN(3) == 0:
				node.Tick()
			default:
				i := random.IntN(n)
				m := inFlight[i]
				if random.IntN(10) > 0 { // or deliver it again later
					inFlight = slices.Delete(inFlight, i, i+1)
				}
				if random.Float64() > loss {
					node = nodes[m.To]
					node.Step(m)
				}
			}
			for rd, ok := node.Ready(); ok; rd, ok = node.Ready() {
				for _, m := range slices.Concat(rd.Appends, rd.Messages) {
					inFlight = append(inFlight, m)
					if a := m.AppendEntries; a != nil {
						sentAt[[2]uint64{uint64(m.Term), a.Round}] = now
					}
				}
			}
			newest := newConfig(nodeIDs(size)).quorumIndex(func(id string) Index {
				return Index(nodes[id].currentTerm)
			})
			if _, ok := majorityAt[Term(newest)]; !ok {
				majorityAt[Term(newest)] = now
			}
			if round := node.AckedRound(); round > 0 {
				at := sentAt[[2]uint64{uint64(node.currentTerm), round}]
				for _, term := range slices.Sorted(maps.Keys(majorityAt)) {
					if term > node.currentTerm {
						require.Less(t, at, majorityAt[term], "seed %d: round %d of term %d",
							seed, round, node.currentTerm)
						checked++
					}
				}
			}
		}
	}
	require.Greater(t, checked, 100)
}

// requireReadIndex requires that the leader accepts a read.
func requireReadIndex(t testing.TB, r *Raft) (round uint64, index Index) {
	t.Helper()
	round, index, err := r.ReadIndex()
	require.True(t, err == nil, "ReadIndex returned the error %q; it must accept the read", err)
	return round, index
}

// requireReadError requires that the node refuses a read.
func requireReadError(t testing.TB, r *Raft, want error) {
	t.Helper()
	_, _, err := r.ReadIndex()
	require.Error(t, err, "ReadIndex accepted the read; it must return the error %q", want)
	require.True(t, err == want, "ReadIndex returned the error %q; it must return the package's %q", err, want)
}

// givenLeader adds the leader's log and commitIndex to the situation.
func givenLeader(t rule.T, r *Raft) rule.T {
	return t.
		Given("leader", "%s   in term %d", terms(r.log.entries), r.currentTerm).
		Given("commitIndex", "%d", r.commitIndex)
}

func TestReadIndex_OnlyOnLeader(t *testing.T) {
	for _, role := range []Role{Follower, Candidate} {
		must := rule.New(t, "a node that isn't the leader refuses a linearizable read with ErrNotLeader (§8)").
			Given("n1", "%v in term 4", role)
		r := newInRole(role)
		requireReadError(must, r, ErrNotLeader)
		requireReady(must, r)
	}
}

// §8: a new leader has all committed entries, but doesn't know which ones are committed.
func TestReadIndex_NeedsCommitInTerm(t *testing.T) {
	must := rule.New(t, "a leader returns ErrNotReady until an entry of its own term is committed (§8)")
	r := newLeader(options("n1", 3), entries(1, 1, 1)...) // term 4
	requireReadError(givenLeader(must, r), r, ErrNotReady)

	r.Step(appendSuccess("n2", 4, 2)) // an earlier leader may have committed this one
	r.Ready()
	requireReadError(givenLeader(must, r), r, ErrNotReady)

	r.Step(appendSuccess("n2", 4, 3))
	r.Ready()
	_, index := requireReadIndex(givenLeader(must, r), r)
	rule.Equal(givenLeader(must, r), "the read's index", 3, index)

	r.Step(Message{From: "n2", To: "n1", Term: 5, AppendEntries: &AppendEntries{PrevLogIndex: 3, PrevLogTerm: 4}})
	winElection(r)
	requireReadError(givenLeader(must, r), r, ErrNotReady)
}

func TestReadIndex_NeedsLaterRound(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	before := roundsOf(sendHeartbeat(r))["n2"]
	must := rule.New(t, "a read waits for the first round that begins after it has arrived (§8, D§6.4)").
		Given("leader", "has sent round %d, and then gets a read", before)
	round, _ := requireReadIndex(must, r)
	rule.Equal(must, "the read's round", before+1, round)
	require.True(must, r.round == before, "ReadIndex changed r.round; it must leave that to Ready")

	r.Step(roundReply("n2", 1, before)) // another leader may have been elected since that was sent
	r.Step(roundReply("n3", 1, before))
	sent := roundsOf(ready(r).Messages)
	require.True(must, len(sent) > 0, "the next Ready sent nothing; ReadIndex must make a heartbeat due at once")
	rule.Equal(must, "the round sent to each follower", map[string]uint64{"n2": round, "n3": round}, sent)
	rule.Equal(must, "before any reply to the read's round, AckedRound", before, r.AckedRound())

	later := roundsOf(sendHeartbeat(r))["n2"] // the first one got lost
	r.Step(roundReply("n2", 1, later))
	require.True(must, r.AckedRound() >= round, "the read still waits; a reply to round %d must confirm it", later)
}

func TestReadIndex_SharesRound(t *testing.T) {
	must := rule.New(t, "reads that arrive together share one round (D§6.4)").
		Given("leader", "has two followers, and gets 100 reads before the next Ready")
	r := newSyncedLeader(options("n1", 3))
	round, _ := requireReadIndex(must, r)
	for range 99 {
		same, _ := requireReadIndex(must, r)
		rule.Equal(must, "a further read's round", round, same)
	}
	rule.Equal(must, "the number of heartbeats", 2, len(ready(r).Messages))
	rule.Equal(must, "the number of heartbeats in the Ready after that", 0, len(ready(r).Messages))

	next, _ := requireReadIndex(must, r)
	require.True(must, next > round, "a later read got round %d, which is sent already; it must get a new one", next)
}

func TestReadIndex_WaitsForEarlierRound(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	first, _ := requireReadIndex(t, r)
	drain(r)

	second, _ := requireReadIndex(t, r)
	require.Empty(t, ready(r).Messages, "the first round is still under way")

	r.Step(appendReply("n2", 1, AppendEntriesReply{Success: true, Index: 1, Round: first}))
	rounds := roundsOf(ready(r).Messages)
	require.Len(t, rounds, 2)
	require.GreaterOrEqual(t, rounds["n2"], second)
}

// The next term counts its rounds from 0 again.
func TestReadIndex_ForgetsRoundOfEarlierTerm(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	for range 100 {
		r.Ready()
	}
	requireReadIndex(t, r)
	drain(r)

	r.Step(appendReply("n2", 5, AppendEntriesReply{}))
	winElection(r)
	drain(r)
	r.Step(appendSuccess("n2", r.Status().Term, r.Status().LastIndex))
	drain(r)

	requireReadIndex(t, r)
	require.Len(t, ready(r).Messages, 2)
}

func TestReadIndex_ReachesFollowersWithFullWindow(t *testing.T) {
	o := options("n1", 3)
	o.MaxInflight = 1
	r := newSyncedLeader(o)
	propose(t, r, "a")
	r.Ready()
	r.Step(appendSuccess("n3", 1, 2)) // but not n2
	propose(t, r, "b")
	round, _ := requireReadIndex(t, r)
	require.Equal(t, map[string]uint64{"n2": round, "n3": round}, roundsOf(ready(r).Messages))
}

func TestReadIndex_IsCommitIndex(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	r.options.MaxBatch = 1 // each Ready applies one entry
	requireIndex := func(want Index) {
		t.Helper()
		must := rule.New(t, "a read waits for all committed entries, and for no others (D§6.4)")
		must = givenLeader(must, r).Given("lastApplied", "%d", r.lastApplied)
		_, index := requireReadIndex(must, r)
		rule.Equal(must, "the read's index", want, index)
	}

	propose(t, r, "a")
	propose(t, r, "b")
	r.Ready()
	requireIndex(1)

	r.Step(appendSuccess("n2", 1, 3))
	r.Ready()
	requireIndex(3)
}

func TestReadIndex_SingleNode(t *testing.T) {
	r := newSyncedLeader(options("n1", 1))
	round, index := requireReadIndex(t, r)
	require.EqualValues(t, 1, index)
	requireReady(t, r)
	require.GreaterOrEqual(t, r.AckedRound(), round)
}

// n1 is isolated, and doesn't know that n2 has been elected.
func TestReadIndex_DeposedLeaderNeverAnswers(t *testing.T) {
	c := newCluster(t, options("", 0), nil, nil, nil)
	c.forceLeader("n1")
	c.heartbeat()
	r := c.nodes["n1"]
	c.drop = isolate("n1")
	c.forceLeader("n2")
	c.propose("n2", "newer")
	round, _ := requireReadIndex(t, r)
	for range 5 {
		c.heartbeat()
		require.Less(t, r.AckedRound(), round)
	}
	c.drop = nil
	c.heartbeat()
	require.Equal(t, Follower, r.Status().Role)
	require.Zero(t, r.AckedRound())
}
