package client

import (
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/members"
	"raftworkbook/stage7-membership/api"
)

// How a client tracks membership changes (a problem posed in D§6.1).

func TestMove_FindsLeaderAtNewAddress(t *testing.T) {
	rule.Is(t, "the client can change a member's address even if that member is the leader and is reachable only at "+
		"its new address")

	follower := inCluster("ours", redirectTo("n3"))
	withCluster(t, []handler{follower, follower, nil, nil, leadsAsN3("ours")}, func(t *testing.T, c *fakeCluster) {
		require.NoError(t, c.moveN3())
		require.Equal(t, []string{"n5"}, c.asked(api.Change))
	})
}

func TestMove_NeedsNoOldAddressIfClusterIsSet(t *testing.T) {
	rule.Is(t, "a client configured with a cluster ID tries a member's new address even if no other server responds")

	withCluster(t, []handler{nil, nil, nil, nil, leadsAsN3("ours")}, func(t *testing.T, c *fakeCluster) {
		c.Cluster = "ours"

		require.NoError(t, c.moveN3())
		require.Equal(t, []string{"n5"}, c.asked(api.Change))
	})
}

func TestMove_TypoChangesNoOtherCluster(t *testing.T) {
	rule.Is(t, "if a mistyped new address belongs to another cluster, that cluster is left unchanged")

	for _, ours := range []handler{inCluster("ours", redirectTo("n3")), nil} {
		withCluster(t, []handler{ours, ours, nil, nil, leadsAsN3("other")}, func(t *testing.T, c *fakeCluster) {
			require.Error(t, c.moveN3())
			require.Empty(t, c.asked(api.Change), "no node may be asked for the change")
		})
	}
}

// An empty node would respond that it isn't in a cluster, and its advice would distract from the missing leader.
func TestMove_NewNodeIsNoFallback(t *testing.T) {
	rule.Is(t, "if a node is being added rather than moved or replaced under the same name, the client doesn't look "+
		"for the leader at that node's address until the node is in the member list")

	withCluster(t, []handler{inCluster("ours", failWith(api.Unavailable))}, func(t *testing.T, c *fakeCluster) {
		_, _, err := c.ChangeMembers(t.Context(), nil, []members.Member{{ID: "n6", Client: "n6"}})

		require.ErrorContains(t, err, "n1, n2, n3, n4, n5: injected error")
		require.NotContains(t, err.Error(), "n6")
	})
}

// leadsAsN3 responds as node n3, the leader of a cluster whose configuration still lists its old address, "n3".
func leadsAsN3(cluster string) handler {
	return inCluster(cluster, func(r api.Request) *api.Response {
		if r.Op == api.Status {
			return &api.Response{Status: &api.NodeStatus{Node: "n3", ID: "n3", Cluster: cluster}}
		}
		return withMembers(acceptAll, "n1", "n2", "n3")(r)
	})
}

// moveN3 asks the cluster to change n3's address to "n5", which isn't one of the client's original addresses.
func (c *fakeCluster) moveN3() error {
	c.nodes = c.nodes[:3]
	c.given = c.given[:3]
	_, _, err := c.ChangeMembers(c.t.Context(), []string{"n3"}, []members.Member{{ID: "n3", Client: "n5"}})
	return err
}
