package mutate

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/diff"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab/grammar"
)

// maxWidth limits the number of characters that a report shows per line.
const maxWidth = 300

// An Experiment is a stage with a bug of the reader's choice applied.
type Experiment struct {
	Mutant
	bug catalogue.Bug
}

// Choose applies the named bug to a stage. stage is the number that the reader typed, or "" for the first stage that
// the bug applies to.
func Choose(w stages.Workbook, name, stage string) (Experiment, error) {
	bugs, err := catalogue.Load(w)
	if err != nil {
		return Experiment{}, err
	}
	b, err := bugs.Find(name)
	if err != nil {
		return Experiment{}, err
	}

	if stage == "" {
		stage = strconv.Itoa(b.Stages.First)
	}
	s, err := w.Stage(stage)
	if err != nil {
		return Experiment{}, err
	}
	if !b.Stages.Has(s) {
		return Experiment{}, fmt.Errorf("%s doesn't apply to stage %d; choose %v", name, s.Number, b.Stages)
	}

	m, err := Insert(s, b)
	return Experiment{Mutant: m, bug: b}, err
}

// Show prints the bug's description and diff, and then runs the tests that should catch it and prints their results. It
// returns an error if any of them misses the bug.
func (e Experiment) Show(ctx context.Context, out io.Writer) error {
	e.introduce(out)
	if err := e.printChange(out); err != nil {
		return err
	}

	temp, err := stages.TempDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	findings, err := e.test(ctx, temp)
	if err != nil {
		return err
	}
	report := stages.KeepPages(filepath.Dir(e.Stage.Dir), temp, describe(findings))
	for line := range strings.Lines("\n" + report) {
		fmt.Fprintln(out, grammar.ShortenTo(strings.TrimRight(line, " \n"), maxWidth))
	}

	missed := 0
	for _, f := range findings {
		if f.verdict != caught {
			missed++
		}
	}
	if missed > 0 {
		return fmt.Errorf("%d of %d tests didn't catch the bug", missed, len(findings))
	}
	return nil
}

func (e Experiment) introduce(out io.Writer) {
	fmt.Fprintf(out, "Bug:  %s\nRule: %s\n\n", e.bug.Text, e.bug.Rule)
}

// printChange prints the bug as a unified diff.
func (e Experiment) printChange(out io.Writer) error {
	for _, path := range slices.Sorted(maps.Keys(e.Files)) {
		original, err := stages.ReadFile(filepath.Join(e.Stage.Dir, path))
		if err != nil {
			return err
		}

		patch, err := diff.Patch(filepath.ToSlash(filepath.Join(e.Stage.Name, path)), string(original), string(e.Files[path]))
		if err != nil {
			return err
		}
		fmt.Fprint(out, patch)
	}
	return nil
}

// describe formats the findings. Failures tend to be similar, so only one is shown in full and the rest get one line of
// detail. A broken rule explains the most, so we prefer it to a test's raw output.
func describe(findings []finding) string {
	whole := slices.IndexFunc(findings, func(f finding) bool { return f.hasRule && len(f.situation) > 0 })
	if whole < 0 {
		whole = slices.IndexFunc(findings, func(f finding) bool { return len(f.situation) > 0 })
	}

	var text strings.Builder
	for i, f := range findings {
		fmt.Fprintf(&text, "%s: %s\n    %s\n", f.test, f.result(), f.detail)
		if i != whole && len(f.situation) > 0 {
			fmt.Fprintln(&text, "      ...")
			continue
		}
		for _, line := range f.situation {
			fmt.Fprintln(&text, "    "+line)
		}
	}
	return text.String()
}
