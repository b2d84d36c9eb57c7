package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// mapPage is the page that describes common. We read the import rules from its table, so the table can't go out of
// date.
const mapPage = "common/README.md"

// importProblems reports packages that mapPage doesn't list, names in its table that match no package, forbidden
// imports, and go statements in the Raft core.
func importProblems(w stages.Workbook) ([]string, error) {
	files, err := stages.ReadTree(w.Root)
	if err != nil {
		return nil, err
	}
	page := string(files[mapPage])
	allowed := parseRules(page)

	var problems []string
	packages := map[string]bool{} // ours, in the form that shortName returns, and the libraries that they import
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if !strings.HasSuffix(name, ".go") || strings.Contains(name, "/testdata/") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, files[name], parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}

		dir, inCommon := strings.CutPrefix(path.Dir(name), "common/")
		if inCommon && !strings.Contains(page, "]("+dir+")") {
			problems = append(problems, fmt.Sprintf("%s has no link to %s; add one, and describe the package", mapPage, dir))
		}
		packages[shortName(path.Dir(name))] = true
		for _, spec := range file.Imports {
			imported := strings.Trim(spec.Path.Value, `"`)
			if foreign.MatchString(imported) {
				packages[imported] = true
			}
			if why := allowed.objection(name, imported); why != "" {
				problems = append(problems, fmt.Sprintf("%s imports %s: %s", name, spec.Path.Value, why))
			}
		}
		if isCore(name) && startsGoroutine(file) {
			problems = append(problems, name+" starts a goroutine, which the algorithm must not do")
		}
	}

	for _, name := range allowed.unmatched(slices.Collect(maps.Keys(packages))) {
		problems = append(problems, fmt.Sprintf("the table in %s lists %s, but no package matches it", mapPage, name))
	}

	slices.Sort(problems)
	return slices.Compact(problems), nil
}

// rules maps each directory to the packages that it may import in addition to the standard library. Names are in the
// form that shortName returns, and each one covers its subdirectories too.
type rules map[string][]string

// anyModule allows all imports from outside the workbook.
const anyModule = "*"

var (
	ruleRow  = regexp.MustCompile("(?m)^\\| `([^`]+)` \\|(.*)\\|$")
	codeSpan = regexp.MustCompile("`([^`]+)`")
	stageDir = regexp.MustCompile(`^stage\d-[^/]+`)

	// Import paths of other modules begin with a host name.
	foreign = regexp.MustCompile(`^[^/]+\.`)

	// pure lists the packages that the algorithm may import.
	pure = strings.Fields(`bytes cmp encoding/binary encoding/json errors fmt iter maps math math/bits slices sort
		strconv strings unicode/utf8`)
)

// parseRules reads rows such as "| `lab` | `node`, `web/player` |".
func parseRules(page string) rules {
	r := rules{}
	for _, row := range ruleRow.FindAllStringSubmatch(page, -1) {
		dir := row[1]
		r[dir] = []string{dir}
		for _, span := range codeSpan.FindAllStringSubmatch(row[2], -1) {
			r[dir] = append(r[dir], span[1])
		}
	}
	return r
}

// objection returns the reason why file must not import a package, or "" if the import is allowed. file is relative to
// the workbook's root.
func (r rules) objection(file, imported string) string {
	target, ours := strings.CutPrefix(imported, stages.Module+"/")
	fromStage := stageDir.FindString(file)
	toStage := stageDir.FindString(target)
	betweenStages := fromStage != "" && toStage != ""

	switch {
	case betweenStages && fromStage != toStage:
		return "a stage must not import another stage"
	case stages.IsTest(file):
		return ""
	case isCore(file) && !slices.Contains(pure, imported):
		return "the algorithm must not use clocks, the network, files, randomness or locks"
	case !ours && !foreign.MatchString(imported):
		return "" // standard library imports are allowed
	}

	for _, name := range r.of(shortName(path.Dir(file))) {
		if name == anyModule && !ours {
			return ""
		}
		if covers(name, shortName(target)) {
			return ""
		}
	}
	return "the table in " + mapPage + " doesn't allow that"
}

// unmatched returns the names in the rules that cover none of the packages.
func (r rules) unmatched(packages []string) (names []string) {
	for _, row := range r {
		for _, name := range row {
			if name != anyModule && !slices.ContainsFunc(packages, func(pkg string) bool { return covers(name, pkg) }) {
				names = append(names, name)
			}
		}
	}
	return names
}

// covers reports whether pkg is the named package or lies below it.
func covers(name, pkg string) bool {
	return strings.HasPrefix(pkg+"/", name+"/")
}

// of returns the rule for dir, or for its nearest ancestor that has one.
func (r rules) of(dir string) []string {
	for dir != "." && r[dir] == nil {
		dir = path.Dir(dir)
	}
	return r[dir]
}

// shortName returns "lab/wire" for common/lab/wire, and "stageN/kv" for any stage's kv.
func shortName(dir string) string {
	return stageDir.ReplaceAllString(strings.TrimPrefix(dir, "common/"), "stageN")
}

func isCore(file string) bool {
	return shortName(path.Dir(file)) == "stageN/raft" && !stages.IsTest(file)
}

func startsGoroutine(file *ast.File) bool {
	for node := range ast.Preorder(file) {
		if _, ok := node.(*ast.GoStmt); ok {
			return true
		}
	}
	return false
}
