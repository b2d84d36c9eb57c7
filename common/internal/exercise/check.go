package exercise

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"runtime"
	"strings"

	"golang.org/x/sync/errgroup"

	"raftworkbook/common/internal/source"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// Problems reports exercises that no longer match their stage's code, tests or chapter. It doesn't run any tests.
func Problems(ctx context.Context, w stages.Workbook) []string {
	var problems []string
	for _, s := range w.Stages {
		all, err := Load(s)
		if err != nil {
			problems = append(problems, err.Error())
			continue
		}

		if err := checkChapter(s, all); err != nil {
			problems = append(problems, err.Error())
		}
		for _, e := range all {
			if err := e.checkNames(); err != nil {
				problems = append(problems, fmt.Sprintf("stage %d: exercise %s: %v", s.Number, e.Name, err))
			}
		}
		if err := compileOthers(ctx, s, all); err != nil {
			problems = append(problems, fmt.Sprintf("stage %d: with the alternative solutions:\n%v", s.Number, err))
		}

		if s.Number != ProjectStage {
			continue
		}
		p, err := LoadProject(w)
		if err == nil {
			_, err = p.trials(w)
			err = errors.Join(err, p.checkNames(), p.checkRules(), p.compileSolution(ctx))
		}
		if err != nil {
			problems = append(problems, fmt.Sprintf("the project's steps: %v", err))
		}
	}
	return problems
}

// checkNames checks that the exercise's function and tests exist in the stage, and that the alternative solution has
// the same signature.
func (e Exercise) checkNames() error {
	solution, err := e.Solution()
	if err == nil && !strings.Contains(e.another, signature(solution)) {
		err = fmt.Errorf("its alternative solution doesn't contain %q", signature(solution))
	}

	for _, name := range e.Tests {
		err = errors.Join(err, source.FindTest(e.Stage, e.Pkg, name))
	}
	return err
}

// compileOthers checks that the stage compiles with the alternative solutions to its exercises.
func compileOthers(ctx context.Context, s stages.Stage, all []Exercise) error {
	b, err := NewBuild(s, otherSolutions(all)...)
	if err != nil {
		return err
	}
	defer b.Close()

	var packages []string
	for _, pkg := range b.packages() {
		packages = append(packages, "./"+path.Join(s.Name, pkg))
	}
	return b.compile(ctx, "build", packages...)
}

func otherSolutions(all []Exercise) []Attempt {
	var others []Attempt
	for _, e := range all {
		others = append(others, e.attempt(e.file(e.another)))
	}
	return others
}

// compileSolution checks that the project's stages and their raft tests compile against the project's solution.
func (p Project) compileSolution(ctx context.Context) error {
	b, err := p.buildOf(SolutionFile)
	if err != nil {
		return err
	}
	defer b.Close()

	// "go list -export" compiles, but doesn't link.
	for _, s := range p.stages() {
		dir := "./" + s.Name
		if err := b.compile(ctx, "list", "-export", `-f={{""}}`, dir); err != nil {
			return err
		}
		if err := b.compile(ctx, "list", "-export", `-f={{""}}`, "-test", dir+"/"+core); err != nil {
			return err
		}
	}
	return nil
}

// Check implements "make exercises". For each exercise and for the project, it verifies that the starter files compile,
// that the stub fails the tests, and that both solutions pass without printing anything.
func Check(ctx context.Context, out io.Writer, w stages.Workbook, selected []stages.Stage) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	for _, s := range selected {
		if s.Number == ProjectStage {
			group.Go(func() error { return checkProject(ctx, out, w) })
		}
		group.Go(func() error {
			all, err := Load(s)
			if err != nil {
				return err
			}

			if err := checkStage(ctx, s, all); err != nil {
				return fmt.Errorf("stage %d: %w", s.Number, err)
			}
			fmt.Fprintf(out, "stage %d: %d exercises fail when empty, and both solutions pass\n", s.Number, len(all))
			return nil
		})
	}
	return group.Wait()
}

func checkStage(ctx context.Context, s stages.Stage, all []Exercise) error {
	var own []Attempt
	for _, e := range all {
		solution, err := e.Solution()
		if err != nil {
			return err
		}
		own = append(own, e.attempt(e.file(solution.Text())))
	}
	if err := checkPass(ctx, s, otherSolutions(all), allTests); err != nil {
		return fmt.Errorf("with the alternative solutions:\n%w", err)
	}
	if err := checkPass(ctx, s, own, ownTests); err != nil { // "make test" covers the longer tests
		return fmt.Errorf("with the stage's own solutions:\n%w", err)
	}

	for _, e := range all {
		if err := e.checkHandout(ctx); err != nil {
			return fmt.Errorf("%s: %w", e.Name, err)
		}
	}
	return nil
}

func (e Exercise) attempt(src []byte) Attempt {
	return Attempt{Exercise: e, Files: map[string][]byte{path.Join("attempt", e.Stage.Name, e.Name+".go"): src}}
}

// A scope selects the tests that must pass.
type scope int

const (
	ownTests scope = iota
	allTests
)

func checkPass(ctx context.Context, s stages.Stage, attempts []Attempt, tests scope) error {
	b, err := NewBuild(s, attempts...)
	if err != nil {
		return err
	}
	defer b.Close()

	for _, a := range attempts {
		if err := b.TestExercise(ctx, a.Exercise); err != nil {
			return err
		}
	}
	if tests == allTests {
		if err := b.TestTogether(ctx, func(string) {}); err != nil {
			return err
		}
	}
	return b.checkSilent()
}

// checkSilent fails if a successful run has printed anything, because "make learn" attributes that to the reader.
func (b *Build) checkSilent() error {
	if b.printed != "" {
		return fmt.Errorf("a successful run must print nothing, but the reader would see:\n%s", b.printed)
	}
	return nil
}

// checkHandout checks that the two starter files compile on their own and that the stub fails the tests.
func (e Exercise) checkHandout(ctx context.Context) error {
	blank, err := e.Blank()
	if err != nil {
		return err
	}
	given, err := e.Given()
	if err != nil {
		return err
	}
	editor := toolchain.Go{Dir: e.Stage.Dir, Overlay: toolchain.Overlay{"new/blank.go": blank, "new/given.go": given}}
	if _, err := editor.Output(ctx, "build", "./new"); err != nil {
		return err
	}

	err = checkPass(ctx, e.Stage, []Attempt{e.attempt(blank)}, ownTests)
	if err == nil {
		return errors.New("its tests pass with an empty function")
	}
	if _, failed := errors.AsType[Failure](err); failed {
		return nil
	}
	return err
}

// checkProject checks that the solution and the stage's own core pass every step, and that the empty core fails the
// first one.
func checkProject(ctx context.Context, out io.Writer, w stages.Workbook) error {
	p, err := LoadProject(w)
	if err != nil {
		return err
	}

	err = p.checkPass(ctx, p.Steps[:1], func() (*Build, error) { return p.buildOf(emptyFile) })
	if err == nil {
		return errors.New("the project's first step passes with the empty core")
	}
	if _, failed := errors.AsType[Failure](err); !failed {
		return fmt.Errorf("the project with %s:\n%w", emptyFile, err)
	}

	if err := p.checkPass(ctx, p.Steps, func() (*Build, error) { return p.buildOf(SolutionFile) }); err != nil {
		return fmt.Errorf("the project with %s:\n%w", SolutionFile, err)
	}
	if err := p.checkPass(ctx, p.Steps, p.buildOfStage); err != nil {
		return fmt.Errorf("the project with the stage's own core:\n%w", err)
	}

	fmt.Fprintf(out, "the project: the empty core fails, and both cores pass %d steps\n", len(p.Steps))
	return nil
}

func (p Project) checkPass(ctx context.Context, steps []ProjectStep, build func() (*Build, error)) error {
	b, err := build()
	if err != nil {
		return err
	}
	defer b.Close()

	for _, s := range steps {
		if err := b.TestStep(ctx, s); err != nil {
			return fmt.Errorf("step %s:\n%w", s.Name, err)
		}
	}
	return b.checkSilent()
}

// buildOf returns a build that uses the named file in ProjectDir as its core.
func (p Project) buildOf(name string) (*Build, error) {
	c, err := p.coreOf(name)
	if err != nil {
		return nil, err
	}
	return p.NewBuild(c)
}

// buildOfStage returns a build that runs the project's tests against the stages' own cores.
func (p Project) buildOfStage() (*Build, error) {
	b, err := p.withoutCore()
	if err != nil {
		return nil, err
	}

	maps.DeleteFunc(b.files, func(name string, src []byte) bool { return src == nil && stages.IsCode(name) })
	return b.open()
}
