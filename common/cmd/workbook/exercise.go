package main

import (
	"bytes"
	"cmp"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// An exercise is a function to write again. The bugs of the catalogue that are in it give its rules and its tests.
type exercise struct {
	pkg, decl string
	bugs      []bug
	tests     []pkgTests
	size      int // in bytes
}

func (e exercise) String() string { return e.pkg + " " + e.decl }

// exercises returns those of a stage, from the shortest function to the longest: the ones with a rule that is new in
// the stage. From the first stage with the algorithm on, they are rules of the paper.
func (w workbook) exercises(s stage) ([]exercise, error) {
	bugs, err := loadBugs(w)
	if err != nil {
		return nil, err
	}
	var all []exercise
	for _, b := range bugs {
		if b.first != s.number || s.number >= firstPaperStage && !b.fromPaper() {
			continue
		}
		v := b.in(s)
		f, err := findFunction(s.dir, v.edits[0].pkg, v.edits[0].decl)
		if err != nil {
			continue // it's a type, or a whole file
		}
		i := slices.IndexFunc(all, func(e exercise) bool { return e.pkg == v.edits[0].pkg && e.decl == v.edits[0].decl })
		if i < 0 {
			i = len(all)
			all = append(all, exercise{pkg: v.edits[0].pkg, decl: v.edits[0].decl, size: f.end - f.start})
		}
		all[i].add(b, v.tests)
	}
	slices.SortStableFunc(all, func(a, b exercise) int { return cmp.Compare(a.size, b.size) })
	return all, nil
}

// firstPaperStage is the first stage with the algorithm of the paper.
const firstPaperStage = 3

// add adds a bug, and those of its tests that are new.
func (e *exercise) add(b bug, tests []pkgTests) {
	e.bugs = append(e.bugs, b)
	for _, t := range tests {
		i := slices.IndexFunc(e.tests, func(have pkgTests) bool { return have.pkg == t.pkg })
		if i < 0 {
			i = len(e.tests)
			e.tests = append(e.tests, pkgTests{pkg: t.pkg})
		}
		for _, name := range t.names {
			if !slices.Contains(e.tests[i].names, name) {
				e.tests[i].names = append(e.tests[i].names, name)
			}
		}
	}
}

// rules returns the rules that the function follows, each once.
func (e exercise) rules() (rules []string) {
	for _, b := range e.bugs {
		if !slices.Contains(rules, b.rule) {
			rules = append(rules, b.rule)
		}
	}
	return rules
}

var functionEnd = regexp.MustCompile(`\A.*\}\n|(?m:^\}$)`)

// findFunction returns the place of a function in a stage, from "func" to its last brace. The rest of the file may have
// errors, but gofmt's layout.
func findFunction(dir, pkg, decl string) (place, error) {
	p, err := findDecl(filepath.Join(dir, pkg), decl)
	if err != nil {
		return place{}, err
	}
	end := functionEnd.FindIndex(p.src[p.start:p.end])
	if !bytes.HasPrefix(p.src[p.start:], []byte("func")) || end == nil {
		return place{}, fmt.Errorf("%s isn't a function with gofmt's layout", decl)
	}
	p.end = p.start + len(bytes.TrimSpace(p.src[p.start:p.start+end[1]]))
	return p, nil
}

func (p place) text() string { return string(p.src[p.start:p.end]) }

// replace returns the file with other text in the place.
func (p place) replace(text string) ([]byte, error) {
	src, err := fixImports(p.file, slices.Concat(p.src[:p.start], []byte(text), p.src[p.end:]))
	if err != nil {
		return nil, err
	}
	return format.Source(src)
}

// fixImports makes the imports blank that the file doesn't use, and the others usable. A blank one has its alias in a
// comment.
func fixImports(name string, src []byte) ([]byte, error) {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, name, src, parser.ParseComments)
	if err != nil {
		return nil, fmt.Errorf("correct this first: %w", err)
	}
	used := map[string]bool{}
	ast.Inspect(file, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if id, ok := s.X.(*ast.Ident); ok {
				used[id.Name] = true
			}
		}
		return true
	})
	for _, i := range slices.Backward(file.Imports) {
		imported, _ := strconv.Unquote(i.Path.Value)
		imported = majorVersion.ReplaceAllString(imported, "")
		start, end := fset.Position(i.Pos()).Offset, fset.Position(i.Path.Pos()).Offset
		alias := strings.Trim(string(src[start:end]), "_ /*")
		name, keep := cmp.Or(alias, path.Base(imported)), alias+" "
		if !used[name] {
			keep = "_ " + strings.TrimSuffix("/*"+alias+"*/ ", "/**/ ")
		}
		delete(used, name) // an editor may have added the import again
		src = slices.Replace(src, start, end, []byte(keep)...)
	}
	return src, nil
}

// majorVersion ends an import path, but isn't the package's name.
var majorVersion = regexp.MustCompile(`/v\d+$`)

// notWritten is in the body of an empty function.
const notWritten = `panic("not written yet")`

// empty returns the file without the body of the function.
func (p place) empty() ([]byte, error) {
	head, _, found := strings.Cut(p.text(), "{\n")
	if !found {
		head, _, _ = strings.Cut(p.text(), "{ ")
	}
	return p.replace(head + "{\n\t" + notWritten + "\n}")
}

// asBug returns the exercise as a bug: the function is empty.
func (e exercise) asBug(s stage) (bug, error) {
	p, err := findFunction(s.dir, e.pkg, e.decl)
	if err != nil {
		return bug{}, err
	}
	src, err := p.empty()
	whole := edit{pkg: e.pkg, decl: filepath.Base(p.file), old: string(p.src), replacement: string(src)}
	return bug{name: "empty " + e.String(), first: s.number, last: s.number, variants: []variant{{tests: e.tests, edits: []edit{whole}}}}, err
}

// copyStage copies a stage into a module of its own in dir, unless it's there already.
func (w workbook) copyStage(s stage, dir string) (stage, error) {
	own := stage{s.number, s.name, filepath.Join(dir, s.name)}
	if _, err := os.Stat(own.dir); err == nil {
		return own, nil
	}
	root, err := filepath.Rel(dir, w.root)
	if err != nil {
		return own, err
	}
	mod, err := os.ReadFile(filepath.Join(w.root, "go.mod"))
	if err != nil {
		return own, err
	}
	sum, err := os.ReadFile(filepath.Join(w.root, "go.sum"))
	if err != nil {
		return own, err
	}
	files, err := w.contents(s)
	if err != nil {
		return own, err
	}
	out := map[string][]byte{"go.sum": sum}
	out["go.mod"] = fmt.Appendf(bytes.Replace(mod, []byte("module "+modulePath), []byte("module mine"), 1),
		"\nrequire %s v0.0.0\n\nreplace %[1]s => %s\n", modulePath, filepath.ToSlash(root))
	for name, text := range files {
		out[filepath.Join(s.name, name)] = bytes.ReplaceAll(text, []byte(`"`+modulePath+"/"+s.name), []byte(`"mine/`+s.name))
	}
	for name, text := range out {
		if err := writeFile(filepath.Join(dir, name), text); err != nil {
			return own, err
		}
	}
	return own, nil
}
