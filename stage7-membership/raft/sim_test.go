package raft_test

import (
	"flag"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/sim"
)

var seed = flag.Uint64("seed", 0, "run only this seed of the simulator")

var soakSeeds = flag.Int("seeds", 20_000, "how many seeds TestSoak_Sim runs")

func TestSim_KeepsAllProperties(t *testing.T) { simulate(t, 200) }

// simulate runs seeds, and requires that enough of them have had the faults that matter for identity.
func simulate(t *testing.T, seeds int) {
	runs := sim.Run(t, algorithm, seeds, *seed)
	t.Logf("runs: %+v", runs)
	if *seed != 0 {
		return
	}
	require.Greater(t, runs.OneWayLinks, seeds/2)
	require.Greater(t, runs.ProgressDue, seeds*3/4)
	require.Greater(t, runs.DueAfterLoss, seeds/4)
	require.Greater(t, runs.ReusedName, seeds/20)
	require.Positive(t, runs.LostFounder)
}

func TestSoak_Sim(t *testing.T) {
	if os.Getenv("RAFT_SOAK") == "" {
		t.Skip("takes minutes; set RAFT_SOAK=1 to run it")
	}
	simulate(t, *soakSeeds)
}
