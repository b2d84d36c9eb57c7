package raft_test

import (
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// What a node saves, and when (Figure 2, state).

func TestReady_SavesNewerTerm(t *testing.T) {
	must := rule.New(t, "a node saves a newer term before it replies (Figure 2, state)")

	for _, role := range roles {
		for _, tt := range newerTermMessages {
			must := must.Given("n1", "%v in term 4", role).
				Given("message", "%v", tt.m)
			want := raft.HardState{Term: 6}
			n := newInRole(t, role, "1") // its log is ahead of the candidate's, so it refuses the vote request
			n.onReady = func(raft.Ready) {
				if n.Status().Leader == "n3" && n.disk.hard.VotedFor == "n3" {
					want.VotedFor = "n3" // a node that hasn't voted may record the term's leader as its vote
				}
			}
			n.onSend = func(raft.Message) {
				rule.Equal(must, "when the reply is sent, the saved HardState", want, n.disk.hard)
			}

			n.step(tt.m) // a node that doesn't reply to this message may save the term later
			must = must.Given("then", "it gets a heartbeat of term 6")
			n.step(heartbeat("n3", 6))
			rule.Equal(must, "the saved HardState", want, n.disk.hard)
		}
	}
}

func TestReady_FollowerSavesBeforeReplying(t *testing.T) {
	must := rule.New(t,
		"a follower saves new entries before it replies, even if they replace old ones (Figure 2, state)")

	for _, tt := range []struct {
		log  string
		m    raft.Message
		want string
	}{
		{"", sentBy("n2", "t4 append prev=0@0 [1@1 2@1] commit=1"), "1 1"},
		{"1 2", sentBy("n2", "t4 append prev=1@1 [2@2 3@4] commit=1"), "1 2 4"},
		{"1 2", sentBy("n2", "t4 append prev=1@1 [2@3] commit=1"), "1 3"},
		{"1 2 2 2", sentBy("n2", "t4 append prev=1@1 [2@3] commit=1"), "1 3"},
		{"1 2 2", sentBy("n2", "t4 append prev=0@0 [1@1 2@2 3@3 4@3] commit=1"), "1 2 3 3"},
	} {
		n := newFollower(t, 4, tt.log)
		must := givenAppend(must, n, tt.m)
		n.onSend = func(raft.Message) {
			requireEntries(must, "when the reply is sent, the saved log", logOf(tt.want), n.disk.log)
		}

		requireAppend(must, n, tt.m, accepted)
	}
}

func TestReady_SavesEntriesBeforeLaterConflict(t *testing.T) {
	must := rule.New(t,
		"if a conflict replaces some unsaved entries, Ready still saves the ones before the conflict")
	n := newFollower(t, 2, "")

	for _, m := range []raft.Message{
		sentBy("n2", "t2 append prev=0@0 [1@2 2@2] commit=0"),
		sentBy("n3", "t3 append prev=1@2 [2@3] commit=0"),
	} {
		must = givenAppend(must, n, m)
		n.Step(m)
	}

	n.handleReady()
	requireEntries(must, "the saved log", logOf("2 3"), n.disk.log)
}

func TestReady_SavesAllChangesSinceTheLast(t *testing.T) {
	must := rule.New(t, "a Ready saves all changes made since the previous Ready")
	n := newFollower(t, 2, "1 2 2")

	for _, m := range []raft.Message{
		sentBy("n2", "t2 append prev=3@2 [4@2] commit=0"),
		sentBy("n3", "t3 append prev=1@1 [2@3] commit=0"),
		sentBy("n3", "t3 append prev=2@3 [3@3] commit=0"),
	} {
		must = givenAppend(must, n, m)
		n.Step(m)
	}

	n.handleReady()
	requireEntries(must, "the log", logOf("1 3 3"), n.Entries(0))
	requireSaved(must, n)
}

func TestReady_LeaderSavesBeforeApplying(t *testing.T) {
	must := rule.New(t, "a leader applies an entry only once it has saved its own copy (Figure 2, state)").
		Given("n1", "leads a cluster of one, and gets the command a")
	c, leader := newClusterWithLeader(t, 1)
	leader.onReady = func(rd raft.Ready) {
		if e := lastEntry(rd.Committed); e.Index > lastEntry(leader.disk.log).Index {
			must.Fatalf("Ready.Committed has %v, but the saved log is %v; it must be saved in this Ready or earlier",
				e, leader.disk.log)
		}
	}

	c.propose("n1", "a")
	c.awaitApplied(must, "a")
	requireSaved(must, leader)
}

func TestReady_SavesOnlyChanges(t *testing.T) {
	must := rule.New(t, "Ready doesn't ask to save unchanged state, because every save has to wait for the disk")
	n := newNode(t, "n1", 3, disk{hard: raft.HardState{Term: 4, VotedFor: "n2"}, log: logOf("1 4")})
	m := sentBy("n2", "t4 append prev=2@4 [] commit=0")
	must = givenAppend(must.Given("n1", "has just started with its saved term, vote and log"), n, m)
	n.onReady = func(rd raft.Ready) {
		if rd.HardState != nil {
			must.Fatalf("Ready.HardState is %+v, which is on the disk already; it must be nil", *rd.HardState)
		}
		requireEntries(must, "Ready.Entries", nil, rd.Entries)
	}

	n.step(m)
}

func TestCluster_SurvivesRestartOfAllNodes(t *testing.T) {
	must := rule.New(t, "a cluster recovers from its saved state alone when all nodes restart (Figure 2, state)").
		Given("n1", "commits a, and is cut off with a command that n2 then replaces with b")
	c, _ := newClusterWithLeader(t, 3)
	c.propose("n1", "a")
	c.awaitApplied(must, "a")

	c.drop = isolate("n1")
	c.propose("n1", "lost")
	c.makeLeader("n2")
	c.propose("n2", "b")
	c.drop = nil
	c.awaitApplied(must, "a b")

	for _, n := range c.running() {
		requireSaved(must, n)
		n.start()
	}

	c.makeLeader("n1")
	c.propose("n1", "c")
	c.awaitApplied(must.Given("then", "all nodes restart, and n1 leads and gets c"), "a b c")
}

// Our design: what one Ready holds.

// A leader that crashed before saving its term could lead the same term again, with different entries.
func TestReady_LeaderSavesTermBeforeSending(t *testing.T) {
	must := rule.New(t, "a new leader saves its term before it sends an entry of that term (Figure 2, state)").
		Given("n1", "becomes the leader and gets a command, all before one Ready")
	n := newFollower(t, 0, "")

	n.Campaign()
	n.Step(voteReply("n2", 1, grant))
	n.propose("a")
	rd := n.ready()

	rule.Equal(must, "the saved HardState", raft.HardState{Term: 1, VotedFor: "n1"}, n.disk.hard)
	requireSent(must.Given("when", "before saving"), rd.Appends)
	rule.Equal(must, "the number of messages, which are requests for votes and entries,", 2+2, len(rd.Messages))
}

func TestReady_BatchesAllCallsBeforeIt(t *testing.T) {
	must := rule.New(t, "commands proposed before the same Ready share one fsync and one message per follower")
	_, n := newClusterWithLeader(t, 3)

	n.propose("a")
	n.propose("b")
	n.propose("c")
	rd := n.ready()

	rule.Equal(must, "what Ready saves", "a b c", commands(rd.Entries))
	requireSent(must, rd.Messages, toBoth("t1 append prev=1@1 [2@1 3@1 4@1] commit=1")...)
	requireSent(must, n.handleReady())
}

func TestReady_FollowerBatchesMessages(t *testing.T) {
	must := rule.New(t, "messages that reach a follower before the same Ready share one fsync, but each gets a reply")
	n := newFollower(t, 1, "1")

	n.Step(sentBy("n2", "t1 append prev=1@1 [2@1] commit=1"))
	n.Step(sentBy("n2", "t1 append prev=2@1 [3@1 4@1] commit=2"))
	rd := n.ready()

	rule.Equal(must, "what Ready saves", "2@1 3@1 4@1", commands(rd.Entries))
	requireSent(must, rd.Messages, "n2: t1 appended 2", "n2: t1 appended 4")
	rule.Equal(must, "what Ready applies", "1@1 2@1", commands(rd.Committed))
}

func TestReady_CommitsInOrderInLimitedBatches(t *testing.T) {
	must := rule.New(t, "a Ready applies at most MaxBatch bytes of entries, or a single oversized entry").
		Given("MaxBatch", "holds two short commands").
		Given("LeaderCommit", "5, then 5 again, and then 6")
	log := logOf("1 1 1 1 1 1")
	log[3].Command = command("much-too-long")
	n := newNode(t, "n1", 3, disk{hard: raft.HardState{Term: 1}, log: log},
		maxBatch(2*(entryOverhead+len(command("1@1")))))
	var batches []string
	n.onReady = func(rd raft.Ready) { batches = append(batches, commands(rd.Committed)) }

	for _, commit := range []raft.Index{5, 5, 6} {
		n.step(sentBy("n2", "t1 append prev=6@1 [] commit=%d", commit))
	}

	rule.Equal(must, "the list of batches", []string{"1@1 2@1", "3@1", "much-too-long", "5@1", "", "6@1"}, batches)
}
