// Package mutate builds a stage with a bug from the catalogue and checks whether the tests catch it. It implements
// "make bug", "make bugs" and the BUG option of "make run".
package mutate

import (
	"bytes"
	"errors"
	"fmt"
	"go/scanner"
	"go/token"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/imports"

	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/source"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// A Mutant is a stage with a bug in it. It exists only in memory.
type Mutant struct {
	Stage stages.Stage
	Files toolchain.Overlay // the files that the bug changes
	Tests []catalogue.Tests // the tests that should fail
	Flags []string          // extra flags for go test
}

// New applies a bug to a stage. It fails if the code to replace can't be found, or if the edits change nothing.
func New(s stages.Stage, v catalogue.Variant) (Mutant, error) {
	changes, err := locate(s, v.Edits)
	if err != nil {
		return Mutant{}, err
	}
	if !slices.ContainsFunc(changes, change.hasEffect) {
		return Mutant{}, errors.New("the bug changes no code")
	}

	// Apply the changes back to front, so that the remaining offsets stay valid.
	slices.SortStableFunc(changes, func(a, b change) int { return b.Start - a.Start })
	files := toolchain.Overlay{}
	for _, c := range changes {
		if changed, ok := files[c.Path]; ok {
			c.Src = changed
		}
		files[c.Path] = c.Replace(c.replacement)
	}

	for path, src := range files {
		files[path], err = imports.Process(filepath.Join(s.Dir, path), src, nil)
		if err != nil {
			return Mutant{}, fmt.Errorf("%s isn't valid Go once the bug is applied: %w", path, err)
		}
	}
	return Mutant{Stage: s, Files: files, Tests: v.Tests, Flags: v.Flags}, nil
}

// Insert is like [New], but for commands that readers run. Its error adds advice for the most likely cause, which is
// that the reader has edited the stage.
func Insert(s stages.Stage, b catalogue.Bug) (Mutant, error) {
	m, err := New(s, b.In(s))
	if err != nil {
		return m, fmt.Errorf("can't inject the bug %s into %s: %s\n"+
			`If you have edited that code, undo the edit, or set it aside with "git stash"`+"\n"+
			`(afterwards, "git stash pop" brings it back)`, b.Name, s.Name, strings.TrimSpace(err.Error()))
	}
	return m, nil
}

// Replaced returns the code that a bug removes or replaces in a stage.
func Replaced(s stages.Stage, v catalogue.Variant) ([]source.Place, error) {
	changes, err := locate(s, v.Edits)

	var places []source.Place
	for _, c := range changes {
		if c.Start < c.End {
			places = append(places, c.Place)
		}
	}
	return places, err
}

// A change is an edit that has been located in the source.
type change struct {
	source.Place
	replacement string
}

func (c change) hasEffect() bool {
	return !sameCode(split(c.Text()), split(c.replacement))
}

// locate finds the code that each edit applies to.
func locate(s stages.Stage, edits []catalogue.Edit) ([]change, error) {
	var changes []change
	var previous catalogue.Edit
	for _, e := range edits {
		within, err := source.FindDecl(s, catalogue.Dir(e.Pkg), e.Decl)
		if err != nil {
			return nil, err
		}
		if e.Pkg == previous.Pkg && e.Decl == previous.Decl {
			within.Start = changes[len(changes)-1].End
		}

		c, err := find(e, within)
		if err != nil {
			return nil, err
		}
		changes = append(changes, c)
		previous = e
	}
	return changes, nil
}

// find returns the first match for e that starts within the given range.
func find(e catalogue.Edit, within source.Place) (change, error) {
	context := split(e.Context)
	old := split(e.Old)
	match := firstMatch(split(string(within.Src[within.Start:])), slices.Concat(context, old))
	if len(match) == 0 || within.Start+match[0].start >= within.End {
		return change{}, fmt.Errorf("%s in %s doesn't contain this code:\n%s%s", e.Decl, within.Path, e.Context, e.Old)
	}

	c := change{Place: within, replacement: strings.TrimSuffix(e.New, "\n")}
	c.End = within.Start + match[len(match)-1].end
	if len(old) > 0 {
		c.Start = within.Start + match[len(context)].start
		return c, nil
	}

	// Insert after the context's line, which may end with a comment.
	restOfLine, _, _ := bytes.Cut(c.Src[c.End:], []byte("\n"))
	c.End += len(restOfLine)
	c.Start = c.End
	c.replacement = "\n" + c.replacement
	return c, nil
}

// firstMatch returns the first run of tokens in code that equals wanted, or nil.
func firstMatch(code, wanted []piece) []piece {
	for i := 0; i+len(wanted) <= len(code); i++ {
		if part := code[i : i+len(wanted)]; sameCode(part, wanted) {
			return part
		}
	}
	return nil
}

// A piece is a Go token and its byte range.
type piece struct {
	text       string
	start, end int
}

func sameCode(a, b []piece) bool {
	return slices.EqualFunc(a, b, func(x, y piece) bool { return x.text == y.text })
}

// split tokenizes a fragment of Go code, skipping comments and automatically inserted semicolons.
func split(code string) []piece {
	file := token.NewFileSet().AddFile("", 1, len(code))
	var s scanner.Scanner
	s.Init(file, []byte(code), nil, 0)

	var pieces []piece
	for {
		position, kind, text := s.Scan()
		switch {
		case kind == token.EOF:
			return pieces
		case kind == token.SEMICOLON && text != ";":
			continue
		case kind.IsOperator():
			text = kind.String()
		}

		start := file.Offset(position)
		pieces = append(pieces, piece{text: text, start: start, end: start + len(text)})
	}
}
