// Package lint checks the workbook's shape: what's at the top level, who imports whom, and the parts of the diffs.
package lint

import (
	"fmt"
	"io"
	"os"
	"regexp"

	"raftworkbook/common/internal/diff"
	"raftworkbook/common/internal/stages"
)

// Run prints one line for each problem, and fails if there is any.
func Run(w stages.Workbook, out io.Writer) error {
	checks := []func(stages.Workbook) ([]string, error){topLevelProblems, importProblems, diff.Problems}

	found := 0
	for _, check := range checks {
		problems, err := check(w)
		if err != nil {
			return err
		}
		for _, problem := range problems {
			fmt.Fprintln(out, problem)
		}
		found += len(problems)
	}

	if found > 0 {
		return fmt.Errorf("problems found: %d", found)
	}
	return nil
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
