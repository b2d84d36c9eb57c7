package exercise

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"

	"raftworkbook/common/internal/stages"
)

const (
	// GivenFile is the workbook's code in a reader's folder. It's a copy for the editor, and no build uses it.
	GivenFile = "given.go"

	// CommandFile makes a folder a program. It has the line that starts it.
	CommandFile = "command"

	// The solutions, in ProjectDir.
	GoSolution     = "solution.go"
	PythonSolution = "python/solution.py"

	emptyFile = "empty.go"
	pipeDir   = "pipe"
)

// A Core is what a folder has for the project: Go files of package raft, or a program in any language.
type Core struct {
	Dir   string            // absolute
	Files map[string][]byte // the sources, by their paths from Dir
}

// IsProgram reports whether the core runs behind the pipe.
func (c Core) IsProgram() bool {
	_, ok := c.Files[CommandFile]
	return ok
}

var (
	ignoreTag = regexp.MustCompile(`(?m)^//go:build ignore\n\n`)

	sourceFile = regexp.MustCompile(`^command$|\.(c|cc|clj|cpp|cr|cs|d|dart|erl|ex|exs|fs|go|h|hpp|hs|java|jl|js|kt|` +
		`lisp|lua|mjs|ml|nim|php|pl|py|rb|rkt|rs|scala|scm|sh|swift|ts|zig)$`)

	// notSources matches the directories of compilers and package managers, and that of "make learn" for old files.
	notSources = regexp.MustCompile(`^(build|deps|dist|dist-newstyle|earlier|env|obj|out|target|venv|zig-out)$`)
)

// IsOutputDir reports whether a directory of this name in a folder holds nothing that a reader edits.
func IsOutputDir(name string) bool {
	return stages.IsLeftover(name) || notSources.MatchString(name)
}

// IsLeftover reports whether a file of this name in a folder comes from an editor or a tool.
func IsLeftover(name string) bool {
	return stages.IsLeftover(name) && name != "__init__.py"
}

// IsSource reports whether a path in a folder is a part of its core. A program may write other files as it runs.
func IsSource(file string, isProgram bool) bool {
	name := path.Base(file)
	if IsLeftover(name) {
		return false
	}
	if isProgram {
		return sourceFile.MatchString(name)
	}
	return file == name && stages.IsCode(name) && name != GivenFile
}

// ReadCore reads the core in a directory.
func ReadCore(dir string) (Core, error) {
	dir, err := stages.RealPath(dir)
	if err != nil {
		return Core{}, err
	}

	c := Core{Dir: dir, Files: map[string][]byte{}}
	if command, err := stages.ReadFile(filepath.Join(dir, CommandFile)); err == nil {
		c.Files[CommandFile] = command
	}

	return c, fs.WalkDir(os.DirFS(dir), ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || file == "." {
			return err
		}
		if entry.IsDir() && IsOutputDir(entry.Name()) {
			return fs.SkipDir
		}
		if entry.IsDir() || !IsSource(file, c.IsProgram()) {
			return nil
		}

		src, err := stages.ReadFile(filepath.Join(dir, file))
		if !ignoreTag.Match(src) {
			c.Files[file] = src
		}
		return err
	})
}

// checkCommand fails unless the program that the command starts exists.
func (c Core) checkCommand() error {
	if runtime.GOOS == "windows" {
		return errors.New("✗ on Windows, the core must be in Go\n  For another language, use WSL")
	}

	words := strings.Fields(string(c.Files[CommandFile]))
	if len(words) == 0 {
		return fmt.Errorf("✗ the file %s is empty\n  It needs one line, such as: python3 raft.py", CommandFile)
	}

	if strings.ContainsAny(words[0], `"'$~\`) { // only the shell knows what that names
		return nil
	}

	program, advice := words[0], "Install it"
	if strings.Contains(program, "/") && !filepath.IsAbs(program) {
		program, advice = filepath.Join(c.Dir, program), "Build it"
	}
	if _, err := exec.LookPath(program); err != nil {
		return fmt.Errorf("✗ there is no program %q\n  %s, or name another in the file %q", words[0], advice, CommandFile)
	}
	return nil
}

// coreOf returns the core that is a file of ProjectDir.
func (p Project) coreOf(name string) (Core, error) {
	src, err := p.read(name)
	return Core{Dir: p.abs(""), Files: map[string][]byte{name: src}}, err
}

// GoStarter returns the files that a reader starts with in Go, by their names.
func (p Project) GoStarter() (map[string][]byte, error) {
	given, err := p.read(GivenFile)
	if err != nil {
		return nil, err
	}
	empty, err := p.read(emptyFile)
	return map[string][]byte{GivenFile: given, "raft.go": empty}, err
}

// PythonStarter returns the files that a reader starts with in Python, by their names.
func (p Project) PythonStarter() (map[string][]byte, error) {
	given, err := p.read("python/given.py")
	if err != nil {
		return nil, err
	}
	empty, err := p.read("python/empty.py")
	return map[string][]byte{"given.py": given, "raft.py": empty, CommandFile: []byte("python3 raft.py\n")}, err
}
