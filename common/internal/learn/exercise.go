package learn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/mutate"
	"raftworkbook/common/internal/source"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab/grammar"
)

// An exercise is a function to write again. The catalogue's bugs in that function give its rules and its tests.
type exercise struct {
	pkg, decl string
	solution  source.Place // the workbook's version
	bugs      []catalogue.Bug
	tests     []catalogue.Tests
}

func (e exercise) String() string {
	return e.pkg + " " + e.decl
}

// exercises returns the functions with a rule that is new in the stage, from the shortest to the longest.
// In the stages with Raft, only rules of the paper count. It fails if there are none.
func exercises(w stages.Workbook, s stages.Stage) ([]exercise, error) {
	bugs, err := catalogue.Load(w)
	if err != nil {
		return nil, err
	}

	var all []exercise
	for _, b := range bugs.NewIn(s) {
		if s.Number >= grammar.FirstDurable && !b.FromPaper() {
			continue
		}

		edit := b.In(s).Edits[0]
		solution, err := source.FindFunc(s, edit.Pkg, edit.Decl)
		if errors.Is(err, source.ErrNotFunc) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.Name, err)
		}

		i := slices.IndexFunc(all, func(e exercise) bool { return e.pkg == edit.Pkg && e.decl == edit.Decl })
		if i < 0 {
			i = len(all)
			all = append(all, exercise{pkg: edit.Pkg, decl: edit.Decl, solution: solution})
		}
		all[i].bugs = append(all[i].bugs, b)
		all[i].addTests(b.In(s).Tests)
	}

	if len(all) == 0 {
		return nil, fmt.Errorf("stage %d has no exercises; choose another", s.Number)
	}
	slices.SortStableFunc(all, func(a, b exercise) int { return len(a.solution.Text()) - len(b.solution.Text()) })
	return all, nil
}

// addTests adds the tests that the exercise doesn't have yet.
func (e *exercise) addTests(more []catalogue.Tests) {
	for _, tests := range more {
		i := slices.IndexFunc(e.tests, func(known catalogue.Tests) bool { return known.Pkg == tests.Pkg })
		if i < 0 {
			i = len(e.tests)
			e.tests = append(e.tests, catalogue.Tests{Pkg: tests.Pkg})
		}

		for _, name := range tests.Names {
			if !slices.Contains(e.tests[i].Names, name) {
				e.tests[i].Names = append(e.tests[i].Names, name)
			}
		}
	}
}

// listRules returns the rules that the bugs break, each once, on indented lines.
func listRules(bugs []catalogue.Bug) string {
	var rules []string
	for _, b := range bugs {
		if !slices.Contains(rules, b.Rule) {
			rules = append(rules, b.Rule)
		}
	}
	return indent(rules)
}

func indent(lines []string) string {
	return "  " + strings.Join(lines, "\n  ")
}

const (
	notWritten = `panic("not written yet")`
	emptyBody  = "{\n\t" + notWritten + "\n}"
)

// empty returns the function without its body.
func (e exercise) empty() string {
	head, _, hasLines := strings.Cut(e.solution.Text(), "{\n")
	if !hasLines {
		head, _, _ = strings.Cut(e.solution.Text(), "{ ")
	}
	return head + emptyBody
}

func isWritten(function source.Place) bool {
	return !strings.Contains(function.Text(), notWritten)
}

// Check sees the tests of up to count exercises fail while their function is empty.
// It always picks the same ones, spread from the shortest to the longest.
func Check(ctx context.Context, out io.Writer, w stages.Workbook, s stages.Stage, count int) error {
	if count < 1 {
		return errors.New("--check must be at least 1")
	}
	all, err := exercises(w, s)
	if err != nil {
		return err
	}
	if count > len(all) {
		count = len(all)
	}

	var trials []mutate.Trial
	for i := range count {
		e := all[i*len(all)/count]
		edit := catalogue.Edit{Pkg: e.pkg, Decl: e.decl, Old: e.solution.Text(), New: e.empty()}
		trials = append(trials, mutate.Trial{
			Name:    "empty " + e.String(),
			Stage:   s,
			Variant: catalogue.Variant{Tests: e.tests, Edits: []catalogue.Edit{edit}},
		})
	}
	return mutate.TryAll(ctx, out, trials)
}
