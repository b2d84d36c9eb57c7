//go:build !js

package sim

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/player"
	"raftworkbook/common/web/recording"
)

// lastEvents is how many events a report shows. Its page has all of them.
const lastEvents = 3

// Run runs the seeds from 1 to count, or a single one unless that's 0, and requires that every property holds.
// Failovers by the operator are safe.
func Run(t testing.TB, a core.Algorithm, count int, single uint64) Coverage {
	t.Helper()
	covered, _ := runSeeds(t, a, count, single, false)
	return covered
}

// RunUnsafe does the same with unsafe failovers. They can lose acknowledged writes, and the seeds must show that. The
// properties that don't depend on the operator must hold.
func RunUnsafe(t testing.TB, a core.Algorithm, count int, single uint64) {
	t.Helper()
	_, lost := runSeeds(t, a, count, single, true)
	if lost != "" {
		t.Log(lost)
	} else if single == 0 {
		t.Fatalf("no acknowledged write was lost in %d seeds with unsafe failovers", count)
	}
}

// runSeeds ends the test at the first failure. It returns the first write that was lost for lack of safe failover.
func runSeeds(t testing.TB, a core.Algorithm, count int, single uint64, unsafe bool) (covered Coverage, lost string) {
	t.Helper()
	first := uint64(1)
	last := uint64(count)
	if single != 0 {
		first = single
		last = single
	}

	start := time.Now()
	events := 0
	for seed := first; seed <= last; seed++ {
		s := simulate(a, seed, unsafe, false)
		again := simulate(a, seed, unsafe, false)
		if again.checksum != s.checksum {
			s.checker.violated(core.Determinism, "a second run of the seed differs")
		}
		if s.checker.failed {
			t.Fatal(s.report(simulate(a, seed, unsafe, true)))
		}

		for _, v := range s.checker.violations {
			if v.Property == core.WriteOutcome && lost == "" {
				lost = fmt.Sprintf("seed %d: %s", seed, v.Text)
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

// report describes the failure of a seed, with the trace of another run.
func (s *simulation) report(traced *simulation) string {
	v := s.checker.violations[len(s.checker.violations)-1]
	replay := fmt.Sprintf("go test %s -run Sim -seed=%d", packagePath(s.algorithm), s.seed)
	text := fmt.Sprintf("\n✗ %s is violated: %s\n", v.Property, trace.Names(v.Text))
	text += fmt.Sprintf("  To replay it: %s\n", replay)
	text += fmt.Sprintf("  The simulator found that at event %d of seed %d. The last events:\n", v.Event, s.seed)

	text += traced.text(lastEvents)
	if !slices.Contains(traced.checker.violations, v) {
		text += "The trace is of a different run: the algorithm isn't deterministic, " +
			"or does something else when it explains itself.\n"
	}

	return text + player.Save(traced.recording()) + "\n"
}

// recording is the trace for the page.
func (s *simulation) recording() *recording.Recording {
	title := fmt.Sprintf("Seed %d", s.seed)
	t := recording.NewTranscript(recording.Cluster{Title: title, Features: s.algorithm.Features()})
	for _, e := range s.trace {
		t.Step(*e)
	}
	return t.Recording
}

// text is the end of the trace as text.
func (s *simulation) text(events int) string {
	var b strings.Builder
	for _, e := range s.trace[max(0, len(s.trace)-events):] {
		b.WriteString(e.String())
	}
	return b.String()
}

// packagePath is the import path of the package that defines the algorithm, which is that of the test.
func packagePath(a core.Algorithm) string {
	dir, function := path.Split(runtime.FuncForPC(reflect.ValueOf(a.Start).Pointer()).Name())
	name, _, _ := strings.Cut(function, ".")
	return dir + strings.TrimSuffix(name, "_test")
}
