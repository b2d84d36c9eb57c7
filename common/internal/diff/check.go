package diff

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// Problems checks that every changed line of code is in exactly one part, that the outlines name nothing else, and
// that each chapter lists its parts.
func Problems(w stages.Workbook) ([]string, error) {
	var problems []string
	for i, to := range w.Stages[1:] {
		found, err := stepProblems(w, w.Stages[i], to)
		if err != nil {
			problems = append(problems, err.Error())
		}
		for _, problem := range found {
			problems = append(problems, outlinePath(to)+": "+problem)
		}
	}
	return problems, nil
}

func stepProblems(w stages.Workbook, from, to stages.Stage) ([]string, error) {
	earlier, later, err := readFiles(from, to)
	if err != nil {
		return nil, err
	}
	o, err := readOutline(w, to)
	if err != nil {
		return nil, err
	}
	chapter, err := stages.ReadFile(filepath.Join(to.Dir, "README.md"))
	if err != nil {
		return nil, err
	}
	return slices.Concat(o.claimProblems(compare(earlier, later)), o.sectionProblems(string(chapter))), nil
}

func (o *outline) claimProblems(comparisons []comparison) []string {
	var problems []string
	unused := maps.Clone(o.owner)

	for _, c := range comparisons {
		for _, line := range c.lines {
			if line.Kind == Same || !stages.IsCode(c.path) {
				continue
			}
			if used, ok := o.claimOf(c.path, line); ok {
				delete(unused, used)
				continue
			}
			missing := claim{path: c.path, name: line.Declaration}
			problems = append(problems, missing.String()+" changes, but is in no part; add it, or run make carry")
		}
	}
	for c := range unused {
		problems = append(problems, c.String()+" has no changes to show; remove it")
	}

	slices.Sort(problems)
	return slices.Compact(problems)
}

func (o *outline) sectionProblems(chapter string) []string {
	var problems []string
	for i, s := range o.sections {
		if s.note == "" || len(s.paths) == 0 {
			problems = append(problems, fmt.Sprintf("part %d needs a note and at least one file", i+1))
		}

		item := fmt.Sprintf("%d. **%s**", i+1, s.title)
		if !strings.Contains(chapter, "\n"+item) {
			problems = append(problems, fmt.Sprintf("the chapter's list of parts lacks %q", item))
		}
	}
	return problems
}
