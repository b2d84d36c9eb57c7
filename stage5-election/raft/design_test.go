package raft_test

// These tests check choices of our design, like those in the files *_internal_test.go. A correct core may fail them.
// They're in this package because they need its cluster.

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage5-election/raft"
)

func TestCluster_FindsConflictInFewRejections(t *testing.T) {
	most := map[string]int{"c": 0, "d": 0, "equal logs": 0, "alternating terms": 3}
	for _, tt := range conflicts {
		t.Run(tt.name, func(t *testing.T) {
			must := rule.New(t, "a conflict of any length takes at most one rejection for each pair of terms (§5.3)").
				Given("n2 at first", "%s", terms(logOf(tt.follower)))
			c := newCluster(t, []string{tt.leader, tt.follower, tt.leader})
			c.makeLeader("n1")
			c.heartbeats(1)
			c.requireApplied(must, commands(logOf(tt.leader)))

			want, isListed := most[tt.name]
			if !isListed {
				want = 1
			}
			rejected := map[raft.Index]bool{} // a heartbeat may be rejected for the same reason as the batch before it
			for _, m := range c.repliesOf("n2") {
				if reply := m.AppendEntriesReply; !reply.Success {
					rejected[reply.HintIndex] = true
				}
			}
			rule.Equal(must, "the number of different hints", want, len(rejected))
		})
	}
}

func TestCluster_CatchesUpInFewRoundTrips(t *testing.T) {
	const (
		missing = 10_000
		limit   = 64 << 10
	)
	must := rule.New(t, "a follower gets what it lacks in full batches, without waiting for heartbeats").
		Given("n3", "lacks %d commands of 100 bytes", missing).
		Given("MaxBatch", "%d", limit)
	log := logOf(strings.Repeat("1 ", missing))
	for i := range log {
		log[i].Command = command(fmt.Sprintf("%098d", i))
	}
	c := newCluster(t, []string{"1", "1", ""}, maxBatch(limit))
	for _, n := range c.running()[:2] {
		n.disk.log = log
		n.start()
	}

	hops := 0
	c.nodes["n3"].onReady = func(rd raft.Ready) {
		if len(rd.Entries) > 0 {
			hops = c.hops
		}
	}
	c.makeLeader("n1")
	rule.Equal(must, "n3's last index", missing+1, c.nodes["n3"].Status().LastIndex)
	// The vote, the rejection, and 22 batches, because with their overhead the entries take 1.4 MB.
	rule.Equal(must, "the number of round trips", 24, (hops+1)/2)
	for _, a := range appendsTo("n3", c.sent) {
		requireBatch(must, a.Entries, limit)
	}

	c.heartbeats(1)
	rule.Equal(must, "after a heartbeat, n3's AppliedIndex", missing+1, c.nodes["n3"].Status().AppliedIndex)
}

func TestCluster_SplitsManyNoOpsIntoBatches(t *testing.T) {
	const (
		missing = 1000
		limit   = 1000 // bytes, so some 30 no-ops as JSON
	)
	must := rule.New(t, "an entry without a command takes room in a batch too, or a message could have any length").
		Given("n3", "lacks %d no-ops", missing).
		Given("MaxBatch", "%d", limit)
	log := logOf(strings.Repeat("1 ", missing))
	for i := range log {
		log[i].Command = nil
	}
	c := newCluster(t, []string{"1", "1", ""}, maxBatch(limit))
	for _, n := range c.running()[:2] {
		n.disk.log = log
		n.start()
	}

	c.makeLeader("n1")

	rule.Equal(must, "n3's last index", missing+1, c.nodes["n3"].Status().LastIndex)
	for _, a := range appendsTo("n3", c.sent) {
		text, err := json.Marshal(a.Entries)
		require.NoError(t, err)
		require.LessOrEqual(must, len(text), limit, "the bytes of a message's entries, as JSON")
	}
}

func TestCluster_SendsEachCommandOnce(t *testing.T) {
	must := rule.New(t, "if no message gets lost, each follower gets each command once")
	c, _ := newClusterWithLeader(t, 3)
	var want []string
	for i := range 100 {
		want = append(want, fmt.Sprint(i))
		c.propose("n1", want[i])
	}
	c.heartbeats(1)
	c.requireApplied(must, strings.Join(want, " "))

	for _, id := range c.ids[1:] {
		times := map[raft.Index]int{}
		for _, a := range appendsTo(id, c.sent) {
			for _, e := range a.Entries {
				times[e.Index]++
				rule.Equal(must, fmt.Sprintf("the number of messages to %s with %v", id, e), 1, times[e.Index])
			}
		}
	}

	must = rule.New(t, "an idle leader sends only its heartbeats").Given("idle", "for 10 intervals")
	c.sent = nil
	c.heartbeats(10)
	rule.Equal(must, "the number of messages to n2", 10, len(appendsTo("n2", c.sent)))
}

func TestCluster_RepairsFollowerThatLostEntries(t *testing.T) {
	must := rule.New(t, "the leader believes a rejection even below matchIndex, because a disk can lose entries").
		Given("n2", "acknowledges a and b, and starts again with an older copy of its data")
	c, _ := newClusterWithLeader(t, 3)
	follower := c.nodes["n2"]
	old := follower.disk
	c.propose("n1", "a")
	c.propose("n1", "b")

	follower.disk = old
	follower.start()
	c.heartbeats(1)
	c.requireApplied(must, "a b")
	requireSaved(must, follower)
}

// n3 repeats its requests until its own timeout, which is the longest.
func TestElectionTimer_DeafCandidateDoesNotBlockOthers(t *testing.T) {
	must := rule.New(t, "only the first grant of a vote resets the election timer (§5.2)").
		Given("n3", "a candidate that can send, but receives nothing").
		Given("timeouts", "30 ticks on n1, 40 on n2, and 50 on n3")
	c := newCluster(t, emptyLogs(3), timed, delays(map[string]int{"n2": 10, "n3": 20}))
	c.drop = func(m raft.Message) bool { return m.To == "n3" }
	c.nodes["n3"].Campaign()

	c.tick(45)
	c.nodes["n1"].requireRole(must.Given("then", "45 ticks pass"), raft.Leader, 2)
	requireCommitted(must, c, raft.Entry{Index: 1, Term: 2})
}
