// Package source finds declarations in a stage's Go files, for the tools that replace them.
//
// It doesn't parse the files, because a reader's half-written code may not parse. It relies on gofmt's layout instead:
// declarations, and nothing else, start at the beginning of a line.
package source

import (
	"bytes"
	"fmt"
	"go/build"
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
	Path       string // from the stage's directory, such as "raft/log.go"
	Src        []byte // the whole file
	Start, End int
}

// Text returns what is in the place.
func (p Place) Text() string {
	return string(p.Src[p.Start:p.End])
}

// Replace returns the whole file, with other text in the place.
func (p Place) Replace(text string) []byte {
	return slices.Concat(p.Src[:p.Start], []byte(text), p.Src[p.End:])
}

// LastLine returns the number of the line in which the place ends.
func (p Place) LastLine() int {
	return 1 + bytes.Count(p.Src[:p.End], []byte("\n"))
}

var anyDecl = regexp.MustCompile(`(?m)^(?:func|type|var|const)\b`)

// FindDecl returns the place of a declaration in the package pkg, from its keyword to that of the next one.
// The name is "Func", "Type" or "Type.Method". Tests aren't searched.
func FindDecl(s stages.Stage, pkg, name string) (Place, error) {
	files, err := stages.List(filepath.Join(s.Dir, pkg), ".go")
	if err != nil {
		return Place{}, err
	}

	decl := declPattern(name)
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
	return Place{}, fmt.Errorf("package %s has no %s", pkg, name)
}

func declPattern(name string) *regexp.Regexp {
	receiver, method, isMethod := strings.Cut(regexp.QuoteMeta(name), `\.`)
	if isMethod {
		return regexp.MustCompile(`(?m)^func \((?:\w+ )?\*?` + receiver + `(?:\[.*?\])?\) ` + method + `\b`)
	}
	return regexp.MustCompile(`(?m)^(?:func|type|var|const) ` + regexp.QuoteMeta(name) + `\b`)
}

// IsExcluded reports whether a build constraint leaves the file out on this machine. A change to it would do nothing.
func IsExcluded(file string) bool {
	host := build.Default
	host.GOOS = runtime.GOOS
	host.GOARCH = runtime.GOARCH

	matches, err := host.MatchFile(filepath.Split(file))
	return err == nil && !matches
}

// funcEnd matches the end of a function: of its only line, or a brace on a line of its own.
var funcEnd = regexp.MustCompile(`\A.*\}\n|(?m:^\}$)`)

// FindFunc is FindDecl for a function. The place ends with its last brace.
func FindFunc(s stages.Stage, pkg, name string) (Place, error) {
	p, err := FindDecl(s, pkg, name)
	if err != nil {
		return Place{}, err
	}

	text := p.Text()
	end := funcEnd.FindStringIndex(text)
	if end == nil || !strings.HasPrefix(text, "func") {
		return Place{}, fmt.Errorf("%s isn't a function with gofmt's layout", name)
	}

	p.End = p.Start + len(strings.TrimSpace(text[:end[1]]))
	return p, nil
}

// FindTest fails unless the package has the test. It doesn't look for subtests.
func FindTest(s stages.Stage, pkg, name string) error {
	name, _, _ = strings.Cut(name, "/")
	files, err := stages.List(filepath.Join(s.Dir, pkg), "_test.go")
	if err != nil {
		return err
	}

	for _, file := range files {
		src, err := stages.ReadFile(file)
		if err != nil {
			return err
		}
		if bytes.Contains(src, []byte("\nfunc "+name+"(")) {
			return nil
		}
	}
	return fmt.Errorf("package %s has no %s", pkg, name)
}
