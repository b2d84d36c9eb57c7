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

// maxShown is the number of failures that are shown in full. One mistake tends to fail many tests in the same way.
const maxShown = 3

// Run runs all tests of a stage, and fails if "go test" does. If they pass, it lists the new cases, counts the
// inherited ones, and ends with the total. Otherwise it shows the first few failures in full and names the rest.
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

	fmt.Fprintf(out, "Running %d tests, as \"go test ./%s/...\" would. This can take a minute.\n", len(all), s.Name)
	output, testErr := toolchain.Go{Dir: s.Dir}.Output(ctx, "test", "-json", "-cpu", "1", "./...")
	events := toolchain.ParseEvents(output)
	if ctx.Err() != nil || len(events) == 0 {
		return testErr
	}
	r := resultsOf(s, events)

	var added []Case
	for _, g := range groups {
		added = append(added, g.Cases...)
		if testErr == nil {
			fmt.Fprintf(out, "\n%s, in %s\n", cmp.Or(g.Heading, "Tests"), g.Cases[0].File)
			for _, c := range g.Cases {
				r.printCase(out, c)
			}
		}
	}
	inherited := slices.DeleteFunc(slices.Clone(all), func(c Case) bool { return slices.Contains(added, c) })
	if len(inherited) > 0 {
		fmt.Fprintf(out, "\nInherited from stage %d: %s.\n", earlier.Number, r.count(inherited))
	}
	if testErr == nil {
		fmt.Fprintf(out, "\nTotal for stage %d: %s.\n", s.Number, r.count(all))
		return nil
	}

	fmt.Fprintf(out, "New in stage %d: %s.\n", s.Number, r.count(added))
	others := r.unlisted()
	if len(others) > 0 {
		fmt.Fprintf(out, "Examples and fuzz tests: %s.\n", r.count(others))
	}
	r.printFailures(out, slices.Concat(all, others))
	return errors.New("the tests failed")
}

// results records the outcome ("pass", "fail" or "skip") and the output of each test, subtest and package.
type results struct {
	stage  stages.Stage
	ends   map[test]string
	output map[test][]byte // compiler output is stored under the zero key
	order  []test          // in the order in which they started
}

// A test identifies the subject of a test event. If name is empty, it stands for the whole package.
type test struct{ pkg, name string }

func resultsOf(s stages.Stage, events []toolchain.Event) results {
	r := results{stage: s, ends: map[test]string{}, output: map[test][]byte{}}
	for _, e := range events {
		t := test{pkg: e.Package, name: e.Test}
		switch e.Action {
		case "start", "run":
			r.order = append(r.order, t)
			r.ends[t] = "fail" // assume failure, because no further event arrives if the process crashes
		case "pause":
			delete(r.ends, t) // a parallel test isn't to blame for a crash while it waits for its turn
		case "cont":
			r.ends[t] = "fail"
		case "pass", "fail", "skip":
			r.ends[t] = e.Action
		}
		r.output[t] = append(r.output[t], e.Output...)
	}
	return r
}

func (r results) test(c Case) test {
	return test{pkg: path.Join(stages.Module, r.stage.Name, c.id().dir), name: c.Name}
}

func (r results) end(c Case) string { return r.ends[r.test(c)] }

// unlisted returns a case for each example and fuzz test that ran. They have no rule, so [Read] leaves them out.
func (r results) unlisted() (cases []Case) {
	for _, t := range r.order {
		if t.name != "" && !strings.HasPrefix(t.name, "Test") && !strings.Contains(t.name, "/") {
			dir := strings.Replace(t.pkg, path.Join(stages.Module, r.stage.Name), ".", 1)
			cases = append(cases, Case{File: dir + "/", Name: t.name})
		}
	}
	return cases
}

func (r results) printCase(out io.Writer, c Case) {
	rule := cmp.Or(c.Rule, c.Name)
	switch r.end(c) {
	case "pass":
		fmt.Fprintf(out, "  ✓ %s\n", rule)
	case "fail":
		fmt.Fprintf(out, "  ✗ %s [%s]\n", cmp.Or(c.Rule, "in "+path.Join(r.stage.Name, c.id().dir)), c.Name)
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

// printFailures prints the compiler's errors and the first few failures in full, and then names every failed case.
func (r results) printFailures(out io.Writer, cases []Case) {
	fmt.Fprintf(out, "\n%s", r.output[test{}])
	failed := slices.DeleteFunc(slices.Clone(cases), func(c Case) bool { return r.end(c) != "fail" })
	for _, t := range r.worthShowing(failed) {
		text := failLine.ReplaceAllString(toolchain.WithoutProgress(string(r.output[t])), "")
		if text != "" {
			fmt.Fprintf(out, "--- FAIL: %s\n%s\n", cmp.Or(t.name, t.pkg), text)
		}
	}
	if len(failed) == 0 {
		return
	}

	fmt.Fprintf(out, "Failed: %d of %d.\n", len(failed), len(cases))
	for _, c := range failed {
		r.printCase(out, c)
	}
	pkg := path.Join(r.stage.Name, failed[0].id().dir)
	fmt.Fprintf(out, "To rerun only the first one: go test ./%s -run '^%s$'\n", pkg, failed[0].Name)
	if slices.ContainsFunc(failed, func(c Case) bool { return strings.HasPrefix(c.Name, "Example") }) {
		fmt.Fprint(out, "\nAn example also fails if the code prints anything extra to standard output. If you added\n"+
			"a fmt.Println, use the built-in println instead, which prints to standard error.\n")
	}
}

// worthShowing returns the first few failed cases, each with its first failed subtest. It also includes the first
// crash, which keeps other tests from running, and any packages that failed outside of a test.
func (r results) worthShowing(failed []Case) (shown []test) {
	for _, c := range failed[:min(maxShown, len(failed))] {
		shown = append(shown, r.test(c))
		for _, t := range r.order {
			parent := shown[len(shown)-1]
			if r.ends[t] == "fail" && t.pkg == parent.pkg && strings.HasPrefix(t.name, parent.name+"/") {
				shown = append(shown, t)
			}
		}
	}

	crashed := func(t test) bool { return crash.Match(r.output[t]) }
	for _, t := range r.order {
		inPackage := func(c Case) bool { return r.test(c).pkg == t.pkg }
		unexplained := t.name == "" && r.ends[t] == "fail" && !slices.ContainsFunc(failed, inPackage)
		if unexplained || crashed(t) && !slices.ContainsFunc(shown, crashed) {
			shown = append(shown, t)
		}
	}
	return shown
}

var (
	// failLine matches the lines that only say that a test or a package has failed.
	failLine = regexp.MustCompile(`(?m)^(--- FAIL: |FAIL\t.*\[\w+ failed\]).*\n`)
	crash    = regexp.MustCompile(`(?m)^(panic|fatal error): `)
)
