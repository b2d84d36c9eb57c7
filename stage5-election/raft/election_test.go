package raft

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func requestVote(from, to string, term Term, index Index, lastTerm Term) Message {
	return Message{From: from, To: to, Term: term, RequestVote: &RequestVote{index, lastTerm}}
}

// grantsVote reports what the node has replied to a candidate.
func grantsVote(t *testing.T, r *Raft) bool {
	t.Helper()
	messages := ready(r).Messages
	require.Len(t, messages, 1)
	return messages[0].RequestVoteReply.Granted
}

// tick lets n ticks pass, and discards what the node sends.
func tick(r *Raft, n int) {
	for range n {
		r.Tick()
		r.Ready()
	}
}

// wantsVotes reports whether the node has started an election.
func wantsVotes(r *Raft) bool { return r.role != Follower && r.role != Leader }

// newInRole returns n1 of three nodes in this role of term 4.
func newInRole(role Role, log ...Entry) *Raft {
	if role == Follower {
		return newNode(options("n1", 3), HardState{Term: 4}, log)
	}
	r := newNode(options("n1", 3), HardState{Term: 3}, log)
	r.Campaign()
	r.Ready()
	if role == Leader {
		r.Step(voteReply("n2", "n1", 4, true))
		r.Ready()
	}
	return r
}

// How an election starts.

func TestElectionTimeout_StartsElection(t *testing.T) {
	r := newFollower(4, entries(1, 1, 3)...)
	for range 29 {
		r.Tick()
		requireReady(t, r)
	}
	r.Tick()
	requireReady(t, r, Ready{
		HardState: &HardState{5, "n2"},
		Messages:  []Message{requestVote("n2", "n1", 5, 2, 3), requestVote("n2", "n3", 5, 2, 3)},
	})
	requireSame(t, Status{ID: "n2", Role: Candidate, Term: 5, LastIndex: 2, LastTerm: 3}, r.Status())
}

func TestElectionTimeout_StartsAnotherElection(t *testing.T) {
	r := newFollower(0)
	r.Campaign()
	r.Step(voteReply("n1", "n2", 1, false))
	r.Ready()
	for term := Term(1); term < 4; term++ {
		tick(r, 29)
		require.Equal(t, term, r.currentTerm)
		r.Tick()
		requireReady(t, r, Ready{HardState: &HardState{term + 1, "n2"},
			Messages: []Message{requestVote("n2", "n1", term+1, 0, 0), requestVote("n2", "n3", term+1, 0, 0)}})
	}
}

func TestVoteRequest_RepeatedUntilGranted(t *testing.T) {
	r := newNode(options("n1", 5), HardState{}, nil)
	r.Campaign()
	r.Ready()
	r.Step(voteReply("n2", "n1", 1, true))
	for range 3 {
		for range r.options.HeartbeatTicks - 1 {
			r.Tick()
			requireReady(t, r)
		}
		r.Tick()
		requireReady(t, r, Ready{Messages: []Message{
			requestVote("n1", "n3", 1, 0, 0), requestVote("n1", "n4", 1, 0, 0), requestVote("n1", "n5", 1, 0, 0)}})
	}
}

func TestCandidate_HasNoLeader(t *testing.T) {
	r := newFollower(0)
	r.Step(appendTo("n2", 1, AppendEntries{}))
	require.Equal(t, "n1", r.Status().Leader)
	r.Campaign()
	require.Equal(t, None, r.Status().Leader)
	_, _, err := r.Propose(command("a"))
	require.ErrorIs(t, err, ErrNotLeader)
}

func TestCampaign_IgnoredByLeader(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	before := r.Status()
	r.Campaign()
	requireReady(t, r)
	requireSame(t, before, r.Status())
}

func TestElection_SingleNodeElectsItself(t *testing.T) {
	r := newNode(options("n1", 1), HardState{}, nil)
	tick(r, 29)
	require.Equal(t, Follower, r.Status().Role)
	r.Tick()
	requireReady(t, r,
		Ready{HardState: &HardState{1, "n1"}, Entries: []Entry{noop(1, 1)}},
		Ready{Committed: []Entry{noop(1, 1)}})
	tick(r, 1000)
	require.Equal(t, Leader, r.Status().Role)
	require.EqualValues(t, 1, r.Status().Term)
}

// The receiver's steps in the RequestVote box of Figure 2.

// §5.4.1
func TestVote_NeedsUpToDateLog(t *testing.T) {
	for _, role := range []Role{Follower, Candidate, Leader} {
		for _, tt := range []struct {
			name  string
			log   []Term // the voter's
			index Index  // the candidate's last entry
			term  Term
			want  bool
		}{
			{"same", []Term{1, 2, 2}, 3, 2, true},
			{"same term shorter", []Term{1, 2, 2}, 2, 2, false},
			{"same term longer", []Term{1, 2, 2}, 4, 2, true},
			{"older term shorter", []Term{1, 2, 2}, 2, 1, false},
			{"older term longer", []Term{1, 2, 2}, 9, 1, false},
			{"newer term shorter", []Term{1, 2, 2}, 1, 3, true},
			{"newer term longer", []Term{1, 2, 2}, 4, 3, true},
			{"both empty", nil, 0, 0, true},
			{"candidate's empty", []Term{1}, 0, 0, false},
			{"voter's empty", nil, 1, 1, true},
		} {
			t.Run(fmt.Sprintf("%v %s", role, tt.name), func(t *testing.T) {
				r := newInRole(role, entries(1, tt.log...)...)
				r.Step(requestVote("n3", "n1", 9, tt.index, tt.term))
				want := HardState{Term: 9}
				granted := tt.want && role != Leader // whose log ends with an entry of term 4
				if granted {
					want.VotedFor = "n3"
				}
				requireReady(t, r, Ready{HardState: &want, Messages: []Message{voteReply("n1", "n3", 9, granted)}})
				require.Equal(t, Follower, r.Status().Role)
			})
		}
	}
}

func TestVote_RejectsOlderTerm(t *testing.T) {
	for _, role := range []Role{Follower, Candidate, Leader} {
		r := newInRole(role)
		r.Step(requestVote("n3", "n1", 3, 9, 3))
		requireReady(t, r, Ready{Messages: []Message{voteReply("n1", "n3", 4, false)}})
		require.Equal(t, role, r.Status().Role)
	}
}

// §5.2
func TestVote_OnePerTerm(t *testing.T) {
	r := newNode(options("n1", 3), HardState{Term: 3}, nil)
	r.Step(requestVote("n2", "n1", 4, 0, 0))
	require.True(t, grantsVote(t, r))
	for range 2 {
		r.Step(requestVote("n3", "n1", 4, 9, 3))
		require.False(t, grantsVote(t, r))
		r.Step(requestVote("n2", "n1", 4, 0, 0))
		require.True(t, grantsVote(t, r), "the first reply may have got lost")
	}
	r.Step(requestVote("n3", "n1", 5, 0, 0))
	require.True(t, grantsVote(t, r))

	for _, role := range []Role{Candidate, Leader} { // which voted for themselves
		r := newInRole(role)
		r.Step(requestVote("n3", "n1", 4, 9, 3))
		require.False(t, grantsVote(t, r))
	}
}

func TestVote_KeptUntilTermEnds(t *testing.T) {
	r := newNode(options("n1", 3), HardState{}, nil)
	r.Campaign()
	r.Ready()
	r.Step(Message{From: "n2", To: "n1", Term: 1, AppendEntries: &AppendEntries{}})
	r.Ready()
	r.Step(requestVote("n3", "n1", 1, 0, 0))
	require.False(t, grantsVote(t, r))

	r = newSyncedLeader(options("n1", 3))
	tick(r, 30) // no replies, so it steps down
	require.Equal(t, Follower, r.Status().Role)
	r.Step(requestVote("n3", "n1", 1, 9, 1))
	require.False(t, grantsVote(t, r))
}

func TestVote_SurvivesRestart(t *testing.T) {
	r := newNode(options("n1", 3), HardState{}, nil)
	r.Step(requestVote("n2", "n1", 4, 0, 0))
	hard := ready(r).HardState
	require.Equal(t, &HardState{4, "n2"}, hard)

	r = newNode(options("n1", 3), *hard, nil)
	requireReady(t, r)
	r.Step(requestVote("n3", "n1", 4, 0, 0))
	require.False(t, grantsVote(t, r))

	r.Step(requestVote("n2", "n1", 4, 0, 0))
	require.True(t, grantsVote(t, r))

	r = newNode(options("n1", 3), HardState{}, nil)
	r.Campaign()
	hard = ready(r).HardState
	require.Equal(t, &HardState{1, "n1"}, hard)

	r = newNode(options("n1", 3), *hard, nil)
	r.Step(requestVote("n3", "n1", 1, 0, 0))
	require.False(t, grantsVote(t, r), "it voted for itself")
	r.Step(voteReply("n2", "n1", 1, true))
	require.Equal(t, Follower, r.Status().Role)

	r.Campaign()
	require.EqualValues(t, 2, r.Status().Term)
}

// The event loop sends Ready.Messages after it has saved HardState.
func TestVote_SavedBeforeReply(t *testing.T) {
	for _, term := range []Term{0, 3} {
		r := newFollower(term)
		r.Step(requestVote("n1", "n2", 3, 0, 0))
		requireReady(t, r, Ready{HardState: &HardState{3, "n1"}, Messages: []Message{voteReply("n2", "n1", 3, true)}})
		r.Campaign()
		requireReady(t, r, Ready{
			HardState: &HardState{4, "n2"},
			Messages:  []Message{requestVote("n2", "n1", 4, 0, 0), requestVote("n2", "n3", 4, 0, 0)},
		})
	}
}

// Who wins an election (Figure 2, candidates).

func TestCandidate_NeedsMajority(t *testing.T) {
	for _, tt := range []struct{ size, others int }{{1, 0}, {2, 1}, {3, 1}, {4, 2}, {5, 2}, {6, 3}, {7, 3}} {
		t.Run(fmt.Sprint(tt.size), func(t *testing.T) {
			ids := nodeIDs(tt.size)
			r := newNode(options("n1", tt.size), HardState{}, nil)
			r.Campaign()
			for i := range tt.others {
				for _, m := range []Message{
					voteReply("n1", "n1", 1, true),
					voteReply("n8", "n1", 1, true),             // not a member
					voteReply(ids[tt.size-1], "n1", 1, false),  // a rejection
					voteReply(ids[max(i, 1)], "n1", 1, i != 0), // a duplicate of the previous one
				} {
					r.Step(m)
					require.Equal(t, Candidate, r.Status().Role, "has %d votes of others", i)
				}
				r.Step(voteReply(ids[i+1], "n1", 1, true))
			}
			require.Equal(t, Leader, r.Status().Role)
		})
	}
}

func TestCandidate_CountsOnlyVotesOfItsTerm(t *testing.T) {
	r := newNode(options("n1", 5), HardState{}, nil)
	r.Campaign()
	r.Step(voteReply("n2", "n1", 1, true))
	r.Campaign()
	r.Step(voteReply("n3", "n1", 1, true))
	r.Step(voteReply("n4", "n1", 1, true))
	r.Step(voteReply("n5", "n1", 2, true))
	require.Equal(t, Candidate, r.Status().Role, "n2 hasn't voted in term 2")
	r.Step(voteReply("n2", "n1", 2, true))
	require.Equal(t, Leader, r.Status().Role)
}

// A vote arrives when the candidate has lost or won already.
func TestLateVote_ChangesNothing(t *testing.T) {
	lost := newInRole(Candidate)
	lost.Step(Message{From: "n2", To: "n1", Term: 4, AppendEntries: &AppendEntries{}})
	lost.Ready()
	for _, r := range []*Raft{lost, newInRole(Leader)} {
		before := r.Status()
		r.Step(voteReply("n3", "n1", 4, true))
		requireReady(t, r)
		requireSame(t, before, r.Status())
	}
}

// Replies from earlier terms arrive in any role. The node has been a candidate and a leader in these terms.
func TestLateReply_ChangesNothing(t *testing.T) {
	for _, role := range []Role{Follower, Candidate, Leader} {
		r := newNode(options("n1", 3), HardState{}, nil)
		for range 3 {
			winElection(r)
			drain(r)
			r.Step(Message{From: "n2", To: "n1", Term: r.currentTerm + 1, AppendEntries: &AppendEntries{}})
		}
		switch role {
		case Candidate:
			r.Campaign()
		case Leader:
			winElection(r)
		}
		drain(r)
		before := r.Status()
		require.Equal(t, role, before.Role)

		for term := range r.currentTerm {
			for _, m := range []Message{
				{AppendEntriesReply: &AppendEntriesReply{Success: true, Index: 1, Round: 1}},
				{AppendEntriesReply: &AppendEntriesReply{Index: 1, Round: 1}},
				{RequestVoteReply: &RequestVoteReply{Granted: true}},
				{RequestVoteReply: &RequestVoteReply{}},
			} {
				m.From = "n2"
				m.To = "n1"
				m.Term = term
				r.Step(m)
				requireReady(t, r)
				requireSame(t, before, r.Status(), "%v in term %d: %v", role, before.Term, m)
				require.Zero(t, r.AckedRound())
			}
		}
	}
}

func TestCandidate_FollowsLeaderOfItsTerm(t *testing.T) {
	for _, a := range []AppendEntries{{}, {PrevLogIndex: 5, PrevLogTerm: 3}} { // accepted or rejected
		r := newInRole(Candidate)
		r.Step(Message{From: "n2", To: "n1", Term: 3, AppendEntries: &a})
		require.Equal(t, Candidate, r.Status().Role)
		r.Step(Message{From: "n2", To: "n1", Term: 4, AppendEntries: &a})
		requireSame(t, Status{ID: "n1", Role: Follower, Term: 4, Leader: "n2"}, r.Status())
		require.Nil(t, ready(r).HardState)
	}
}

func TestNewerTerm_MakesFollowerWithoutVote(t *testing.T) {
	for _, role := range []Role{Follower, Candidate, Leader} {
		for _, m := range []Message{
			{AppendEntries: &AppendEntries{}},
			{AppendEntriesReply: &AppendEntriesReply{Success: true}},
			{AppendEntriesReply: &AppendEntriesReply{}},
			requestVote("n2", "n1", 6, 0, 0), // rejected, because its log is shorter
			{RequestVoteReply: &RequestVoteReply{Granted: true}},
			{RequestVoteReply: &RequestVoteReply{}},
		} {
			r := newInRole(role, entries(1, 1)...)
			m.From = "n2"
			m.To = "n1"
			m.Term = 6
			r.Step(m)
			require.Equal(t, Follower, r.Status().Role, "%v: %v", role, m)
			require.Equal(t, &HardState{Term: 6}, ready(r).HardState, "%v: %v", role, m)
		}
	}
}

// A new leader.

func TestLeader_StartsTermWithEmptyEntry(t *testing.T) {
	r := newNode(options("n1", 3), HardState{Term: 3}, entries(1, 1, 2))
	r.Campaign()
	r.Ready()
	r.Step(voteReply("n2", "n1", 4, true))
	requireSame(t, Status{ID: "n1", Role: Leader, Term: 4, Leader: "n1", LastIndex: 3, LastTerm: 4}, r.Status())
	a := appendEntries(2, 2, []Entry{noop(3, 4)}, 0)
	requireReady(t, r, Ready{Entries: a.Entries, Appends: []Message{appendTo("n2", 4, a), appendTo("n3", 4, a)}})
}

// A follower's log may have changed since this node last led.
func TestLeader_ReinitializesProgress(t *testing.T) {
	r := newSyncedLeader(options("n1", 3), entries(1, 1, 1)...) // term 4
	r.Step(Message{From: "n2", To: "n1", Term: 5, AppendEntries: &AppendEntries{PrevLogIndex: 2, PrevLogTerm: 1}})
	r.Ready()
	winElection(r)
	a := appendEntries(3, 4, []Entry{noop(4, 6)}, 3)
	requireSame(t, []Message{appendTo("n2", 6, a), appendTo("n3", 6, a)}, ready(r).Appends)
	for range 2 {
		propose(t, r, "a")
		require.Empty(t, ready(r).Appends)
	}
	require.EqualValues(t, 3, r.Status().CommitIndex)
	r.Step(appendSuccess("n2", 6, 4))
	require.EqualValues(t, 4, statusAfterReady(r).CommitIndex)
}

// D§6.2: a leader steps down between one and two election timeouts after the last reply from a majority, and not
// before.
func TestCheckQuorum_LeaderStepsDownWithoutMajority(t *testing.T) {
	for size := 2; size <= 7; size++ {
		for last := 30; last < 60; last++ { // the last tick with replies from a majority
			r := newSyncedLeader(options("n1", size))
			now := 0
			for r.Status().Role == Leader {
				now++
				require.LessOrEqual(t, now, last+2*30, "%d nodes", size)
				r.Tick()
				followers := nodeIDs(size)[1 : 1+size/2]
				if now > last {
					followers = followers[1:]
				}
				for _, m := range ready(r).Appends {
					if slices.Contains(followers, m.To) {
						r.Step(roundReply(m.To, 1, m.AppendEntries.Round))
					}
				}
			}
			require.Greater(t, now, last, "%d nodes", size)
			require.Equal(t, None, r.Status().Leader)
			require.Zero(t, r.AckedRound())

			tick(r, 29)
			require.Equal(t, Follower, r.Status().Role)
			tick(r, 1)
			require.True(t, wantsVotes(r))
		}
	}
}

func TestCheckQuorum_LateRepliesCount(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	first := roundsOf(sendHeartbeat(r))["n2"]
	second := roundsOf(sendHeartbeat(r))["n2"]
	r.Step(roundReply("n2", 1, first))
	tick(r, 20) // a check
	r.Step(roundReply("n2", 1, second))
	tick(r, 30)
	require.Equal(t, Leader, r.Status().Role)
	for range 30 {
		r.Step(roundReply("n2", 1, second)) // but duplicates don't
		tick(r, 1)
	}
	require.Equal(t, Follower, r.Status().Role)
}

func TestCheckQuorum_StartsWithTerm(t *testing.T) {
	o := options("n1", 3)
	o.Random = func(int) int { return 20 }
	r := newNode(o, HardState{}, nil)
	for range 2 { // the second time, rounds start again at 1
		r.Campaign()
		tick(r, 29)
		r.Step(voteReply("n2", "n1", r.currentTerm, true))
		tick(r, 1)
		r.Step(roundReply("n2", r.currentTerm, 1))
		tick(r, 58)
		require.Equal(t, Leader, r.Status().Role)
		tick(r, 1)
		require.Equal(t, Follower, r.Status().Role)
	}
}

// The election timer.

// Anything else would let a node that can't win, or a deposed leader, keep others from starting an election.
func TestElectionTimer_ResetOnlyByLeaderOrVote(t *testing.T) {
	for _, tt := range []struct {
		name string
		m    Message
		want bool
	}{
		{"entries", appendTo("n2", 4, appendEntries(2, 1, entries(3, 4), 0)), true},
		{"heartbeat", appendTo("n2", 4, appendEntries(2, 1, nil, 0)), true},
		{"rejected entries", appendTo("n2", 4, appendEntries(9, 4, nil, 0)), true},
		{"heartbeat of newer term", appendTo("n2", 9, appendEntries(2, 1, nil, 0)), true},
		{"vote", requestVote("n1", "n2", 4, 2, 1), true},
		{"vote in newer term", requestVote("n1", "n2", 9, 2, 1), true},

		{"heartbeat of older term", appendTo("n2", 3, appendEntries(2, 1, nil, 0)), false},
		{"rejected candidate", requestVote("n1", "n2", 4, 1, 1), false},
		{"rejected candidate of newer term", requestVote("n1", "n2", 9, 1, 1), false},
		{"candidate of older term", requestVote("n1", "n2", 3, 9, 3), false},
		{"reply of newer term",
			Message{From: "n1", To: "n2", Term: 9, AppendEntriesReply: &AppendEntriesReply{}}, false},
		{"late vote", voteReply("n1", "n2", 4, true), false},
		{"heartbeat of non-member", Message{From: "n9", To: "n2", Term: 4, AppendEntries: &AppendEntries{}}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newFollower(4, entries(1, 1, 1)...)
			tick(r, 20)
			r.Step(tt.m)
			r.Ready()
			tick(r, 9)
			require.False(t, wantsVotes(r))

			tick(r, 1)
			require.Equal(t, !tt.want, wantsVotes(r))
			tick(r, 20)
			require.True(t, wantsVotes(r))
		})
	}
}

func TestElectionTimer_NotResetByRepeatedVote(t *testing.T) {
	r := newFollower(4)
	for range 3 {
		require.False(t, wantsVotes(r))
		r.Step(requestVote("n1", "n2", 5, 0, 0))
		require.True(t, grantsVote(t, r))
		tick(r, 10)
	}
	require.True(t, wantsVotes(r))
}

// n3 can send, but receives nothing. It repeats its requests until its own timeout, which is the longest.
func TestElectionTimer_DeafCandidateDoesNotBlockOthers(t *testing.T) {
	c := newCluster(t, options("", 0), nil, nil, nil)
	c.nodes["n2"].options.Random = func(int) int { return 10 }
	c.nodes["n3"].options.Random = func(int) int { return 20 }
	c.drop = func(m Message) bool { return m.To == "n3" }
	c.nodes["n3"].Campaign()
	for range 9 {
		c.heartbeat()
	}
	require.Equal(t, Leader, c.nodes["n1"].Status().Role)
	require.NotEmpty(t, c.applied["n1"])
}

func TestElectionTimer_ContinuesInNewerTerm(t *testing.T) {
	r := newInRole(Candidate, entries(1, 1)...)
	tick(r, 20)
	r.Step(requestVote("n3", "n1", 9, 0, 0)) // rejected
	tick(r, 9)
	require.Equal(t, Follower, r.Status().Role)
	tick(r, 1)
	require.True(t, wantsVotes(r))
}

// n3 lacks an entry, and starts one election after another. n2 has a longer timeout, but must get its turn.
func TestElectionTimer_CandidateThatCannotWinDoesNotBlockOthers(t *testing.T) {
	c := newCluster(t, options("", 0), entries(1, 1, 1), entries(1, 1, 1), entries(1, 1))
	c.kill("n1")
	c.nodes["n2"].electionTimeout = 59
	for range 70 {
		c.nodes["n2"].Tick()
		c.nodes["n3"].Tick()
		c.deliverAll()
	}
	require.Equal(t, Leader, c.nodes["n2"].Status().Role)
	c.requireSameLogs("n2")
}

func TestElectionTimeout_RandomizedEachTime(t *testing.T) {
	o := options("n2", 3)
	calls := 0
	next := 0
	o.Random = func(n int) int {
		require.Equal(t, o.ElectionTicks, n)
		calls++
		return next
	}
	r := newNode(o, HardState{}, nil)
	for i, reset := range []func(){
		func() { r = newNode(o, HardState{}, nil) },
		func() { r.Campaign() },
		func() { r.Step(appendTo("n2", r.currentTerm, AppendEntries{})) },
		func() { r.Step(requestVote("n1", "n2", r.currentTerm+1, 0, 0)) },
	} {
		for _, next = range []int{0, 29, 7 + i} {
			before := calls
			reset()
			r.Ready()
			require.Greater(t, calls, before)
			require.Equal(t, 30+next, r.electionTimeout)
			require.Zero(t, r.electionElapsed)
		}
	}
}

// Elections in a cluster.

func TestElection_WinnersLogIsUpToDateWithMajority(t *testing.T) {
	for _, tt := range []struct {
		logs [5][]Term // n1 is down
		wins string
	}{
		{[5][]Term{{1, 1, 1}, {1, 1}, {1, 1}, {1, 1}, {1}}, "n2 n3 n4"},
		{[5][]Term{{1, 1, 1}, {1, 1}, {1, 1}, {1}, {1}}, "n2 n3"}, // n4 lacks a committed entry
		{[5][]Term{{1}, {1, 1}, {1}, {1}, {1}}, "n2 n3 n4 n5"},    // n2 has an uncommitted entry
		{[5][]Term{{2}, {1, 1, 1, 1}, {1, 2}, {1, 2}, {1, 2}}, "n3 n4 n5"},
	} {
		for _, id := range []string{"n2", "n3", "n4", "n5"} {
			var logs [][]Entry
			for _, log := range tt.logs {
				logs = append(logs, entries(1, log...))
			}
			c := newCluster(t, options("", 0), logs...)
			c.kill("n1")
			for range 3 {
				c.nodes[id].Campaign()
				c.deliverAll()
			}
			require.Equal(t, strings.Contains(tt.wins, id), c.nodes[id].Status().Role == Leader, "%v: %s", tt.logs, id)
		}
	}
}

func TestElection_NoLeaderWithoutMajority(t *testing.T) {
	for size := 2; size <= 7; size++ {
		c := newCluster(t, options("", 0), make([][]Entry, size)...)
		for _, id := range nodeIDs(size)[:(size+1)/2] {
			c.kill(id)
		}
		for range 100 {
			c.heartbeat()
			for id, r := range c.nodes {
				require.NotEqual(t, Leader, r.Status().Role, id)
			}
		}
	}
}

// §5.2: split votes are rare, thanks to random timeouts of 10 to 20 ticks. Messages take up to three ticks.
func TestElection_TakesFewTerms(t *testing.T) {
	const seeds = 200
	for _, size := range []int{2, 3, 4, 5, 7} {
		terms := map[Term]int{}
		sum := 0
		for seed := range uint64(seeds) {
			random := rand.New(rand.NewPCG(seed, 0))
			nodes := map[string]*Raft{}
			for _, id := range nodeIDs(size) {
				o := options(id, size)
				o.ElectionTicks = 10
				o.HeartbeatTicks = 2
				o.Random = random.IntN
				nodes[id] = newNode(o, HardState{}, nil)
			}
			arriving := map[int][]Message{}
			elected := Term(0)
			for now := 0; elected == 0; now++ {
				require.Less(t, now, 1000, "seed %d", seed)
				for _, m := range arriving[now] {
					nodes[m.To].Step(m)
				}
				for _, id := range nodeIDs(size) {
					nodes[id].Tick()
					for _, m := range ready(nodes[id]).Messages {
						at := now + 1 + random.IntN(3)
						arriving[at] = append(arriving[at], m)
					}
					if s := nodes[id].Status(); s.Role == Leader {
						elected = s.Term
					}
				}
			}
			terms[elected]++
			sum += int(elected)
		}
		t.Logf("%d nodes: elections by number of terms: %v", size, terms)
		require.Less(t, float64(sum)/seeds, 3.0)
	}
}
