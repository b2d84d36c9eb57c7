package server

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/node/trace"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/raft"
)

func TestLog_DescribesLastEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.do("n1", put("x", "1"))
		c.do("n1", api.Request{ID: 1, Op: api.CAS, Key: "a key", Expect: new(""), Value: new(strings.Repeat("é", 100))})
		c.do("n1", api.Request{ID: 1, Op: api.Delete, Key: "x\n"})
		c.waitForHeartbeat()

		entries, more := c.node("n2").Entries(0)
		require.Equal(t, []string{
			"1@1 members n1 n2 n3",
			"2@2 no-op",
			"3@2 put x 1",
			`4@2 cas "a key" "" "` + strings.Repeat("é", trace.MaxShown) + `"`,
			`5@2 delete "x\n"`,
		}, entries)
		require.False(t, more)

		last, more := c.node("n2").Entries(1)
		require.Equal(t, entries[len(entries)-1:], last)
		require.True(t, more)
	})
}

func TestLog_FitsOneLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		long := strings.Repeat("\U0010ffff", trace.MaxShown) // each takes 11 bytes: "\\U0010ffff"
		for range api.MaxLog {
			c.send("n1", api.Request{ID: 1, Op: api.CAS, Key: long, Expect: &long, Value: &long})
		}
		c.put("n1", "newest", "1")
		client := c.connect("n1")
		client.send(`{"id":1,"op":"log","limit":1000}`)
		line := client.line()
		require.Less(t, len(line), api.MaxLine)
		require.Greater(t, len(line), api.MaxLine-4<<10, "as many entries as fit")
		var resp api.Response
		require.NoError(t, json.Unmarshal([]byte(line), &resp))
		require.Contains(t, resp.Log[len(resp.Log)-1], "put newest 1")
		require.True(t, resp.More)
	})
}

// events returns the events of a node while f runs.
func (c *cluster) events(id string, f func()) (events []trace.Event) {
	n := c.node(id)
	n.tracer.explain = func(e trace.Event) { events = append(events, e) }
	n.Trace(true)
	f()
	n.Trace(false)
	return events
}

// trace returns their text.
func (c *cluster) trace(id string, f func()) string {
	var text strings.Builder
	for _, e := range c.events(id, f) {
		e.Uptime = nil
		text.WriteString(e.String())
	}
	return text.String()
}

func TestTrace_BeginsWithWholeState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.put("n1", "x", "1")
		c.waitForHeartbeat()

		e := c.events("n1", c.waitForHeartbeat)[0]
		last := e.After.LastIndex
		require.Equal(t, "put x 1", e.Entries[last-1].Text)
		require.Equal(t, []trace.Pair{{Key: "x", Value: "1"}}, e.Store.Pairs)
		require.Len(t, e.Detail.Voters, 3)
		require.Equal(t, last, e.Detail.Progress[1].MatchIndex)
		require.Equal(t, last+1, e.Detail.Progress[1].NextIndex)
	})
}

func TestTrace_MarksRetry(t *testing.T) {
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

func TestTrace_ExplainsChangesAndOmitsHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		require.Empty(t, c.trace("n2", c.waitForHeartbeat))
		require.Equal(t, `n2   recv      n1 t2 append prev=2@2 [3@2] commit=2
     before    follower t2 leader=n1 last=2@2 commit=2 applied=2
     after     follower t2 leader=n1 last=3@2 commit=2 applied=2
     persist   3@2 put x 1
     send      n1 t2 appended 3
     log       1@1 2..3@2
n2   recv      n1 t2 append prev=3@2 [] commit=3
     before    follower t2 leader=n1 last=3@2 commit=2 applied=2
     after     follower t2 leader=n1 last=3@2 commit=3 applied=3
     because   commitIndex rises from 2 to 3
     send      n1 t2 appended 3
     commit    3@2
     log       1@1 2..3@2
`, c.trace("n2", func() { c.put("n1", "x", "1"); c.waitForHeartbeat() }))
	})
}

func TestTrace_NamesNodesOfOperatorsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add("n4")
		require.Contains(t, c.trace("n1", func() { c.do("n1", c.changeOf("-n3 +n4")) }), "change -n3 +n4")
		require.Contains(t, c.trace("n1", func() { c.do("n1", transfer("n2")) }), "transfer n2")
	})
}

func TestTrace_ShowsReadThatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.waitForHeartbeat()

		events := c.events("n1", func() { c.do("n1", api.Request{ID: 1, Op: api.Get, Key: "x"}) })
		waits := func(e trace.Event) bool { return e.Detail.Reads.Round > e.Detail.Progress[1].AckedRound }
		require.True(t, slices.ContainsFunc(events, waits))
		require.Zero(t, events[len(events)-1].Detail.Reads)
	})
}

func TestTrace_ExplainsElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFollowers(t, 1, withElections)
		text := c.trace("n1", func() { c.waitForLeader("") })
		require.Regexp(t, `because +§5\.2: no message from a leader for \d+ ms`, text)
		require.Regexp(t, `persist +term \d \(votes for n1\) \d@\d no-op`, text)
	})
}

func TestTrace_ShowsInstalledSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		text := c.trace("n2", func() {
			c.deliver(raft.Message{From: "n1", To: "n2", Term: c.status("n1").Term,
				InstallSnapshot: &raft.InstallSnapshot{
					LastIncludedIndex: 9,
					LastIncludedTerm:  1,
					Done:              true,
					Round:             99,
				}})
		})
		require.Contains(t, text, "persist   snapshot up to 9@1")
	})
}
