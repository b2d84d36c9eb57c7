package server

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/trace"
	"raftworkbook/stage7-membership/api"
)

// The log, as an operator sees it.

func TestLog_DescribesLastEntries(t *testing.T) {
	rule.Is(t, "a node describes the last entries of its log, quoting unusual keys and truncating long values")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)

		c.do("n1", put("x", "1"))
		tooLong := strings.Repeat("é", 2*trace.MaxShown)
		c.do("n1", api.Request{ID: 1, Op: api.CAS, Key: "a key", Expect: new(""), Value: &tooLong})
		c.do("n1", api.Request{ID: 1, Op: api.Delete, Key: "x\n"})
		c.waitForHeartbeat()

		entries, more := c.node("n2").Entries(0)
		require.Equal(t, []string{
			"1@1 members n1 n2 n3",
			"2@2 no-op",
			"3@2 put x 1",
			`4@2 cas "a key" "" "` + strings.Repeat("é", trace.MaxShown) + `"...`,
			`5@2 delete "x\n"`,
		}, entries)
		require.False(t, more, "no entries may be left out")

		last, more := c.node("n2").Entries(1)
		require.Equal(t, entries[len(entries)-1:], last)
		require.True(t, more, "the node must say that it has left entries out")
	})
}

func TestLog_LimitsNumberOfEntries(t *testing.T) {
	rule.Is(t, "a node describes 20 entries by default and 1,000 at most, and says whether there are older ones")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		growTo := func(length int) {
			for int(c.status("n1").LastIndex) < length {
				c.put("n1", "x", "1")
			}
		}
		requireEntries := func(limit uint64, want int, wantMore bool) {
			t.Helper()
			entries, more := c.node("n1").Entries(limit)
			require.Equal(t, want, len(entries), "the number of entries")
			require.Equal(t, wantMore, more, "whether there are older entries")
		}

		growTo(20)
		requireEntries(0, 20, false)
		growTo(21)
		requireEntries(0, 20, true)

		growTo(1001)
		requireEntries(1000, 1000, true)
		requireEntries(1001, 1000, true)
	})
}

func TestLog_OmitsCompactedEntries(t *testing.T) {
	rule.Is(t, "after compaction, a node reports older entries only if its log still contains them")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.put("n1", "x", "1")
		require.Nil(t, c.node("n1").Snapshot())
		c.put("n1", "x", "2")
		c.put("n1", "x", "3")
		all, _ := c.node("n1").Entries(api.MaxLog)
		require.Less(t, len(all), int(c.status("n1").LastIndex), "this test needs a compacted log")

		_, more := c.node("n1").Entries(uint64(len(all)))
		require.False(t, more, "the node has described every entry that it still has")

		_, more = c.node("n1").Entries(uint64(len(all) - 1))
		require.True(t, more, "the node has left an entry out")
	})
}

func TestLog_FitsOneLine(t *testing.T) {
	rule.Is(t, "if the requested entries don't all fit in one line, the client gets the newest entries that fit")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		long := strings.Repeat("\U0010ffff", trace.MaxShown) // each rune is sent as \\U0010ffff (11 bytes)

		// Stay below the limit on the number of entries, so that entries are left out only because of their size.
		for range api.MaxLog - 10 {
			c.send("n1", api.Request{ID: 1, Op: api.CAS, Key: long, Expect: &long, Value: &long})
		}
		c.put("n1", "newest", "1")

		client := c.connect("n1")
		client.send(`{"id":1,"op":"log","limit":1000}`)
		line := client.line()

		const slack = 68 << 10 // room for one more entry, a member list and the rest of the response
		require.Less(t, len(line), api.MaxLine, "the response's length")
		require.Greater(t, len(line), api.MaxLine-slack, "as many entries as fit")

		var resp api.Response
		require.NoError(t, json.Unmarshal([]byte(line), &resp))
		require.Contains(t, resp.Log[len(resp.Log)-1], "put newest 1")
		require.True(t, resp.More, "the response must say that entries are left out")
	})
}
