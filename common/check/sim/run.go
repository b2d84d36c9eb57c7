//go:build !js

package sim

import (
	"flag"
	"fmt"
	"path"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/rule"
	"raftworkbook/common/check/soak"
	"raftworkbook/common/web/player"
)

// Run runs the seeds from 1 to count, and requires that every property holds. In a long test, package soak shifts that
// range. If single isn't 0, Run runs only that seed. In an algorithm without elections, the operator replaces leaders
// only in ways that are safe.
func Run(t testing.TB, a core.Algorithm, count int, single uint64) Coverage {
	t.Helper()
	covered, _ := setup{algorithm: a}.runSeeds(t, packagePath(a), count, single)
	return covered
}

// RunUnsafe is like [Run], but with unsafe failovers. These can lose acknowledged writes, and at least one of the seeds
// must demonstrate such a loss. The properties that don't depend on the operator must still hold.
func RunUnsafe(t testing.TB, a core.Algorithm, count int, single uint64) {
	t.Helper()
	_, lost := setup{algorithm: a, unsafe: true}.runSeeds(t, packagePath(a), count, single)
	if lost != "" {
		t.Log(lost)
	} else if single == 0 {
		t.Fatalf("no acknowledged write was lost in %d seeds with unsafe failovers", count)
	}
}

// RunLevel is like [Run], but for a partly written core. The algorithm must hold elections and have a fixed membership.
func RunLevel(t testing.TB, a core.Algorithm, l Level, count int, single uint64) {
	t.Helper()
	u := setup{algorithm: a, level: l}
	if !l.has(Restarts) {
		u.algorithm = withoutSaves(a)
	}
	u.runSeeds(t, packagePath(a), count, single)
}

// runSeeds runs the seeds and ends the test at the first failure. To check determinism, it runs every fourth of the
// first 2,000 seeds twice. lost describes the first write that an unsafe failover lost, if any.
func (u setup) runSeeds(t testing.TB, pkg string, count int, single uint64) (covered Coverage, lost string) {
	t.Helper()
	isSoak := strings.HasPrefix(t.Name(), "TestSoak_")
	first := uint64(1)
	if isSoak {
		first += soak.FirstSeed()
	}
	last := first + uint64(count) - 1
	if single != 0 {
		first = single
		last = single
	}

	start := time.Now()
	events := 0
	for seed := first; seed <= last; seed++ {
		s := u.simulate(seed, false)
		runsTwice := seed%4 == first%4 && seed-first < 2000
		if runsTwice && u.simulate(seed, false).checksum != s.checksum {
			s.checker.violated(core.Determinism, "running the same seed twice gives different results; "+
				"a core must not depend on clocks, global variables, map iteration order, "+
				"or any randomness other than Options.Random")
		}

		if s.checker.failed {
			r := u.shortestReport(s, last)
			replay := fmt.Sprintf("go test %s -run %s -seed=%d", pkg, t.Name(), r.Seed)
			if isSoak { // the test would be skipped otherwise
				replay = "RAFT_SOAK=1 " + replay
			}
			if flag.Lookup(rule.MineFlag) != nil { // a command without the user's -overlay would test our solution
				replay = fmt.Sprintf("add -run %s -seed=%d to the same command.", t.Name(), r.Seed)
			}
			if single != 0 { // the user's command may have other flags that matter
				replay = "run the same command again."
			}
			r.Advice = "\nTo replay it: " + replay
			r.Watch = player.Save(r.recording)
			rule.Fatal(t, r.Failure)
		}

		for _, v := range s.checker.violations {
			if v.Property == core.WriteOutcome && lost == "" {
				lost = fmt.Sprintf("seed %d: %s", s.seed, v.Text)
			}
		}
		covered.add(s)
		events += s.events
		if single != 0 {
			t.Logf("%+v", s.conditions)
		}
	}

	t.Logf("%d seeds, %d events in %v", last-first+1, events, time.Since(start).Round(time.Millisecond))
	return covered, lost
}

// packagePath returns the import path of the package that defines the algorithm, which is also the package under test.
func packagePath(a core.Algorithm) string {
	dir, function := path.Split(runtime.FuncForPC(reflect.ValueOf(a.Start).Pointer()).Name())
	name, _, _ := strings.Cut(function, ".")
	return dir + strings.TrimSuffix(name, "_test")
}
