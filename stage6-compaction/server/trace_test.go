package server

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/trace"
	"raftworkbook/stage6-compaction/api"
	"raftworkbook/stage6-compaction/raft"
)

// What a node's trace shows.

func TestTrace_BeginsWithCurrentState(t *testing.T) {
	rule.Is(t, "a trace begins with the node's current state: its latest entries, its first few keys and what it "+
		"knows of its followers")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.put("n1", "x", "1")
		c.waitForHeartbeat()

		e := c.events("n1", c.waitForHeartbeat)[0]

		last := e.After.LastIndex
		require.Equal(t, "put x 1", e.Entries[last-1].Text)
		require.Equal(t, []trace.Pair{{Key: "x", Value: "1"}}, e.Store.Pairs)
		require.Len(t, e.Detail.Voters, 3, "the voters in the trace")
		require.Equal(t, last, e.Detail.Progress[1].MatchIndex)
		require.Equal(t, last+1, e.Detail.Progress[1].NextIndex)
	})
}

func TestTrace_IsTurnedOnAndOffByRequest(t *testing.T) {
	rule.Is(t, `a client can turn tracing "on" and "off", and any other word is an error that changes nothing`)

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		var events atomic.Int64
		c.node("n1").tracer.explain = func(trace.Event) { events.Add(1) }

		for _, step := range []struct {
			word       string
			ok, traced bool
		}{{"on", true, true}, {"yes", false, true}, {"off", true, false}, {"yes", false, false}} {
			resp := c.do("n1", api.Request{ID: 1, Op: api.Trace, Value: &step.word})
			require.Equal(t, step.ok, resp.OK, "the response to %q is %s", step.word, show(resp))

			events.Store(0)
			c.put("n1", "x", "1")
			require.Equal(t, step.traced, events.Load() > 0, "whether a write is traced after %q", step.word)
		}
	})
}

func TestTrace_RecordsNothingWhileOff(t *testing.T) {
	rule.Is(t, "while tracing is off, a node collects no trace data, which would otherwise pile up until memory ran "+
		"out")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)

		n := c.node("n1")
		n.Lead()
		write := put("x", "1")
		write.Session = c.do("n1", api.Request{ID: 1, Op: api.Register}).Session
		write.Seq = 1
		requireOK(t, c.do("n1", write))
		requireOK(t, c.do("n1", write)) // a trace would mark this one as a retry
		requireOK(t, c.do("n1", get("x")))

		n.locked(func() { require.Equal(t, tracer{started: n.tracer.started}, n.tracer) })
	})
}

func TestNode_ShowsReadyToTracer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a trace shows the entries that a leader saves").Given("n1", "gets put x 1")
		c := newCluster(t, 3)

		text := c.trace("n1", func() { c.put("n1", "x", "1") })

		require.True(must, strings.Contains(text, "persist"),
			"the trace doesn't show that n1 saves the entry; handleReady must pass each Ready to n.tracer.ready")
	})
}

func TestTrace_ExplainsChangesAndOmitsHeartbeats(t *testing.T) {
	rule.Is(t, "a trace shows and explains each message that changes a node's state, and omits idle heartbeats")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)

		require.Empty(t, c.trace("n2", c.waitForHeartbeat), "the trace must leave out idle heartbeats")

		require.Equal(t, `n2   recv      n1 t1 append prev=1@1 [2@1] commit=1
     before    follower t1 leader=n1 last=1@1 commit=1 applied=1
     after     follower t1 leader=n1 last=2@1 commit=1 applied=1
     persist   2@1 put x 1
     send      n1 t1 appended 2
     log       1..2@1
n2   recv      n1 t1 append prev=2@1 [] commit=2
     before    follower t1 leader=n1 last=2@1 commit=1 applied=1
     after     follower t1 leader=n1 last=2@1 commit=2 applied=2
     because   commitIndex rises from 1 to 2
     send      n1 t1 appended 2
     commit    2@1
     log       1..2@1
`, c.trace("n2", func() { c.put("n1", "x", "1"); c.waitForHeartbeat() }))
	})
}

func TestTrace_MarksRetry(t *testing.T) {
	rule.Is(t, "if the store already has the response to a retried write, a trace marks its entry as a retry, since "+
		"the write isn't applied again")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		write := put("x", "1")
		write.Session = c.do("n1", api.Request{ID: 1, Op: api.Register}).Session
		write.Seq = 1

		var retries []uint64
		for _, e := range c.events("n1", func() { c.do("n1", write); c.do("n1", write) }) {
			retries = append(retries, e.Retries...)
		}

		require.Equal(t, []uint64{uint64(c.status("n1").LastIndex)}, retries)
	})
}

func TestTrace_ShowsReadThatWaits(t *testing.T) {
	rule.Is(t, "a trace shows a linearizable read only while it waits for its heartbeat round to be acknowledged")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.waitForHeartbeat()

		events := c.events("n1", func() { c.do("n1", api.Request{ID: 1, Op: api.Get, Key: "x"}) })

		waits := func(e trace.Event) bool { return e.Detail.Reads.Round > e.Detail.Progress[1].AckedRound }
		require.True(t, slices.ContainsFunc(events, waits), "an event must show that the read waits for its round")
		require.Zero(t, events[len(events)-1].Detail.Reads, "the last event must show no read")

		// A read also stops waiting when it times out, or when the leader steps down.
		shown := func() int { return c.events("n1", func() {})[0].Detail.Reads.Count }
		c.isolate("n1")
		c.events("n1", func() { c.do("n1", get("x")) })
		require.Zero(t, shown(), "the reads after a timeout")

		c.events("n1", func() { c.send("n1", get("x")) })
		require.Equal(t, 1, shown(), "the reads while one is waiting")
		c.deliver(raft.Message{From: "n2", To: "n1", Term: c.status("n1").Term + 1,
			AppendEntries: &raft.AppendEntries{}})
		require.Zero(t, shown(), "the reads after n1 has stepped down")
	})
}

func TestTrace_ExplainsElection(t *testing.T) {
	rule.Is(t, "a trace explains why a node starts an election and shows the vote that it saves")

	synctest.Test(t, func(t *testing.T) {
		c := newFollowers(t, 1, withElections)

		text := c.trace("n1", func() { c.waitForLeader("") })

		require.Regexp(t, `because +§5\.2: no message from a leader for \d+ ms`, text)
		require.Regexp(t, `persist +term \d \(votes for n1\) \d@\d no-op`, text)
	})
}

func TestTrace_ShowsInstalledSnapshot(t *testing.T) {
	rule.Is(t, "when a follower installs the leader's snapshot, its trace shows the snapshot being saved")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)

		text := c.trace("n2", func() {
			c.deliver(raft.Message{From: "n1", To: "n2", Term: c.status("n1").Term,
				InstallSnapshot: &raft.InstallSnapshot{
					LastIncludedIndex: 9, // beyond n2's log
					LastIncludedTerm:  1,
					Done:              true,
					Round:             99, // higher than any round that the leader has sent
				}})
		})

		require.Contains(t, text, "persist   snapshot up to 9@1")
	})
}

// events returns the trace events that a node emits while f runs.
func (c *cluster) events(id string, f func()) (events []trace.Event) {
	n := c.node(id)
	n.tracer.explain = func(e trace.Event) { events = append(events, e) }
	n.Trace(true)
	f()
	n.Trace(false)
	return events
}

// trace is like events, but returns the events formatted as text.
func (c *cluster) trace(id string, f func()) string {
	var text strings.Builder
	for _, e := range c.events(id, f) {
		e.Uptime = nil
		text.WriteString(e.String())
	}
	return text.String()
}
