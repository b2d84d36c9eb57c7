package raft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

// requireReadIndex requires that the leader accepts a read.
func requireReadIndex(t testing.TB, r *Raft) (round uint64, index Index) {
	t.Helper()
	round, index, err := r.ReadIndex()
	require.True(t, err == nil, "ReadIndex returned the error %q; it must accept the read", err)
	return round, index
}

// givenLeader adds the leader's log and commitIndex to the situation.
func givenLeader(t rule.T, r *Raft) rule.T {
	return t.
		Given("leader", "%s   in term %d", terms(r.log.entries), r.currentTerm).
		Given("commitIndex", "%d", r.commitIndex)
}

func TestReadIndex_TakesNextRound(t *testing.T) {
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

func TestReadIndex_IncludesUnappliedEntries(t *testing.T) {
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
