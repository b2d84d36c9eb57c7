package exercise

import (
	"bytes"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"

	"raftworkbook/common/internal/source"
	"raftworkbook/common/internal/stages"
)

// An Attempt holds the code that a reader has written for an exercise: the function and any helpers.
type Attempt struct {
	Exercise
	Files map[string][]byte // keyed by path, relative to the workbook's root
}

// IsBlank reports whether the reader has yet to write anything.
func (a Attempt) IsBlank() bool {
	for _, src := range a.Files {
		hasHelpers := bytes.Count(src, []byte("\nfunc ")) > 1
		if hasHelpers || !bytes.HasSuffix(src, []byte(emptyBody)) {
			return false
		}
	}
	return true
}

// Locate returns the file and line where the exercise's function begins, or "" and 1 if none of the files declares it.
func (a Attempt) Locate() (file string, line int) {
	for _, file := range slices.Sorted(maps.Keys(a.Files)) {
		src := a.Files[file]
		for _, match := range source.DeclPattern(a.Decl).FindAllIndex(src, -1) {
			before := src[:match[0]]
			commentedOut := bytes.LastIndex(before, []byte("/*")) > bytes.LastIndex(before, []byte("*/"))
			if !commentedOut {
				return file, 1 + bytes.Count(before, []byte("\n"))
			}
		}
	}
	return "", 1
}

// NewBuild returns stage s with the attempts swapped in. Nothing is compiled yet. The caller must close the build.
func NewBuild(s stages.Stage, attempts ...Attempt) (*Build, error) {
	b := newBuild(s)
	b.withSolution = func() (*Build, error) { return NewBuild(s) }
	for _, a := range attempts {
		if err := b.add(a); err != nil {
			return nil, err
		}
	}

	if err := b.addReaderFiles(); err != nil {
		return nil, err
	}
	return b.open()
}

func (b *Build) add(a Attempt) error {
	solution, err := a.Solution()
	if err != nil {
		return err
	}
	b.hide(a.Name, solution)
	b.addGuard(a.Pkg)
	b.expected = append(b.expected, functionsOf(a.file(solution.Text()))...)

	for name, src := range a.Files {
		name = filepath.ToSlash(filepath.Join(root(a.Stage), name))
		b.mine = append(b.mine, readerFile{pkg: a.Pkg, path: name, src: src, preferred: importsOf(solution.Src)})
	}
	return nil
}

// hide renames the stage's own function to _. Unlike deleting it, this preserves the file's line numbers and doesn't
// leave unused imports behind.
func (b *Build) hide(name string, solution source.Place) {
	file := path.Join(b.stage.Name, solution.Path)
	if b.files[file] == nil {
		b.files[file] = solution.Src
	}

	named := signature(solution)
	blank := regexp.MustCompile(`^(func (?:\(.*?\) )?)`+name).ReplaceAllString(named, "${1}_")
	b.files[file] = bytes.Replace(b.files[file], []byte("\n"+named), []byte("\n"+blank), 1)
}
