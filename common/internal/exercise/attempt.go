package exercise

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"raftworkbook/common/internal/source"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// An Attempt is what a reader has written for an exercise: its function, and any helpers.
type Attempt struct {
	Exercise
	Files map[string][]byte // by their paths from the workbook's root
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

// A Build is a stage in which attempts take the place of their functions. All other code is the stage's own, so a
// broken attempt affects only the builds that it's in. The stage's files stay as they are.
type Build struct {
	stage    stages.Stage
	attempts []Attempt
	files    toolchain.Overlay // from the workbook's root
	temp     string            // for the compiled programs, and what they leave behind
	compiled map[string]string // the tests' programs, by package
	printed  string            // by the first test that has passed with prints
}

// NewBuild puts attempts into a stage. It compiles nothing yet. The caller closes the result.
func NewBuild(s stages.Stage, attempts ...Attempt) (*Build, error) {
	b := &Build{stage: s, attempts: attempts, files: toolchain.Overlay{}, compiled: map[string]string{}}
	for _, a := range attempts {
		if err := b.add(a); err != nil {
			return nil, err
		}
	}

	var err error
	b.temp, err = stages.TempDir()
	return b, err
}

// Printed returns a paragraph with the first prints of a test that has passed, or "". A [Failure] has its own.
func (b *Build) Printed() string {
	return b.printed
}

// Close removes the build's temporary files.
func (b *Build) Close() error {
	return os.RemoveAll(b.temp)
}

func (b *Build) add(a Attempt) error {
	solution, err := a.Solution()
	if err != nil {
		return err
	}
	b.hide(a.Name, solution)

	dir := path.Join(b.stage.Name, a.Pkg)
	b.files[path.Join(dir, "mine.guard_test.go")] = a.file(memoryGuard)
	for name, src := range a.Files {
		b.files[path.Join(dir, "mine."+a.Name+"."+path.Base(name))] = a.compilable(name, src, solution)
	}
	return nil
}

// hide renames the stage's function to _. Then it can't be called, but its file keeps its lines and needs its imports.
func (b *Build) hide(name string, solution source.Place) {
	file := path.Join(b.stage.Name, solution.Path)
	if b.files[file] == nil {
		b.files[file] = solution.Src
	}

	named := signature(solution)
	blank := regexp.MustCompile(`^(func (?:\(.*?\) )?)`+name).ReplaceAllString(named, "${1}_")
	b.files[file] = bytes.Replace(b.files[file], []byte("\n"+named), []byte("\n"+blank), 1)
}

// compilable returns a reader's file with the imports that it needs. Errors and stack traces name the reader's lines.
func (a Attempt) compilable(name string, src []byte, solution source.Place) []byte {
	nextLineIs := func(line int) string {
		return fmt.Sprintf("\n//line %s:%d:1\n", filepath.Join(root(a.Stage), name), line)
	}

	fixed, err := a.fixImports(src, importsOf(solution.Src))
	if err != nil {
		return []byte(nextLineIs(1) + string(src) + " ") // the compiler says what's wrong, also in an empty file
	}
	old := header(src)
	return old.Replace(nextLineIs(1) + header(fixed).Text() + nextLineIs(old.LastLine()))
}

// Program compiles the stage's program, and returns its path.
func (b *Build) Program(ctx context.Context) (string, error) {
	program := filepath.Join(b.temp, b.stage.Name)
	return program, b.compile(ctx, "build", "-o", program, "./"+b.stage.Name)
}

// testProgram compiles the tests of a package, once, and returns their path.
func (b *Build) testProgram(ctx context.Context, pkg string) (string, error) {
	if program, ok := b.compiled[pkg]; ok {
		return program, nil
	}

	const exactLines = "-gcflags=-N" // without optimizations, the stack of an endless loop has the right lines
	program := filepath.Join(b.temp, pkg+".test")
	err := b.compile(ctx, "test", "-c", "-vet=off", exactLines, "-o", program, "./"+path.Join(b.stage.Name, pkg))
	if err != nil {
		return "", err
	}

	b.compiled[pkg] = program
	return program, nil
}

var (
	redeclared    = regexp.MustCompile(`(?m)^.*: (\w+) redeclared in this block\n\t.*`)
	compilerNoise = regexp.MustCompile(`(?m)^(#|FAIL).*\n|^\./`)
)

func (b *Build) compile(ctx context.Context, verb string, args ...string) error {
	var output bytes.Buffer
	tool := toolchain.Go{Dir: root(b.stage), Overlay: b.files}
	err := tool.Run(ctx, &output, &output, verb, args...)
	if err == nil || output.Len() == 0 {
		return err
	}

	errs := toolchain.OriginalPaths(compilerNoise.ReplaceAllString(output.String(), ""))
	if match := redeclared.FindStringSubmatch(errs); match != nil { // the other errors follow from it
		errs = fmt.Sprintf("%s\nThe name %s is taken, so rename yours.", match[0], match[1])
	}
	return fmt.Errorf("✗ it doesn't compile\n%s%s", indent(firstLines(b.shortPaths(errs))), b.missingSignatures())
}

// missingSignatures explains errors in the stage's own files. The reader may have changed the function's first line,
// or an update of the workbook has.
func (b *Build) missingSignatures() string {
	text := ""
	for _, a := range b.attempts {
		solution, err := a.Solution()
		if err == nil && !a.has(signature(solution)) {
			text += "\nThe stage expects this function. For a new file with it, type reset.\n  " + signature(solution)
		}
	}
	return text
}

func (a Attempt) has(code string) bool {
	for _, src := range a.Files {
		if bytes.Contains(src, []byte(code)) {
			return true
		}
	}
	return false
}

// shortPaths makes the paths in a text start at the workbook's root.
func (b *Build) shortPaths(text string) string {
	return strings.NewReplacer(root(b.stage)+"/", "", stages.Module+"/"+b.stage.Name, b.stage.Name).Replace(text)
}
