package raft

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

func requestVote(from, to string, term Term, index Index, lastTerm Term) Message {
	return Message{From: from, To: to, Term: term, RequestVote: &RequestVote{index, lastTerm}}
}

// grantsVote reports what the node has replied to a candidate.
func grantsVote(t testing.TB, r *Raft) bool {
	t.Helper()
	return grantedIn(t, ready(r))
}

func grantedIn(t testing.TB, rd Ready) bool {
	t.Helper()
	require.True(t, len(rd.Messages) == 1, "the voter sent %d messages; it must send one reply", len(rd.Messages))
	reply := rd.Messages[0].RequestVoteReply
	require.NotNil(t, reply, "the voter sent %q; it must send a RequestVoteReply", rd.Messages[0])
	return reply.Granted
}

// What a voter must do with a request.
const (
	grant  = true
	reject = false
)

// requireVote delivers a request and requires this decision. It returns the Ready that has the reply.
func requireVote(t testing.TB, r *Raft, request Message, want bool) Ready {
	t.Helper()
	r.Step(request)
	rd := ready(r)

	if want == grant {
		require.True(t, grantedIn(t, rd), "the voter rejected this candidate; it must grant its vote")
	} else {
		require.False(t, grantedIn(t, rd), "the voter granted its vote; it must reject this candidate")
	}
	return rd
}

// What must happen to an election timer.
const (
	restarts = true
	runsOn   = false
)

// requireTimer requires that a follower's election timer of 30 ticks has just restarted, or runs on from tick 20.
func requireTimer(t testing.TB, r *Raft, want bool) {
	t.Helper()
	rule.Equal(t, "the role", Follower, r.role)

	waited := 0
	for ; waited < 100 && !wantsVotes(r); waited++ {
		tick(r, 1)
	}

	const did = "the node started an election %d ticks later; "
	if want == restarts {
		require.True(t, waited == 30, did+"it must reset its timer, and wait all 30", waited)
	} else {
		require.True(t, waited == 10, did+"it must not reset its timer, which had 10 left", waited)
	}
}

// requireSilence requires that the node sends and saves nothing during the next n ticks.
func requireSilence(t rule.T, r *Raft, n int) {
	t.Helper()
	for i := range n {
		r.Tick()
		requireReady(t.Given("waited", "only %d ticks", i+1), r)
	}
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
	must := rule.New(t, "a follower stays silent until its election timeout (Figure 2, followers, rule 2)").
		Given("n2", "follower in term 4, with the log 1 3").
		Given("timeout", "30 ticks")
	requireSilence(must, r, 29)

	must = rule.New(must, "after its timeout, a follower campaigns for the next term (§5.2)").
		Given("waited", "30 ticks")
	r.Tick()
	requireSame(must, Status{ID: "n2", Role: Candidate, Term: 5, LastIndex: 2, LastTerm: 3}, r.Status())

	must = rule.New(must, "a candidate votes for itself, and asks each other node once (Figure 2, candidates, rule 1)")
	require.True(must, r.votes["n2"], "votes lacks n2; the candidate must count its own vote")
	request := func(to string) Message {
		return Message{From: "n2", To: to, Term: 5, RequestVote: &RequestVote{LastLogIndex: 2, LastLogTerm: 3}}
	}
	requireReady(must, r, Ready{HardState: &HardState{5, "n2"}, Messages: []Message{request("n1"), request("n3")}})
}

func TestElectionTimeout_StartsAnotherElection(t *testing.T) {
	o := options("n2", 3)
	o.Random = func(int) int { return 5 }
	r := newNode(o, HardState{}, nil)
	r.Campaign()
	r.Step(voteReply("n1", "n2", 1, false))
	r.Ready()

	for range 3 {
		term := r.currentTerm
		must := rule.New(t, "a candidate starts again after its random timeout (Figure 2, candidates, rule 4)").
			Given("n2", "%v in term %d, without a majority", r.role, term).
			Given("timeout", "35 ticks (ElectionTicks is 30)")
		tick(r, 34)
		rule.Equal(must, "after 34 ticks, the term", term, r.currentTerm)

		r.Tick()
		requireReady(must.Given("waited", "35 ticks"), r, Ready{
			HardState: &HardState{term + 1, "n2"},
			Messages:  []Message{requestVote("n2", "n1", term+1, 0, 0), requestVote("n2", "n3", term+1, 0, 0)},
		})
	}
}

func TestVoteRequest_RepeatedUntilGranted(t *testing.T) {
	r := newNode(options("n1", 5), HardState{}, nil)
	r.Campaign()
	r.Ready()
	r.Step(voteReply("n2", "n1", 1, true))

	for i := range 3 {
		must := rule.New(t, "a candidate asks for the missing votes once per heartbeat interval (§5.1)").
			Given("n1", "candidate in term 1, with the votes of n1 and n2 out of five").
			Given("HeartbeatTicks", "5").
			Given("last request", "at tick %d", 5*i)
		requireSilence(must, r, 4)

		r.Tick()
		requireReady(must.Given("waited", "5 ticks"), r, Ready{Messages: []Message{
			requestVote("n1", "n3", 1, 0, 0), requestVote("n1", "n4", 1, 0, 0), requestVote("n1", "n5", 1, 0, 0)}})
	}
}

func TestVoteRequest_IntervalStartsWithElection(t *testing.T) {
	must := rule.New(t, "a candidate counts the ticks until it asks again from the start of each election (§5.2)").
		Given("n1", "candidate in term 4 for 3 ticks, then in term 5").
		Given("HeartbeatTicks", "5")
	r := newInRole(Candidate)
	tick(r, 3)

	r.Campaign()
	r.Ready()
	requireSilence(must, r, 4)
}

func TestCandidate_HasNoLeader(t *testing.T) {
	must := rule.New(t, "a node knows only the leader of its current term (§5.2)").
		Given("n2", "gets a heartbeat from n1 in term 1")
	r := newFollower(0)
	r.Step(appendTo("n2", 1, AppendEntries{}))
	requireKnownLeader(must, r, "n1")

	must = must.Given("then", "it becomes a candidate")
	r.Campaign()
	requireKnownLeader(must, r, None)
	_, _, err := r.Propose(command("a"))
	require.ErrorIs(must, err, ErrNotLeader, "a candidate must refuse commands")
}

func TestCampaign_IgnoredByLeader(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	before := r.Status()
	r.Campaign()
	requireReady(t, r)
	requireSame(t, before, r.Status())
}

func TestElection_SingleNodeElectsItself(t *testing.T) {
	must := rule.New(t, "a single node wins as soon as requestVotes counts its own vote (§5.2)").
		Given("n1", "follower in term 0, in a cluster of one").
		Given("timeout", "30 ticks")
	r := newNode(options("n1", 1), HardState{}, nil)
	requireSilence(must, r, 29)

	r.Tick()
	requireSame(must, Status{ID: "n1", Role: Leader, Term: 1, Leader: "n1", LastIndex: 1, LastTerm: 1}, r.Status())
	first := []Entry{noop(1, 1)}
	requireReady(must, r, Ready{HardState: &HardState{1, "n1"}, Entries: first, Committed: first})

	tick(r, 1000)
	rule.Equal(must, "1000 ticks later, the role", Leader, r.role)
	rule.Equal(must, "1000 ticks later, the term", 1, r.currentTerm)
}

// The receiver's steps in the RequestVote box of Figure 2.

func TestVote_NeedsUpToDateLog(t *testing.T) {
	for _, role := range []Role{Follower, Candidate, Leader} {
		for _, tt := range []struct {
			name             string
			voter, candidate []Term
			want             bool
			rule             string
		}{
			{"same", []Term{1, 2}, []Term{1, 2}, grant,
				"an equal log is up-to-date enough"},
			{"same term shorter", []Term{1, 2, 2}, []Term{1, 2}, reject,
				"a shorter log with the same last term is less up-to-date"},
			{"same term longer", []Term{1, 2}, []Term{1, 2, 2}, grant,
				"a longer log with the same last term is more up-to-date"},
			{"older term shorter", []Term{1, 2}, []Term{1}, reject,
				"a log with an older last term is less up-to-date"},
			{"older term longer", []Term{1, 2}, []Term{1, 1, 1, 1}, reject,
				"a longer log with an older last term isn't more up-to-date"},
			{"newer term shorter", []Term{1, 2, 2}, []Term{1, 3}, grant,
				"a log with a newer last term is more up-to-date, even if it's shorter"},
			{"newer term longer", []Term{1, 2}, []Term{1, 2, 3}, grant,
				"a log with a newer last term is more up-to-date"},
			{"both empty", nil, nil, grant,
				"two empty logs are equally up-to-date"},
			{"candidate's empty", []Term{1}, nil, reject,
				"an empty log is less up-to-date than any other"},
			{"voter's empty", nil, []Term{1}, grant,
				"any other log is more up-to-date than an empty one"},
		} {
			if role == Leader {
				tt.want = reject
				tt.rule = "a deposed leader's no-op makes its log more up-to-date than any with an older last term"
			}

			t.Run(fmt.Sprintf("%v %s", role, tt.name), func(t *testing.T) {
				r := newInRole(role, entries(1, tt.voter...)...)
				candidate := entries(1, tt.candidate...)
				last := lastEntry(candidate)
				must := rule.New(t, tt.rule+" (§5.4.1)").
					Given("voter", "%s", terms(r.log.entries)).
					Given("candidate", "%s", terms(candidate))
				rd := requireVote(must, r, requestVote("n3", "n1", 9, last.Index, last.Term), tt.want)

				must = rule.New(must, "a voter adopts a newer term, and records only a vote that it grants (§5.2)")
				saved := HardState{Term: 9}
				if tt.want == grant {
					saved.VotedFor = "n3"
				}
				requireSame(must, Ready{HardState: &saved, Messages: []Message{voteReply("n1", "n3", 9, tt.want)}}, rd)
				rule.Equal(must, "the role", Follower, r.role)
			})
		}
	}
}

func TestVote_RejectsOlderTerm(t *testing.T) {
	for _, role := range []Role{Follower, Candidate, Leader} {
		must := rule.New(t, "a candidate of an older term gets a rejection, which tells it the newer term (§5.1)").
			Given("voter", "%v in term 4", role).
			Given("candidate", "asks in term 3")
		r := newInRole(role)

		rd := requireVote(must, r, requestVote("n3", "n1", 3, 9, 3), reject)
		requireSame(must, Ready{Messages: []Message{voteReply("n1", "n3", 4, false)}}, rd)
		rule.Equal(must, "the voter's role", role, r.role)
	}
}

func TestVote_OnePerTerm(t *testing.T) {
	r := newNode(options("n1", 3), HardState{Term: 3}, nil)
	must := rule.New(t, "a node has one vote per term (§5.2)").Given("voter", "n1 in term 3, with an empty log")
	for _, step := range []struct {
		request Message
		want    bool
		rule    string
	}{
		{requestVote("n2", "n1", 4, 0, 0), grant, "the first candidate of a term gets the vote"},
		{requestVote("n3", "n1", 4, 9, 3), reject, "a node votes for only one candidate in a term"},
		{requestVote("n2", "n1", 4, 0, 0), grant, "a voter repeats its vote, because its reply may have got lost"},
		{requestVote("n3", "n1", 4, 9, 3), reject, "a repeated vote is still the only one of its term"},
		{requestVote("n3", "n1", 5, 0, 0), grant, "each term begins without a vote"},
	} {
		must = rule.New(must, step.rule+" (§5.2)").
			Given("then", "%s asks in term %d", step.request.From, step.request.Term)
		requireVote(must, r, step.request, step.want)
	}

	for _, role := range []Role{Candidate, Leader} {
		must := rule.New(t, "a node that has voted for itself has no other vote in that term (§5.2)").
			Given("voter", "%v in term 4", role).
			Given("then", "n3 asks in term 4")
		requireVote(must, newInRole(role), requestVote("n3", "n1", 4, 9, 4), reject)
	}
}

func TestVote_KeptUntilTermEnds(t *testing.T) {
	for _, tt := range []struct {
		role  Role
		event string
		play  func(r *Raft)
	}{
		{Candidate, "it hears from n2, the leader of term 4", func(r *Raft) {
			r.Step(Message{From: "n2", To: "n1", Term: 4, AppendEntries: &AppendEntries{}})
		}},
		{Leader, "it gets no replies, and steps down", func(r *Raft) { tick(r, 30) }},
	} {
		must := rule.New(t, "a node that becomes a follower in the same term keeps its vote (§5.2)").
			Given("voter", "%v in term 4, has voted for itself", tt.role).
			Given("then", "%s", tt.event)
		r := newInRole(tt.role)
		tt.play(r)
		rule.Equal(must, "the role", Follower, statusAfterReady(r).Role)

		requireVote(must.Given("then", "n3 asks in term 4"), r, requestVote("n3", "n1", 4, 9, 4), reject)
	}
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
		must := rule.New(t, "a vote is in votedFor, so that it's saved before any node hears of it (Figure 2, state)").
			Given("voter", "n2 in term %d, hasn't voted", term).
			Given("then", "n1 asks in term 3, with an equal log")
		r := newFollower(term)
		rd := requireVote(must, r, requestVote("n1", "n2", 3, 0, 0), grant)
		reply := voteReply("n2", "n1", 3, true)
		requireSame(must, Ready{HardState: &HardState{3, "n1"}, Messages: []Message{reply}}, rd)

		r.Campaign()
		requireReady(must.Given("then", "n2 becomes a candidate"), r, Ready{
			HardState: &HardState{4, "n2"},
			Messages:  []Message{requestVote("n2", "n1", 4, 0, 0), requestVote("n2", "n3", 4, 0, 0)},
		})
	}
}

// Who wins an election (Figure 2, candidates).

func TestCandidate_NeedsMajority(t *testing.T) {
	for _, tt := range []struct{ size, others int }{{3, 1}, {5, 2}, {7, 3}, {4, 2}, {6, 3}, {2, 1}, {1, 0}} {
		t.Run(fmt.Sprint(tt.size), func(t *testing.T) {
			ids := nodeIDs(tt.size)
			withVotes := func(n int) rule.T {
				return rule.New(t, "a candidate wins with the votes of more than half of all nodes (§5.2)").
					Given("nodes", "%s", strings.Join(ids, " ")).
					Given("votes for n1", "%s", strings.Join(ids[:n], " "))
			}
			r := newNode(options("n1", tt.size), HardState{}, nil)
			r.Campaign()

			for i := range tt.others {
				must := withVotes(1 + i)
				rule.Equal(must, "n1's role", Candidate, r.role)

				for _, m := range []Message{
					voteReply("n1", "n1", 1, true),
					voteReply("n8", "n1", 1, true),             // not a member
					voteReply(ids[tt.size-1], "n1", 1, false),  // a rejection
					voteReply(ids[max(i, 1)], "n1", 1, i != 0), // a duplicate of the previous one
				} {
					r.Step(m)
					rule.Equal(must.Given("no new vote", "from %s: %v", m.From, m), "n1's role", Candidate, r.role)
				}
				r.Step(voteReply(ids[i+1], "n1", 1, true))
			}
			rule.Equal(withVotes(1+tt.others), "n1's role", Leader, r.role)
		})
	}
}

func TestCandidate_CountsOnlyVotesOfItsTerm(t *testing.T) {
	must := rule.New(t, "a vote counts only in the election of its own term (§5.2)").
		Given("n1", "one of five nodes, candidate in term 1 and again in term 2").
		Given("votes in term 1", "n1 n2, and too late n3 n4")
	r := newNode(options("n1", 5), HardState{}, nil)
	r.Campaign()
	r.Step(voteReply("n2", "n1", 1, true))
	r.Campaign()
	r.Step(voteReply("n3", "n1", 1, true))
	r.Step(voteReply("n4", "n1", 1, true))

	r.Step(voteReply("n5", "n1", 2, true))
	rule.Equal(must.Given("votes in term 2", "n1 n5"), "n1's role", Candidate, r.role)

	r.Step(voteReply("n2", "n1", 2, true))
	rule.Equal(must.Given("votes in term 2", "n1 n2 n5"), "n1's role", Leader, r.role)
}

// A vote arrives when the candidate has lost or won already.
func TestLateVote_ChangesNothing(t *testing.T) {
	lost := newInRole(Candidate)
	lost.Step(Message{From: "n2", To: "n1", Term: 4, AppendEntries: &AppendEntries{}})
	lost.Ready()
	for _, r := range []*Raft{lost, newInRole(Leader)} {
		must := rule.New(t, "a vote changes nothing once the candidate has lost or won (§5.2)").
			Given("n1", "was a candidate in term 4, and is now a %v in that term", r.role).
			Given("then", "the vote of n3 for term 4 arrives")
		before := r.Status()

		r.Step(voteReply("n3", "n1", 4, true))
		rule.Equal(must, "n1's role", before.Role, r.role)
		requireReady(must, r)
		requireSame(must, before, r.Status())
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
		must := rule.New(t, "a candidate follows the leader of its term, but no older one (§5.2)").
			Given("n1", "candidate in term 4")
		r := newInRole(Candidate)
		r.Step(Message{From: "n2", To: "n1", Term: 3, AppendEntries: &a})
		rule.Equal(must.Given("from n2", "a heartbeat of term 3"), "the role", Candidate, r.role)

		must = must.Given("from n2", "a heartbeat of term 4")
		r.Step(Message{From: "n2", To: "n1", Term: 4, AppendEntries: &a})
		requireSame(must, Status{ID: "n1", Role: Follower, Term: 4, Leader: "n2"}, r.Status())
		require.True(must, ready(r).HardState == nil, "n1 changed its vote; it must keep it until the term ends")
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
			must := rule.New(t, "a newer term makes any node a follower that hasn't voted yet (§5.1)").
				Given("n1", "%v in term 4, votedFor %s", role, nameOrNone(r.votedFor)).
				Given("from n2", "%v", m)
			leader := None
			if m.AppendEntries != nil {
				leader = "n2"
			}

			r.Step(m)
			rule.Equal(must, "the role", Follower, r.role)
			requireKnownLeader(must, r, leader)
			requireSame(must, Ready{HardState: &HardState{Term: 6}}, Ready{HardState: ready(r).HardState})
		}
	}
}

// A new leader.

func TestLeader_StartsTermWithEmptyEntry(t *testing.T) {
	must := rule.New(t, "the winner calls becomeLeader once, which starts the term with a no-op (§5.2, §8)").
		Given("n1", "candidate in term 4, with the log 1 2").
		Given("votes", "n1 n2, out of three")
	r := newInRole(Candidate, entries(1, 1, 2)...)
	r.Step(voteReply("n2", "n1", 4, true))
	requireSame(must, Status{ID: "n1", Role: Leader, Term: 4, Leader: "n1", LastIndex: 3, LastTerm: 4}, r.Status())

	a := appendEntries(2, 2, []Entry{noop(3, 4)}, 0)
	requireReady(must, r, Ready{Entries: a.Entries, Messages: []Message{appendTo("n2", 4, a), appendTo("n3", 4, a)}})
}

// A follower's log may have changed since this node last led.
func TestLeader_ReinitializesProgress(t *testing.T) {
	r := newSyncedLeader(options("n1", 3), entries(1, 1, 1)...) // term 4
	r.Step(Message{From: "n2", To: "n1", Term: 5, AppendEntries: &AppendEntries{PrevLogIndex: 2, PrevLogTerm: 1}})
	r.Ready()
	winElection(r)
	a := appendEntries(3, 4, []Entry{noop(4, 6)}, 3)
	requireSame(t, []Message{appendTo("n2", 6, a), appendTo("n3", 6, a)}, ready(r).Messages)
	requireProgress(t, r, "n2", progress{matchIndex: 0, nextIndex: 4, sentIndex: 4})
	for range 2 {
		propose(t, r, "a")
		require.Empty(t, ready(r).Messages)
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
				for _, m := range ready(r).Messages {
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
		{"entries", appendTo("n2", 4, appendEntries(2, 1, entries(3, 4), 0)), restarts},
		{"heartbeat", appendTo("n2", 4, appendEntries(2, 1, nil, 0)), restarts},
		{"rejected entries", appendTo("n2", 4, appendEntries(9, 4, nil, 0)), restarts},
		{"heartbeat of newer term", appendTo("n2", 9, appendEntries(2, 1, nil, 0)), restarts},
		{"vote", requestVote("n1", "n2", 4, 2, 1), restarts},
		{"vote in newer term", requestVote("n1", "n2", 9, 2, 1), restarts},

		{"heartbeat of older term", appendTo("n2", 3, appendEntries(2, 1, nil, 0)), runsOn},
		{"rejected candidate", requestVote("n1", "n2", 4, 1, 1), runsOn},
		{"rejected candidate of newer term", requestVote("n1", "n2", 9, 1, 1), runsOn},
		{"candidate of older term", requestVote("n1", "n2", 3, 9, 3), runsOn},
		{"reply of newer term",
			Message{From: "n1", To: "n2", Term: 9, AppendEntriesReply: &AppendEntriesReply{}}, runsOn},
		{"late vote", voteReply("n1", "n2", 4, true), runsOn},
		{"heartbeat of non-member", Message{From: "n9", To: "n2", Term: 4, AppendEntries: &AppendEntries{}}, runsOn},
	} {
		t.Run(tt.name, func(t *testing.T) {
			must := rule.New(t, "a follower's timer is reset by the current leader or a granted vote only (§5.2)").
				Given("n2", "follower in term 4, with the log 1 1, has waited 20 of 30 ticks").
				Given("event", "%s", tt.name).
				Given("from "+tt.m.From, "%v", tt.m)
			r := newFollower(4, entries(1, 1, 1)...)
			tick(r, 20)

			r.Step(tt.m)
			requireTimer(must, r, tt.want)
		})
	}
}

func TestElectionTimer_NotResetByRepeatedVote(t *testing.T) {
	must := rule.New(t, "only the first grant of a vote resets the election timer (§5.2)").
		Given("tick 0", "n1 asks for the vote of n2")
	r := newFollower(4)
	request := requestVote("n1", "n2", 5, 0, 0)
	requireVote(must, r, request, grant)

	must = must.Given("tick 20", "n1 asks again in the same term")
	tick(r, 20)
	requireVote(must, r, request, grant)
	requireTimer(must, r, runsOn)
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
	for _, tt := range []struct {
		role Role
		want bool
	}{{Candidate, runsOn}, {Leader, restarts}} {
		must := rule.New(t, "a newer term alone resets the election timer only on a node that was the leader (§5.2)").
			Given("n1", "%v in term 4 for 20 ticks", tt.role).
			Given("then", "it rejects a candidate of term 9")
		r := newInRole(tt.role, entries(1, 1)...)
		tick(r, 20)

		r.Step(requestVote("n3", "n1", 9, 0, 0))
		requireTimer(must, r, tt.want)
	}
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
	random := 0
	o.Random = func(n int) int {
		rule.Equal(t, "the argument of Random", o.ElectionTicks, n)
		return random
	}
	r := newNode(o, HardState{}, nil)

	for _, tt := range []struct {
		event string
		play  func()
	}{
		{"starts", func() { r = newNode(o, HardState{}, nil) }},
		{"becomes a candidate", func() { r.Campaign() }},
		{"hears from the leader", func() { r.Step(appendTo("n2", r.currentTerm, AppendEntries{})) }},
		{"grants a vote", func() { r.Step(requestVote("n1", "n2", r.currentTerm+1, 0, 0)) }},
	} {
		for _, random = range []int{7, 0, 29} {
			must := rule.New(t, "each wait begins with resetElectionTimer, which picks a new random timeout (§5.2)").
				Given("n2", "%s", tt.event).
				Given("ElectionTicks", "30").
				Given("Random", "returns %d", random)
			tick(r, 1)

			tt.play()
			rule.Equal(must, "electionElapsed", 0, r.electionElapsed)
			rule.Equal(must, "electionTimeout", 30+random, r.electionTimeout)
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
