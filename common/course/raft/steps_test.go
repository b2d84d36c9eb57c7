//go:build ignore

package raft_test

// These tests join those of the stages' package raft_test in a build of the project. They run the simulator at each
// step's level.

import (
	"os"
	"strconv"
	"testing"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/sim"
)

// If the core is the pipe, the simulator helps it to save round trips.
func init() {
	type pipe interface {
		SaveRoundTrips(readyFollows func() bool, takeTurns func())
	}
	_, algorithm.Remote = any(adapter{}.raft).(pipe)

	start := algorithm.Start
	algorithm.Start = func(o core.Options, disk []any) core.Core {
		c := start(o, disk)
		if p, ok := any(c.(*adapter).raft).(pipe); ok {
			p.SaveRoundTrips(o.ReadyFollows, o.TakeTurns)
		}
		return c
	}
}

// seeds returns how many seeds a step's simulation runs. RAFT_SEEDS in the environment asks for more.
func seeds() int {
	asked, _ := strconv.Atoi(os.Getenv("RAFT_SEEDS"))
	return max(100, asked)
}

func TestSim_Leader(t *testing.T)   { sim.RunLevel(t, algorithm, sim.Elections, seeds(), *seed) }
func TestSim_Log(t *testing.T)      { sim.RunLevel(t, algorithm, sim.OneLeader, seeds(), *seed) }
func TestSim_Repair(t *testing.T)   { sim.RunLevel(t, algorithm, sim.Repair, seeds(), *seed) }
func TestSim_Restarts(t *testing.T) { sim.RunLevel(t, algorithm, sim.Restarts, seeds(), *seed) }
func TestSim_Quorum(t *testing.T)   { sim.RunLevel(t, algorithm, sim.Quorum, seeds(), *seed) }
func TestSim_Reads(t *testing.T)    { sim.RunLevel(t, algorithm, sim.Reads, seeds(), *seed) }

// This one needs stage 6's adapter.
func TestSim_Snapshots(t *testing.T) { sim.RunLevel(t, algorithm, sim.Snapshots, seeds(), *seed) }
