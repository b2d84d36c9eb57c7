package client

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/api"
)

// Which server an export asks.

func TestExport_AsksOnlyServerThatBeganIt(t *testing.T) {
	rule.Is(t, "only the server that sent the first page is asked for the next, and the export fails as soon as "+
		"that server is down or has dropped it")

	for _, test := range []struct {
		name  string
		later handler
		fails bool
	}{
		{"the server responds", sendPage, false},
		{"the connection breaks", inSequence(disconnect, sendPage), false},
		{"the server is down", nil, true},
		{"the server has dropped the export", failWith(api.Unavailable), true},
	} {
		withCluster(t, []handler{redirectTo("n2"), sendPage}, func(t *testing.T, c *fakeCluster) {
			export := c.NewExport("")
			_, err := export.Next(t.Context())
			require.NoError(t, err, test.name)

			c.set("n2", test.later)
			_, err = export.Next(within(t, time.Minute))

			if test.fails {
				requireError(t, api.Unavailable, err)
			} else {
				require.NoError(t, err, test.name)
			}
			require.Less(t, time.Since(c.started), maxBackoff, test.name)
			for _, r := range c.requests(api.Export)[2:] { // the first two found the leader
				require.Equal(t, "n2", r.at, test.name)
				require.Equal(t, uint64(cursor), r.Cursor, test.name)
				require.Equal(t, "x", r.After, test.name)
			}
		})
	}
}

func TestExport_GivesUpOnSilentServer(t *testing.T) {
	rule.Is(t, "an export waits for a silent server until its deadline, and then fails with a definite error")

	withCluster(t, []handler{inSequence(sendPage, noResponse)}, func(t *testing.T, c *fakeCluster) {
		export := c.NewExport("")
		_, err := export.Next(t.Context())
		require.NoError(t, err)

		_, err = export.Next(within(t, time.Minute))

		requireError(t, api.Unavailable, err)
		require.Equal(t, time.Minute, time.Since(c.started))
	})
}

func TestExport_IsNeverStale(t *testing.T) {
	rule.Is(t, "an export is linearizable, even if the client's other reads may be stale")

	withCluster(t, []handler{sendPage}, func(t *testing.T, c *fakeCluster) {
		c.MaxStaleness = time.Hour

		_, err := c.NewExport("").Next(t.Context())
		require.NoError(t, err)
		_, err = c.Do(t.Context(), api.Request{Op: api.Export})
		require.NoError(t, err)

		for _, r := range c.requests(api.Export) {
			require.Nil(t, r.MaxStalenessMS)
			require.Zero(t, r.MinIndex)
		}
	})
}

const cursor = 7315

// sendPage responds with a page that isn't the last.
func sendPage(api.Request) *api.Response {
	return &api.Response{OK: true, Pairs: []api.Pair{{Key: "x", Value: "1"}}, More: true, Cursor: cursor, Index: 9}
}
