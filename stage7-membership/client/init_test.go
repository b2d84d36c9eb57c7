package client

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/members"
	"raftworkbook/stage7-membership/api"
)

// When init succeeds.

func TestInit_WaitsUntilEveryNodeIsReady(t *testing.T) {
	rule.Is(t, "if the cluster exists, init succeeds as soon as every node knows a leader and a committed entry")

	reports := func(name string, status api.NodeStatus) handler {
		status.Node = name
		return withMembers(func(api.Request) *api.Response { return &api.Response{Status: &status} })
	}
	ready := api.NodeStatus{Cluster: "c", Leader: "n1", CommitIndex: 1}

	for name, n2 := range map[string]api.NodeStatus{
		"n2 knows no leader":                        {Cluster: "c", CommitIndex: 1},
		"n2 knows no committed entry":               {Cluster: "c", Leader: "n1"},
		"n2 is empty, and another cluster dials it": {MissedBy: "other"},
	} {
		withCluster(t, []handler{reports("n1", ready), reports("n2", n2), nil}, func(t *testing.T, c *fakeCluster) {
			time.AfterFunc(pollPause/2, func() { c.set("n2", reports("n2", ready)) }) // before the second poll

			_, err := c.Init(t.Context(), []members.Member{{ID: "n1", Client: "n1"}, {ID: "n2", Client: "n2"}})

			require.NoError(t, err, name)
			require.Equal(t, pollPause, time.Since(c.started), name)
		})
	}
}

func TestInit_LateInterruptKeepsSuccess(t *testing.T) {
	rule.Is(t, "once init has seen that the cluster is ready, it succeeds even if it's interrupted before it returns")

	ready := withMembers(func(api.Request) *api.Response {
		return &api.Response{Status: &api.NodeStatus{Node: "n1", Cluster: "c", Leader: "n1", CommitIndex: 1}}
	})
	withCluster(t, []handler{ready}, func(t *testing.T, c *fakeCluster) {
		// Init asks for n1's status twice: first to identify the node, and then to see whether it's ready.
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		c.Tracef = func(format string, args ...any) {
			if fmt.Sprintf(format, args...) == "from n1: ok" && len(c.asked(api.Status)) == 2 {
				interrupt()
			}
		}

		cluster, err := c.Init(ctx, []members.Member{{ID: "n1", Client: "n1"}})

		require.NoError(t, err)
		require.Equal(t, "c", cluster)
		require.Error(t, ctx.Err(), "the test must have interrupted init")
	})
}

// What the client reports when it can't create a cluster.

func TestInit_ErrorAfterBootstrapIsNotDefinite(t *testing.T) {
	rule.Is(t, "if no leader appears, init reports an unknown outcome only if it tried to create the cluster itself")

	withCluster(t, []handler{withoutLeader("")}, func(t *testing.T, c *fakeCluster) {
		requireError(t, api.Timeout, c.initN1())
	})

	withCluster(t, []handler{withoutLeader("c")}, func(t *testing.T, c *fakeCluster) {
		err := c.initN1()
		require.ErrorContains(t, err, "no leader has reached n1")
		requireError(t, api.Unavailable, err) // this call didn't create the cluster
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
		require.EqualError(t, c.initN1(), "unavailable: nothing changed (gave up after 10s); "+
			"cannot reach n1 at its client address n1: wrong certificate")
	})
}

func TestInit_RefusalDoesNotSayToRetry(t *testing.T) {
	rule.Is(t, "if init gives up on a node that has too many clients, it gives that reason and doesn't say to retry")

	withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
		c.rejectClients("too many clients; retry later")

		require.EqualError(t, c.initN1(), "unavailable: nothing changed (gave up after 10s); "+
			"cannot reach n1 at its client address n1: too many clients")
	})
}

func TestInit_ReportsNodesErrorImmediately(t *testing.T) {
	rule.Is(t, "if a node accepts the connection but rejects the request, init returns the node's error immediately")

	withCluster(t, []handler{failWith(api.WrongCluster)}, func(t *testing.T, c *fakeCluster) {
		require.EqualError(t, c.initN1(), "wrong_cluster: injected error")
		require.Zero(t, time.Since(c.started), "the call must take no time")
	})
}

func TestInit_ShortTimeoutBlamesNoNode(t *testing.T) {
	rule.Is(t, "if init runs out of time while it checks for an old cluster, it doesn't call a node unreachable")

	withCluster(t, []handler{withoutLeader("")}, func(t *testing.T, c *fakeCluster) {
		_, err := c.Init(within(t, time.Second), []members.Member{{ID: "n1", Client: "n1"}})

		require.ErrorContains(t, err, "nothing changed (gave up after 1s); init was still checking")
	})
}

// Every method ends the way Do does.

func TestMethods_EndLikeDo(t *testing.T) {
	rule.Is(t, "every method returns as soon as it's canceled, its time is up or the client is closed, and its error "+
		"wraps the cause and gives the outcome")

	n1 := []members.Member{{ID: "n1", Client: "n1"}}
	down := []members.Member{{ID: "n5", Client: "n5"}}
	create := func(initial []members.Member) func(context.Context, *Client) error {
		return func(ctx context.Context, c *Client) error {
			_, err := c.Init(ctx, initial)
			return err
		}
	}

	for _, tc := range []struct {
		name       string
		n1         handler
		call       func(context.Context, *Client) error
		code, says string
	}{
		{"Init with a node that is down", nil, create(down), api.Unavailable, "nothing changed"},
		{"Init of a cluster that exists", withoutLeader("c"), create(n1), api.Unavailable, "nothing changed"},
		{"Init without a leader", withoutLeader(""), create(n1), api.Timeout, "the cluster was created"},
		{"ChangeMembers", listMembers("n1"), func(ctx context.Context, c *Client) error {
			_, _, err := c.ChangeMembers(ctx, nil, down)
			return err
		}, api.Unavailable, "nothing changed"},
		{"Transfer", noResponse, func(ctx context.Context, c *Client) error {
			_, err := c.Transfer(ctx, "n2")
			return err
		}, api.Unavailable, "no server could execute the request"},
		{"Ask", noResponse, func(ctx context.Context, c *Client) error {
			_, err := c.Ask(ctx, "n1", api.Request{Op: api.Status})
			return err
		}, api.Unavailable, ""},
	} {
		for _, cause := range []error{context.Canceled, errClosed, context.DeadlineExceeded} {
			t.Run(tc.name+"/"+cause.Error(), func(t *testing.T) {
				withCluster(t, []handler{tc.n1, nil}, func(t *testing.T, c *fakeCluster) {
					ctx, interrupt := context.WithCancel(t.Context())
					defer interrupt()
					time.AfterFunc(2*callTimeout, interrupt) // in case nothing else ends the call
					after := callTimeout / 2
					switch cause {
					case context.Canceled:
						time.AfterFunc(after, interrupt)
					case errClosed:
						time.AfterFunc(after, c.Close)
					default:
						after = callTimeout
					}

					err := tc.call(ctx, c.Client)

					require.Equal(t, after, time.Since(c.started))
					require.ErrorIs(t, err, cause)
					requireError(t, tc.code, err)
					require.ErrorContains(t, err, tc.says)
				})
			})
		}
	}
}

func TestMethods_ReleaseContexts(t *testing.T) {
	rule.Is(t, "no method leaves anything attached to the client's context once it has returned")

	n1 := []members.Member{{ID: "n1", Client: "n1"}}
	for name, call := range map[string]func(context.Context, *Client){
		"Init":          func(ctx context.Context, c *Client) { c.Init(ctx, n1) },
		"ChangeMembers": func(ctx context.Context, c *Client) { c.ChangeMembers(ctx, []string{"n2"}, nil) },
		"Transfer":      func(ctx context.Context, c *Client) { c.Transfer(ctx, "n2") },
		"Ask":           func(ctx context.Context, c *Client) { c.Ask(ctx, "n1", api.Request{Op: api.Status}) },
	} {
		withCluster(t, []handler{nil}, func(t *testing.T, c *fakeCluster) {
			c.ctx = opaqueContext{c.ctx}
			existing := goleak.IgnoreCurrent()

			call(within(t, time.Second), c.Client)

			require.NoError(t, goleak.Find(existing), "%s must release the client's context", name)
		})
	}
}

func TestInit_ClosedClientSendsNothing(t *testing.T) {
	rule.Is(t, "a client that has been closed doesn't contact any node, let alone create a cluster")

	withCluster(t, []handler{withoutLeader("")}, func(t *testing.T, c *fakeCluster) {
		c.Close()

		require.ErrorIs(t, c.initN1(), errClosed)
		require.Empty(t, c.asked(""))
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
