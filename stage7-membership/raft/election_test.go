package raft_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// How an election starts (Figure 2, candidates).

func TestCampaign_StartsElection(t *testing.T) {
	must := rule.New(t, "a candidate increments its term and asks every other voter for a vote (§5.2)").
		Given("n1", "follower in term 4, one of three nodes").
		Given("then", "Campaign is called")
	n := newFollower(t, 4, "")

	sent := n.campaign()
	n.requireRole(must, raft.Candidate, 5)
	requireRequests(must, sent, 5)
}

func TestCampaign_IgnoredByLeader(t *testing.T) {
	must := rule.New(t, "a leader that's told to start an election stays the leader of its term").
		Given("n1", "leader in term 4")
	n := newInRole(t, raft.Leader, "")
	before := n.Status()

	n.campaign()
	n.requireRole(must, raft.Leader, 4)
	rule.Equal(must, "Status", before, n.Status())
}

func TestCandidate_HasNoLeader(t *testing.T) {
	must := rule.New(t, "a node forgets its leader when it becomes a candidate (D§6.2)").
		Given("n1", "gets a heartbeat from n2 in term 1")
	n := newFollower(t, 0, "")
	n.step(heartbeat("n2", 1))
	n.requireLeader(must, "n2")

	n.campaign()
	n.requireLeader(must.Given("then", "it becomes a candidate"), raft.None)
}

func TestVoteRequest_NamesLastEntry(t *testing.T) {
	must := rule.New(t, "a vote request names the candidate's last entry (§5.4.1)").Given("n1", "1 3")

	sent := newFollower(t, 4, "1 3").campaign()
	requireRequests(must, sent, 5)

	for _, m := range sent {
		if v := m.RequestVote; v != nil {
			rule.Equal(must, "LastLogIndex", 2, v.LastLogIndex)
			rule.Equal(must, "LastLogTerm", 3, v.LastLogTerm)
		}
	}
}

func TestVoteRequest_RepeatedUntilAnswered(t *testing.T) {
	must := rule.New(t, "a candidate whose requests get lost asks again, at least once per heartbeat interval (§5.5)").
		Given("n1", "candidate in term 4, whose requests get lost")
	n := newInRole(t, raft.Candidate, "")

	for range 3 {
		must = must.Given("then", "%d ticks pass", heartbeatTicks)
		requireRequests(must, n.tick(heartbeatTicks), 4)
	}
}

func TestVoteRequest_RepeatedAfterOtherReplies(t *testing.T) {
	must := rule.New(t, "a candidate keeps requesting votes from the nodes that haven't replied, even after other "+
		"nodes have replied (§5.5)").
		Given("n1", "candidate in term 1, one of five nodes").
		Given("replies", "n4 grants its vote, n5 rejects it, and n2 and n3 are silent")
	n := newNode(t, "n1", 5, disk{})
	n.campaign()
	n.step(voteReply("n4", 1, grant))
	n.step(voteReply("n5", 1, reject))

	for range 3 {
		must = must.Given("then", "%d ticks pass", heartbeatTicks)
		requireRequests(must, n.tick(heartbeatTicks), 1)
	}
}

// Who gets a vote (Figure 2, RequestVote).

func TestVote_OnePerTerm(t *testing.T) {
	must := rule.New(t, "a node votes for one candidate per term, and repeats that vote if asked again (§5.2)")
	n := newFollower(t, 3, "")
	must = must.Given("voter", "n1 in term 3, with an empty log")

	for _, step := range []struct {
		request raft.Message
		want    bool
		rule    string
	}{
		{requestVote("n2", 4, ""), grant, "a node votes for the first eligible candidate that asks in a term"},
		{requestVote("n3", 4, "3"), reject, "a node votes for only one candidate in a term"},
		{requestVote("n2", 4, ""), grant,
			"a node grants its vote to the same candidate again, because its first reply may have been lost"},
		{requestVote("n3", 4, "3"), reject,
			"after repeating its vote, a node still rejects other candidates in that term"},
		{requestVote("n3", 5, "3"), grant, "a node is free to vote again in each new term"},
	} {
		must = rule.New(must, step.rule+" (§5.2)").
			Given("then", "%s asks in term %d", step.request.From, step.request.Term)
		requireVote(must, n, step.request, step.want)
	}

	// A leader would reject n3 anyway, because n3's log lacks the no-op. TestCheckQuorum_LeaderKeepsItsVote therefore
	// checks the leader's saved vote directly.
	for _, role := range []raft.Role{raft.Candidate, raft.Leader} {
		must := rule.New(t, "a node that has voted for itself can't vote for anyone else in that term (§5.2)").
			Given("voter", "%v in term 4", role).
			Given("then", "n3 asks in term 4")
		requireVote(must, newInRole(t, role, ""), requestVote("n3", 4, "3"), reject)
	}
}

func TestVote_RejectsOlderTerm(t *testing.T) {
	must := rule.New(t, "a node never votes for a candidate from an older term, and its rejection includes the "+
		"current term (§5.1)")

	for _, role := range roles {
		must := must.Given("voter", "%v in term 4", role).
			Given("candidate", "asks in term 3")
		n := newInRole(t, role, "")

		requireVote(must, n, requestVote("n3", 3, "2"), reject)
		n.requireRole(must, role, 4)
	}
}

func TestVote_NotRepeatedForOlderTerm(t *testing.T) {
	must := rule.New(t,
		"a candidate's late request from an older term is rejected, even by a node that has since voted for it (§5.1)").
		Given("voter", "has voted for n2 in term 4").
		Given("then", "n2's request of term 3 arrives")
	n := newFollower(t, 4, "")
	n.step(requestVote("n2", 4, ""))

	requireVote(must, n, requestVote("n2", 3, ""), reject)
}

func TestVote_DoesNotMakeCandidateLeader(t *testing.T) {
	must := rule.New(t, "a node doesn't treat a candidate as the leader just because it voted for it (§5.2)").
		Given("n1", "votes for n2 in term 4")
	n := newFollower(t, 3, "")

	requireVote(must, n, requestVote("n2", 4, ""), grant)
	n.requireLeader(must, raft.None)
}

func TestVote_KeptUntilTermEnds(t *testing.T) {
	must := rule.New(t, "a node that becomes a follower in the same term keeps its vote (§5.2)").
		Given("voter", "candidate in term 4, has voted for itself").
		Given("then", "it hears from n2, the leader of term 4")
	n := newInRole(t, raft.Candidate, "")
	n.step(heartbeat("n2", 4))
	n.requireRole(must, raft.Follower, 4)

	requireVote(must.Given("then", "n3 asks in term 4"), n, requestVote("n3", 4, "3"), reject)
}

func TestVote_NeedsUpToDateLog(t *testing.T) {
	rule.Is(t, "a voter rejects a candidate whose log is less up-to-date than its own (§5.4.1)")

	for _, role := range []raft.Role{raft.Follower, raft.Candidate} {
		for _, tt := range []struct {
			name             string
			voter, candidate string
			want             bool
			rule             string
		}{
			{"same", "1 2", "1 2", grant,
				"a candidate whose log is identical to the voter's is sufficiently up-to-date"},
			{"same term shorter", "1 2 2", "1 2", reject,
				"a shorter log with the same last term is less up-to-date"},
			{"same term longer", "1 2", "1 2 2", grant,
				"a longer log with the same last term is more up-to-date"},
			{"older term shorter", "1 2", "1", reject,
				"a log with an older last term is less up-to-date"},
			{"older term longer", "1 2", "1 1 1 1", reject,
				"a longer log with an older last term isn't more up-to-date"},
			{"newer term shorter", "1 2 2", "1 3", grant,
				"a log with a newer last term is more up-to-date, even if it's shorter"},
			{"newer term longer", "1 2", "1 2 3", grant,
				"a log with a newer last term is more up-to-date"},
			{"both empty", "", "", grant,
				"two empty logs are equally up-to-date"},
			{"candidate's empty", "1", "", reject,
				"an empty log is less up-to-date than any non-empty log"},
			{"voter's empty", "", "1", grant,
				"any non-empty log is more up-to-date than an empty log"},
		} {
			t.Run(fmt.Sprintf("%v %s", role, tt.name), func(t *testing.T) {
				n := newInRole(t, role, tt.voter)
				must := rule.New(t, tt.rule+" (§5.4.1)").
					Given("voter", "%s", terms(n.Entries(0))).
					Given("candidate", "%s", terms(logOf(tt.candidate)))
				requireVote(must, n, unforced(requestVote("n3", 9, tt.candidate)), tt.want)

				forced := requestVote("n3", 9, tt.candidate)
				requireVote(must.Given("request", "has Force set"), newInRole(t, role, tt.voter), forced, tt.want)

				must = rule.New(must, "a voter that rejects a candidate of a newer term adopts that term, and remains "+
					"free to vote in it (§5.2)")
				n.requireRole(must, raft.Follower, 9)
				must = must.Given("then", "another candidate asks in the same term, with the log 8 8 8 8 8")
				requireVote(must, n, requestVote("n2", 9, "8 8 8 8 8"), !tt.want)
			})
		}
	}
}

func TestVote_DeposedLeaderCountsItsOwnEntries(t *testing.T) {
	must := rule.New(t, "a deposed leader rejects a candidate whose last entry is older than the entries that it "+
		"appended as leader (§5.4.1)")

	for _, before := range []string{"", "1", "1 2", "1 2 2"} { // n1's log when it was elected
		for _, candidate := range []string{"", "1", "1 2", "1 2 2", "1 1 1 1", "1 3", "1 2 3"} {
			n := newInRole(t, raft.Leader, before)
			n.propose("a")
			must := must.Given("voter", "%s", terms(n.Entries(0))).Given("candidate", "%s", terms(logOf(candidate)))
			requireVote(must, n, requestVote("n3", 9, candidate), reject)

			must = rule.New(must, "a voter that rejects a candidate of a newer term adopts that term, and remains "+
				"free to vote in it (§5.2)")
			n.requireRole(must, raft.Follower, 9)
			must = must.Given("then", "another candidate asks in the same term, with the log 8 8 8 8 8")
			requireVote(must, n, requestVote("n2", 9, "8 8 8 8 8"), grant)
		}
	}
}

// The event loop saves a Ready's HardState before it sends that Ready's messages.
func TestVote_SavedBeforeReply(t *testing.T) {
	must := rule.New(t,
		"a voter saves its vote before replying, and a candidate before requesting votes (Figure 2, state)")

	for _, term := range []raft.Term{0, 3} {
		must := must.Given("voter", "n1 in term %d, hasn't voted", term).
			Given("then", "n2 asks in term 3, with an equal log")
		n := newFollower(t, term, "")
		n.onSend = func(m raft.Message) {
			if reply := m.RequestVoteReply; reply != nil && reply.Granted {
				want := raft.HardState{Term: 3, VotedFor: "n2"}
				rule.Equal(must, "when the vote is sent, the saved HardState", want, n.disk.hard)
			}
		}
		requireVote(must, n, requestVote("n2", 3, ""), grant)

		must = must.Given("then", "n1 becomes a candidate")
		n.onSend = func(raft.Message) {
			want := raft.HardState{Term: 4, VotedFor: "n1"}
			rule.Equal(must, "when its requests are sent, the saved HardState", want, n.disk.hard)
		}
		requireRequests(must, n.campaign(), 4)
	}
}

func TestVote_SurvivesRestart(t *testing.T) {
	must := rule.New(t, "a node has one vote per term, even if it restarts (§5.2, D§3.8)").
		Given("n1", "votes for n2 in term 4")
	n := newFollower(t, 0, "")
	requireVote(must, n, requestVote("n2", 4, ""), grant)

	must = must.Given("then", "it restarts with what it has saved: %+v", n.disk.hard)
	n.start()
	requireVote(must.Given("then", "n3 asks in term 4"), n, requestVote("n3", 4, ""), reject)
	requireVote(must.Given("then", "n2 asks again in term 4"), n, requestVote("n2", 4, ""), grant)
}

func TestCandidate_RestartEndsElection(t *testing.T) {
	must := rule.New(t,
		"a candidate that restarts gives up its election, but keeps its term and its vote (§5.2, D§3.8)")
	n := newInRole(t, raft.Candidate, "")
	must = must.Given("n1", "candidate in term 4").
		Given("then", "it restarts with what it has saved: %+v", n.disk.hard)

	n.start()
	requireVote(must.Given("then", "n3 asks in term 4"), n, requestVote("n3", 4, ""), reject)

	must = must.Given("then", "n2's vote for term 4 arrives")
	n.step(voteReply("n2", 4, grant))
	n.requireRole(must, raft.Follower, 4)

	n.campaign()
	n.requireRole(must.Given("then", "Campaign is called"), raft.Candidate, 5)
}

// Who wins an election (§5.2).

func TestCandidate_NeedsMajority(t *testing.T) {
	must := rule.New(t, "a candidate wins once more than half of the voters have voted for it (§5.2)")

	for _, size := range []int{3, 5, 7, 4, 6, 2, 1} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			ids := nodeIDs(size)
			majority := size/2 + 1
			must := givenSize(must.In(t), size).
				Given("nodes", "%s", strings.Join(ids, " ")).
				Given("n1", "becomes a candidate, and votes for itself")
			n := newNode(t, "n1", size, disk{})
			n.campaign()

			for _, id := range ids[majority:] {
				n.requireRole(must, raft.Candidate, 1)
				must = must.Given(id, "rejects it")
				n.step(voteReply(id, 1, reject))
			}
			for _, id := range ids[1:majority] {
				n.requireRole(must, raft.Candidate, 1)
				must = must.Given(id, "grants its vote, and that reply arrives twice")
				n.step(voteReply(id, 1, grant))
				n.step(voteReply(id, 1, grant))
			}
			n.requireRole(must, raft.Leader, 1)
			n.requireLeader(must, "n1")
		})
	}
}

func TestCandidate_CountsOnlyVotesOfItsTerm(t *testing.T) {
	must := rule.New(t, "a vote only counts in the term in which it was granted (§5.2)").
		Given("n1", "one of five nodes, candidate in term 1 and again in term 2").
		Given("votes in term 1", "n1 n2, and too late n3 n4")
	n := newNode(t, "n1", 5, disk{})
	n.campaign()
	n.step(voteReply("n2", 1, grant))
	n.campaign()
	n.step(voteReply("n3", 1, grant))
	n.step(voteReply("n4", 1, grant))

	n.step(voteReply("n5", 2, grant))
	n.requireRole(must.Given("votes in term 2", "n1 n5"), raft.Candidate, 2)

	n.step(voteReply("n2", 2, grant))
	n.requireRole(must.Given("votes in term 2", "n1 n2 n5"), raft.Leader, 2)
}

func TestCandidate_FollowsLeaderOfItsTerm(t *testing.T) {
	must := rule.New(t, "a candidate yields to a leader of its own term, but not to a leader of an older term (§5.2)").
		Given("n1", "candidate in term 4")
	n := newInRole(t, raft.Candidate, "")

	n.step(heartbeat("n2", 3))
	n.requireRole(must.Given("from n2", "a heartbeat of term 3"), raft.Candidate, 4)

	must = must.Given("from n2", "a heartbeat of term 4")
	n.step(heartbeat("n2", 4))
	n.requireRole(must, raft.Follower, 4)
	n.requireLeader(must, "n2")
}

func TestLateVote_ChangesNothing(t *testing.T) {
	must := rule.New(t, "a vote that arrives after the candidate has won or lost the election changes nothing (§5.2)")
	lost := newInRole(t, raft.Candidate, "")
	lost.step(heartbeat("n2", 4))

	for _, n := range []*node{lost, newInRole(t, raft.Leader, "")} {
		before := n.Status()
		must := must.Given("n1", "was a candidate in term 4, and is now a %v in that term", before.Role).
			Given("then", "n3's vote for term 4 arrives")

		n.step(voteReply("n3", 4, grant))
		n.requireRole(must, before.Role, 4)
		rule.Equal(must, "the log's last index", before.LastIndex, n.Status().LastIndex)
		rule.Equal(must, "Status", before, n.Status())
	}
}

func TestVote_RivalChangesNothing(t *testing.T) {
	must := rule.New(t, "a rival candidate or a rejection from the same term changes neither a node's role "+
		"nor its leader (§5.2)")
	lost := newInRole(t, raft.Candidate, "")
	lost.step(heartbeat("n2", 4))

	for _, n := range []*node{newInRole(t, raft.Candidate, ""), newInRole(t, raft.Leader, ""), lost} {
		before := n.Status()
		must := must.Given("n1", "has voted for itself in term 4, and is now a %v in that term", before.Role)

		for _, m := range []raft.Message{requestVote("n3", 4, ""), voteReply("n3", 4, reject)} {
			must = must.Given("from n3", "%v", m)
			n.step(m)
			n.requireRole(must, before.Role, 4)
			n.requireLeader(must, before.Leader)
		}
	}
}

func TestNewerTerm_MakesFollowerWithoutVote(t *testing.T) {
	must := rule.New(t, "whatever its role, a node that sees a newer term becomes a follower and clears its vote, "+
		"unless the message would disrupt a live leader (§5.1, D§4.2.3)")

	for _, role := range roles {
		for _, tt := range newerTermMessages {
			if role == raft.Leader && tt.name == "pre-vote request" {
				continue // the request would disrupt a live leader
			}
			must := must.Given("n1", "%v in term 4", role).
				Given("message", "%v", tt.m)
			n := newInRole(t, role, "")

			n.step(tt.m)
			n.requireRole(must, raft.Follower, 6)
			n.requireLeader(rule.New(must, "in a new term, a node knows no leader until it hears from one"), tt.leader)
			// Skip this check if the term already has a leader. A vote no longer matters then, so a node may refuse it.
			if tt.leader == raft.None {
				requireVote(must.Given("then", "n3 asks in term 6"), n, requestVote("n3", 6, "5"), grant)
			}
		}
	}
}

// Elections in a cluster (§5.2).

func TestElection_SingleNodeElectsItself(t *testing.T) {
	must := rule.New(t, "a single node wins with its own vote, without waiting for any reply (§5.2)").
		Given("n1", "follower in term 0, in a cluster of one").
		Given("ElectionTicks", "%d", electionTicks)
	n := newNode(t, "n1", 1, disk{}, timed)

	awaitElection(must, n)
	n.requireRole(must, raft.Leader, 1)
	n.requireLeader(must, "n1")

	n.tick(1000)
	n.requireRole(must.Given("then", "1000 ticks pass"), raft.Leader, 1)
}

func TestElection_LeaderStaysWhileAllIsWell(t *testing.T) {
	must := rule.New(t, "the leader's heartbeats keep all other nodes from starting an election (§5.2)")

	for size := 2; size <= 7; size++ {
		must := must.Given("n1", "wins term 1 among %d nodes", size).
			Given("then", "%d ticks pass, and no message gets lost", 3*latest)
		c, leader := newClusterWithLeader(t, size, timed, randomized(1))

		c.tick(3 * latest)
		leader.requireRole(must, raft.Leader, 1)
		for _, n := range c.running()[1:] {
			n.requireRole(must, raft.Follower, 1)
			n.requireLeader(must, "n1")
		}
	}
}

func TestElection_NeedsMoreThanHalf(t *testing.T) {
	must := rule.New(t, "if a cluster is split into equal halves, neither can win even a forced election (§5.2)")
	c := newCluster(t, emptyLogs(4))

	for _, half := range [][]string{{"n1", "n2"}, {"n3", "n4"}} {
		c.drop = within(half...)
		won := c.campaign(half[0])
		rule.Equal(c.given(must), "whether "+half[0]+" has won", false, won)
	}
}

func TestElection_NoLeaderWithoutMajority(t *testing.T) {
	must := rule.New(t, "a group that contains at most half of the voters can't elect a leader (§5.2)")

	for size := 2; size <= 7; size++ {
		c := newCluster(t, emptyLogs(size), timed, randomized(1))
		c.stop(c.ids[size/2:]...)
		c.nodes["n1"].Campaign() // after a mere timeout, no node would get past the pre-vote

		for range 500 { // run for about ten election timeouts
			c.tick(1)
			for _, n := range c.running() {
				if n.Status().Role == raft.Leader {
					c.given(must).Fatalf("%s has won; it needs %d votes", n.options.ID, size/2+1)
				}
			}
		}
	}
}

func TestElection_WinnersLogIsUpToDateWithMajority(t *testing.T) {
	must := rule.New(t,
		"an unopposed candidate wins if and only if it can reach a majority of voters that consider its log "+
			"up-to-date (§5.4.1)")

	for _, tt := range []struct {
		logs []string // the logs of n1 to n5; n1 will be stopped
		wins string
	}{
		{[]string{"1 1 1", "1 1", "1 1", "1 1", "1"}, "n2 n3 n4"},
		{[]string{"1 1 1", "1 1", "1 1", "1", "1"}, "n2 n3"}, // n4 lacks a committed entry
		{[]string{"1", "1 1", "1", "1", "1"}, "n2 n3 n4 n5"}, // n2 has an uncommitted entry
		{[]string{"2", "1 1 1 1", "1 2", "1 2", "1 2"}, "n3 n4 n5"},
	} {
		for _, id := range []string{"n2", "n3", "n4", "n5"} {
			c := newCluster(t, tt.logs)
			c.stop("n1")
			must := c.given(must)

			switch won, mustWin := c.campaign(id), strings.Contains(tt.wins, id); {
			case won && !mustWin:
				must.Fatalf("%s has won; only %s may", id, tt.wins)
			case !won && mustWin:
				must.Fatalf("%s has lost three elections without a rival; it must win", id)
			}
		}
	}
}

// Our design: the details of an election.

func TestVoteRequest_RepeatedUntilGranted(t *testing.T) {
	must := rule.New(t, "every HeartbeatTicks ticks, a candidate repeats its request to each voter that hasn't "+
		"granted its vote").
		Given("n1", "candidate in term 1, with the votes of n1 and n2 out of five")

	for _, interval := range []int{heartbeatTicks, 7} {
		n := newNode(t, "n1", 5, disk{}, func(o *raft.Options) { o.HeartbeatTicks = interval })
		n.campaign()
		n.step(voteReply("n2", 1, grant))

		const request = "t1 asks for a vote, log=0@0, forced"
		for i := range 3 {
			must := must.Given("HeartbeatTicks", "%d", interval).Given("last request", "at tick %d", i*interval)
			requireSent(must.Given("then", "%d ticks pass", interval-1), n.tick(interval-1))
			requireSent(must.Given("then", "%d ticks pass", interval), n.tick(1),
				"n3: "+request, "n4: "+request, "n5: "+request)
		}
	}
}

func TestVoteRequest_IntervalStartsWithElection(t *testing.T) {
	must := rule.New(t, "each new election restarts the interval after which a candidate repeats its requests").
		Given("n1", "candidate in term 4 for 3 ticks").
		Given("then", "other code calls Campaign, as the lead command does, and %d ticks pass", heartbeatTicks-1).
		Given("HeartbeatTicks", "%d", heartbeatTicks)
	n := newInRole(t, raft.Candidate, "")
	n.tick(3)

	n.campaign()

	requireSent(must, n.tick(heartbeatTicks-1))
}

// A node rejects a request from an earlier term, and the rejection carries the node's current term. If the candidate is
// now in that term too, it can't tell this rejection from a reply to its current request.
func TestCandidate_KeepsVoteAfterRejection(t *testing.T) {
	must := rule.New(t, "a vote that has been granted still counts after a rejection from the same node").
		Given("n1", "one of five nodes, candidate in term 2").
		Given("then", "n2 grants its vote, n2 rejects a delayed request from term 1, and n3 grants its vote")
	n := newNode(t, "n1", 5, disk{})
	n.campaign()
	n.campaign()

	n.step(voteReply("n2", 2, grant))
	n.step(voteReply("n2", 2, reject))
	n.step(voteReply("n3", 2, grant))

	n.requireRole(must, raft.Leader, 2)
}

func TestCandidate_BecomesLeaderOnce(t *testing.T) {
	must := rule.New(t, "a candidate becomes the leader only once, no matter how many more votes arrive (§5.2)")

	for _, size := range []int{1, 3} {
		must := must.Given("n1", "campaigns in a cluster of %d, and gets all votes", size)
		n := newNode(t, "n1", size, disk{})

		n.lead()

		n.requireRole(rule.Needs(must, "a candidate wins once more than half of the voters have voted for it (§5.2)"),
			raft.Leader, 1)
		rule.Equal(must, "the number of no-ops, of which becomeLeader appends one,", 1, n.Status().LastIndex)
	}
}

func TestLateReply_ChangesNothing(t *testing.T) {
	must := rule.New(t, "a reply from an earlier term changes nothing, even on the node that led that term")

	for _, role := range roles {
		n := newFollower(t, 0, "")
		for range 2 {
			n.lead()
			n.step(heartbeat("n2", n.Status().Term+1))
		}
		switch role {
		case raft.Candidate:
			n.campaign()
		case raft.Leader:
			n.lead()
		}
		rule.Equal(must, "n1's role", role, n.Status().Role)

		for term := range n.Status().Term {
			requireIgnored(must, n, sentBy("n2", "t%d appended 1", term))
			requireIgnored(must, n, sentBy("n2", "t%d rejected prev=1, hint 0@0", term))
			requireIgnored(must, n, sentBy("n2", "t%d acknowledges round 1", term))
			requireIgnored(must, n, voteReply("n2", term, grant))
			requireIgnored(must, n, voteReply("n2", term, reject))
			requireIgnored(must, n, preVoteReply("n2", term, grant))
			requireIgnored(must, n, chunkReply("n2", term, raft.InstallSnapshotReply{Done: true, Round: 1}))
		}
	}
}

func TestFollower_HasNoProgress(t *testing.T) {
	must := rule.New(t, "a deposed leader forgets its followers' progress and shows no votes in traces (Figure 2)").
		Given("n1", "the leader of term 4, sees term 5")
	n := newInRole(t, raft.Leader, "")
	rule.Equal(must, "the leader's list of votes", []string{"n1", "n2"}, n.Inspect().Votes)

	n.step(appendReply("n2", 5, rejected))

	inner := n.Inspect()
	require.True(must, len(inner.Progress) == 0, "r.progress still has %d nodes; it must be nil", len(inner.Progress))
	rule.Equal(must, "the internal state", raft.Inspection{Config: voters("n1 n2 n3")}, inner)
}
