package raft

import (
	"encoding/json"
	"fmt"
	"math"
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
	cases := []Message{appendTo("n2", 1, AppendEntries{Round: math.MaxUint64}), roundReply("n2", 1, math.MaxUint64)}
	for _, m := range cases {
		line, err := json.Marshal(m)
		require.NoError(t, err)
		require.Contains(t, string(line), `"round":18446744073709551615`)
		var got Message
		require.NoError(t, json.Unmarshal(line, &got))
		require.Equal(t, m, got)
	}
}

func TestAckedRound_IsHighestOnMajority(t *testing.T) {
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

	r.Lead()
	for range last { // so the new term has such a round too
		r.Ready()
	}
	r.Step(roundReply("n2", 1, last))
	must = must.Given("later", "n1 leads again, and gets a copy of n2's old reply")
	rule.Equal(must, "AckedRound", 0, r.AckedRound())

	r.Step(roundReply("n2", r.currentTerm, 1))
	rule.Equal(must.Given("then", "n2 acknowledges the new round 1"), "AckedRound", 1, r.AckedRound())
}
