package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/members"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/client"
)

// A copy of an empty node's directory.

func TestImage_CannotPassForMember(t *testing.T) {
	rule.Is(t, "a copy of a directory that was made before init or add named the node doesn't count as that member, "+
		"even if an earlier command had asked for its ID, and then failed")

	for name, join := range map[string]func(c *cluster){
		"init": func(c *cluster) {
			_, err := c.runInit("n1", "n2", "n3")
			require.NoError(c.t, err)
		},
		"add": func(c *cluster) {
			_, err := c.runInit("n1", "n3")
			require.NoError(c.t, err)
			c.command(func(ctx context.Context, operator *client.Client) {
				_, _, err = operator.ChangeMembers(ctx, nil, c.listed("n2"))
			})
			require.NoError(c.t, err)
		},
		"concurrent inits": func(c *cluster) { c.runInits(3) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newEmpty(t, 3, withElections)
				c.renewID("n2") // as a command would that then fails
				image := c.copyDisk("n2")
				join(c)
				c.waitForLeader("")
				c.waitForHeartbeat()
				c.crash("n3")
				c.put(c.waitForLeader("n3"), "x", "1")

				c.crash("n1", "n2")
				c.disks["n2"] = image
				c.start("n2")
				c.start("n3")
				time.Sleep(2 * reconnectTime)

				require.Empty(t, c.leader(), "n2 and n3 both lack x, so they must not elect a leader")
				require.Empty(t, c.node("n2").Cluster())
			})
		})
	}
}

func TestImage_AfterFailedAdd(t *testing.T) {
	rule.Is(t, "a copy that was made between a failed add and a successful one doesn't count as the member, "+
		"although the cluster has listed the copy's ID as a learner")

	synctest.Test(t, func(t *testing.T) {
		c := newEmpty(t, 3, withElections)
		_, err := c.runInit("n1", "n2")
		require.NoError(t, err)
		add := func(n3 members.Member) (err error) {
			c.command(func(ctx context.Context, operator *client.Client) {
				_, _, err = operator.ChangeMembers(ctx, nil, []members.Member{n3})
			})
			return err
		}

		require.Error(t, add(members.Member{ID: "n3", Peer: "n3:7109", Client: "n3:7000"}), "the port is mistyped")
		image := c.copyDisk("n3")
		require.NoError(t, add(c.listed("n3")[0]))
		c.waitForHeartbeat()
		c.crash("n2")
		c.put(c.waitForLeader("n2"), "x", "1")

		c.crash("n1", "n3")
		c.disks["n3"] = image
		c.start("n2")
		c.start("n3")
		time.Sleep(2 * reconnectTime)

		require.Empty(t, c.leader(), "n2 and n3 both lack x, so they must not elect a leader")
	})
}

func TestEmptyNode_ReportsOnlyNewIDs(t *testing.T) {
	rule.Is(t, "an empty node reports an ID only to a request with renew_id, and never the same one twice, "+
		"whereas a member always reports the ID under which it joined")

	synctest.Test(t, func(t *testing.T) {
		c := newEmpty(t, 2)
		first, second := c.renewID("n1"), c.renewID("n1")
		require.NotEqual(t, first, second)
		require.Equal(t, second, c.node("n1").state().ID, "the live view finds a node in a configuration by this ID")

		wrongInit := api.Request{Op: api.Init, Members: c.changeOf("+n2").Add}
		for _, r := range []api.Request{{Op: api.Status}, {Op: api.Snapshot}, wrongInit} {
			r.ID = 7
			require.NotContains(t, show(c.do("n1", r)), "n1#", r.Op)
		}

		own := api.Member{ID: first, Peer: "n1:7100", Client: "n1:7000"}
		requireOK(t, c.do("n1", api.Request{ID: 7, Op: api.Init, Members: []api.Member{own}}))
		require.Equal(t, first, c.renewID("n1"))
		require.Equal(t, first, c.status("n1").ID)
	})
}

func TestInit_FirstOfSeveralWins(t *testing.T) {
	rule.Is(t, "if several clients have each been given other IDs, all their inits succeed, and the first one's "+
		"IDs become the members")

	synctest.Test(t, func(t *testing.T) {
		c := newEmpty(t, 3)
		var lists [3][]api.Member
		for i := range lists {
			for _, m := range c.members {
				lists[i] = append(lists[i], api.Member{ID: c.renewID(m.ID), Peer: m.Peer, Client: m.Client})
			}
		}

		for _, i := range []int{1, 0, 2} { // the winner's IDs are neither the oldest nor the newest
			requireOK(t, c.do("n1", api.Request{ID: 7, Op: api.Init, Members: lists[i]}))
		}

		c.put(c.waitForLeader(""), "x", "1")
		c.requireValue("x", "1", "n1", "n2", "n3")
		for i, m := range c.members {
			require.Equal(t, lists[1][i].ID, c.status(m.ID).ID)
		}
	})
}

func TestEmptyNode_AnswersToEarlierIDs(t *testing.T) {
	rule.Is(t, "an init or a change that lists an empty node succeeds, even if the node has restarted or reported "+
		"another ID since the client asked")

	synctest.Test(t, func(t *testing.T) {
		c := newEmpty(t, 3)
		first := c.changeOf("+n1 +n2").Add
		first[0].ID = c.renewID("n1")
		first[1].ID = c.renewID("n2")
		add := c.changeOf("+n3")
		add.Add[0].ID = c.renewID("n3")

		for _, id := range []string{"n1", "n2", "n3"} {
			c.restart(id)
			c.renewID(id)
			c.restart(id)
		}
		requireOK(t, c.do("n1", api.Request{ID: 7, Op: api.Init, Members: first}))
		requireOK(t, c.do(c.waitForLeader(""), add))

		for _, m := range append(first, add.Add...) {
			name := m.ID[:len("n1")]
			require.Equal(t, m.ID, c.restart(name).Status().ID, "a member keeps the ID under which it joined")
		}
		c.lead("n3")
		c.put("n3", "x", "1")
		c.requireValue("x", "1", "n1", "n2", "n3")
	})
}

func TestEmptyNode_RepeatedChangeContinues(t *testing.T) {
	rule.Is(t, "an interrupted add or replace succeeds when it's repeated, although the new node now reports "+
		"another ID")

	for change, want := range map[string]string{"+n4": "n1 n2 n3 n4", "-n3 +n4": "n1 n2 n4"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.add("n4")
			first := c.changeOf(change)
			first.Add[0].ID = c.renewID("n4")
			second := c.changeOf(change)
			second.Add[0].ID = c.renewID("n4")
			c.crash("n4")
			requireError(t, api.Timeout, c.do("n1", first))

			c.start("n4")
			resp := c.do("n1", second)

			requireOK(t, resp)
			require.Equal(t, want, names(resp.Members))
			require.Equal(t, first.Add[0].ID, c.status("n4").ID)
		})
	}
}
