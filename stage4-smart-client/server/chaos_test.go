package server

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/linear"
	"raftworkbook/common/check/rule"
	"raftworkbook/common/check/soak"
)

// A cluster under random faults.

func TestChaos_HistoryIsLinearizable(t *testing.T) {
	rule.Is(t, "under random faults, the clients' history is linearizable, except that a read may be as stale as its "+
		"response reports")

	const seeds = 4 // two runs with three nodes and two with five; make soak runs more
	runs := 0
	completed := 0
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			completed += runChaos(t, seed)
			runs++
		})
	}

	const minCalls = 20 // average per run
	require.GreaterOrEqual(t, completed, minCalls*runs, "too few calls succeeded during the faults to prove anything")
}

func TestSoak_Chaos(t *testing.T) {
	rule.Is(t, "the clients' history stays correct in a thousand runs with random faults")
	soak.Only(t)

	for i := range uint64(1000) {
		seed := soak.FirstSeed() + i
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) { runChaos(t, seed) })
	}
}

// runChaos runs clients against a cluster while injecting faults, starting as soon as the nodes are up. It checks that
// the cluster recovers, that the logs are durable, and that the clients' history is linearizable. It returns the number
// of calls that succeeded during the faults.
func runChaos(t *testing.T, seed uint64) (completed int) {
	var c *chaos
	synctest.Test(t, func(t *testing.T) {
		c = newChaos(t, seed)
		waitForClients := c.startClients()
		c.injectFaults()
		c.repair()
		c.requireProgress(waitForClients())
		c.requireDurable()
	})
	linear.Require(t, c.history)
	return int(c.completed.Load())
}
