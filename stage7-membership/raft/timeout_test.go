package raft_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// When the election timer runs out (§5.2).

func TestElectionTimeout_StartsElection(t *testing.T) {
	must := rule.New(t, "a voter that hears from no leader starts a pre-vote, and then an election if it wins the "+
		"pre-vote (Figure 2, followers, rule 2; D§9.6)").
		Given("n1", "follower in term 4, one of three nodes").
		Given("ElectionTicks", "%d", electionTicks)
	n := newFollower(t, 4, "", timed)

	_, sent := awaitElection(must, n)
	n.requireRole(must, raft.Candidate, 5)
	requireRequests(must, sent, 5)
}

func TestElectionTimeout_StartsAnotherElection(t *testing.T) {
	must := rule.New(t, "a candidate that times out starts a pre-vote, and then a new election if it wins the "+
		"pre-vote (Figure 2, candidates, rule 4; D§9.6)")
	n := newInRole(t, raft.Candidate, "", timed)
	n.step(voteReply("n2", 4, reject))

	for term := raft.Term(4); term < 7; term++ {
		must := must.Given("n1", "has just become a candidate in term %d, and gets no majority", term).
			Given("ElectionTicks", "%d", electionTicks)

		_, sent := awaitElection(must, n)
		n.requireRole(must, raft.Candidate, term+1)
		requireRequests(must, sent, term+1)
	}
}

func TestElectionTimeout_Varies(t *testing.T) {
	must := rule.New(t, "a follower picks a new random timeout each time, so nodes rarely campaign together (§5.2)").
		Given("n1", "gets a heartbeat, and then nothing until it starts a pre-vote; ten times").
		Given("ElectionTicks", "%d", electionTicks)
	n := newFollower(t, 4, "", timed, randomized(1))

	var timeouts []int
	for range 10 {
		n.step(heartbeat("n2", n.Status().Term+1))
		waited, _ := awaitElection(must, n)
		timeouts = append(timeouts, waited)
	}
	if slices.Max(timeouts)-slices.Min(timeouts) < electionTicks/5 {
		must.Fatalf("n1 waited %v ticks; it must pick each timeout with Options.Random(ElectionTicks)", timeouts)
	}
}

func TestElectionTimeout_VariesAfterSplitVote(t *testing.T) {
	must := rule.New(t, "a candidate picks a new timeout for each election, so a split vote rarely repeats (§5.2)").
		Given("n1", "is a candidate, and gets no message until it starts the next pre-vote; ten times").
		Given("ElectionTicks", "%d", electionTicks)
	n := newInRole(t, raft.Candidate, "", timed, randomized(1))

	var timeouts []int
	for range 10 {
		waited, _ := awaitElection(must, n)
		timeouts = append(timeouts, waited)
	}
	if slices.Max(timeouts)-slices.Min(timeouts) < electionTicks/5 {
		must.Fatalf("n1 waited %v ticks; it must pick each timeout with Options.Random(ElectionTicks)", timeouts)
	}
}

func TestElection_TakesFewTerms(t *testing.T) {
	must := rule.New(t, "random timeouts make split votes rare, so a new cluster soon has a leader (§5.2)")
	const seeds = 200

	for _, size := range []int{2, 3, 4, 5, 7} {
		must := must.Given("cluster", "%d new nodes, with timeouts of 10 to 20 ticks", size).
			Given("messages", "take 1 to 3 ticks")

		var sum raft.Term
		for seed := range uint64(seeds) {
			sum += firstLeadersTerm(must, size, seed)
		}
		if mean := float64(sum) / seeds; mean >= 3 {
			must.Fatalf("the first leader needs %.1f terms on average; it must need fewer than 3", mean)
		}
	}
}

func TestOptions_DefaultElectionTicks(t *testing.T) {
	must := rule.New(t, "without ElectionTicks in its options, a node starts a pre-vote after 30 to 60 ticks").
		Given("ElectionTicks", "0, so 30")
	n := newFollower(t, 4, "", func(o *raft.Options) { o.ElectionTicks = 0 })

	awaitElection(must, n)
}

// What resets the election timer (Figure 2, followers and candidates).

// If other messages reset the timer, a deposed leader or a candidate that can't win could keep the other nodes from
// starting an election.
func TestElectionTimer_ResetOnlyByLeaderOrVote(t *testing.T) {
	must := rule.New(t, "only hearing from the current leader or granting a vote resets a follower's election timer "+
		"(Figure 2, followers, rule 2)")

	for _, tt := range []struct {
		name     string
		votedFor string
		m        raft.Message
		want     bool
	}{
		{"heartbeat", raft.None, heartbeat("n2", 4), restarts},
		{"heartbeat of newer term", raft.None, heartbeat("n2", 9), restarts},
		{"vote", raft.None, requestVote("n2", 4, ""), restarts},
		{"vote in newer term", "n3", requestVote("n2", 9, ""), restarts},

		{"heartbeat of older term", raft.None, heartbeat("n2", 3), keepsRunning},
		{"rejected candidate", "n3", requestVote("n2", 4, ""), keepsRunning},
		{"candidate of older term", raft.None, requestVote("n2", 3, ""), keepsRunning},
		{"reply of newer term", raft.None, appendReply("n2", 9, rejected), keepsRunning},
		{"late vote", "n1", voteReply("n2", 4, grant), keepsRunning},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newNode(t, "n1", 3, disk{hard: raft.HardState{Term: 4, VotedFor: tt.votedFor}}, timed)
			requireTimer(must.In(t), n, tt.m, tt.want)
		})
	}
}

func TestElectionTimer_ResetWhateverLeadersLog(t *testing.T) {
	must := rule.New(t, "a message from the leader resets a follower's election timer, whether or not their logs "+
		"match (§5.2)")

	requireTimer(must, newFollower(t, 4, "1 1", timed), sentBy("n2", "t4 append prev=2@1 [3@4] commit=0"), restarts)
	requireTimer(must, newFollower(t, 4, "1 1", timed), sentBy("n2", "t4 append prev=9@4 [] commit=0"), restarts)
}

func TestElectionTimer_NotResetByStaleLog(t *testing.T) {
	must := rule.New(t, "a candidate with a stale log doesn't reset a voter's timer, even in a newer term "+
		"(Figure 2, followers, rule 2)")

	requireTimer(must, newFollower(t, 4, "1 1", timed), requestVote("n2", 4, "1"), keepsRunning)
	requireTimer(must, newFollower(t, 4, "1 1", timed), requestVote("n2", 9, "1"), keepsRunning)
}

func TestElectionTimer_NotResetByRepeatedVote(t *testing.T) {
	must := rule.New(t, "granting a vote resets the election timer, but repeating that vote doesn't").
		Given("ElectionTicks", "%d", electionTicks)

	for _, term := range []raft.Term{4, 5} {
		must := must.Given("n1", "votes for n2 in term %d, which hears no reply and asks again with each tick", term)
		n := newFollower(t, 4, "", timed)

		for range latest {
			n.step(requestVote("n2", term, ""))
			n.tick(1)
		}

		if n.Status().Role == raft.Follower {
			must.Fatalf("n1 has started no pre-vote in %d ticks; a repeated vote must not restart its timer", latest)
		}
	}
}

func TestElectionTimer_CandidateThatCannotWinDoesNotBlockOthers(t *testing.T) {
	must := rule.New(t, "a candidate with a stale log doesn't keep the others from winning "+
		"(Figure 2, followers, rule 2; §5.4.1)").
		Given("Random", "returns 0 on n3, which lacks an entry, and 20 on n2")
	c := newCluster(t, []string{"1 1", "1 1", "1"}, timed, delays(map[string]int{"n2": 20}))
	c.stop("n1")

	c.tick(2 * latest)
	must = c.given(must.Given("then", "%d ticks pass", 2*latest))
	rule.Equal(must, "n2's role", raft.Leader, c.nodes["n2"].Status().Role)
}

// Our design: the election timer, tick by tick.

func TestElectionTimeout_RunsOutOnItsTick(t *testing.T) {
	must := rule.New(t, "a follower stays silent until its election timeout expires, and then sends each other voter "+
		"one pre-vote request (§5.2, D§9.6)").
		Given("n1", "follower in term 4, with the log 1 3").
		Given("timeout", "%d ticks", electionTicks)
	n := newFollower(t, 4, "1 3", timed)

	early := must.Given("waited", "only %d ticks", electionTicks-1)
	requireSent(early, n.tick(electionTicks-1))
	n.requireRole(early, raft.Follower, 4)

	must = must.Given("waited", "%d ticks", electionTicks)
	requireSent(must, n.tick(1), toBoth("t4 asks whether it would get a vote, log=2@3")...)
	n.requireRole(must, raft.PreCandidate, 4)
	rule.Equal(must, "the saved HardState", raft.HardState{Term: 4}, n.disk.hard)

	must = must.Given("then", "n3 grants its pre-vote")
	sent := n.step(preVoteReply("n3", 4, grant))
	rule.Equal(must, "n1's role", raft.Candidate, n.Status().Role)

	must = rule.New(must,
		"a candidate starts a new term, votes for itself and requests votes from the other voters (§5.2)")
	n.requireRole(must, raft.Candidate, 5)
	rule.Equal(must, "the list of votes that n1 has received", []string{"n1"}, n.Inspect().Votes)
	rule.Equal(must, "the saved HardState", raft.HardState{Term: 5, VotedFor: "n1"}, n.disk.hard)
	requireSent(must, sent, toBoth("t5 asks for a vote, log=2@3")...)
}

func TestElectionTimeout_CandidateRestartsOnTime(t *testing.T) {
	must := rule.New(t, "a candidate starts a pre-vote exactly when it times out, "+
		"without also repeating its old vote requests")
	const timeout = electionTicks + heartbeatTicks // the vote requests are due to be repeated on the same tick
	n := newInRole(t, raft.Candidate, "", timed, delays(map[string]int{"n1": timeout - electionTicks}))
	n.step(voteReply("n2", 4, reject))

	for term := raft.Term(4); term < 7; term++ {
		must := must.Given("n1", "candidate in term %d, without a majority", term).
			Given("timeout", "%d ticks (ElectionTicks is %d)", timeout, electionTicks)

		n.tick(timeout - 1)
		n.requireRole(must.Given("waited", "only %d ticks", timeout-1), raft.Candidate, term)

		must = must.Given("waited", "%d ticks", timeout)
		requireSent(must, n.tick(1), toBoth(fmt.Sprintf("t%d asks whether it would get a vote, log=0@0", term))...)
		sent := n.step(preVoteReply("n3", term, grant))
		requireSent(must, sent, toBoth(fmt.Sprintf("t%d asks for a vote, log=0@0", term+1))...)
		rule.Equal(must, "the saved HardState", raft.HardState{Term: term + 1, VotedFor: "n1"}, n.disk.hard)
	}
}

func TestElectionTimeout_RandomizedEachTime(t *testing.T) {
	must := rule.New(t, "resetting the election timer sets the timeout to ElectionTicks plus a new random number of "+
		"ticks (§5.2)").
		Given("ElectionTicks", "%d", electionTicks)
	random := 0
	n := newFollower(t, 0, "", timed, func(o *raft.Options) {
		o.Random = func(limit int) int {
			rule.Equal(must, "the argument of Random", electionTicks, limit)
			return random
		}
	})

	for _, tt := range []struct {
		event string
		play  func()
	}{
		{"starts", func() { n.start() }},
		{"becomes a candidate", func() { n.campaign() }},
		{"hears from the leader", func() { n.step(heartbeat("n2", n.Status().Term)) }},
		{"grants a vote", func() { n.step(requestVote("n2", n.Status().Term+1, "")) }},
	} {
		for _, random = range []int{7, 0, electionTicks - 1} {
			must := must.Given("n1", "%s", tt.event).Given("Random", "returns %d", random)
			n.tick(1)

			tt.play()

			requireTimerAt(rule.New(must, "a node resets its election timer when it "+tt.event+" (§5.2)"), n, 0)
			_, timeout := n.ElectionTimer()
			rule.Equal(must, "the timeout, which resetElectionTimer picks,", electionTicks+random, timeout/tickMillis)
		}
	}
}

func TestElectionTimer_NotResetByReply(t *testing.T) {
	must := rule.New(t, "replies to vote requests don't reset a candidate's election timer (§5.2)").
		Given("n1", "one of five nodes, has been a candidate for 20 ticks")

	for _, granted := range []bool{grant, reject} {
		n := newNode(t, "n1", 5, disk{})
		n.campaign()
		n.tick(20)

		n.step(voteReply("n2", 1, granted))

		requireTimerAt(must.Given("from n2", "a reply with Granted %t", granted), n, 20)
	}
}

func TestElectionTimer_ContinuesInNewerTerm(t *testing.T) {
	must := rule.New(t, "learning of a newer term doesn't by itself reset a node's election timer, unless the node "+
		"was the leader (Figure 2, followers, rule 2)")

	for _, tt := range []struct {
		role raft.Role
		want int
	}{{raft.Candidate, 20}, {raft.Leader, 0}} {
		must := must.Given("n1", "%v in term 4 for 20 ticks", tt.role).
			Given("then", "it rejects a candidate of term 9")
		n := newInRole(t, tt.role, "1")
		n.tick(20)

		n.step(requestVote("n3", 9, ""))

		n.requireRole(must, raft.Follower, 9)
		requireTimerAt(must, n, tt.want)
	}
}

// n3 repeats its requests until its own timeout, which is the longest.
func TestElectionTimer_DeafCandidateDoesNotBlockOthers(t *testing.T) {
	must := rule.New(t, "a candidate that can send but not receive doesn't keep the others from electing a leader").
		Given("n3", "a candidate that can send, but receives nothing").
		Given("timeouts", "30 ticks on n1, 40 on n2, and 50 on n3")
	c := newCluster(t, emptyLogs(3), timed, delays(map[string]int{"n2": 10, "n3": 20}))
	c.drop = func(m raft.Message) bool { return m.To == "n3" }
	c.nodes["n3"].Campaign()

	c.tick(45)
	c.nodes["n1"].requireRole(must.Given("then", "45 ticks pass"), raft.Leader, 2)
	requireCommitted(must, c, raft.Entry{Index: 1, Term: 2})
}

func TestElectionTimer_NoneOnLeader(t *testing.T) {
	must := rule.New(t, "a leader shows no election timer in traces")
	n := newInRole(t, raft.Leader, "", timed)

	n.tick(1)

	elapsed, timeout := n.ElectionTimer()
	rule.Equal(must, "the time that has passed", 0, elapsed)
	rule.Equal(must, "the timeout", 0, timeout)
}

// awaitElection checks that the node's election timer, which must have just been reset, expires neither early nor late.
// It returns the number of ticks that passed and the messages that the node sent as a candidate.
// n2 grants the pre-vote.
func awaitElection(must rule.T, n *node) (waited int, sent []raft.Message) {
	must.Helper()
	waited, sent = tickUntilElection(must, n)
	requireTimeout(rule.Needs(must, timeoutRule), waited)
	return waited, sent
}

const timeoutRule = "a follower or candidate starts a pre-vote after ElectionTicks to 2*ElectionTicks ticks (D§9.6)"

// tickUntilElection is like awaitElection, but allows the timer to expire early.
func tickUntilElection(must rule.T, n *node) (waited int, sent []raft.Message) {
	must.Helper()
	before := n.Status()
	for waited = 1; waited <= latest; waited++ {
		sent = n.tick(1)
		if n.Status().Role == raft.PreCandidate {
			sent = n.step(preVoteReply("n2", before.Term, grant))
		}
		if s := n.Status(); s.Term != before.Term || s.Role != before.Role {
			return waited, sent
		}
	}

	rule.Needs(must, timeoutRule).
		Fatalf("n1 is still a %v in term %d after %d ticks; it must start an election after %d to %d",
			before.Role, before.Term, latest, electionTicks, 2*electionTicks)
	return 0, nil
}

// requireTimeout checks that a node has waited for a whole timeout before it started an election.
func requireTimeout(must rule.T, waited int) {
	must.Helper()
	if waited < earliest {
		must.Fatalf("n1 started an election after %d ticks; it must wait at least %d", waited, electionTicks)
	}
}

// The possible effects of a message on a follower's election timer.
const (
	restarts     = true
	keepsRunning = false
)

// requireTimer checks whether a message restarts the election timer of a follower that has just started in term 4. If
// the message is from a newer term, its term is raised again each time that it's repeated.
func requireTimer(must rule.T, n *node, m raft.Message, want bool) {
	must.Helper()
	must = must.
		Given("n1", "follower in term 4, with the log %s and the vote %q", terms(n.disk.log), n.disk.hard.VotedFor).
		Given("ElectionTicks", "%d", electionTicks).
		Given("from "+m.From, "%v", m)

	if want == restarts {
		n.tick(earliest - 1)
		n.step(m)
		must = must.Given("when", "after %d ticks; the count starts again there", earliest-1)
		waited, _ := tickUntilElection(must, n)
		requireTimeout(must, waited)
		return
	}

	for waited := 1; n.Status().Role == raft.Follower; waited++ {
		if waited > latest {
			must.Given("when", "every 10 ticks").
				Fatalf("n1 has started no pre-vote in %d ticks; this message must not reset its timer", latest)
		}
		if waited%10 == 0 {
			n.step(m)
			if m.Term > 4 {
				m.Term++
			}
		}
		n.tick(1)
	}
}

// firstLeadersTerm runs a new cluster on a slow network until it elects a leader, and returns that leader's term.
func firstLeadersTerm(must rule.T, size int, seed uint64) raft.Term {
	must.Helper()
	random := rand.New(rand.NewPCG(seed, 0))
	c := newCluster(must, emptyLogs(size), func(o *raft.Options) {
		o.ElectionTicks = 10
		o.HeartbeatTicks = 2
		o.Random = random.IntN
	})

	arriving := map[int][]raft.Message{}
	for now := range 1000 {
		for _, m := range arriving[now] {
			c.deliver(m)
		}
		for _, n := range c.running() {
			for _, m := range n.tick(1) {
				at := now + 1 + random.IntN(3)
				arriving[at] = append(arriving[at], m)
			}
			if s := n.Status(); s.Role == raft.Leader {
				return s.Term
			}
		}
	}

	c.given(must).Fatalf("there's no leader after 1000 ticks; one of the nodes must win")
	return 0
}
