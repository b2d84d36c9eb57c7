package learn

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/ast/astutil"
	"golang.org/x/tools/imports"

	"raftworkbook/common/internal/source"
	"raftworkbook/common/internal/toolchain"
)

// build returns the go command for the reader's code. The workbook's versions stand in for the functions that aren't
// written yet, and the imports are right. The reader's lines keep their numbers.
func (l *lesson) build() toolchain.Go {
	files := toolchain.Overlay{}
	for _, e := range l.exercises {
		attempt, err := l.attempt(e)
		if err != nil {
			continue // the compiler says what's missing
		}
		if files[attempt.Path] == nil {
			files[attempt.Path] = attempt.Src
		}

		if !isWritten(attempt) {
			standIn := e.solution.Text() + l.resumeAfter(attempt)
			files[attempt.Path] = bytes.Replace(files[attempt.Path], []byte(attempt.Text()), []byte(standIn), 1)
		}
	}

	for name, src := range files {
		files[name] = l.fixHeader(name, src)
	}
	return toolchain.Go{Dir: l.own.Dir, Overlay: files}
}

// resumeAfter returns a directive for the end of text that replaces a place. It keeps the following lines' numbers.
func (l *lesson) resumeAfter(p source.Place) string {
	return fmt.Sprintf("\n//line %s:%d:1\n", l.file(p.Path), p.LastLine())
}

// fixHeader is fixImports without a change to the rest of the file.
func (l *lesson) fixHeader(name string, src []byte) []byte {
	fixed, err := l.fixImports(name, src)
	if err != nil {
		return src // the compiler says what's wrong
	}

	old := header(name, src)
	return old.Replace(header(name, fixed).Text() + l.resumeAfter(old))
}

// header returns the place from the beginning of a valid file to the end of its imports.
func header(name string, src []byte) source.Place {
	file := parseHeader(src)
	return source.Place{Path: name, Src: src, End: int(file.End() - file.FileStart)}
}

// parseHeader parses a valid file up to the end of its imports.
func parseHeader(src []byte) *ast.File {
	file, _ := parser.ParseFile(token.NewFileSet(), "", src, parser.ImportsOnly)
	return file
}

// fixImports formats a file of the reader's copy, with the imports that it needs. It prefers those of the workbook's
// file, because a name like json or rand fits several packages.
func (l *lesson) fixImports(name string, src []byte) ([]byte, error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, shortPath(l.file(name)), src, parser.ParseComments)
	if err != nil {
		return nil, err
	}

	for _, spec := range l.originalImports(name) {
		sameName := func(other *ast.ImportSpec) bool { return importName(other) == importName(spec) }
		if !slices.ContainsFunc(file.Imports, sameName) {
			astutil.AddNamedImport(positions, file, importAlias(spec), importPath(spec))
		}
	}

	var withAll bytes.Buffer
	if err := format.Node(&withAll, positions, file); err != nil {
		return nil, err
	}
	return imports.Process(l.file(name), withAll.Bytes(), nil)
}

// originalImports returns what a file with exercises imported when it was copied.
func (l *lesson) originalImports(name string) []*ast.ImportSpec {
	for _, e := range l.exercises {
		if e.solution.Path == name {
			return parseHeader(respellImports(e.solution.Src, l.stage)).Imports
		}
	}
	return nil
}

func importPath(spec *ast.ImportSpec) string {
	return strings.Trim(spec.Path.Value, `"`)
}

func importAlias(spec *ast.ImportSpec) string {
	if spec.Name == nil {
		return ""
	}
	return spec.Name.Name
}

// majorVersion may end an import path, but isn't the package's name.
var majorVersion = regexp.MustCompile(`/v\d+$`)

// importName returns the name by which the file refers to the package.
func importName(spec *ast.ImportSpec) string {
	if alias := importAlias(spec); alias != "" {
		return alias
	}
	return path.Base(majorVersion.ReplaceAllString(importPath(spec), ""))
}
