package raft

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

func TestPipeline_StopsAtMaxInflight(t *testing.T) {
	o := options("n1", 2)
	o.MaxInflight = 3
	r := newSyncedLeader(o)
	next := func() []Message {
		propose(t, r, "a")
		return ready(r).Messages
	}
	sent := func(prev Index, n int, commit Index) []Message {
		var all []Entry
		for i := range Index(n) {
			all = append(all, entry(prev+1+i, 1, "a"))
		}
		return []Message{appendTo("n2", 1, appendEntries(prev, 1, all, commit))}
	}
	for i := range Index(3) {
		requireSame(t, sent(1+i, 1, 1), next())
	}
	for range 3 { // entries 5 to 7
		require.Empty(t, next())
	}
	for range 5 {
		r.Tick()
	}
	requireSame(t, sent(4, 0, 1), ready(r).Messages, "heartbeats are always sent")

	r.Step(appendSuccess("n2", 1, 3)) // acknowledges two messages; the entries that waited go together
	requireSame(t, sent(4, 3, 3), ready(r).Messages)
	requireSame(t, sent(7, 1, 3), next())
	require.Empty(t, next())

	r.Step(appendSuccess("n2", 1, 3))
	require.Empty(t, ready(r).Messages, "a duplicate acknowledges nothing more")

	r.Step(appendSuccess("n2", 1, 8)) // the reply to a heartbeat acknowledges everything before it
	requireSame(t, sent(8, 1, 8), ready(r).Messages)
}

func TestProbe_OneMessageAtATime(t *testing.T) {
	r := newLeader(options("n1", 2), entries(1, 1)...) // has sent 2@3
	for i := range 3 {
		propose(t, r, fmt.Sprint(i))
		require.Empty(t, ready(r).Messages)
	}
	r.Step(appendRejection("n2", 3, 1, 0, 0))
	log := []Entry{entry(1, 1, "1@1"), noop(2, 3), entry(3, 3, "0"), entry(4, 3, "1"), entry(5, 3, "2")}
	requireSame(t, []Message{appendTo("n2", 3, appendEntries(0, 0, log, 0))}, ready(r).Messages)

	propose(t, r, "3")
	require.Empty(t, ready(r).Messages)
	r.Step(appendSuccess("n2", 3, 5)) // the logs match
	requireSame(t, []Message{appendTo("n2", 3, appendEntries(5, 3, []Entry{entry(6, 3, "3")}, 5))}, ready(r).Messages)

	propose(t, r, "4")
	requireSame(t, []Message{appendTo("n2", 3, appendEntries(6, 3, []Entry{entry(7, 3, "4")}, 5))}, ready(r).Messages)

	// the first of the two got lost
	r.Step(appendRejection("n2", 3, 6, 5, 3))
	lost := []Entry{entry(6, 3, "3"), entry(7, 3, "4")}
	requireSame(t, []Message{appendTo("n2", 3, appendEntries(5, 3, lost, 5))}, ready(r).Messages)
	propose(t, r, "5")
	require.Empty(t, ready(r).Messages)
}

func TestReady_LeaderSendsEntriesBeforeSaving(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	propose(t, r, "a")
	a := AppendEntries{PrevLogIndex: 1, PrevLogTerm: 1, Entries: []Entry{entry(2, 1, "a")}, LeaderCommit: 1}
	rd, _ := r.Ready()
	requireSame(t, Ready{Appends: []Message{appendTo("n2", 1, a), appendTo("n3", 1, a)}, Entries: a.Entries}, rd)
}

func TestReady_RepliesStayBehindTheDisk(t *testing.T) {
	r := newFollower(1)
	r.Step(appendTo("n2", 1, AppendEntries{Entries: entries(1, 1)}))
	rd, _ := r.Ready()
	require.Empty(t, rd.Appends)
	require.Len(t, rd.Messages, 1)
}

// newPipeline returns a leader, its only follower, and the four batches with one entry each that are in flight.
func newPipeline(t testing.TB) (leader, follower *Raft, batches []Message) {
	o := options("n1", 2)
	o.MaxBatch = 1
	o.MaxInflight = 4
	leader = newSyncedLeader(o)
	for _, text := range []string{"a", "b", "c", "d"} {
		propose(t, leader, text)
	}

	batches = ready(leader).Messages
	require.Len(t, batches, 4)
	return leader, newFollower(1, noop(1, 1)), batches
}

// replyTo returns a follower's reply to a message.
func replyTo(follower *Raft, m Message) Message {
	follower.Step(m)
	return ready(follower).Messages[0]
}

func TestPipeline_LostBatchIsSentAgainOnce(t *testing.T) {
	must := rule.New(t, "all messages behind a lost batch are rejected, but only one rejection starts a retry (D§10.2.2)")
	for lost := range 4 {
		leader, follower, batches := newPipeline(must)
		inFlight := slices.Concat(batches[:lost], batches[lost+1:], sendHeartbeat(leader), sendHeartbeat(leader))

		// The leader takes a Ready after each reply, and the link keeps the order.
		sentAgain := map[Index]int{}
		for range 2 {
			for ; len(inFlight) > 0; inFlight = inFlight[1:] {
				leader.Step(replyTo(follower, inFlight[0]))
				for _, m := range ready(leader).Messages {
					inFlight = append(inFlight, m)
					for _, e := range m.AppendEntries.Entries {
						sentAgain[e.Index]++
					}
				}
			}
			inFlight = sendHeartbeat(leader)
		}

		want := map[Index]int{}
		for _, m := range batches[lost:] {
			want[m.AppendEntries.last()] = 1
		}
		must := must.Given("lost", "the batch with entry %d, of 2 to 5", 2+lost)
		rule.Equal(must, "how often each entry is sent again", want, sentAgain)
		rule.Equal(must, "the follower's log", terms(leader.Entries(0)), terms(follower.Entries(0)))
	}
}

func TestPipeline_OutdatedRejectionStartsNoSnapshot(t *testing.T) {
	for _, name := range []string{"late", "duplicated"} {
		t.Run(name, func(t *testing.T) {
			must := rule.New(t, "a rejection doesn't count once the leader has learned more about the follower")
			leader, follower, batches := newPipeline(must)

			rejection := replyTo(follower, batches[3]) // it has overtaken the others
			if name == "duplicated" {
				leader.Step(rejection)
				drain(leader)
			}
			for _, m := range batches {
				leader.Step(replyTo(follower, m))
			}
			drain(leader)
			leader.Compact(snapshotAt(5, 1), 0)

			must = givenReply(must.Given("snapshot", "up to 5@1"), leader, rejection)
			leader.Step(rejection)
			requireReady(must, leader)
			requireProgress(must, leader, "n2", progress{matchIndex: 5, nextIndex: 6, sentIndex: 5})
		})
	}
}

func TestPipeline_RejectionAfterSuccessStartsRetry(t *testing.T) {
	leader, follower, batches := newPipeline(t)
	leader.Step(replyTo(follower, batches[0]))
	drain(leader)

	leader.Step(replyTo(follower, batches[2]))
	retry := ready(leader).Messages
	require.Len(t, retry, 1, "the retry must not wait for a heartbeat")
	requireSame(t, batches[1].AppendEntries.Entries, retry[0].AppendEntries.Entries)
}

// The rejection of a heartbeat overtakes that of the batch, whose hint is the better one.
func TestProbe_LateRejectionGoesFurtherBack(t *testing.T) {
	r := newLeader(options("n1", 3), entries(1, 1, 2, 2, 2)...)
	rejection := func(index, hint Index, hintTerm Term) Message {
		m := appendRejection("n2", r.currentTerm, index, hint, hintTerm)
		m.AppendEntriesReply.Round = r.round
		return m
	}
	ofBatch := rejection(4, 1, 1)
	sendHeartbeat(r)
	r.Step(rejection(5, 5, 3))
	drain(r)

	r.Step(ofBatch)
	requireProgress(t, r, "n2", progress{nextIndex: 2, sentIndex: 1})
}

func TestPipeline_LostRepliesStartNoSnapshot(t *testing.T) {
	leader, follower, batches := newPipeline(t)
	for _, m := range batches[:3] {
		replyTo(follower, m) // gets lost, and so does the last batch
	}
	leader.commitTo(4) // as if other followers had it
	drain(leader)
	leader.Compact(snapshotAt(4, 1), 0)

	leader.Step(replyTo(follower, sendHeartbeat(leader)[0]))
	want := appendTo("n2", 1, appendEntries(4, 1, []Entry{entry(5, 1, "d")}, 4))
	requireSame(t, []Message{want}, ready(leader).Messages)
}

// Its batch is still on the way, and the log no longer has the entries in it.
func TestPipeline_HeartbeatFollowsCompactedBatch(t *testing.T) {
	r := newSyncedLeader(options("n1", 3))
	propose(t, r, "a")
	drain(r)
	r.Step(appendSuccess("n2", 1, 2))
	drain(r)
	r.Compact(snapshotAt(2, 1), 0)

	want := appendTo("n3", 1, appendEntries(2, 1, nil, 2))
	requireSame(t, []Message{want}, messagesTo("n3", sendHeartbeat(r)))

	r.Step(appendRejection("n3", 1, 2, 1, 1)) // the batch got lost
	want = installTo("n3", 1, chunk(snapshotAt(2, 1), 0, 10))
	requireSame(t, []Message{want}, ready(r).Messages)
}

func TestReady_LeaderCountsOwnCopyOnceSaved(t *testing.T) {
	r := newNode(options("n1", 1), HardState{}, nil)
	r.Campaign()
	requireReady(t, r,
		Ready{HardState: &HardState{1, "n1"}, Entries: []Entry{noop(1, 1)}},
		Ready{Committed: []Entry{noop(1, 1)}}) // the first Ready has been handled

	r = newSyncedLeader(options("n1", 4)) // a majority is 3
	propose(t, r, "a")
	r.Step(appendSuccess("n2", 1, 2)) // early, but with n1's own copy it would be a majority
	r.Step(appendSuccess("n3", 1, 2))
	rd := ready(r)
	require.Empty(t, rd.Committed)
	require.NotEmpty(t, rd.Messages)

	for _, m := range rd.Messages { // sent before the entry is saved
		require.EqualValues(t, 1, m.AppendEntries.LeaderCommit)
	}
	requireReady(t, r, Ready{Committed: []Entry{entry(2, 1, "a")}})
}
