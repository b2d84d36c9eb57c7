package sim

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/internal/toy"
)

// firstFailure returns the first run that fails.
func firstFailure(t *testing.T, u setup) *simulation {
	for seed := range uint64(200) {
		if s := u.simulate(seed, false); s.checker.failed {
			return s
		}
	}
	require.Fail(t, "no seed fails")
	return nil
}

func TestShrink_NoStepOrNodeCanBeLeftOut(t *testing.T) {
	for _, u := range []setup{
		safe(toy.Algorithm("applies twice")),
		safe(toy.Algorithm("decreases the commit index")),
		safe(toy.Algorithm("restarts without its last entry")),
		safe(toy.Algorithm("sends before it persists")),
		safe(toy.Algorithm("panics")),
		safe(toy.WithSnapshots("compacts too much")),
	} {
		failed := firstFailure(t, u)
		t.Run(string(failed.checker.failure.Property), func(t *testing.T) {
			short, ok := u.shrink(u.recordSchedule(failed))
			require.True(t, ok, "the schedule of the run must fail too")
			require.True(t, u.play(short, true).checker.failed)
			require.LessOrEqual(t, len(short.steps), 25)

			for i := range short.steps {
				shorter := short
				shorter.steps = slices.Delete(slices.Clone(short.steps), i, i+1)
				require.False(t, u.play(shorter, false).checker.failed, "without step %d", i+1)
			}
			for i := range len(short.initial) - 1 {
				require.False(t, u.play(short.without(i), false).checker.failed, "without node %d", i+1)
			}
		})
	}
}

func TestReport_IsTheSameForItsSeedAlone(t *testing.T) {
	u := safe(toy.Algorithm("decreases the commit index"))
	shortest := u.shortestReport(firstFailure(t, u), 50)
	alone := u.shortestReport(u.simulate(shortest.Seed, false), shortest.Seed)
	require.Equal(t, shortest.Failure, alone.Failure)
}

func TestReport_CountsNodesThatNeverStarted(t *testing.T) {
	a := toy.Algorithm("")
	a.Start = func(core.Options, []any) core.Core { panic("can't start") }
	u := safe(a)

	text := u.shortestReport(firstFailure(t, u), 0).Problem
	require.Regexp(t, `has \d nodes`, text)
	require.NotContains(t, text, "single node")
}

func TestReport_CountsNodesThatAreNotMembers(t *testing.T) {
	run := bootstrapped(1)
	withSpare := schedule{
		options: core.Options{Nodes: []string{"n1"}},
		initial: []initialNode{{id: "n1"}, {id: "n2"}},
	}

	r := safe(toy.WithMembers()).play(withSpare, true)
	r.checker.violated(core.NoPanic, "a made-up failure")

	require.Contains(t, r.report(withSpare, run).Problem, "has 2 nodes")
}

// Removing steps can turn a safe failover into an unsafe one, and the shrunk schedule would then show the wrong cause.
func TestReport_KeepsFailoversAsTheyWere(t *testing.T) {
	u := safe(toy.Algorithm("never commits"))
	text := u.shortestReport(firstFailure(t, u), 0).Problem
	require.Contains(t, text, "the run can't be shortened")
	require.Contains(t, text, "The cluster should have a leader that commits and applies a new command.")
}
