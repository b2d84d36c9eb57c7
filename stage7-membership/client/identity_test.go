package client

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/api"
)

// A client stays with one cluster.

func TestPin_ClientStaysWithItsCluster(t *testing.T) {
	rule.Is(t, "once a cluster has executed a request, the client won't use another cluster, even at the same address")

	withCluster(t, []handler{inCluster("ours", acceptAll), nil}, func(t *testing.T, c *fakeCluster) {
		require.NoError(t, c.Put(t.Context(), "k", "v"))

		c.set("n1", inCluster("other", acceptAll))
		requireError(t, api.WrongCluster, c.Put(t.Context(), "k", "v"))

		c.set("n2", inCluster("ours", acceptAll))
		require.NoError(t, c.Put(t.Context(), "k", "v"))
	})
}

func TestPin_ForgottenNodeDoesNotCount(t *testing.T) {
	rule.Is(t, "a node left over from a dead cluster can't tie the client to that cluster just by responding first")

	forgotten := inCluster("dead", func(r api.Request) *api.Response {
		if r.Kind() != api.Local {
			return failWith(api.Unavailable)(r)
		}
		return &api.Response{Index: 99, Members: []api.Member{{Client: "n1"}}}
	})

	withCluster(t, []handler{forgotten, nil}, func(t *testing.T, c *fakeCluster) {
		_, err := c.Do(t.Context(), api.Request{Op: api.Members})
		require.NoError(t, err)

		c.set("n2", inCluster("live", withMembers(acceptAll, "n2")))
		require.NoError(t, c.Put(t.Context(), "k", "v"))

		require.Equal(t, []string{"n2"}, c.servers())
		require.Zero(t, c.index, "the client must forget the other cluster's index")
	})
}

func TestPin_RedirectStaysInCluster(t *testing.T) {
	rule.Is(t, "a redirect can't lead the client into another cluster")

	handlers := []handler{inCluster("ours", redirectTo("n2")), inCluster("other", acceptAll), nil}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		c.given = c.given[:1]

		_, _, err := c.Get(t.Context(), "k")

		requireError(t, api.WrongCluster, err)
	})
}

func TestPin_CanBeSetBeforehand(t *testing.T) {
	rule.Is(t, "a client configured with a cluster ID skips nodes in other clusters from the start")

	handlers := []handler{inCluster("other", acceptAll), inCluster("ours", acceptAll)}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		c.Cluster = "ours"

		require.NoError(t, c.Put(t.Context(), "k", "v"))

		require.Equal(t, []string{"n2"}, c.asked(api.Put))
	})
}

func TestPin_ConcurrentCallsUseOneCluster(t *testing.T) {
	rule.Is(t, "if two clusters execute a new client's first calls, the client keeps using the cluster that responds "+
		"first")

	handlers := []handler{
		inCluster("slow", delayed(time.Millisecond, withMembers(acceptAll, "n1"))),
		inCluster("fast", acceptAll),
	}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		get := api.Request{Op: api.Get, Key: "k"}
		first := make(chan api.Response)
		go func() {
			resp, _ := c.Do(t.Context(), get)
			first <- resp
		}()
		synctest.Wait()

		_, err := c.given[1].sendOnce(t.Context(), get)
		require.Nil(t, err)

		require.Equal(t, "fast", (<-first).Cluster)
		require.Equal(t, names, c.servers())
	})
}

func TestError_OfOwnClusterComesFirst(t *testing.T) {
	rule.Is(t, "a call reports an error from the client's own cluster rather than a later error from a node outside it")

	handlers := []handler{
		inCluster("ours", failWith(api.Stale)),
		failWith(api.Unavailable),
		inCluster("other", acceptAll),
	}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		c.Cluster = "ours"

		_, _, err := c.Get(t.Context(), "k")

		requireError(t, api.Stale, err)
	})
}
