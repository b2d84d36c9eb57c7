package exercise

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/entries"
	"raftworkbook/common/internal/mutate"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

const (
	mistakesFile = "mistakes.txt"
	variantsFile = "variants.txt"

	// allowed is the section of mistakesFile that lists the catalogue's bugs that the project's steps must tolerate.
	allowed = "allowed"
	// legal is the section of variantsFile that lists correct designs. They must pass every step, as well as the
	// halfOfBudgets test.
	legal         = "legal"
	halfOfBudgets = "TestCost_HalfOfBudgets"
)

// A trial is a modified core, along with the verdict that the steps should give it.
type trial struct {
	name  string
	build func() (*Build, error)
	// want is the name of the step that should fail first, or one of the constants allowed and legal. It's empty if any
	// step may catch the mistake.
	want string
}

// CheckMistakes implements "make mistakes". It verifies that the project's steps catch the mistakes in mistakes.txt
// (applied to the solution) and the catalogue's bugs (applied to the stage's core), and that they accept the designs in
// variants.txt. If name is set, it tries only that entry and prints the report that a reader would see.
func CheckMistakes(ctx context.Context, out io.Writer, w stages.Workbook, name string) error {
	p, err := LoadProject(w)
	if err != nil {
		return err
	}
	trials, err := p.trials(w)
	if err != nil {
		return err
	}
	if name != "" {
		trials = slices.DeleteFunc(trials, func(t trial) bool { return t.name != name })
	}
	if len(trials) == 0 {
		return fmt.Errorf("%s isn't listed in %s or %s (in %s), and isn't a bug in the stage's raft package",
			name, mistakesFile, variantsFile, ProjectDir)
	}

	var mu sync.Mutex // guards out and wrong
	wrong := 0
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	for _, t := range trials {
		group.Go(func() error {
			c, spent, err := p.try(ctx, t)
			if err != nil {
				return fmt.Errorf("%s: %w", t.name, err)
			}

			mu.Lock()
			defer mu.Unlock()
			line, ok := t.judge(c)
			fmt.Fprintln(out, line+spent)
			if c != nil && (name != "" || !ok) {
				fmt.Fprintln(out, indent(c.Text))
			}
			if !ok {
				wrong++
			}
			return nil
		})
	}

	if err := group.Wait(); err != nil {
		return err
	}
	if wrong > 0 {
		return fmt.Errorf("the steps gave the wrong verdict for %d of %d mistakes", wrong, len(trials))
	}
	return nil
}

// A catch is a failure, along with the step and the test that produced it.
type catch struct {
	Failure
	step, test string
}

// try builds a trial's core and returns its first failure. If the core is a legal variant and passes, spent holds its
// costs, formatted for the table in variantsFile.
func (p Project) try(ctx context.Context, t trial) (c *catch, spent string, err error) {
	b, err := t.build()
	if err != nil {
		return nil, "", err
	}
	defer b.Close()

	c, err = p.firstCatch(ctx, b, t.want)
	if err != nil || c != nil || t.want != legal {
		return c, "", err
	}

	b.UseStage(p.Stage)
	out, err := b.test(ctx, core, longTimeout, only(halfOfBudgets))
	if err != nil {
		return nil, "", err
	}
	log := toolchain.TestRun{Events: out.report}.Output()
	logged, _ := rule.Find(log)
	if logged.Problem == "" {
		return nil, "", fmt.Errorf("can't find the costs in the test's output:%s", excerpts(log))
	}
	return nil, " " + logged.Problem, nil
}

// firstCatch runs the steps' tests and returns the first failure, or nil if they all pass.
//
// The simulations run last, because they're slow and they exercise every feature of a finished core. For example, the
// leader's no-op entry lets even the first step's simulation find replication mistakes. They wait only until the step
// that should catch the mistake, if there is one. A step that uses a later stage would run ahead of the simulations, so
// it's only included for its own mistakes and for legal designs.
func (p Project) firstCatch(ctx context.Context, b *Build, want string) (*catch, error) {
	var steps, simulations []ProjectStep // each holds a single test
	for _, s := range p.Steps {
		if s.Stage != p.Stage && want != s.Name && want != legal {
			continue
		}
		for _, test := range s.Tests {
			single := ProjectStep{Name: s.Name, Stage: s.Stage, Tests: []Test{test}}
			if test.isSimulator() {
				simulations = append(simulations, single)
			} else {
				steps = append(steps, single)
			}
		}
		if s.Name == want { // a reader runs this step's simulation before any later step's tests
			steps = append(steps, simulations...)
			simulations = nil
		}
	}

	for _, s := range slices.Concat(steps, simulations) {
		err := b.TestStep(ctx, s)
		if failure, failed := errors.AsType[Failure](err); failed {
			return &catch{Failure: failure, step: s.Name, test: s.Tests[0].Name}, nil
		}
		if err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// judge summarizes the trial in one line and reports whether the verdict was as expected. c is nil if every step
// passed.
func (t trial) judge(c *catch) (line string, ok bool) {
	switch {
	case c == nil && (t.want == allowed || t.want == legal):
		return fmt.Sprintf("✓ %s is %s", t.name, t.want), true
	case c == nil:
		return fmt.Sprintf("✗ %s passes all steps", t.name), false
	case t.want == "" || t.want == c.step:
		return fmt.Sprintf("✓ %s fails step %s: %s", t.name, c.step, c.test), true
	}
	return fmt.Sprintf("✗ %s fails step %s: %s, but it's listed under %q", t.name, c.step, c.test, t.want), false
}

// trials returns a trial for each mistake, variant and bug, without compiling anything. It fails if a mistake or
// variant no longer applies to the solution.
func (p Project) trials(w stages.Workbook) ([]trial, error) {
	parse := func(e entries.Entry) (catalogue.Bug, error) { return catalogue.ParseEntry(e, catalogue.Range{}) }
	mistakes, err := entries.Read(w.Root, path.Join(ProjectDir, mistakesFile), parse)
	if err != nil {
		return nil, err
	}
	variants, err := entries.Read(w.Root, path.Join(ProjectDir, variantsFile), parse)
	if err != nil {
		return nil, err
	}
	bugs, err := catalogue.Load(w)
	if err != nil {
		return nil, err
	}
	bugs = slices.DeleteFunc(bugs, func(b catalogue.Bug) bool { return !p.isInCore(b) })

	var all []trial
	want := map[string]string{} // the expected verdict, by bug name
	for _, m := range slices.Concat(mistakes, variants) {
		if m.Section == allowed && slices.Contains(bugs.Names(), m.Name) {
			want[m.Name] = allowed
			continue
		}

		c, err := p.solutionWith(m)
		if err != nil {
			return nil, fmt.Errorf("%s in %s: %w", m.Name, ProjectDir, err)
		}
		all = append(all, trial{name: m.Name, want: m.Section, build: func() (*Build, error) { return p.NewBuild(c) }})
	}

	for _, b := range bugs {
		all = append(all, trial{name: b.Name, want: want[b.Name], build: func() (*Build, error) { return p.buildOfBug(b) }})
	}
	return all, nil
}

// isInCore reports whether b applies to the project's stage and only edits package raft.
func (p Project) isInCore(b catalogue.Bug) bool {
	elsewhere := func(e catalogue.Edit) bool { return e.Pkg != core }
	return b.Stages.Has(p.Stage) && !slices.ContainsFunc(b.In(p.Stage).Edits, elsewhere)
}

// solutionWith returns the solution with a mistake in it.
func (p Project) solutionWith(mistake catalogue.Bug) (Core, error) {
	course := stages.Stage{Dir: filepath.Dir(p.abs(""))} // like a stage, common/course contains a raft package
	m, err := mutate.New(course, mistake.In(course))
	return Core{Dir: p.abs(""), Files: map[string][]byte{SolutionFile: m.Files[path.Join(core, SolutionFile)]}}, err
}

// buildOfBug is like buildOfStage, but applies a bug from the catalogue.
func (p Project) buildOfBug(bug catalogue.Bug) (*Build, error) {
	m, err := mutate.New(p.Stage, bug.In(p.Stage))
	if err != nil {
		return nil, err
	}
	b, err := p.buildOfStage()
	if err != nil {
		return nil, err
	}

	for name, src := range m.Files {
		b.files[path.Join(p.Stage.Name, name)] = src
	}
	return b, nil
}
