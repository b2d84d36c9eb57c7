package sim

import (
	"iter"

	"raftworkbook/common/check/core"
)

// runs yields the finished simulation for each seed, in order. It runs every fourth seed twice to check determinism.
func (u setup) runs(first, last uint64) iter.Seq[*simulation] {
	run := func(u setup, seed uint64) *simulation {
		s := u.simulate(seed, false)
		if seed%4 == first%4 && u.simulate(seed, false).checksum != s.checksum {
			s.checker.violated(core.Determinism, "running the same seed twice gives different results; "+
				"a core must not depend on clocks, global variables, map iteration order, "+
				"or any randomness other than Options.Random")
		}
		return s
	}

	return func(yield func(*simulation) bool) {
		const batchSize = 25 // a larger batch would save little time and delay the first failure
		ahead := map[uint64]*simulation{}
		for seed := first; seed <= last; seed++ {
			if u.algorithm.Remote && first < last && len(ahead) == 0 {
				ahead = u.inTurns(seed, min(seed+batchSize-1, last), run)
			}
			s := ahead[seed]
			delete(ahead, seed)

			if s == nil || s.checker.failed { // rerun it alone, since another seed may have crashed a shared process
				s = run(u, seed)
			}
			if !yield(s) {
				return
			}
		}
	}
}

// inTurns runs the seeds as coroutines. Each runs until its core calls TakeTurns, so the interleaving is deterministic.
func (u setup) inTurns(first, last uint64, run func(setup, uint64) *simulation) map[uint64]*simulation {
	done := map[uint64]*simulation{}
	var turns []func() (struct{}, bool)
	for seed := first; seed <= last; seed++ {
		turn, stop := iter.Pull(func(yield func(struct{}) bool) {
			sharing := u
			sharing.algorithm.Start = func(o core.Options, disk []any) core.Core {
				o.TakeTurns = func() { yield(struct{}{}) }
				return u.algorithm.Start(o, disk)
			}
			done[seed] = run(sharing, seed)
		})
		defer stop()
		turns = append(turns, turn)
	}

	for len(turns) > 0 {
		var unfinished []func() (struct{}, bool)
		for _, turn := range turns {
			if _, running := turn(); running {
				unfinished = append(unfinished, turn)
			}
		}
		turns = unfinished
	}
	return done
}
