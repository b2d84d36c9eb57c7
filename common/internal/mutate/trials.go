package mutate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/source"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab/grammar"
)

// A Trial pairs a bug with a stage to test it in.
type Trial struct {
	name    string
	file    string // where the bug is defined
	stage   stages.Stage
	variant catalogue.Variant
}

// Trials returns a trial for each bug in each selected stage that it applies to. A bug that only involves shared code
// gets a single trial. It's an error if there are no trials.
func Trials(bugs catalogue.Catalogue, selected []stages.Stage) ([]Trial, error) {
	var trials []Trial
	shared := map[string]bool{} // the shared bugs that already have a trial
	for _, s := range selected {
		for _, b := range bugs {
			v := b.In(s)
			if !b.Stages.Has(s) || v.Shared() && shared[b.Name] {
				continue
			}

			trials = append(trials, Trial{name: b.Name, file: b.File, stage: s, variant: v})
			shared[b.Name] = v.Shared()
		}
	}

	if len(trials) == 0 {
		return nil, fmt.Errorf(`stage %s has no bugs; "make bug" lists them all`, stages.Numbers(selected))
	}
	return trials, nil
}

// Problems returns a message for each bug that no longer applies or that lists a nonexistent test. It doesn't run any
// tests.
func Problems(trials []Trial) []string {
	var problems []string
	for _, t := range trials {
		if err := t.check(); err != nil {
			problems = append(problems, fmt.Sprintf("%s: stage %d: %s: %v", t.file, t.stage.Number, t.name, err))
		}
	}
	return problems
}

func (t Trial) check() error {
	_, err := New(t.stage, t.variant)
	for _, tests := range t.variant.Tests {
		for _, name := range tests.Names {
			err = errors.Join(err, source.FindTest(t.stage, catalogue.Dir(tests.Pkg), name))
		}
	}
	return err
}

// TryAll runs the trials in parallel, one per CPU. It returns an error if any bug isn't caught.
func TryAll(ctx context.Context, out io.Writer, trials []Trial) error {
	results := tally{out: out, total: len(trials)}

	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(runtime.GOMAXPROCS(0))
	for _, t := range trials {
		workers.Go(func() error {
			f, err := t.try(ctx)
			if err != nil {
				return fmt.Errorf("stage %d: %s: %w", t.stage.Number, t.name, err)
			}
			results.add(t, f)
			return nil
		})
	}
	if err := workers.Wait(); err != nil {
		return err
	}

	if missed := results.missed; len(missed) > 0 {
		return fmt.Errorf("%d of %d bugs were not caught:\n%s", len(missed), len(trials), strings.Join(missed, "\n"))
	}
	return nil
}

// try returns the finding for the first test that misses the bug, or for the last test if they all catch it.
func (t Trial) try(ctx context.Context) (finding, error) {
	if err := ctx.Err(); err != nil {
		return finding{}, err
	}

	m, err := New(t.stage, t.variant)
	if err != nil {
		return finding{test: t.name, verdict: doesNotApply, detail: err.Error()}, nil
	}
	temp, err := stages.TempDir()
	if err != nil {
		return finding{}, err
	}
	defer os.RemoveAll(temp)

	findings, err := m.test(ctx, temp)
	if err != nil {
		return finding{}, err
	}

	f := findings[len(findings)-1]
	if i := slices.IndexFunc(findings, func(f finding) bool { return f.verdict != caught }); i >= 0 {
		f = findings[i]
	}
	f.detail = stages.KeepPages(filepath.Dir(t.stage.Dir), temp, f.detail)
	return f, nil
}

// A tally prints and counts the results of trials as they come in.
type tally struct {
	total int

	mu     sync.Mutex // guards the fields below
	out    io.Writer
	done   int
	missed []string // the reports of bugs that weren't caught
}

func (r *tally) add(t Trial, f finding) {
	detail := grammar.ShortenTo(f.detail, maxWidth)
	if len(f.situation) > 0 {
		detail += "\n      ..." // "make bug" shows the rest
	}
	report := fmt.Sprintf("stage %d %s: %s\n    %s: %s", t.stage.Number, t.name, f.result(), f.test, detail)

	r.mu.Lock()
	defer r.mu.Unlock()

	r.done++
	fmt.Fprintf(r.out, "%d/%d %s\n", r.done, r.total, report)
	if f.verdict != caught {
		r.missed = append(r.missed, report)
	}
}
