package server

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage4-smart-client/api"
	"raftworkbook/stage4-smart-client/raft"
)

// A node with a long log to apply.

func TestReplay_AppliesOneEntryAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a node applies entries one at a time, in log order (§5.3)").
			Given("n2", "gets three committed entries: one that takes %v to apply, put x 1, and put y", batchTime).
			Given("put y", "is so large that it has to wait for the next Ready")
		c := newCluster(t, 3)
		c.crash("n1")
		c.node("n2").applySlowly()

		large := put("y", strings.Repeat("a", api.MaxValue))
		c.deliverCommitted("n2", slowCommand, commandFor(put("x", "1")), commandFor(large))
		earlyX := c.value("n2", "x")
		earlyY := c.value("n2", "y")
		time.Sleep(2 * batchTime)

		require.True(must, earlyX == "absent",
			"put x 1 overtook the entry before it; handleReady must wait for each call of n.apply")
		require.True(must, earlyY == "absent",
			"put y overtook the entries before it; handleReady must apply one Ready's entries before it takes the next")
		rule.Equal(must, "x in the end", "1", c.value("n2", "x"))
	})
}

func TestReplay_LeaderRefusesStaleReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a new leader refuses stale reads while it applies the entries of earlier terms")
		c := newReplay(t)

		err := errorOf(c.do("n1", staleGet("x")))
		rule.Equal(must, "the error's Code", api.Unavailable, err.Code)
		rule.Equal(must, "the error's Message",
			"n1 can't serve reads until it has committed and applied its no-op; retry", err.Message)

		time.Sleep(replayTime)
		rule.Equal(must, "x in the end", new(strings.Repeat("a", replayBatches)), c.do("n1", staleGet("x")).Value)
	})
}

const (
	replayBatches = 40
	batchTime     = 2 * tick
	replayTime    = replayBatches * batchTime
)

// slowCommand is a write that fills more than half of a batch.
var slowCommand = commandFor(put("slow", strings.Repeat("x", maxBatch/2)))

// applySlowly makes a node spend batchTime on each slowCommand, which would otherwise take no virtual time.
func (n *Node) applySlowly() {
	n.locked(func() {
		n.beforeApply = func(e raft.Entry) {
			if bytes.Equal(e.Command, slowCommand) {
				time.Sleep(batchTime)
			}
		}
	})
}

// newReplay writes a long log in which each batch holds a slowCommand and an append to x. It then restarts the cluster,
// and returns when the leader n1 has just begun to apply that log slowly.
func newReplay(t *testing.T) *cluster {
	c := newCluster(t, 3)
	for range replayBatches {
		n := c.node("n1")
		n.locked(func() { n.core.Propose(slowCommand) })
		requireOK(t, c.do("n1", api.Request{ID: 1, Op: api.Append, Key: "x", Value: new("a")}))
	}
	c.waitForHeartbeat()

	c.crash("n1", "n2", "n3")
	c.start("n2")
	c.start("n3")
	n := c.start("n1")
	n.applySlowly()

	c.waitForHeartbeat() // let n1 connect to the others

	// Call the core directly, because n.Lead might not get the lock back until the replay is over.
	n.locked(func() { n.core.Lead() })
	n.askForTurn()
	time.Sleep(2 * batchTime) // wait until n1 has committed its no-op and applied the first batch
	return c
}
