package diff

import (
	"context"
	"errors"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// A typeChecker resolves the identifiers in a stage's code, and collects its type errors. File names in its positions
// are relative to the stage.
type typeChecker struct {
	stage     stages.Stage
	positions *token.FileSet
	files     map[string][]*ast.File    // by directory
	packages  map[string]*types.Package // by directory
	info      types.Info
	errors    []types.Error

	// outside loads the packages that aren't part of the stage. If it's nil, importing them is an error, which doesn't
	// prevent the stage's own identifiers from being resolved.
	outside types.Importer
}

// newTypeChecker parses a stage's code. It skips any files that the reader's own edits have broken.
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
	return c
}

// loadOutside makes the packages outside the stage available, from the compiler's output in the build cache.
func (c *typeChecker) loadOutside(ctx context.Context) error {
	args := []string{"-e", "-export", "-f", "{{.ImportPath}} {{.Export}}", "errors"} // the list must not be empty
	for _, file := range slices.Concat(slices.Collect(maps.Values(c.files))...) {
		for _, spec := range file.Imports {
			importPath := strings.Trim(spec.Path.Value, `"`)
			if _, inStage := c.dirOf(importPath); !inStage {
				args = append(args, importPath)
			}
		}
	}
	output, err := toolchain.Go{Dir: c.stage.Dir}.Output(ctx, "list", args...)
	if err != nil {
		return err
	}

	compiled := map[string]string{}
	for line := range strings.Lines(string(output)) {
		importPath, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		compiled[importPath] = file
	}
	open := func(importPath string) (io.ReadCloser, error) { return os.Open(compiled[importPath]) }
	c.outside = importer.ForCompiler(token.NewFileSet(), "gc", open)
	return nil
}

// dirOf returns the directory of an imported package, or false if the package isn't part of the stage.
func (c *typeChecker) dirOf(importPath string) (string, bool) {
	_, dir, inStage := strings.Cut(importPath, "/"+c.stage.Name+"/")
	return dir, inStage
}

// Import implements [types.Importer].
func (c *typeChecker) Import(importPath string) (*types.Package, error) {
	if dir, inStage := c.dirOf(importPath); inStage {
		return c.check(dir), nil
	}
	if c.outside == nil {
		return nil, errors.ErrUnsupported
	}
	return c.outside.Import(importPath)
}

func (c *typeChecker) checkAll() {
	for dir := range c.files {
		c.check(dir)
	}
}

func (c *typeChecker) check(dir string) *types.Package {
	if c.packages[dir] == nil {
		c.packages[dir] = types.NewPackage(dir, "")
		config := &types.Config{Importer: c, Error: func(err error) { c.errors = append(c.errors, err.(types.Error)) }}
		_ = types.NewChecker(config, c.positions, c.packages[dir], &c.info).Files(c.files[dir]) // already in c.errors
	}
	return c.packages[dir]
}

func (c *typeChecker) at(p token.Pos) token.Position {
	return c.positions.PositionFor(p, false)
}

// A mention is an identifier that refers to something that the stage declares.
type mention struct {
	object         types.Object
	code, declared token.Position
}

// mentions returns all mentions in the checked code, in a deterministic order.
func (c *typeChecker) mentions() []mention {
	byPosition := func(a, b *ast.Ident) int { return int(a.Pos() - b.Pos()) }

	var all []mention
	for _, name := range slices.SortedFunc(maps.Keys(c.info.Uses), byPosition) {
		object := c.info.Uses[name]
		if pkg := object.Pkg(); pkg != nil && pkg == c.packages[pkg.Path()] {
			all = append(all, mention{object: object, code: c.at(name.Pos()), declared: c.at(object.Pos())})
		}
	}
	return all
}
