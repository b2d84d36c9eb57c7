package mutate

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/stages"
)

// Show puts a bug into a stage, and prints what it does and what it changes.
// The stage is a number as the user has typed it, or "" for the first that can have the bug.
func Show(out io.Writer, w stages.Workbook, b catalogue.Bug, stage string) (Mutant, error) {
	if stage == "" {
		stage = strconv.Itoa(b.Stages.First)
	}
	s, err := w.Stage(stage)
	if err != nil {
		return Mutant{}, err
	}
	if !b.Stages.Has(s) {
		return Mutant{}, fmt.Errorf("stage %d can't have %s; choose one from %d to %d",
			s.Number, b.Name, b.Stages.First, b.Stages.Last)
	}

	m, err := New(s, b.In(s))
	if err != nil && hasKept(w) {
		return Mutant{}, CheckNoneKept(w) // the likely reason
	}
	if err != nil {
		return Mutant{}, err
	}
	patch, err := m.patch()
	if err != nil {
		return Mutant{}, err
	}

	fmt.Fprintf(out, "%s\nRule: %s\n\n%s\n", b.Text, b.Rule, patch)
	return m, nil
}

// Report runs the tests that should fail, and prints what each did. It fails unless all catch the bug.
func (m Mutant) Report(ctx context.Context, out io.Writer) error {
	findings, err := m.test(ctx)
	if err != nil {
		return err
	}

	missed := 0
	for _, f := range findings {
		fmt.Fprintf(out, "%s: %s\n    %.160s\n", f.test, f.result(), f.detail)
		if f.verdict != caught {
			missed++
		}
	}

	if missed > 0 {
		return fmt.Errorf("%d of %d tests didn't catch the bug", missed, len(findings))
	}
	return nil
}
