package raft_test

import (
	"flag"
	"testing"

	"raftworkbook/common/check/golden"
	"raftworkbook/common/check/rule"
	"raftworkbook/common/check/sim"
	"raftworkbook/common/check/soak"
)

// Random faults in the simulator (Figure 3).

func TestSim_KeepsAllProperties(t *testing.T) {
	rule.Is(t, "under random crashes, partitions and message loss, all safety properties hold (Figure 3)")

	sim.Run(t, algorithm, 200, *seed)
}

func TestSoak_Sim(t *testing.T) {
	rule.Is(t, "the simulator finds no violations in 20,000 runs with random faults")
	soak.Only(t)

	sim.Run(t, algorithm, 20_000, *seed)
}

// Our design: the scripts behind the chapters' figures.

func TestGolden(t *testing.T) {
	rule.Is(t, "each script in testdata produces exactly the messages and states in its golden trace")

	golden.Run(t, algorithm, "testdata", *update)
}

// The reasons are tested separately, because a correct core may word them differently.
func TestGoldenReasons(t *testing.T) {
	rule.Is(t, "for each script in testdata, the reasons that the nodes give for their decisions match the golden "+
		"trace")

	golden.RunReasons(t, algorithm, "testdata")
}

var (
	seed   = flag.Uint64("seed", 0, "run only this seed of the simulator")
	update = flag.Bool("update", false, "write the golden traces instead of comparing them")
)
