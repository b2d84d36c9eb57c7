package corners

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// Run runs all tests of a stage. It prints each new case with its result, one line for the inherited ones, and then all
// that the failed tests have printed. It fails if "go test" does.
func Run(ctx context.Context, out io.Writer, w stages.Workbook, s stages.Stage) error {
	var earlier stages.Stage
	if i := slices.Index(w.Stages, s); i > 0 {
		earlier = w.Stages[i-1]
	}
	groups, err := New(earlier, s)
	if err != nil {
		return err
	}
	all, err := Read(s)
	if err != nil {
		return err
	}

	fmt.Fprintf(out, "Running %d tests, as \"go test ./%s/...\" does. That takes up to a minute.\n", len(all), s.Name)
	output, testErr := toolchain.Go{Dir: s.Dir}.Output(ctx, "test", "-json", "-cpu", "1", "./...")
	events := toolchain.ParseEvents(output)
	if ctx.Err() != nil || len(events) == 0 {
		return testErr
	}
	r := resultsOf(s, events)

	inherited := slices.Clone(all)
	for _, g := range groups {
		fmt.Fprintf(out, "\n%s, in %s\n", cmp.Or(g.Heading, "Tests"), g.Cases[0].File)
		for _, c := range g.Cases {
			r.printCase(out, c)
		}
		inherited = slices.DeleteFunc(inherited, func(c Case) bool { return slices.Contains(g.Cases, c) })
	}
	if len(inherited) > 0 {
		fmt.Fprintf(out, "\nInherited from stage %d: %s.\n", earlier.Number, r.count(inherited))
	}

	if testErr != nil {
		fmt.Fprintln(out)
		r.printFailures(out, events)
		r.printRecap(out, all)
		return errors.New("the tests have failed")
	}
	return nil
}

// results say how each test, subtest and package has ended: "pass", "fail" or "skip".
type results struct {
	stage stages.Stage
	ends  map[test]string
}

// A test is what an event is about. Without a name, it's the package with that import path.
type test struct{ pkg, name string }

func resultsOf(s stages.Stage, events []toolchain.Event) results {
	r := results{stage: s, ends: map[test]string{}}
	for _, e := range events {
		switch e.Action {
		case "run":
			r.ends[test{pkg: e.Package, name: e.Test}] = "fail" // if the process ends first, no other event follows
		case "pass", "fail", "skip":
			r.ends[test{pkg: e.Package, name: e.Test}] = e.Action
		}
	}
	return r
}

func (r results) end(c Case) string {
	return r.ends[test{pkg: path.Join(stages.Module, r.stage.Name, c.id().dir), name: c.Name}]
}

func (r results) printCase(out io.Writer, c Case) {
	rule := cmp.Or(c.Rule, c.Name)
	switch r.end(c) {
	case "pass":
		fmt.Fprintf(out, "  ✓ %s\n", rule)
	case "fail":
		fmt.Fprintf(out, "  ✗ %s [%s]\n", rule, c.Name)
	case "skip":
		fmt.Fprintf(out, "  - %s [skipped]\n", rule)
	default:
		fmt.Fprintf(out, "  ? %s [didn't run]\n", rule)
	}
}

// count sums up the results, as in "398 passed, 2 failed".
func (r results) count(cases []Case) string {
	ends := map[string]int{}
	for _, c := range cases {
		ends[r.end(c)]++
	}

	text := fmt.Sprintf("%d passed", ends["pass"])
	for _, other := range [][2]string{{"fail", "failed"}, {"skip", "skipped"}, {"", "didn't run"}} {
		if n := ends[other[0]]; n > 0 {
			text += fmt.Sprintf(", %d %s", n, other[1])
		}
	}
	return text
}

// printFailures prints all that the compiler, the failed tests and their packages have printed, each under its name.
func (r results) printFailures(out io.Writer, events []toolchain.Event) {
	var failed []test
	output := map[test]string{}
	for _, e := range events {
		t := test{pkg: e.Package, name: e.Test}
		if e.Output == "" || (r.ends[t] != "fail" && e.Action != "build-output") {
			continue
		}
		if output[t] == "" {
			failed = append(failed, t)
		}
		output[t] += e.Output // a long line comes in several events
	}

	slices.SortStableFunc(failed, func(a, b test) int { return cmp.Compare(a.pkg, b.pkg) })
	for _, t := range failed {
		if t.name != "" {
			fmt.Fprintln(out, "--- FAIL:", t.name)
		}
		fmt.Fprint(out, framing.ReplaceAllString(output[t], ""))
	}
}

// framing matches the lines with which package testing tells "go test -json" where a test's output begins and ends.
var framing = regexp.MustCompile(`(?m)^\x16?(=== (RUN|PAUSE|CONT|NAME|ATTR) |--- FAIL: ).*\n`)

// printRecap repeats the rules of the failed tests, because by now they have left the screen.
func (r results) printRecap(out io.Writer, cases []Case) {
	failed := slices.DeleteFunc(slices.Clone(cases), func(c Case) bool { return r.end(c) != "fail" })
	if len(failed) == 0 {
		return
	}

	fmt.Fprintf(out, "\nFailed: %d of %d.\n", len(failed), len(cases))
	for _, c := range failed {
		r.printCase(out, c)
	}
	pkg := path.Join(r.stage.Name, failed[0].id().dir)
	fmt.Fprintf(out, "To run the first alone: go test ./%s -run '^%s$'\n", pkg, failed[0].Name)
}
