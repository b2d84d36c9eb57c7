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
	"strings"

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

	inherited := all
	for _, g := range groups {
		fmt.Fprintf(out, "\n%s, in %s\n", cmp.Or(g.Heading, "Tests"), g.Cases[0].File)
		for _, c := range g.Cases {
			mark, remark := r.verdict(c)
			fmt.Fprintf(out, "  %s %s%s\n", mark, cmp.Or(c.Rule, c.Name), remark)
		}
		inherited = slices.DeleteFunc(inherited, func(c Case) bool { return slices.Contains(g.Cases, c) })
	}
	if len(inherited) > 0 {
		fmt.Fprintf(out, "\nInherited from stage %d: %s.\n", earlier.Number, r.count(inherited))
	}

	if testErr != nil {
		fmt.Fprint(out, "\n", r.failures(events))
		return errors.New("the tests have failed")
	}
	return nil
}

// results say how each test, subtest and package has ended: "pass", "fail" or "skip". A package's test has no name.
type results struct {
	stage stages.Stage
	ends  map[[2]string]string // by the import path and the test's name
}

func resultsOf(s stages.Stage, events []toolchain.Event) results {
	r := results{stage: s, ends: map[[2]string]string{}}
	for _, e := range events {
		switch e.Action {
		case "run":
			r.ends[[2]string{e.Package, e.Test}] = "fail" // if the process ends first, no other event follows
		case "pass", "fail", "skip":
			r.ends[[2]string{e.Package, e.Test}] = e.Action
		}
	}
	return r
}

func (r results) end(c Case) string {
	return r.ends[[2]string{path.Join(stages.Module, r.stage.Name, c.id().dir), c.Name}]
}

// verdict returns what stands before and after a case's rule.
func (r results) verdict(c Case) (mark, remark string) {
	switch r.end(c) {
	case "pass":
		return "✓", ""
	case "fail":
		return "✗", " [" + c.Name + " has failed]"
	case "skip":
		return "-", " [skipped]"
	}
	return "?", " [didn't run]"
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

// failures returns what the compiler, the failed tests and their packages have printed, one package after another.
func (r results) failures(events []toolchain.Event) string {
	slices.SortStableFunc(events, func(a, b toolchain.Event) int { return cmp.Compare(a.Package, b.Package) })

	var text strings.Builder
	for _, e := range events {
		hasFailed := e.Action == "build-output" || r.ends[[2]string{e.Package, e.Test}] == "fail"
		if hasFailed && !framing.MatchString(e.Output) {
			text.WriteString(e.Output)
		}
	}
	return text.String()
}

// framing matches the lines that only "go test -json" makes a test print.
var framing = regexp.MustCompile(`^=== (RUN|PAUSE|CONT|NAME|ATTR) `)
