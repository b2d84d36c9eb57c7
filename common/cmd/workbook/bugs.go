package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
)

// A trial is a bug to put into a stage.
type trial struct {
	bug   bug
	stage stage
}

// runBugs puts each bug into each stage that has the code, and sees the tests fail.
func runBugs(ctx context.Context, w workbook, args []string) error {
	flags := flag.NewFlagSet("bugs", flag.ContinueOnError)
	number := flags.Int("stage", -1, "only this `stage`")
	pkg := flags.String("pkg", "", "only bugs that tests of this `package` catch")
	sample := flags.Bool("sample", false, "only the rules of the paper, each in the first stage that has it")
	check := flags.Bool("check", false, "run no tests; only see that each bug applies and that its tests exist")
	if flags.Parse(args) != nil || flags.NArg() > 0 {
		return errUsage
	}
	bugs, err := loadBugs(w)
	if err != nil {
		return err
	}
	var trials []trial
	for _, s := range w.stages {
		for _, b := range bugs {
			if !b.isIn(s) || *number >= 0 && *number != s.number || *pkg != "" && !b.in(s).testedIn(*pkg) || *sample && (b.first != s.number || !b.fromPaper()) {
				continue
			}
			trials = append(trials, trial{b, s})
		}
	}
	if *check {
		return checkBugs(trials)
	}
	return tryAll(ctx, trials)
}

// checkBugs sees, without running tests, that each bug applies where it should and that its tests exist.
func checkBugs(trials []trial) error {
	var problems []error
	for _, t := range trials {
		v := t.bug.in(t.stage)
		_, err := v.apply(t.stage.dir)
		for _, group := range v.tests {
			for _, name := range group.names {
				err = errors.Join(err, findTest(filepath.Join(t.stage.dir, group.pkg), name))
			}
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("stage %d: %s (stages %d to %d): %w", t.stage.number, t.bug.name, t.bug.first, t.bug.last, err))
		}
	}
	fmt.Printf("%d of %d bugs apply, and their tests exist\n", len(trials)-len(problems), len(trials))
	return errors.Join(problems...)
}

// findTest fails unless the package in dir has the test. It doesn't look for subtests.
func findTest(dir, name string) error {
	name, _, _ = strings.Cut(name, "/")
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	for _, file := range files {
		src, readErr := os.ReadFile(file)
		if err = errors.Join(err, readErr); strings.Contains(string(src), "\nfunc "+name+"(") {
			return nil
		}
	}
	return errors.Join(err, fmt.Errorf("package %s has no %s", filepath.Base(dir), name))
}

// tryAll tries as many bugs at once as there are processors. It fails unless all are caught.
func tryAll(ctx context.Context, trials []trial) error {
	queue := make(chan trial, len(trials))
	for _, t := range trials {
		queue <- t
	}
	close(queue)
	var workers sync.WaitGroup
	var mu sync.Mutex // guards done, missed and the output
	var missed []string
	done := 0
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for t := range queue {
				f := t.try(ctx)
				if ctx.Err() != nil {
					return
				}
				mu.Lock()
				done++
				report := fmt.Sprintf("stage %d %s: %s\n    %s: %.120s", t.stage.number, t.bug.name, f.result, f.test, f.detail)
				fmt.Printf("%d/%d %s\n", done, len(trials), report)
				if !strings.HasPrefix(f.result, caught) {
					missed = append(missed, report)
				}
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	if missed != nil {
		return fmt.Errorf("%d of %d bugs were not caught:\n%s", len(missed), len(trials), strings.Join(missed, "\n"))
	}
	return ctx.Err()
}

// try returns what the first test did that should fail and doesn't, or else what the last did.
func (t trial) try(ctx context.Context) (f finding) {
	m, err := t.bug.mutate(t.stage)
	defer m.remove()
	if err != nil {
		return finding{t.bug.name, "DOES NOT APPLY", err.Error()}
	}
	for _, f = range m.test(ctx) {
		if !strings.HasPrefix(f.result, caught) {
			break
		}
	}
	return f
}
