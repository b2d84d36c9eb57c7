package raft_test

import (
	"slices"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// The leader sends entries while it saves them (D§10.2.1).

func TestReady_LeaderSendsEntriesBeforeSaving(t *testing.T) {
	must := rule.New(t, "a leader sends new entries before it has saved them itself (D§10.2.1)")
	_, n := newClusterWithLeader(t, 3)

	e := n.propose("a")
	rd, _ := n.Ready()
	requireEntries(must, "Ready.Entries", []raft.Entry{e}, rd.Entries)
	requireSent(must, rd.Appends, toBoth("t1 append prev=1@1 [2@1] commit=1")...)
	requireSent(must.Given("when", "after saving"), rd.Messages)
}

func TestReady_RepliesStayBehindTheDisk(t *testing.T) {
	must := rule.New(t, "only the leader may send before saving, because a follower's reply promises durability")
	n := newFollower(t, 1, "")

	n.Step(sentBy("n2", "t1 append prev=0@0 [1@1] commit=0"))
	rd, _ := n.Ready()
	requireSent(must.Given("when", "before saving"), rd.Appends)
	requireSent(must.Given("when", "after saving"), rd.Messages, "n2: t1 appended 1")
}

func TestReady_LeaderCountsOwnCopyOnceSaved(t *testing.T) {
	must := rule.New(t, "the leader counts its own copy of an entry only once it has saved it (D§10.2.1)")

	for size, others := range map[int][]string{1: nil, 4: {"n2", "n3"}} {
		must := must.Given("n1", "leads %d nodes, and %v have an entry before n1 has saved it", size, others)
		_, n := newClusterWithLeader(t, size)
		e := n.propose("a")
		for _, id := range others {
			n.Step(sentBy(id, "t1 appended %d", e.Index))
		}

		rd, _ := n.Ready()
		requireEntries(must, "Ready.Entries", []raft.Entry{e}, rd.Entries)
		requireEntries(must, "Ready.Committed", nil, rd.Committed)
		for _, m := range rd.Appends {
			rule.Equal(must, "the LeaderCommit that it sends", 1, m.AppendEntries.LeaderCommit)
		}

		rd, _ = n.Ready() // this call confirms that the previous Ready was saved
		requireEntries(must, "the next Ready.Committed", []raft.Entry{e}, rd.Committed)
	}
}

// Our design: several batches in flight (D§10.2.2).

func TestPipeline_StopsAtMaxInflight(t *testing.T) {
	must := rule.New(t, "the leader sends batches without waiting for replies, up to a limit (D§10.2.2)").
		Given("MaxInflight", "3")
	_, n := newClusterWithLeader(t, 2, maxInflight(3))

	requireSent(must, write(n), "n2: t1 append prev=1@1 [2@1] commit=1")
	requireSent(must, write(n), "n2: t1 append prev=2@1 [3@1] commit=1")
	requireSent(must, write(n), "n2: t1 append prev=3@1 [4@1] commit=1")

	must = must.Given("then", "entries 5 to 7 arrive, and a heartbeat is due")
	for range 3 {
		requireSent(must, write(n))
	}
	requireSent(must, n.tick(heartbeatTicks), "n2: t1 append prev=4@1 [] commit=1")

	must = must.Given("then", "n2 acknowledges two batches, twice, and entries 8 and 9 arrive")
	requireSent(must, n.step(sentBy("n2", "t1 appended 3")), "n2: t1 append prev=4@1 [5@1 6@1 7@1] commit=3")
	requireSent(must, write(n), "n2: t1 append prev=7@1 [8@1] commit=3")
	requireSent(must, write(n))
	requireSent(must, n.step(sentBy("n2", "t1 appended 3")))

	must = must.Given("then", "n2 acknowledges all batches with one reply")
	requireSent(must, n.step(sentBy("n2", "t1 appended 8")), "n2: t1 append prev=8@1 [9@1] commit=8")
}

func TestProbe_OneMessageAtATime(t *testing.T) {
	must := rule.New(t, "until the leader knows where the logs match, it keeps only one batch in flight").
		Given("n1", "has just won term 9 with the log 1, and has sent its no-op")
	n := newLeader(t, 2, "1")
	requireSent(must, write(n))

	must = must.Given("then", "n2 rejects that")
	requireSent(must, n.step(sentBy("n2", "t9 rejected prev=1, hint 0@0")),
		"n2: t9 append prev=0@0 [1@1 2@9 3@9] commit=0")
	requireSent(must, write(n))

	must = must.Given("then", "n2 accepts entries 1 to 3")
	requireSent(must, n.step(sentBy("n2", "t9 appended 3")), "n2: t9 append prev=3@9 [4@9] commit=3")
	requireSent(must, write(n), "n2: t9 append prev=4@9 [5@9] commit=3")

	must = must.Given("then", "entry 4 gets lost, and n2 rejects entry 5")
	requireSent(must, n.step(sentBy("n2", "t9 rejected prev=4, hint 3@9")), "n2: t9 append prev=3@9 [4@9 5@9] commit=3")
	requireSent(must, write(n))
}

func TestProbe_LateSuccessSendsNothing(t *testing.T) {
	must := rule.New(t, "probing only ends when matchIndex advances, so late replies can't trigger a flood of batches").
		Given("n2", "accepts entry 2, and rejects entry 4").
		Given("then", "a copy of its success arrives")
	leader, follower, batches := newPipeline(t)
	success := follower.ask(must, batches[0])
	leader.step(success)
	leader.step(follower.ask(must, batches[2]))

	requireSent(must, sentTo("n2", leader.step(success)))
}

func TestPipeline_LostBatchIsSentAgainOnce(t *testing.T) {
	must := rule.New(t, "every message after a lost batch is rejected, but only one rejection triggers a retry")

	for lost := range 4 {
		must := must.Given("lost", "the batch with entry %d, of 2 to 5", 2+lost)
		leader, follower, batches := newPipeline(t)
		inFlight := slices.Concat(batches[:lost], batches[lost+1:], nextHeartbeat(leader), nextHeartbeat(leader))

		// The link delivers messages in order.
		var sentAgain []raft.Entry
		for range 2 {
			for ; len(inFlight) > 0; inFlight = inFlight[1:] {
				leader.Step(follower.ask(must, inFlight[0]))
				for _, m := range nextMessages(leader) {
					inFlight = append(inFlight, m)
					sentAgain = append(sentAgain, m.AppendEntries.Entries...)
				}
			}
			inFlight = nextHeartbeat(leader)
		}

		requireEntries(must, "what is sent again", leader.Entries(raft.Index(1+lost)), sentAgain)
		requireEntries(must, "the follower's log", leader.Entries(0), follower.Entries(0))
	}
}

func TestPipeline_RejectionAfterSuccessStartsRetry(t *testing.T) {
	must := rule.New(t, "the first rejection after a lost batch triggers a retry, without waiting for a heartbeat").
		Given("n2", "gets the batches with entries 2 and 4")
	leader, follower, batches := newPipeline(t)
	leader.step(follower.ask(must, batches[0]))

	sent := leader.step(follower.ask(must, batches[2]))
	requireSent(must, sent, "n2: t1 append prev=2@1 [3@1] commit=2")
}

func TestProbe_LateRejectionGoesFurtherBack(t *testing.T) {
	must := rule.New(t,
		"if a follower hasn't acknowledged any entries yet, even a late rejection can move its nextIndex further back").
		Given("leader", "1 2 2 2 9").
		Given("n2", "rejects a batch with the hint 1@1, and a heartbeat with the hint 5@3, which arrives first")
	n := newLeader(t, 3, "1 2 2 2")
	ofBatch := sentBy("n2", "t9 rejected prev=4, hint 1@1")
	ofBatch.AppendEntriesReply.Round = n.rounds["n2"]
	n.tick(heartbeatTicks)
	n.step(sentBy("n2", "t9 rejected prev=5, hint 5@3"))

	requireSent(must, n.step(ofBatch), "n2: t9 append prev=1@1 [2@2 3@2 4@2 5@9] commit=0")
}

// Our design: pipelining doesn't cause unnecessary snapshots.

func TestPipeline_OutdatedRejectionStartsNoSnapshot(t *testing.T) {
	must := rule.New(t, "the leader ignores a late rejection once the follower has acknowledged later entries").
		Given("n2", "rejects the last batch, which has overtaken the others, and then accepts all four").
		Given("then", "the leader compacts them")

	for _, duplicated := range []bool{false, true} {
		must := must.Given("the rejection", "arrives now, and has arrived before: %t", duplicated)
		leader, follower, batches := newPipeline(t)
		late := follower.ask(must, batches[3])
		if duplicated {
			leader.step(late)
		}
		for _, m := range batches {
			leader.Step(follower.ask(must, m))
		}
		leader.handleReady()
		leader.takeSnapshot(snapshotAt(5, 1), 0)

		requireSent(must, sentTo("n2", leader.step(late)))
		rule.Equal(must, "n2's matchIndex", 5, leader.progressOf("n2").MatchIndex)
		requireSent(must, nextHeartbeat(leader), "n2: t1 append prev=5@1 [] commit=5")
	}
}

func TestPipeline_LostRepliesStartNoSnapshot(t *testing.T) {
	must := rule.New(t, "if a follower's replies were lost, the leader resumes from the hint in its next rejection "+
		"instead of sending a snapshot").
		Given("n2", "gets entries 2 to 4, but its replies get lost, and so does entry 5").
		Given("then", "the leader compacts its log up to 4, and sends a heartbeat")
	leader, follower, batches := newPipeline(t)
	for _, m := range batches[:3] {
		follower.step(m)
	}
	leader.step(sentBy("n3", "t1 appended 4"))
	leader.takeSnapshot(snapshotAt(4, 1), 0)

	sent := leader.step(follower.ask(must, nextHeartbeat(leader)[0]))
	requireSent(must, sent, "n2: t1 append prev=4@1 [5@1] commit=4")
}

func TestPipeline_HeartbeatFollowsCompactedBatch(t *testing.T) {
	must := rule.New(t, "the leader doesn't send a snapshot while the compacted entries that a follower needs may "+
		"still be in flight").
		Given("leader", "has compacted entry 2, which n3 hasn't acknowledged")
	_, n := newClusterWithLeader(t, 3)
	write(n)
	n.step(sentBy("n2", "t1 appended 2"))
	n.takeSnapshot(snapshotAt(2, 1), 0)

	requireSent(must, sentTo("n3", n.tick(heartbeatTicks)), "n3: t1 append prev=2@1 [] commit=2")

	must = must.Given("then", "n3 rejects the heartbeat, because the entry got lost")
	requireSent(must, n.step(sentBy("n3", "t1 rejected prev=2, hint 1@1")),
		"n3: t1 snapshot 2@1, 10 bytes from 0, the last")
}

// newPipeline returns the leader of term 1, its follower n2, and four batches in flight to n2, which carry entries 2 to
// 5, one each.
func newPipeline(t testing.TB) (leader, follower *node, batches []raft.Message) {
	c, leader := newClusterWithLeader(t, 3, maxBatch(1), maxInflight(4))
	for _, text := range []string{"a", "b", "c", "d"} {
		leader.propose(text)
	}

	batches = nextMessages(leader)
	must := rule.New(t, "the leader sends up to MaxInflight batches without waiting for a reply (D§10.2.2)")
	rule.Equal(must, "the number of batches", 4, len(batches))
	return leader, c.nodes["n2"], batches
}

// write proposes a command and returns the messages that the leader sends.
func write(leader *node) []raft.Message {
	leader.propose("a")
	return leader.handleReady()
}

// nextMessages returns the messages to n2 in the leader's next Ready. It calls Ready only once, so that replies to them
// belong to the leader's current round.
func nextMessages(leader *node) []raft.Message {
	return sentTo("n2", leader.ready().Messages)
}

// nextHeartbeat is like nextMessages, but first lets a heartbeat interval pass.
func nextHeartbeat(leader *node) []raft.Message {
	leader.tickWithoutReady(heartbeatTicks)
	return nextMessages(leader)
}
