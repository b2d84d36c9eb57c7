package diff

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// advanceFields moves each new or changed field to the first section whose code uses it, so that no part uses a field that
// only a later part shows. A field never comes before the first line of its struct.
func (o *outline) advanceFields(comparisons []comparison, uses []use) {
	for _, u := range uses {
		code, codeChanges := addedLine(comparisons, u.code)
		field, fieldChanges := addedLine(comparisons, u.field)
		if !codeChanges || !fieldChanges || o.sectionOf(u.code.Filename, code) == unclaimed {
			continue
		}

		file := u.field.Filename
		if isOnlyRealigned(linesOf(comparisons, file), field) {
			continue
		}

		section := o.sectionOf(u.code.Filename, code)
		if header, isNew := addedLine(comparisons, u.header); isNew {
			section = max(section, o.sectionOf(file, header))
		}
		if section >= o.sectionOf(file, field) {
			continue
		}

		o.owner[claim{path: file, name: field.names[len(field.names)-1]}] = section
		if s := &o.sections[section]; !slices.Contains(s.paths, file) {
			s.paths = slices.Insert(s.paths, slices.Index(s.paths, u.code.Filename), file)
		}
	}
}

// addedLine returns the line at a position in the later stage, or false if the earlier stage has it too.
func addedLine(comparisons []comparison, p token.Position) (Line, bool) {
	for _, line := range linesOf(comparisons, p.Filename) {
		if line.Kind == Added && line.After+1 == p.Line {
			return line, true
		}
	}
	return Line{}, false
}

// isOnlyRealigned reports whether a file had an added line before, with other spaces.
func isOnlyRealigned(lines []Line, added Line) bool {
	return slices.ContainsFunc(lines, func(l Line) bool {
		sameWords := slices.Equal(strings.Fields(l.Text), strings.Fields(added.Text))
		return l.Kind == Removed && l.Declaration == added.Declaration && sameWords
	})
}

// A use is a place where code names a field. The positions have paths inside the stage.
type use struct {
	code   token.Position
	field  token.Position
	header token.Position // the first line of the field's struct
}

// fieldUses returns where a stage's code uses the fields of its top-level structs, in a fixed order.
func fieldUses(s stages.Stage, files map[string][]byte) []use {
	c := newTypeChecker(s, files)

	headers := map[token.Pos]token.Pos{} // by the position of the field
	for _, p := range c.packages {
		for _, name := range p.Scope().Names() {
			declared, isType := p.Scope().Lookup(name).(*types.TypeName)
			if !isType || declared.IsAlias() {
				continue
			}
			if structure, ok := declared.Type().Underlying().(*types.Struct); ok {
				for field := range structure.Fields() {
					headers[field.Pos()] = declared.Pos()
				}
			}
		}
	}

	var names []*ast.Ident
	for name, object := range c.info.Uses {
		if headers[object.Pos()].IsValid() {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b *ast.Ident) int { return int(a.Pos() - b.Pos()) })

	var uses []use
	at := func(p token.Pos) token.Position { return c.positions.PositionFor(p, false) }
	for _, name := range names {
		field := c.info.Uses[name].Pos()
		uses = append(uses, use{code: at(name.Pos()), field: at(field), header: at(headers[field])})
	}
	return uses
}

// A typeChecker finds what the names in a stage's code stand for. To be fast, it reads no package outside of the
// stage. It ignores the errors that follow from that, and those in the reader's own changes.
type typeChecker struct {
	stage     stages.Stage
	positions *token.FileSet
	files     map[string][]*ast.File    // by directory
	packages  map[string]*types.Package // likewise
	info      types.Info
}

func newTypeChecker(s stages.Stage, files map[string][]byte) *typeChecker {
	c := &typeChecker{
		stage:     s,
		positions: token.NewFileSet(),
		files:     map[string][]*ast.File{},
		packages:  map[string]*types.Package{},
		info:      types.Info{Uses: map[*ast.Ident]types.Object{}},
	}

	for _, name := range slices.Sorted(maps.Keys(files)) {
		if !stages.IsCode(name) {
			continue
		}
		if file, err := parser.ParseFile(c.positions, name, files[name], parser.SkipObjectResolution); err == nil {
			c.files[path.Dir(name)] = append(c.files[path.Dir(name)], file)
		}
	}
	for dir := range c.files {
		c.check(dir)
	}
	return c
}

// Import makes c a [types.Importer].
func (c *typeChecker) Import(importPath string) (*types.Package, error) {
	_, dir, inStage := strings.Cut(importPath, "/"+c.stage.Name+"/")
	if !inStage {
		return nil, errors.ErrUnsupported
	}
	return c.check(dir), nil
}

func (c *typeChecker) check(dir string) *types.Package {
	if c.packages[dir] == nil {
		c.packages[dir] = types.NewPackage(dir, "")
		config := &types.Config{Importer: c, Error: func(error) {}}
		_ = types.NewChecker(config, c.positions, c.packages[dir], &c.info).Files(c.files[dir])
	}
	return c.packages[dir]
}
