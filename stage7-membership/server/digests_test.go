package server

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/files"
	"raftworkbook/stage7-membership/raft"
)

// The disks were restored from different moments.

func TestDigest_FollowerWithOtherHistoryStops(t *testing.T) {
	rule.Is(t, "a follower whose entry differs from the leader's entry with the same index and term stops and keeps "+
		"a copy of its log, even if identical writes and no-ops follow that entry; replacing the follower repairs "+
		"the cluster")

	for _, elections := range []int{0, 2} {
		synctest.Test(t, func(t *testing.T) {
			c := newDiverged(t, elections)

			c.start("n3")
			time.Sleep(reconnectTime)

			c.requireStoppedByHistory("n3")
			require.NotEqual(t, "forgotten", c.value("n3", "x"), "n3 must not apply its own history")

			c.wipe("n3")
			require.NoError(t, c.runReplace("n3", "n3"))
			c.requireValue("x", "new", "n1", "n2", "n3")
		})
	}
}

func TestDigest_FollowerReturnsWithOtherHistoryInSameTerm(t *testing.T) {
	rule.Is(t, "every heartbeat carries a digest, so even a follower that has already matched the leader stops if it "+
		"restarts from a disk with another history")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		early := c.copyDisk("n3")
		c.diverge(0)
		other := c.disks["n3"]
		c.disks["n3"] = early
		c.start("n3")
		time.Sleep(reconnectTime)
		c.requireValue("x", "new", "n3")
		before := c.status("n2")

		c.crash("n3")
		c.disks["n3"] = other
		c.start("n3")
		time.Sleep(reconnectTime)

		require.Equal(t, before, c.status("n2"), "this test needs the same leader and term, and no new entries")
		c.requireStoppedByHistory("n3")
	})
}

func TestDigest_SumFollowsReplacedEntry(t *testing.T) {
	rule.Is(t, "once a new leader has replaced a follower's entry, its digest is compared with the new entry")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n1", "n3")
		before := c.status("n2")

		for i, value := range []string{"1", "2"} {
			term := before.Term + 1 + raft.Term(i)
			e := raft.Entry{Index: before.LastIndex + 1, Term: term, Command: commandFor(put("x", value))}
			m := heartbeatAfter(entry(before.LastIndex, before.LastTerm), "n1", "n2", term)
			m.AppendEntries.Entries = []raft.Entry{e}
			c.deliver(m)

			n := c.node("n2")
			heartbeat := envelope{Message: heartbeatAfter(e, "n1", "n2", term), Digest: &digest{e.Index, addToSum(0, e)}}
			n.locked(func() {
				require.Equal(t, term, n.core.Status().LastTerm, "this test needs n2 to have the entry")
				require.NoError(t, n.checkLogMatching(heartbeat))
			})
		}
	})
}

func TestDigest_LeaderWithOtherHistoryServesNothing(t *testing.T) {
	rule.Is(t, "if the node with the other history wins an election, its followers stop, so it can't serve that "+
		"history; restarting them without it and replacing it repairs the cluster")

	synctest.Test(t, func(t *testing.T) {
		c := newDiverged(t, 0)
		c.crash("n1", "n2")
		for _, id := range []string{"n1", "n2", "n3"} {
			c.start(id)
		}
		time.Sleep(reconnectTime)

		c.node("n3").Lead()
		c.waitForHeartbeat()

		require.Equal(t, raft.Leader, c.status("n3").Role, "this test needs n3 to have won")
		c.requireStoppedByHistory("n1", "n2")
		requireFailed(t, c.do("n3", get("x")))
		requireFailed(t, c.do("n3", staleGet("x")))

		c.wipe("n3")
		c.restart("n1")
		c.restart("n2")
		c.lead("n1")
		require.NoError(t, c.runReplace("n3", "n3"))
		c.requireValue("x", "new", "n1", "n2", "n3")
	})
}

func TestDigest_ComparesEntriesThatArriveAgain(t *testing.T) {
	rule.Is(t, "a message without a digest is accepted, unless the current leader has sent an entry that differs "+
		"from the follower's entry with the same index and term")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n1", "n3")
		before := c.status("n2")
		send := func(term raft.Term, command json.RawMessage) {
			m := heartbeatAfter(entry(before.LastIndex, before.LastTerm), "n1", "n2", term)
			m.AppendEntries.Entries = []raft.Entry{{Index: before.LastIndex + 1, Term: before.Term, Command: command}}
			c.deliver(m)
		}

		first := commandFor(put("x", "1"))
		send(before.Term, first)
		send(before.Term+1, first)
		send(before.Term, commandFor(put("x", "2")))
		require.Empty(t, c.takeViolations())

		send(before.Term+1, commandFor(put("x", "2")))
		c.requireStoppedByHistory("n2")
	})
}

func newDiverged(t *testing.T, elections int) *cluster {
	c := newCluster(t, 3)
	c.diverge(elections)
	return c
}

// diverge leaves a cluster in which n1 and n2 have been restored from copies, and have written x=new. n3 is down, and
// has x=forgotten under the same index and term. In both histories, that many elections follow the write.
func (c *cluster) diverge(elections int) {
	copies := map[string]*memdisk.Disk{"n1": c.copyDisk("n1"), "n2": c.copyDisk("n2")}
	history := func(value string) {
		c.lead("n2")
		c.put("n2", "x", value)
		c.put("n2", "job", "running") // the same request in both histories
		for i := range elections {
			c.lead(c.members[i%2].ID)
		}
		c.waitForHeartbeat()
	}

	history("forgotten")
	forgotten := c.status("n3")
	c.crash("n1", "n2", "n3")
	for id, disk := range copies {
		c.disks[id] = disk
		c.start(id)
	}
	time.Sleep(reconnectTime)
	history("new")

	s := c.status("n1")
	require.Equal(c.t, entry(forgotten.LastIndex, forgotten.LastTerm), entry(s.LastIndex, s.LastTerm),
		"this test needs both histories to end at the same position")
}

// copyDisk returns a new disk with a copy of a node's log.
func (c *cluster) copyDisk(id string) *memdisk.Disk {
	synctest.Wait()
	log, err := c.disks[id].Open("data/raft.log")
	require.NoError(c.t, err)

	text := make([]byte, files.GrowBy) // enough for a short log
	size, _ := log.ReadAt(text, 0)
	return diskWithLog(c.t, text[:size])
}

func (c *cluster) requireStoppedByHistory(ids ...string) {
	c.t.Helper()
	require.Len(c.t, c.takeViolations(), len(ids))
	for _, id := range ids {
		require.True(c.t, c.node(id).stopped(), "%s must stop", id)
		require.ErrorContains(c.t, c.node(id).Close(), "different histories")
		require.Len(c.t, c.logged(id, "kept a copy of the log"), 1)
	}
}
