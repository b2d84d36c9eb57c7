package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/client"
)

// A copy of an empty node's directory.

func TestImage_CannotPassForMember(t *testing.T) {
	rule.Is(t, "a copy of a directory that was made before init or add named the node doesn't count as that member, "+
		"provided that the node was restarted or the client had it renew its ID")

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
		"a restart and a bare init request": func(c *cluster) {
			c.restart("n2")
			c.bootstrap()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newEmpty(t, 3, withElections)
				requireOK(t, c.do("n2", api.Request{ID: 7, Op: api.Status})) // as a health check would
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

func TestEmptyNode_AnswersToEarlierIDs(t *testing.T) {
	rule.Is(t, "an init or a change that lists an empty node succeeds, even if the node has restarted or renewed "+
		"its ID since the client learned it")

	synctest.Test(t, func(t *testing.T) {
		c := newEmpty(t, 3)
		first := c.changeOf("+n1 +n2").Add
		add := c.changeOf("+n3")

		for _, id := range []string{"n1", "n2", "n3"} {
			c.restart(id)
			requireOK(t, c.do(id, api.Request{ID: 7, Op: api.Status, RenewID: true}))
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
	rule.Is(t, "an interrupted add or replace succeeds when it's repeated, although the new node has restarted and "+
		"now reports another ID")

	for change, want := range map[string]string{"+n4": "n1 n2 n3 n4", "-n3 +n4": "n1 n2 n4"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.add("n4")
			c.crash("n4")
			first := c.changeOf(change)
			requireError(t, api.Timeout, c.do("n1", first))

			c.start("n4")

			require.NotEqual(t, first.Add[0].ID, c.id("n4"))
			c.change(change, want)
		})
	}
}
