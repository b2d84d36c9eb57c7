// Package source finds declarations in a stage's Go files, for the tools that replace them.
//
// It doesn't parse the files, because a reader's half-written code may not parse. It relies on gofmt's layout instead:
// declarations, and nothing else, start at the beginning of a line.
package source

import (
	"bytes"
	"fmt"
	"go/build"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// A Place is the range Src[Start:End] of a file.
type Place struct {
	Path       string // relative to the stage, such as "raft/log.go"
	Src        []byte // the whole file
	Start, End int
}

// Text returns the source code in the range.
func (p Place) Text() string {
	return string(p.Src[p.Start:p.End])
}

// Replace returns a copy of the whole file in which the range is replaced with text.
func (p Place) Replace(text string) []byte {
	return slices.Concat(p.Src[:p.Start], []byte(text), p.Src[p.End:])
}

// LastLine returns the number of the line on which the range ends.
func (p Place) LastLine() int {
	return 1 + bytes.Count(p.Src[:p.End], []byte("\n"))
}

var anyDecl = regexp.MustCompile(`(?m)^(?:func|type|var|const)\b`)

// FindDecl locates a declaration in package pkg. The range runs from its keyword to the next declaration's keyword.
// name is "Func", "Type" or "Type.Method". Test files aren't searched.
func FindDecl(s stages.Stage, pkg, name string) (Place, error) {
	files, err := stages.List(filepath.Join(s.Dir, pkg), ".go")
	if err != nil {
		return Place{}, err
	}

	decl := DeclPattern(name)
	for _, file := range files {
		p := Place{Path: path.Join(pkg, filepath.Base(file))}
		if stages.IsTest(p.Path) {
			continue
		}
		p.Src, err = stages.ReadFile(file)
		if err != nil {
			return Place{}, err
		}

		match := decl.FindIndex(p.Src)
		if match == nil || IsExcluded(file) {
			continue
		}

		p.Start = match[0]
		p.End = len(p.Src)
		if next := anyDecl.FindIndex(p.Src[match[1]:]); next != nil {
			p.End = match[1] + next[0]
		}
		return p, nil
	}
	return Place{}, fmt.Errorf("package %s doesn't contain %s", pkg, name)
}

// DeclPattern returns a pattern that matches the start of a declaration. name is "Func", "Type" or "Type.Method".
func DeclPattern(name string) *regexp.Regexp {
	receiver, method, isMethod := strings.Cut(regexp.QuoteMeta(name), `\.`)
	if isMethod {
		return regexp.MustCompile(`(?m)^func \((?:\w+ )?\*?` + receiver + `(?:\[.*?\])?\) ` + method + `\b`)
	}
	return regexp.MustCompile(`(?m)^(?:func|type|var|const) ` + regexp.QuoteMeta(name) + `\b`)
}

// IsExcluded reports whether a build constraint excludes the file on this machine, so that changing it would have no
// effect.
func IsExcluded(file string) bool {
	host := build.Default
	host.GOOS = runtime.GOOS
	host.GOARCH = runtime.GOARCH

	matches, err := host.MatchFile(filepath.Split(file))
	return err == nil && !matches
}

// funcEnd matches the end of a function: either the end of a one-line function or a closing brace on its own line.
var funcEnd = regexp.MustCompile(`\A.*\}\n|(?m:^\}$)`)

// FindFunc is like [FindDecl], but only finds functions, and the range ends at the closing brace.
func FindFunc(s stages.Stage, pkg, name string) (Place, error) {
	p, err := FindDecl(s, pkg, name)
	if err != nil {
		return Place{}, err
	}

	text := p.Text()
	end := funcEnd.FindStringIndex(text)
	if end == nil || !strings.HasPrefix(text, "func") {
		return Place{}, fmt.Errorf("%s isn't a function, or isn't formatted with gofmt", name)
	}

	p.End = p.Start + len(strings.TrimSpace(text[:end[1]]))
	return p, nil
}

// FindTest returns an error if the named test or subtest doesn't exist in the package.
//
// Subtest names are only known for certain at run time, so FindTest uses a heuristic. It accepts the name of a script
// in the package's testdata or scenes, and any name that can be assembled from numbers and the strings in the test or
// in the tables that it ranges over.
func FindTest(s stages.Stage, pkg, name string) error {
	function, subtest, _ := strings.Cut(name, "/")
	dir := filepath.Join(s.Dir, pkg)
	files, err := stages.List(dir, "_test.go")
	if err != nil {
		return err
	}

	var tests []byte
	for _, file := range files {
		src, err := stages.ReadFile(file)
		if err != nil {
			return err
		}
		tests = append(tests, src...)
	}

	code := declaration(tests, "func "+function+"(")
	for _, table := range rangedOver.FindAllStringSubmatch(code, -1) {
		code += declaration(tests, "var "+table[1]+" ")
	}
	if code != "" && (subtest == "" || hasScript(dir, subtest) || canSpell(code, subtest)) {
		return nil
	}
	return fmt.Errorf("package %s doesn't contain %s", pkg, name)
}

// declaration finds the line that begins with start and returns the code after that prefix, up to the next declaration.
func declaration(src []byte, start string) string {
	_, rest, _ := bytes.Cut(src, []byte("\n"+start))
	if next := anyDecl.FindIndex(rest); next != nil {
		rest = rest[:next[0]]
	}
	return string(rest)
}

func hasScript(dir, name string) bool {
	scripts, _ := fs.Glob(os.DirFS(dir), "*/"+name+".*") // an invalid pattern simply matches nothing
	return len(scripts) > 0
}

var (
	rangedOver    = regexp.MustCompile(`range (\w+)`)
	stringLiteral = regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"`)
	constant      = regexp.MustCompile(`\.([A-Z]\w*)[,}]`) // such as raft.Follower in a list, which prints as follower
	formatVerb    = regexp.MustCompile(`%\w`)
)

// canSpell reports whether the name of a subtest consists of numbers, durations, and the strings and constants in code.
func canSpell(code, subtest string) bool {
	pieces := []string{`\d+(m?s)?`, `[_/]`}
	for _, literal := range stringLiteral.FindAllString(code, -1) {
		for _, piece := range formatVerb.Split(strings.Trim(literal, `"`), -1) {
			// Replace spaces with underscores, as "go test" does in subtest names.
			pieces = append(pieces, regexp.QuoteMeta(strings.ReplaceAll(piece, " ", "_")))
		}
	}
	for _, match := range constant.FindAllStringSubmatch(code, -1) {
		pieces = append(pieces, strings.ToLower(match[1]))
	}
	return regexp.MustCompile(`^(` + strings.Join(pieces, "|") + `)+$`).MatchString(subtest)
}
