package raft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

func requestVote(from, to string, term Term, index Index, lastTerm Term) Message {
	return Message{From: from, To: to, Term: term, RequestVote: &RequestVote{index, lastTerm}}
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

func TestElectionTimeout_RunsOutOnItsTick(t *testing.T) {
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

func TestElectionTimeout_OfCandidateRunsOutOnItsTick(t *testing.T) {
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

func TestVoteRequest_IntervalIsHeartbeatTicks(t *testing.T) {
	must := rule.New(t, "a candidate asks again every r.options.HeartbeatTicks").Given("HeartbeatTicks", "7")
	o := options("n1", 3)
	o.HeartbeatTicks = 7
	r := newNode(o, HardState{}, nil)
	r.Campaign()
	r.Ready()
	requireSilence(must, r, 6)

	r.Tick()
	rule.Equal(must.Given("waited", "7 ticks"), "the number of requests", 2, len(ready(r).Messages))
}

// Who wins an election (Figure 2, candidates).

func TestCandidate_TakesOfficeOnce(t *testing.T) {
	for _, size := range []int{1, 3} {
		must := rule.New(t, "the winner of an election calls becomeLeader, once (§5.2)").
			Given("n1", "campaigns in a cluster of %d, and gets all votes", size)
		r := newNode(options("n1", size), HardState{}, nil)
		r.Campaign()
		for _, id := range nodeIDs(size)[1:] {
			r.Step(voteReply(id, "n1", 1, true))
		}

		rule.Equal(must, "the role", Leader, r.role)
		rule.Equal(must, "the number of no-ops, of which becomeLeader appends one,", 1, r.log.lastIndex())
	}
}

func TestElectionTimer_NotResetByReply(t *testing.T) {
	for _, granted := range []bool{true, false} {
		must := rule.New(t, "an election has one timeout, however many replies arrive (§5.2)").
			Given("n1", "one of five nodes, has been a candidate for 20 ticks").
			Given("from n2", "a reply with Granted %t", granted)
		r := newNode(options("n1", 5), HardState{}, nil)
		r.Campaign()
		tick(r, 20)

		r.Step(voteReply("n2", "n1", 1, granted))
		rule.Equal(must, "electionElapsed", 20, r.electionElapsed)
	}
}

func TestFollower_HasNoProgress(t *testing.T) {
	must := rule.New(t, "only a leader has r.progress (Figure 2, state on leaders)").
		Given("n1", "the leader of term 4, sees term 5")
	r := newInRole(Leader)

	r.becomeFollower(5, None)
	require.True(must, len(r.progress) == 0, "r.progress still has %d nodes; it must be nil", len(r.progress))
}

func TestCandidate_IgnoresForgedVotes(t *testing.T) {
	for _, from := range []string{"n1", "n8"} {
		must := rule.New(t, "a vote counts only if it's from another member (§5.2)").
			Given("n1", "candidate among n1, n2 and n3").
			Given("vote", "from %s", from)
		r := newInRole(Candidate)

		r.Step(voteReply(from, "n1", 4, true))
		rule.Equal(must, "n1's role", Candidate, r.role)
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

// A new leader.

func TestLeader_FirstBatchIsEmptyEntry(t *testing.T) {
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

func TestCheckQuorum_RestartsElectionTimer(t *testing.T) {
	must := rule.New(t, "a leader that steps down waits for a whole election timeout (D§6.2)").
		Given("n1", "leader that has got no reply for 30 ticks")
	r := newInRole(Leader)
	tick(r, 30)

	rule.Equal(must, "AckedRound", 0, r.AckedRound())
	requireTimer(must, r, restarts)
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

func TestElectionTimer_NotResetByNonMember(t *testing.T) {
	must := rule.New(t, "a message from outside the cluster doesn't reset the election timer").
		Given("n2", "follower in term 4, has waited 20 of 30 ticks").
		Given("from n9", "a heartbeat of term 4")
	r := newFollower(4)
	tick(r, 20)

	r.Step(Message{From: "n9", To: "n2", Term: 4, AppendEntries: &AppendEntries{}})
	requireTimer(must, r, runsOn)
}

func TestElectionTimer_NotResetByRepeatedVote(t *testing.T) {
	must := rule.New(t, "only the first grant of a vote resets the election timer (§5.2)").
		Given("tick 0", "n1 asks for the vote of n2")
	r := newFollower(4)
	request := requestVote("n1", "n2", 5, 0, 0)
	r.Step(request)

	must = must.Given("tick 20", "n1 asks again in the same term")
	tick(r, 20)
	r.Step(request)
	requireTimer(must, r, runsOn)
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
