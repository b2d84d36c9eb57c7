package mutate

import (
	"context"
	"fmt"
	"io"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// maxFailures is how many failed tests of one package are shown.
const maxFailures = 5

// Test runs all tests of the stage with the bug, and prints the result of each package. Like any run of tests, it
// fails if one of them does.
func (e Experiment) Test(ctx context.Context, out io.Writer) error {
	packages, err := e.testedPackages()
	if err != nil {
		return err
	}
	e.introduce(out)

	var mu sync.Mutex // guards out and failed
	failed := false

	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(runtime.GOMAXPROCS(0))
	for _, pkg := range packages {
		workers.Go(func() error {
			findings, err := e.testWholePackage(ctx, pkg)
			if err != nil {
				return err
			}

			mu.Lock()
			defer mu.Unlock()
			printPackage(out, path.Join(e.Stage.Name, catalogue.Dir(pkg)), findings)
			failed = failed || len(findings) > 0
			return nil
		})
	}
	if err := workers.Wait(); err != nil {
		return err
	}

	if failed {
		return fmt.Errorf("the tests fail with the bug %s, as they should; your files don't have it", e.bug.Name)
	}
	fmt.Fprintf(out, "No test has noticed the bug %s this time.\n", e.bug.Name)
	return nil
}

// testedPackages returns the packages of the stage that have tests, and those whose tests the bug names.
func (m Mutant) testedPackages() ([]string, error) {
	files, err := stages.ReadTree(m.Stage.Dir)
	if err != nil {
		return nil, err
	}

	var dirs []string
	for _, tests := range m.Tests {
		dirs = append(dirs, tests.Pkg)
	}
	for file := range files {
		if strings.HasSuffix(file, "_test.go") {
			dirs = append(dirs, path.Dir(file))
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs), nil
}

// testWholePackage returns the tests of a package that fail. Those that the bug names run first and apart, because
// only they need its flags, and because another test might panic or hang before their turn.
func (m Mutant) testWholePackage(ctx context.Context, pkg string) ([]finding, error) {
	var findings []finding
	var done []string
	for _, tests := range m.Tests {
		if tests.Pkg != pkg {
			continue
		}

		named, err := m.testPackage(ctx, tests)
		if err != nil {
			return nil, err
		}
		findings = append(findings, named...)
		done = append(done, tests.Names...)
	}
	findings = slices.DeleteFunc(findings, func(f finding) bool { return f.verdict == gotAway })

	rest, err := m.goTest(ctx, pkg, nil, "-cpu=1", "-skip="+toolchain.Exactly(done))
	if err != nil {
		return nil, err
	}
	findings = append(findings, failures(rest)...)

	for _, f := range findings {
		if f.verdict != caught {
			return nil, fmt.Errorf("%s: %s: %s", path.Join(m.Stage.Name, catalogue.Dir(pkg)), f.verdict, f.detail)
		}
	}
	return findings, nil
}

// failures returns a finding for each test that has failed, or else one for the package if that has.
func failures(run toolchain.TestRun) []finding {
	var findings []finding
	for _, e := range run.Events {
		isTopLevel := e.Test != "" && !strings.Contains(e.Test, "/")
		if e.Action == "fail" && isTopLevel {
			findings = append(findings, judge(run, e.Test, false))
		}
	}
	if run.Passed || len(findings) > 0 {
		return findings
	}

	whole := judge(run, "", true)
	whole.test = "the package"
	return []finding{whole}
}

func printPackage(out io.Writer, name string, findings []finding) {
	if len(findings) == 0 {
		fmt.Fprintf(out, "ok    %s\n", name)
		return
	}

	fmt.Fprintf(out, "FAIL  %s\n", name)
	shown := findings[:min(len(findings), maxFailures)]
	for line := range strings.Lines(describe(shown)) {
		fmt.Fprint(out, "      ", line)
	}
	if more := len(findings) - len(shown); more > 0 {
		fmt.Fprintf(out, "      and %d more\n", more)
	}
}
