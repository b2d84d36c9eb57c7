package lint

import (
	"fmt"
	"go/scanner"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/internal/exercise"
	"raftworkbook/common/internal/stages"
)

// nameProblems reports identifiers that chapters, tasks or hints mention but that don't exist in their stage's code.
func nameProblems(w stages.Workbook) ([]string, error) {
	var problems []string
	for _, s := range w.Stages {
		known, err := identifiers(s.Dir)
		if err != nil {
			return problems, err
		}

		chapter, err := stages.ReadFile(filepath.Join(s.Dir, "README.md"))
		if err != nil {
			return problems, err
		}
		for i, line := range strings.Split(string(chapter), "\n") {
			spans := codeSpan.FindAllString(line, -1)
			problems = append(problems, known.lacks(fmt.Sprintf("%s/README.md:%d", s.Name, i+1), spans...)...)
		}

		exercises, _ := exercise.Load(s) // exercise.Problems reports the error
		for _, e := range exercises {
			place := fmt.Sprintf("stage %d: exercise %s", s.Number, e.Name)
			problems = append(problems, known.lacks(place, append(e.Hints, e.Task)...)...)
		}
	}
	return problems, nil
}

// projectNameProblems is like nameProblems, but checks the project's steps against the project's own code.
func projectNameProblems(w stages.Workbook) ([]string, error) {
	p, err := exercise.LoadProject(w)
	if err != nil {
		return nil, nil // exercise.Problems reports this error if the workbook includes the project's stage
	}
	known, err := identifiers(filepath.Join(w.Root, exercise.ProjectDir))

	var problems []string
	for _, step := range p.Steps {
		problems = append(problems, known.lacks("the project's step "+step.Name, append(step.Hints, step.Task)...)...)
	}
	return problems, err
}

// A vocabulary is a set of Go identifiers.
type vocabulary map[string]bool

// identifiers returns the identifiers in the Go files under dir. It ignores comments, which may be out of date too.
func identifiers(dir string) (vocabulary, error) {
	files, err := stages.ReadTree(dir)

	known := vocabulary{}
	for name, src := range files {
		if !strings.HasSuffix(name, ".go") {
			continue
		}
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(name, -1, len(src)), src, nil, 0)
		for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
			if kind == token.IDENT {
				known[text] = true
			}
		}
	}
	return known, err
}

// codeName matches words that are clearly Go identifiers, and captures the identifier in exactly one of its groups. It
// skips plain words such as "progress", which could just as well be English or a lab command.
var codeName = regexp.MustCompile(strings.Join([]string{
	`[\w/-]+\.(?:go|json|log|md|py|scene|trace|txt)(?:[^.\w]|\.\s|\.?$)`, // a file name, which is skipped
	`\b\.([a-zA-Z]\w*)`,          // r.votes
	`\b([a-zA-Z]*[a-z][A-Z]\w*)`, // sentIndex
	`\b([a-zA-Z]\w*)\(`,          // because(…)
	"`([A-Z][a-z]+)`",            // `Ready`
}, "|"))

func (v vocabulary) lacks(place string, texts ...string) []string {
	var problems []string
	for _, match := range codeName.FindAllStringSubmatch(strings.Join(texts, "\n"), -1) {
		if name := strings.Join(match[1:], ""); name != "" && !v[name] {
			problems = append(problems, fmt.Sprintf("%s: the code has no identifier %s", place, name))
		}
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}
