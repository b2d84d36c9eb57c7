package diff

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/scanner"
	"go/token"
	"maps"
	"slices"
	"strings"
)

// A draft is an unfinished version of a function.
type draft struct {
	claim
	section int // the section that shows it
	lines   []Line

	// lenient is another reading of the same listing, which only exists if the listing has an ellipsis. In this draft,
	// the ellipsis stands for the previous stage's lines, which may use something that no longer exists. In the lenient
	// one, it stands for the lines that replace them. It's enough if either one compiles.
	lenient *draft

	offset  int    // the number of lines above it in the file that is type-checked
	problem string // its first error
}

// checkDrafts type-checks every unfinished version of a function against the stage's finished declarations. It also
// adds the stand-ins' uses to t.uses.
func (t *tour) checkDrafts(ctx context.Context) error {
	drafts := t.drafts()
	if len(drafts) == 0 {
		return nil
	}

	all := slices.Clone(drafts)
	for _, d := range drafts {
		if d.lenient != nil {
			all = append(all, d.lenient)
		}
	}
	code := maps.Clone(t.code)
	for _, d := range all {
		code[d.path] = d.appendTo(code[d.path])
	}

	c := newTypeChecker(t.stage, code)
	if err := c.loadOutside(ctx); err != nil {
		return err
	}
	c.checkAll()

	for _, e := range c.errors {
		if d, line := draftAt(all, c.at(e.Pos)); d != nil && d.problem == "" {
			d.problem = fmt.Sprintf("%s, at %q", e.Msg, oneLine(line.Text))
		}
	}
	for _, m := range c.mentions() {
		if d, line := draftAt(all, m.code); d != nil && line.isStandIn() {
			t.uses = t.appendUse(t.uses, m, line)
		}
	}

	for _, d := range drafts {
		if d.problem != "" && (d.lenient == nil || d.lenient.problem != "") {
			t.report(t.sections[d.section].line, "%s doesn't compile as this passage leaves it: %s; "+
				"change which statements are quoted, or add a stand-in", d.name, d.problem)
		}
	}
	return nil
}

// drafts returns the unfinished versions of all functions, except those with changes that the outline doesn't cover.
func (t *tour) drafts() []*draft {
	var drafts []*draft
	for _, f := range t.files {
		for _, piece := range f.Pieces {
			sections := piece.codeSections()
			if !piece.isFunction() || len(sections) == 0 || slices.Contains(sections, unclaimed) {
				continue
			}

			for _, section := range sections[:len(sections)-1] {
				c := claim{path: f.Path, name: piece.Name}
				d := &draft{claim: c, section: section, lines: piece.linesAt(section)}
				if slices.ContainsFunc(d.lines, Line.isOutdated) {
					lines := piece.withReplacements(section).linesAt(section)
					d.lenient = &draft{claim: c, section: section, lines: lines}
				}
				drafts = append(drafts, d)
			}
		}
	}
	return drafts
}

// linesAt returns the lines that exist at the end of a section.
func (p Piece) linesAt(section int) []Line {
	var lines []Line
	for i, isPresent := range p.present(section) {
		if isPresent {
			lines = append(lines, p.Lines[i])
		}
	}
	return lines
}

// withReplacements returns a copy of the declaration in which section also makes each later change that replaces
// outdated lines.
func (p Piece) withReplacements(section int) Piece {
	p.Lines = slices.Clone(p.Lines)

	replacing := false
	for i, line := range p.Lines {
		replacing = line.isOutdated() && line.until > section || replacing && line.Kind != Same
		switch {
		case replacing && line.until != never:
			p.Lines[i].until = section
		case replacing:
			p.Lines[i].from = section
		}
	}
	return p
}

// appendTo adds the draft to the end of its file, where it can use the same imports. It renames the function to _, so
// that any number of drafts can exist beside the finished function. A draft with a syntax error isn't added.
func (d *draft) appendTo(file []byte) []byte {
	lines := texts(d.lines)
	s, err := parseDeclaration(lines)
	if list, ok := errors.AsType[scanner.ErrorList](err); ok {
		line := lines[min(list[0].Pos.Line-2, len(lines)-1)]
		d.problem = fmt.Sprintf("%s, at %q", list[0].Msg, oneLine(line))
		return file
	}

	for _, decl := range s.file.Decls {
		if function, ok := decl.(*ast.FuncDecl); ok {
			i, start := s.at(function.Name.Pos())
			lines[i] = lines[i][:start] + "_" + lines[i][start+len(function.Name.Name):]
		}
	}
	d.offset = bytes.Count(file, []byte("\n")) + 1
	return slices.Concat(file, []byte("\n"+strings.Join(lines, "\n")+"\n"))
}

// draftAt returns the draft and the line at a position in the type-checked files, or nil if that is finished code.
func draftAt(drafts []*draft, p token.Position) (*draft, Line) {
	for _, d := range drafts {
		i := p.Line - d.offset - 1
		if d.path == p.Filename && d.offset > 0 && 0 <= i && i < len(d.lines) {
			return d, d.lines[i]
		}
	}
	return nil, Line{}
}
