package client

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/members"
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
	rule.Is(t, "a node left over from a dead cluster doesn't tie the client to that cluster by sending its member list")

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

func TestPin_RedirectToNewServerStaysInCluster(t *testing.T) {
	rule.Is(t, "a redirect to a server that the client wasn't given can't lead it into another cluster")

	handlers := []handler{inCluster("ours", redirectTo("n2")), inCluster("other", acceptAll), nil}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		c.given = c.given[:1]

		_, _, err := c.Get(t.Context(), "k")

		requireError(t, api.WrongCluster, err)
	})
}

func TestPin_FailedAttemptKeepsCluster(t *testing.T) {
	rule.Is(t, "if a server that the client has discovered is down, empty or in another cluster, the client doesn't "+
		"forget which cluster it's looking for")

	other := inCluster("other", acceptAll)
	for _, n2 := range []handler{nil, failWith(api.Unavailable), other} {
		handlers := []handler{inCluster("ours", redirectTo("n2")), n2, other, nil}
		withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
			c.given = c.given[:1] // the other four servers now count as discovered

			_, _, err := c.Get(t.Context(), "k")

			requireError(t, api.WrongCluster, err)
			require.Contains(t, c.asked(api.Get), "n3", "the call must have reached the other cluster")
		})
	}
}

func TestPin_MemberListNeedsNoPin(t *testing.T) {
	rule.Is(t, "the client accepts a cluster's member list and ignores an older list, even before that cluster has "+
		"executed a request")

	withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
		c.updateMembers(api.Response{Cluster: "ours", Index: 7, Members: []api.Member{{Client: "n2"}}})
		require.Equal(t, []string{"n2"}, c.servers())

		c.updateMembers(api.Response{Cluster: "ours", Index: 6, Members: []api.Member{{Client: "n1"}}})
		require.Equal(t, []string{"n2"}, c.servers())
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

func TestChange_RefusesNodeOfOtherCluster(t *testing.T) {
	rule.Is(t, "the client refuses to add a node that belongs to another cluster, and doesn't ask for the change")

	handlers := []handler{withoutLeader("other"), inCluster("ours", listMembers("n2"))}
	withCluster(t, handlers, func(t *testing.T, c *fakeCluster) {
		c.nodes = c.nodes[1:]
		c.given = c.given[1:]

		_, _, err := c.ChangeMembers(t.Context(), nil, []members.Member{{ID: "n1", Client: "n1"}})

		require.ErrorContains(t, err, "n1 belongs to cluster other, not to ours")
		require.Empty(t, c.asked(api.Change), "no node may be asked for the change")
	})
}

func TestError_OfOwnClusterComesFirst(t *testing.T) {
	rule.Is(t, "if a member refuses a read as stale, and a node outside the cluster reports another problem later, a "+
		"read that gives up returns the member's error code")

	handlers := []handler{
		inCluster("ours", failWith(api.Unavailable)),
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
