// Package lint finds out what an edit has broken without running any tests. It checks the top-level layout, the import
// rules, and everything that quotes or refers to the code: the diff outlines, the bugs, the exercises and the pages.
package lint

import (
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"

	"golang.org/x/sync/errgroup"

	"raftworkbook/common/internal/book"
	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/corners"
	"raftworkbook/common/internal/diff"
	"raftworkbook/common/internal/exercise"
	"raftworkbook/common/internal/mutate"
	"raftworkbook/common/internal/stages"
)

// A check returns the problems that it found. An error means that it couldn't finish.
type check func(stages.Workbook) ([]string, error)

// Run prints all problems and returns an error if there are any. If update is set, it also regenerates each stage's
// CHANGES.md and the links on the rules page.
func Run(ctx context.Context, w stages.Workbook, out io.Writer, update bool) error {
	rulesPageProblems := func(w stages.Workbook) ([]string, error) { return ruleProblems(w, update) }
	exerciseProblems := func(w stages.Workbook) ([]string, error) { return exercise.Problems(ctx, w), nil }
	checks := append(tourChecks(ctx, w, update),
		topLevelProblems, importProblems, bugProblems, rulesPageProblems, corners.Problems, exerciseProblems,
		nameProblems, pageNameProblems, projectNameProblems, partNumberProblems, book.Problems,
	)
	return run(checks, w, out, update)
}

// RunTour is like [Run], but only checks and regenerates the tour of one stage.
func RunTour(ctx context.Context, w stages.Workbook, out io.Writer, s stages.Stage, update bool) error {
	i := slices.IndexFunc(w.Stages, func(other stages.Stage) bool { return other.Number == s.Number })
	if i < 1 {
		return fmt.Errorf("stage %d has no tour; choose one of: %s", s.Number, stages.Numbers(w.Stages[1:]))
	}

	pair := w
	pair.Stages = w.Stages[i-1 : i+1]
	return run(tourChecks(ctx, w, update), pair, out, update)
}

// tourChecks returns the checks of the tours. They can be given a workbook that has only some of whole's stages.
func tourChecks(ctx context.Context, whole stages.Workbook, update bool) []check {
	tourBugProblems := func(w stages.Workbook) ([]string, error) {
		bugs, err := catalogue.Load(whole)
		if err != nil {
			return nil, fmt.Errorf("can't check the bugs in the tours: %w", err)
		}
		return append(noteBugProblems(w, bugs), postponedRuleProblems(w, bugs)...), nil
	}
	return []check{
		func(w stages.Workbook) ([]string, error) { return diff.PageProblems(w, update) },
		func(w stages.Workbook) ([]string, error) { return diff.Problems(ctx, w), nil },
		tourBugProblems,
		noteNameProblems,
	}
}

func run(checks []check, w stages.Workbook, out io.Writer, update bool) error {
	// The checks only read files, so they can run concurrently, unless some of them are updating what others read.
	var group errgroup.Group
	if update {
		group.SetLimit(1)
	}
	results := make([][]string, len(checks))
	for i, check := range checks {
		group.Go(func() error {
			problems, err := check(w)
			if err != nil {
				problems = append(problems, err.Error())
			}
			results[i] = problems
			return nil
		})
	}
	group.Wait()

	problems := slices.Concat(results...)
	for _, problem := range problems {
		fmt.Fprintln(out, problem)
	}
	if len(problems) > 0 {
		return fmt.Errorf("problems found: %d", len(problems))
	}
	return nil
}

func bugProblems(w stages.Workbook) ([]string, error) {
	bugs, err := catalogue.Load(w)
	if err != nil {
		return nil, err
	}
	trials, err := mutate.Trials(bugs, w.Stages)
	return mutate.Problems(trials), err
}

var topLevel = regexp.MustCompile(`^(README\.md|LICENSE(\.md|\.txt)?|Makefile|go\.(mod|sum)|common|stage\d-[a-z-]+)$`)

func topLevelProblems(w stages.Workbook) ([]string, error) {
	entries, err := os.ReadDir(w.Root)
	if err != nil {
		return nil, err
	}

	var problems []string
	for _, entry := range entries {
		name := entry.Name()
		if !topLevel.MatchString(name) && !stages.IsLeftover(name) {
			problems = append(problems, name+" doesn't belong at the top level; move it to common or to a stage")
		}
	}
	return problems, nil
}
