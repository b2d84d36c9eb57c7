package server

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/trace"
	"raftworkbook/stage3-log-replication/api"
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
		c.put("n1", "x", "1")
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
