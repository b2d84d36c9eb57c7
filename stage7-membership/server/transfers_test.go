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
	"raftworkbook/stage7-membership/raft"
)

// Leadership transfer on request (D§3.10).

func TestTransfer_CompletesWhenOtherLeads(t *testing.T) {
	rule.Is(t, "a leadership transfer to a healthy voter that has caught up succeeds within an election timeout, "+
		"even if that voter is already the leader (D§3.10)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)

		for _, id := range []string{"n2", "n3", "n1", "n1"} {
			begin := time.Now()
			requireOK(t, c.do(c.waitForLeader(""), transfer(id)))
			require.Less(t, time.Since(begin), electionTimeout, "the time until there is a new leader")
			require.Equal(t, id, c.waitForLeader(""))
		}
	})
}

func TestTransfer_StopsWritesUntilItIsGivenUp(t *testing.T) {
	rule.Is(t, "a leader rejects writes and membership changes during a transfer, and abandons the transfer after an "+
		"election timeout (D§3.10)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		requireError(t, api.NotCaughtUp, c.do("n1", c.changeOf("+n9"))) // later errors must not blame this old change
		c.isolate("n3")

		transferring := c.send("n1", transfer("n3"))
		requireError(t, api.Unavailable, c.do("n1", put("x", "1")))
		requireErrorSays(t, "leadership is being transferred", c.do("n1", c.changeOf("-n2")))
		n := c.node("n1")
		n.locked(func() { require.Zero(t, n.uncommitted, "the rejected write must not count as uncommitted") })

		time.Sleep(electionTimeout + 2*tick)
		c.put("n1", "x", "1")
		requireError(t, api.Canceled, c.requireAnswered(transferring)) // the request fails when the core gives up
	})
}

func TestTransfer_FailureStopsWritesOnce(t *testing.T) {
	rule.Is(t, "a client doesn't retry a transfer that the leader has abandoned, so writes are blocked only once")

	for election, limit := range map[time.Duration]time.Duration{
		electionTimeout: electionTimeout,
		2 * time.Second: 2 * time.Second, // the transfer outlasts a client's usual hedge delay
		time.Hour:       9 * time.Second, // the request times out before the election timeout
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3, func(c *Config) { c.Election = election })
			c.isolate("n3")

			c.command(func(ctx context.Context, operator *client.Client) {
				began := time.Now()
				_, err := operator.Do(ctx, transfer("n3"))
				require.ErrorContains(t, err, "canceled: n3 didn't take over in time")
				require.LessOrEqual(t, time.Since(began), limit+2*tick, "the time that the transfer took")
			})

			c.put("n1", "x", "1")
		})
	}
}

func TestTransfer_ToDeadNodeDelaysNoWrites(t *testing.T) {
	rule.Is(t, "once its connection to a node has closed, the leader rejects a transfer to it without blocking "+
		"writes, and a follower just redirects such a request")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		c.crash("n3")

		requireRedirect(t, "n1:7000", c.do("n2", transfer("n3")))
		requireError(t, api.Unavailable, c.do("n1", transfer("n3")))

		c.put("n1", "x", "1")
	})
}

func TestTransfer_ToNewMemberNeedsJointConsensus(t *testing.T) {
	rule.Is(t, "a new member can't be the target of a transfer while it's a learner, but can during joint consensus")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.send("n1", c.changeOf("+n2")) // n2 isn't running, so the test replies for it
		requireErrorSays(t, "n2 can't become the leader while it's joining", c.do("n1", transfer("n2")))

		c.acknowledge("n2", c.status("n1").LastIndex)
		require.True(t, c.node("n1").state().config.Joint, "this test needs joint consensus")

		// n2 is now a valid target, so the transfer fails only because n2 isn't running.
		requireErrorSays(t, "n2 isn't connected", c.do("n1", transfer("n2")))
	})
}

func TestTransfer_PicksReplacementWithSameName(t *testing.T) {
	rule.Is(t, "during joint consensus, if a voter and its replacement share a name, a transfer to that name picks "+
		"the replacement")

	n1 := raft.Member{ID: "n1#1"}
	old := raft.Member{ID: "n2#old"}
	replacement := raft.Member{ID: "n2#new"}
	joint := raft.Configuration{Voters: []raft.Member{n1, old}, Next: []raft.Member{n1, replacement}, Joint: true}

	id, _ := findVoter(joint, "n2")

	rule.Equal(t, "the target", replacement.ID, id)
}

func TestTransfer_FailureNamesOnlyKnownLeader(t *testing.T) {
	rule.Is(t, "a leader that is deposed during a transfer names its successor in the error, but only if it knows who "+
		"that is")

	for want, fromN2 := range map[string]raft.Message{
		"n2 has become the leader instead of n3": {AppendEntries: &raft.AppendEntries{}},
		"n3 didn't take over in time":            {RequestVote: &raft.RequestVote{Force: true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.isolate("n1")
			transferring := c.send("n1", transfer("n3"))

			fromN2.From = "n2"
			fromN2.To = "n1"
			fromN2.Term = c.status("n1").Term + 1
			c.deliver(fromN2)

			rule.Equal(t, "n1's role", raft.Follower, c.status("n1").Role)
			require.Contains(t, requireError(t, api.Canceled, c.receive(transferring)).Message, want)
		})
	}
}

func TestTransfer_MayTakeEffectAfterItsError(t *testing.T) {
	rule.Is(t, "a transfer that has timed out may still take effect, so its error says that the outcome is unknown")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.setFault(fault{delay: time.Second}, "n1>n3")

		short := transfer("n3")
		short.TimeoutMS = 100 // less than the link's delay
		err := requireError(t, api.Canceled, c.do("n1", short))
		require.False(t, err.Definite(), "the outcome must be unknown")

		time.Sleep(5 * time.Second) // enough for n1's slow messages to make n3 the leader
		require.Equal(t, "n3", c.leader())
	})
}

func TestTransfer_OutlastsImpatientRequest(t *testing.T) {
	rule.Is(t, "a request that times out doesn't cancel a transfer that another request is still waiting for")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.setFault(fault{delay: 100 * time.Millisecond}, "n1>n3")
		patient := c.send("n1", transfer("n3"))
		impatient := transfer("n3")
		impatient.TimeoutMS = 20 // less than the link's delay

		requireError(t, api.Canceled, c.do("n1", impatient))
		requireOK(t, c.receive(patient))
	})
}

func TestTransfer_CanceledOneIsNotRetried(t *testing.T) {
	rule.Is(t, "a transfer request fails if a later transfer replaces it, and its client doesn't retry it")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.isolate("n3")

		time.AfterFunc(tick, func() { c.send("n1", transfer("n1")) })
		c.command(func(ctx context.Context, operator *client.Client) {
			_, err := operator.Do(ctx, transfer("n3"))
			require.ErrorContains(t, err, "this transfer was superseded by a transfer to n1")
		})

		c.put("n1", "x", "1")
	})
}
