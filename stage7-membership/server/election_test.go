package server

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/raft"
)

// Elections among running nodes (§5.2).

func TestConfig_LimitsHeartbeatAndElection(t *testing.T) {
	rule.Is(t, "the heartbeat interval must be at least one tick, the election timeout must be at least twice as "+
		"long, and each must be a whole number of ticks")

	check := func(heartbeat, election time.Duration) error {
		c := Config{ID: "n1", Heartbeat: heartbeat, Election: election}
		return c.Check()
	}

	require.NoError(t, check(tick, 10*tick))
	require.ErrorContains(t, check(0, 10*tick), "the heartbeat must be at least 10ms")

	require.NoError(t, check(5*tick, 10*tick))
	require.ErrorContains(t, check(5*tick, 9*tick), "at least twice the heartbeat")
	require.ErrorContains(t, check(5*tick, 10*tick+tick/2), "must be multiples of 10ms")
	require.ErrorContains(t, check(tick+tick/2, 10*tick), "must be multiples of 10ms")
}

func TestElection_KeepsLeaderThatWorks(t *testing.T) {
	rule.Is(t, "a cluster of any size elects a leader on its own and keeps it as long as nothing fails (§5.2)")

	for _, size := range []int{1, 2, 3, 5} {
		synctest.Test(t, func(t *testing.T) {
			c := newFollowers(t, size, withElections)
			id := c.waitForLeader("")
			term := c.status(id).Term

			for range 10 { // run for ten election timeouts, to catch unnecessary elections
				c.put(id, "x", "1")
				requireOK(t, c.do(id, get("x")))
				time.Sleep(electionTimeout)
			}

			require.Equal(t, term, c.status(id).Term)
		})
	}
}

func TestElection_ReplacesLeaderThatCrashed(t *testing.T) {
	rule.Is(t, "when the leader crashes, the remaining majority elects a new leader that has the last "+
		"acknowledged write (§5.4)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)

		old := "n1"
		for range 3 { // after the first iteration, each election needs the vote of a restarted node
			c.put(old, "x", old)

			c.crash(old)
			next := c.waitForLeader(old)
			requireFound(t, old, c.do(next, get("x")))

			c.start(old)
			old = next
		}
	})
}

func TestElection_ReplacesLeaderWhoseDiskHangs(t *testing.T) {
	rule.Is(t,
		"a leader whose disk hangs during a write is replaced, and follows the new leader once its disk recovers")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		c.put("n1", "x", "1")

		_, release := c.blockSyncs("n1")
		sent := c.send("n1", put("x", "2"))
		synctest.Wait()
		restore := c.hide("n1")

		next := c.waitForLeader("n1")
		c.put(next, "x", "3")
		c.requireWaiting(sent)

		release()
		synctest.Wait()
		restore()
		time.Sleep(reconnectTime)

		rule.Equal(t, "n1's role", raft.Follower, c.status("n1").Role)
		c.requireValue("x", "3", "n1", "n2", "n3")
	})
}

func TestElection_NeedsMoreThanHalf(t *testing.T) {
	rule.Is(t, "a cluster that's split into equal halves can't elect a leader until the network heals (§5.2)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, withElections)
		c.isolate("n1", "n2")
		time.Sleep(2*electionTimeout + tick) // wait until the leader has stepped down

		c.node("n1").Lead() // after a mere timeout, no node would get past the pre-vote

		const watched = 50 // in heartbeat intervals; long enough for several election timeouts
		for range watched {
			time.Sleep(heartbeat)
			for _, m := range c.members {
				require.False(t, c.status(m.ID).Role == raft.Leader, "%s leads without a majority", m.ID)
			}
		}

		c.heal()
		c.waitForLeader("")
	})
}

func TestLeader_StepsDownWithoutMajority(t *testing.T) {
	rule.Is(t, "a leader that is cut off from the majority steps down, rejects its pending linearizable reads, and "+
		"reports an unknown outcome for its pending writes (D§6.2)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5, withElections)
		c.isolate("n1")
		begin := time.Now()

		const patientMS = 5000 // long enough that no request times out on its own
		write := put("x", "1")
		write.TimeoutMS = patientMS
		read := get("x")
		read.TimeoutMS = patientMS

		written := c.send("n1", write)
		started := c.send("n1", read)
		queued := c.send("n1", read)

		requireError(t, api.Timeout, c.receive(written))
		for _, sent := range []sentRequest{started, queued} {
			err := requireError(t, api.Unavailable, c.receive(sent))
			require.Empty(t, err.Leader, "the error must not name a leader")
		}
		require.LessOrEqual(t, time.Since(begin), 2*electionTimeout) // it may take two quorum checks to notice
		require.False(t, c.status("n1").Role == raft.Leader, "n1 must have stepped down")
	})
}

func TestLeader_AcceptsRequestsThatArriveWithItsLastVote(t *testing.T) {
	rule.Is(t, "requests that arrive while a candidate is handling its deciding vote are served rather than rejected")

	synctest.Test(t, func(t *testing.T) {
		c := newFollowers(t, 3)
		c.isolate("n1")
		n := c.node("n1")
		n.Lead()

		s := c.status("n1")
		vote := raft.Message{From: c.id("n2"), To: s.ID, Term: s.Term,
			RequestVoteReply: &raft.RequestVoteReply{Granted: true}}
		var read, written sentRequest
		n.locked(func() {
			n.core.Step(vote)
			read = c.send("n1", get("x"))
			written = c.send("n1", put("x", "1"))
		})
		synctest.Wait()
		rule.Equal(t, "n1's role", raft.Leader, c.status("n1").Role)

		c.heal()
		requireOK(t, c.receive(read))
		requireOK(t, c.receive(written))
	})
}

// A leader on slow links.

func TestLeader_SurvivesFollowerOnNarrowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a follower that is catching up on small writes at 400 KB/s still gets heartbeats in "+
			"time, so there is no election").
			Given("n3", "has missed 600 KB")
		c := newCluster(t, 3, withElections)
		term := c.status("n1").Term
		c.crash("n3")
		const missed, size = 600_000, 10_000 // total bytes and bytes per write
		for range missed / size {
			c.put("n1", "x", strings.Repeat("a", size))
		}

		c.setFault(fault{bytesPerSecond: 400_000}, "n1>n3")
		c.start("n3")

		// If n3 timed out, it would lose the pre-vote and no term would change, so watch its role too.
		for range 5 * time.Second / tick { // about three times as long as the transfer should take
			time.Sleep(tick)
			rule.Equal(must, "n3's role", raft.Follower, c.status("n3").Role)
		}

		rule.Equal(must, "n1's term", term, c.status("n1").Term)
		rule.Equal(must, "n3's last index", c.status("n1").LastIndex, c.status("n3").LastIndex)
	})
}

func TestLeader_SurvivesLongestValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "at 10 Mbit/s, writing a maximum-size printable value doesn't trigger an election")
		c := newCluster(t, 3, withElections)
		term := c.status("n1").Term
		c.setFault(fault{bytesPerSecond: 1_250_000}, "n1>n2", "n1>n3") // 10 Mbit/s

		resp := c.do("n1", put("x", strings.Repeat("<", api.MaxValue))) // JSON may take six bytes for each <

		requireOK(must, resp)
		rule.Equal(must, "n2's term", term, c.status("n2").Term)
	})
}
