package client

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/members"
	"raftworkbook/stage7-membership/api"
)

// What the client reports when it can't create a cluster.

func TestInit_ErrorAfterBootstrapIsNotDefinite(t *testing.T) {
	rule.Is(t, "if no leader appears, init reports an unknown outcome only if it created the cluster itself")

	withCluster(t, []handler{withoutLeader("")}, func(t *testing.T, c *fakeCluster) {
		requireError(t, api.Timeout, c.initN1())
	})

	withCluster(t, []handler{withoutLeader("c")}, func(t *testing.T, c *fakeCluster) {
		err := c.initN1()
		require.ErrorContains(t, err, "no leader has reached n1")
		require.NotErrorAs(t, err, new(*api.Error), "this call didn't create the cluster")
	})
}

func TestInit_NeedsMember(t *testing.T) {
	rule.Is(t, "init refuses to create a cluster without members")

	withCluster(t, []handler{withoutLeader("")}, func(t *testing.T, c *fakeCluster) {
		_, err := c.Init(t.Context(), nil)
		require.EqualError(t, err, "a cluster needs at least one member")
	})
}

func TestInit_ReportsLatestProblem(t *testing.T) {
	rule.Is(t, "if a node's problem changes while init is waiting, the error reports the latest problem")

	for _, first := range []handler{nil, withoutLeader("c")} {
		withCluster(t, []handler{first}, func(t *testing.T, c *fakeCluster) {
			time.AfterFunc(time.Second, func() { c.set("n1", disconnect) })
			require.ErrorContains(t, c.initN1(), "the server closed the connection")
		})
	}
}

// RAFT_CLUSTER_ID may still be set in the shell from an earlier cluster.
func TestInit_RefusedWhenClusterIDIsSet(t *testing.T) {
	rule.Is(t, "a client configured with a cluster ID refuses to create a new cluster and explains why")

	withCluster(t, []handler{withoutLeader("")}, func(t *testing.T, c *fakeCluster) {
		c.Cluster = "earlier"

		require.ErrorContains(t, c.initN1(), "RAFT_CLUSTER_ID allows only cluster earlier")
		require.Empty(t, c.asked(api.Init), "no node may be asked to create a cluster")
	})
}

func TestInit_ReportsRejectedConnection(t *testing.T) {
	rule.Is(t, "if a node rejects the connection, init reports the reason instead of claiming that the node is missing")

	withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
		c.refuseConnection("n1", 0, "wrong certificate")
		require.EqualError(t, c.initN1(), "cannot reach n1 at its client address n1: wrong certificate")
	})
}

// withoutLeader responds as a node n1 that never learns of a leader. Its status reports the given cluster ID, which may
// be empty.
func withoutLeader(cluster string) handler {
	return func(api.Request) *api.Response {
		status := &api.NodeStatus{Node: "n1", Cluster: cluster}
		return &api.Response{Cluster: "c", Status: status, Members: []api.Member{}}
	}
}

func (c *fakeCluster) initN1() error {
	ctx := within(c.t, callTimeout)
	_, err := c.Init(ctx, []members.Member{{ID: "n1", Client: "n1"}})
	return err
}
