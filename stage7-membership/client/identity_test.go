package client

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/stage7-membership/api"
)

// inCluster makes a server a node of the cluster with this ID.
func inCluster(id string, h handler) handler {
	return func(r api.Request) *api.Response {
		resp := failWith(api.WrongCluster)(r)
		if r.Cluster == "" || r.Cluster == id {
			resp = h(r)
		}
		resp.Cluster = id
		return resp
	}
}

func TestPin_ClientStaysWithItsCluster(t *testing.T) {
	withCluster(t, []handler{inCluster("ours", acceptAll), nil}, func(t *testing.T, c *fakeCluster) {
		require.NoError(t, c.Put(t.Context(), "k", "v"))
		c.set("n1", inCluster("other", acceptAll))
		requireError(t, api.WrongCluster, c.Put(t.Context(), "k", "v"))
		c.set("n2", inCluster("ours", acceptAll))
		require.NoError(t, c.Put(t.Context(), "k", "v"))
	})
}

func TestPin_ForgottenNodeDoesNotCount(t *testing.T) {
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
		require.Zero(t, c.index)
	})
}

func TestPin_RedirectStaysInCluster(t *testing.T) {
	handlers := []handler{inCluster("ours", redirectTo("n2")), inCluster("other", acceptAll), nil}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		c.given = c.given[:1]
		_, _, err := c.Get(t.Context(), "k")
		requireError(t, api.WrongCluster, err)
	})
}

func TestPin_CanBeSetBeforehand(t *testing.T) {
	handlers := []handler{inCluster("other", acceptAll), inCluster("ours", acceptAll)}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		c.Cluster = "ours"
		require.NoError(t, c.Put(t.Context(), "k", "v"))
		require.Equal(t, []string{"n2"}, c.asked(api.Put))
	})
}

func TestPin_ConcurrentCallsUseOneCluster(t *testing.T) {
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
