package diff

import (
	"context"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// check reports where a step isn't as steps.txt says, where a package imports what it
// may not, and what doesn't belong at the top of the workbook.
func check(_ context.Context, w workbook, args []string) error {
	if err := parseFlags(flag.NewFlagSet("check", flag.ContinueOnError), args); err != nil {
		return err
	}
	steps, err := parseSteps(stepsText)
	if err != nil {
		return err
	}
	fromSteps, err := w.stepProblems(steps)
	if err != nil {
		return err
	}
	fromImports, err := w.importProblems()
	if err != nil {
		return err
	}
	problems := append(fromSteps, fromImports...)
	top, err := os.ReadDir(w.root)
	for _, e := range top {
		if !topLevel.MatchString(e.Name()) {
			problems = append(problems, e.Name()+" doesn't belong at the top level; move it to common or to a stage")
		}
	}
	for _, p := range problems {
		fmt.Println(p)
	}
	if len(problems) > 0 {
		return fmt.Errorf("check found %d problems", len(problems))
	}
	return err
}

// stepProblems compares neighboring stages with what steps.txt says about them.
func (w workbook) stepProblems(steps []step) (problems []string, err error) {
	for i := 1; i < len(w.stages); i++ {
		from, to := w.stages[i-1], w.stages[i]
		n := slices.IndexFunc(steps, func(s step) bool { return s.from == from.number && s.to == to.number })
		if n < 0 {
			problems = append(problems, fmt.Sprintf("steps.txt lacks the step from %d to %d", from.number, to.number))
			continue
		}
		differences, err := w.compare(from, to)
		if err != nil {
			return nil, err
		}
		problems = append(problems, steps[n].problems(differences)...)
	}
	return problems, nil
}

func (s step) problems(differences []difference) (problems []string) {
	report := func(format string, args ...any) {
		problems = append(problems, fmt.Sprintf("step %d to %d: ", s.from, s.to)+fmt.Sprintf(format, args...))
	}
	for _, d := range differences {
		if isCode(d.path) && !slices.ContainsFunc(s.files, func(f stepFile) bool { return f.path == d.path }) {
			report("%s differs (make diff FROM=%d TO=%d FILE=%s); carry the change (make carry), or list the file in common/cmd/workbook/steps.txt",
				d.path, s.from, s.to, d.path)
		}
	}
	for _, f := range s.files {
		if !slices.ContainsFunc(differences, func(d difference) bool { return f.path == d.path }) {
			report("%s is listed in common/cmd/workbook/steps.txt, but doesn't differ", f.path)
		}
	}
	if plus, minus := size(differences); plus+minus > s.bound {
		report("%d lines of code changed (%d added, %d removed); at most %d may", plus+minus, plus, minus, s.bound)
	}
	return problems
}

var (
	topLevel = regexp.MustCompile(`^(\..*|README\.md|Makefile|go\.(mod|sum)|common|mine|stage[0-7]-[a-z-]+)$`)

	// pure are the packages that the algorithm may import. None of them knows about
	// time, networks, files, randomness, locks or goroutines.
	pure = regexp.MustCompile(`^(bytes|cmp|encoding/(binary|json)|errors|fmt|iter|maps|math|math/bits|slices|sort|strconv|strings|unicode/utf8)$`)

	// foreign matches import paths of other modules: they begin with a host name.
	foreign = regexp.MustCompile(`^[^/]+\.`)
)

// stageModules matches the modules that a stage may import outside of its tests: JSON, and a sorted map.
var stageModules = regexp.MustCompile(`^github\.com/(go-json-experiment/json|google/btree)(/|$)`)

// importProblems reports imports and goroutines that don't belong where they are.
func (w workbook) importProblems() (problems []string, err error) {
	files, err := w.contents(w.top())
	if err != nil {
		return nil, err
	}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if !strings.HasSuffix(path, ".go") || strings.Contains(path, "/testdata/") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, files[path], parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, spec := range file.Imports {
			if why := forbidden(path, file.Name.Name, strings.Trim(spec.Path.Value, `"`)); why != "" {
				problems = append(problems, fmt.Sprintf("%s imports %s: %s", path, spec.Path.Value, why))
			}
		}
		if parts := strings.Split(path, "/"); parts[1] != "raft" || parts[0] == "common" || isTest(path) {
			continue
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if _, ok := n.(*ast.GoStmt); ok {
				problems = append(problems, path+" starts a goroutine: the algorithm must not")
			}
			return true
		})
	}
	return problems, nil
}

// forbidden says why the file at path, a path from the root, may not import a package.
// It returns "" if it may.
func forbidden(path, packageName, imported string) string {
	parts := strings.Split(path, "/")
	home, dir := parts[0], parts[1]
	inside, ours := strings.CutPrefix(imported, modulePath+"/")
	target, _, _ := strings.Cut(inside, "/")
	ofStage := ours && target != "common"
	switch {
	case home == "common" && ofStage && packageName != "main":
		return "packages in common don't know the stages, only commands do"
	case home == "common":
		return ""
	case ofStage && target != home:
		return "no stage imports another"
	case isTest(path):
		return ""
	case foreign.MatchString(imported) && !stageModules.MatchString(imported):
		return "apart from the standard library, a stage uses only go-json-experiment/json and google/btree"
	case dir == "raft" && !pure.MatchString(imported):
		return "the algorithm has no time, network, files, randomness or locks"
	case dir == "kv" && ours && target == "common":
		return "kv is part of the lesson, and common holds tools"
	}
	return ""
}
