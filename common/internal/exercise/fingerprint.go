package exercise

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// graderDir is this package's directory. Its code decides which tests count, so every verdict depends on it.
const graderDir = "common/internal/exercise"

// A Hasher computes fingerprints, which change whenever a verdict could. A fingerprint covers the reader's code, the
// tests and their data, every package of the workbook that these import, and the versions of Go and the libraries. It
// leaves out the chapters, tasks and hints.
//
// A Hasher reads each package only once, so it doesn't notice later edits. The zero value is ready to use.
type Hasher struct {
	packages map[input]hashedPackage
}

// An input is a package that a verdict depends on.
type input struct {
	dir       string // relative to the workbook's root
	withTests bool
}

type hashedPackage struct {
	sum     string
	imports []input
}

// Attempt returns the fingerprint of an attempt at an exercise.
func (h *Hasher) Attempt(a Attempt) string {
	tested := input{dir: path.Join(a.Stage.Name, a.Pkg), withTests: true}
	return h.fingerprint(root(a.Stage), a.Files, fmt.Sprint(a.Decl, a.Tests), tested)
}

// Step returns the fingerprint of a core at one of the project's steps.
func (h *Hasher) Step(c Core, s ProjectStep) string {
	tested := []input{{dir: ProjectDir, withTests: true}}
	for _, t := range s.Tests {
		tested = append(tested, input{dir: path.Join(s.Stage.Name, t.Pkg), withTests: true})
	}
	return h.fingerprint(root(s.Stage), c.Files, fmt.Sprint(s.Stage.Name, s.Tests), tested...)
}

// fingerprint hashes the reader's files, a description of the tests, and the tested packages with all their imports.
// It takes a file that can't be read for an empty one, and leaves it to the tests to report the error.
func (h *Hasher) fingerprint(root string, mine map[string][]byte, tests string, tested ...input) string {
	sums := map[input]string{}
	pending := slices.Concat(tested, workbookImports(mine), []input{{dir: graderDir}})
	for len(pending) > 0 {
		next := pending[0]
		pending = pending[1:]
		if sums[next] == "" {
			p := h.load(root, next)
			sums[next] = p.sum
			pending = append(pending, p.imports...)
		}
	}

	libraries, _ := stages.ReadFile(filepath.Join(root, "go.mod"))
	return hashFiles(map[string][]byte{
		"mine":      []byte(hashFiles(mine)),
		"tests":     []byte(tests),
		"packages":  fmt.Append(nil, sums), // fmt sorts a map's keys
		"libraries": libraries,
		"go":        []byte(runtime.Version()),
	})
}

func (h *Hasher) load(root string, in input) hashedPackage {
	if p, ok := h.packages[in]; ok {
		return p
	}

	dir := filepath.Join(root, in.dir)
	files := map[string][]byte{}
	names, _ := stages.List(dir, ".go")
	for _, name := range names {
		if base := filepath.Base(name); in.withTests || stages.IsCode(base) {
			files[base], _ = stages.ReadFile(name)
		}
	}
	imports := workbookImports(files)

	if in.withTests {
		for _, data := range []string{"testdata", "scenes"} {
			tree, _ := stages.ReadTree(filepath.Join(dir, data))
			files[data] = []byte(hashFiles(tree))
		}
	}

	if h.packages == nil {
		h.packages = map[input]hashedPackage{}
	}
	h.packages[in] = hashedPackage{sum: hashFiles(files), imports: imports}
	return h.packages[in]
}

// workbookImports returns the workbook's packages that the Go files import.
func workbookImports(files map[string][]byte) (imports []input) {
	for _, src := range files {
		for _, spec := range importsOf(src) {
			if dir, ok := strings.CutPrefix(importPath(spec), stages.Module+"/"); ok {
				imports = append(imports, input{dir: dir})
			}
		}
	}
	return imports
}

func hashFiles(files map[string][]byte) string {
	hash := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintf(hash, "%q %d\n", name, len(files[name]))
		hash.Write(files[name])
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}
