package raft_test

import (
	"flag"
	"os"
	"testing"

	"raftworkbook/common/check/sim"
)

var seed = flag.Uint64("seed", 0, "run only this seed of the simulator")

func TestSim_SafeFailoverKeepsAllProperties(t *testing.T) { sim.Run(t, algorithm, 120, *seed) }

func TestSim_UnsafeFailoverLosesWrites(t *testing.T) { sim.RunUnsafe(t, algorithm, 50, *seed) }

func TestSoak_Sim(t *testing.T) {
	if os.Getenv("RAFT_SOAK") == "" {
		t.Skip("takes minutes; set RAFT_SOAK=1 to run it")
	}
	sim.Run(t, algorithm, 20_000, 0)
	sim.RunUnsafe(t, algorithm, 5_000, 0)
}
