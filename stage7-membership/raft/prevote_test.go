package raft_test

import (
	"cmp"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// A node holds a pre-vote before it starts an election (D§9.6).

func TestPreVote_IsolatedNodeDoesNotDeposeLeader(t *testing.T) {
	must := rule.New(t, "an isolated node doesn't raise its term, so it can't depose the leader on its return (D§9.6)")
	c := bootstrapCluster(t, 3)
	c.deliverAll()

	c.drop = isolate("n3")
	c.tick(4 * latest)
	rule.Equal(must, "the isolated node's term", 2, c.nodes["n3"].Status().Term)

	c.propose("n1", "a")
	c.drop = nil
	c.heartbeats(5)
	c.requireApplied(must, "a")
	c.nodes["n1"].requireRole(must, raft.Leader, 2)
}

func TestPreVote_DoesNotCountAsVote(t *testing.T) {
	must := rule.New(t, "a pre-vote never counts as a vote, nor a vote as a pre-vote (D§9.6)").
		Given("n1", "pre-candidate in term 3")
	n := newFollower(t, 3, "", timed)
	n.tick(electionTicks)

	for _, step := range []struct {
		m    raft.Message
		want raft.Role
	}{
		{voteReply("n2", 3, grant), raft.PreCandidate},
		{preVoteReply("n2", 3, reject), raft.PreCandidate},
		{preVoteReply("n2", 2, grant), raft.PreCandidate},
		{preVoteReply("n2", 3, grant), raft.Candidate},
		{preVoteReply("n2", 4, grant), raft.Candidate},
		{preVoteReply("n3", 3, grant), raft.Candidate},
		{voteReply("n2", 4, grant), raft.Leader},
	} {
		must = must.Given("from "+step.m.From, "%v", step.m)
		n.step(step.m)
		rule.Equal(must, "n1's role", step.want, n.Status().Role)
	}
}

func TestPreVote_RejectionCarriesNewerTerm(t *testing.T) {
	must := rule.New(t, "a pre-candidate that's behind learns the current term from a rejection (§5.1)").
		Given("n1", "pre-candidate in term 3").
		Given("from n2", "a rejection of term 5")
	n := newFollower(t, 3, "1 1", timed)
	n.tick(electionTicks)

	n.step(preVoteReply("n2", 5, reject))
	n.requireRole(must, raft.Follower, 5)
	n.requireLeader(must, raft.None)

	n.tick(electionTicks)
	n.step(preVoteReply("n2", 5, grant))
	n.requireRole(must.Given("then", "it asks again, and n2 would vote for it"), raft.Candidate, 6)
}

func TestPreCandidate_WaitsForReplies(t *testing.T) {
	must := rule.New(t, "a pre-candidate has a whole election timeout to collect its pre-votes (D§9.6)").
		Given("n1", "one of five nodes, gets a pre-vote immediately, and another one just before its timeout")
	n := newNode(t, "n1", 5, disk{}, timed)
	n.tick(electionTicks)

	n.step(preVoteReply("n2", 0, grant))
	n.tick(electionTicks - 1)
	n.step(preVoteReply("n3", 0, grant))

	n.requireRole(must, raft.Candidate, 1)
}

func TestPreCandidate_FollowsLeader(t *testing.T) {
	must := rule.New(t, "a pre-candidate that hears from the leader follows it again and ignores later pre-votes").
		Given("n1", "pre-candidate in term 3")
	n := newFollower(t, 3, "", timed)
	n.tick(electionTicks)

	n.step(heartbeat("n2", 3))
	n.step(preVoteReply("n3", 3, grant))
	n.requireRole(must, raft.Follower, 3)
}

// Who gets a pre-vote (D§9.6).

func TestPreVote_KeepsVoteAndTimer(t *testing.T) {
	rule.Is(t, "a node with no live leader grants a pre-vote unless the sender's term or log is behind, "+
		"and doesn't use up its vote (D§9.6)")

	for _, tt := range []struct {
		rule     string
		votedFor string
		term     raft.Term
		log      string
		want     bool
	}{
		{"a node with no live leader grants a pre-vote to a sender that is in the same term and has a more " +
			"up-to-date log (D§9.6)", raft.None, 4, "1 2 3", grant},
		{"a log that is identical to the voter's is sufficiently up-to-date for a pre-vote (D§9.6)",
			raft.None, 4, "1 2", grant},
		{"a shorter log with the same last term is less up-to-date (§5.4.1)", raft.None, 4, "2", reject},
		{"a longer log with an older last term is less up-to-date (§5.4.1)", raft.None, 4, "1 1 1", reject},
		{"a shorter log with a newer last term is more up-to-date (§5.4.1)", raft.None, 4, "3", grant},
		{"a request from an older term is rejected (§5.1)", raft.None, 3, "1 2 3", reject},
		{"a node that has already voted can still grant a pre-vote, which applies to the next term (D§9.6)",
			"n3", 4, "1 2", grant},
	} {
		must := rule.New(t, tt.rule).
			Given("voter n1", "term 4, log 1 2, votedFor %q", tt.votedFor).
			Given("sender n2", "term %[1]d (so m.Term is %[1]d), log %[2]s", tt.term, tt.log)
		hard := raft.HardState{Term: 4, VotedFor: tt.votedFor}
		n := newNode(t, "n1", 3, disk{hard: hard, log: logOf("1 2")})
		n.tick(20)

		replies := rule.New(must,
			"a node with no live leader answers every pre-vote request, and marks its reply so that it can't be "+
				"counted as a real vote (D§9.6)")
		reply := n.ask(replies, requestPreVote("n2", tt.term, tt.log))
		rule.Equal(replies, "the reply's PreVote", true, reply.RequestVoteReply.PreVote)
		rule.Equal(must, "the reply's Granted", tt.want, reply.RequestVoteReply.Granted)

		unchanged := rule.New(must,
			"answering a pre-vote request neither casts a vote nor restarts the voter's timer (D§9.6)")
		rule.Equal(unchanged, "the saved state", hard, n.disk.hard)
		requireTimerAt(unchanged, n, 20)
	}
}

func TestPreVote_KeepsRoleAndLeader(t *testing.T) {
	must := rule.New(t,
		"a node that grants a pre-vote to a sender in the same term keeps its role and its leader (D§9.6)")
	follower := newFollower(t, 4, "", timed, longestTimeout)
	follower.step(heartbeat("n2", 4))
	follower.tick(electionTicks)

	for state, n := range map[string]*node{
		"follows n2, which is silent": follower,
		"candidate":                   newInRole(t, raft.Candidate, ""),
	} {
		must := must.Given("voter n1", "term 4, empty log, %s", state).Given("sender n3", "term 4, empty log")
		before := n.Status()

		requireSent(must, n.step(requestPreVote("n3", 4, "")), "n3: t4 would vote for it")
		rule.Equal(must, "Status", before, n.Status())
	}
}

// A pre-vote request carries the sender's current term, not the next one. A node that is behind adopts that term, as it
// would from any other message. (A node with a live leader ignores pre-vote requests, as the next test shows.)
func TestPreVote_VoterLearnsTermButDoesNotVote(t *testing.T) {
	must := rule.New(t, "a node with no live leader adopts the newer term of a pre-vote request, "+
		"but remains free to vote").
		Given("voter n1", "term 2").
		Given("sender n3", "term 4")
	n := newFollower(t, 2, "")

	requireSent(must, n.step(requestPreVote("n3", 4, "")), "n3: t4 would vote for it")
	rule.Equal(must, "the saved state", raft.HardState{Term: 4}, n.disk.hard)
}

func TestVoteRequest_IgnoredWithLiveLeader(t *testing.T) {
	rule.Is(t,
		"a node that has recently heard from its leader ignores vote requests, unless they are forced (§6)")

	const (
		live   = "a node that knows of a live leader ignores vote and pre-vote requests from any term (§6)"
		silent = "a follower handles vote requests again once its leader has been silent for the minimum " +
			"election timeout (§6)"
		unknown = "a node that doesn't know of a leader handles vote requests normally (§5.2)"
		forced  = "a vote request with Force set isn't ignored, " +
			"because the leader or an operator asked for the election (D§4.2.3)"
		others = "a node that is ignoring vote requests still handles other messages from a newer term (§6)"
	)
	vote := unforced(requestVote("n3", 9, "8"))
	preVote := requestPreVote("n3", 9, "9")

	for _, tt := range []struct {
		rule    string
		leader  string
		elapsed int
		m       raft.Message
		ignored bool
	}{
		{unknown, raft.None, 0, vote, false},
		{others, "n2", 0, heartbeat("n3", 9), false},
		{others, "n1", 0, heartbeat("n3", 9), false},
		{live, "n2", 0, vote, true},
		{live, "n2", electionTicks - 1, vote, true},
		{live, "n2", electionTicks - 1, preVote, true},
		{live, "n2", 0, requestPreVote("n3", 4, "4"), true},
		{live, "n2", 0, requestPreVote("n3", 3, ""), true},
		{live, "n3", 0, vote, true},
		{live, "n1", 0, vote, true},
		{live, "n1", 0, preVote, true},
		{silent, "n2", electionTicks, vote, false},
		{silent, "n2", electionTicks, preVote, false},
		{forced, "n2", 0, requestVote("n3", 9, "8"), false},
		{forced, "n1", 0, requestVote("n3", 9, "8"), false},
	} {
		n := newNodeWithLeader(t, tt.leader)
		n.tick(tt.elapsed)
		must := rule.New(t, tt.rule).
			Given("n1", "%v in term 4; its leader is %s", n.Status().Role, cmp.Or(tt.leader, "None")).
			Given("timer", "electionElapsed %d, ElectionTicks 30, electionTimeout 59", tt.elapsed).
			Given("from n3", "%v", tt.m)

		sent := n.step(tt.m)
		ignored := len(sent) == 0 && n.Status().Term == 4
		fate := map[bool]string{true: "ignored", false: "handled"}
		rule.Equal(must, "the message", fate[tt.ignored], fate[ignored])
		if !tt.ignored {
			rule.Equal(must, "n1's term", tt.m.Term, n.Status().Term)
		}
	}
}
