package exercise

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"raftworkbook/common/internal/stages"
)

const (
	// GivenFile holds a copy of the workbook's code in the reader's folder. It's there for the reader and their editor;
	// builds never use the copy.
	GivenFile = "given.go"

	// CommandFile marks a folder as an external program and holds the shell command that starts it. The optional
	// BuildFile holds the command that compiles it.
	CommandFile = "command"
	BuildFile   = "build"

	// The paths of the solutions, relative to ProjectDir.
	GoSolution     = "solution.go"
	PythonSolution = "python/solution.py"

	emptyFile = "empty.go"
	pipeDir   = "pipe"
)

// A Core is an implementation of the project: either Go files in package raft or an external program in any language.
type Core struct {
	Dir   string            // an absolute path
	Files map[string][]byte // the source files, keyed by path relative to Dir
}

// IsProgram reports whether the core is an external program, which the tests talk to through a pipe.
func (c Core) IsProgram() bool {
	_, ok := c.Files[CommandFile]
	return ok
}

var (
	ignoreTag = regexp.MustCompile(`(?m)^//go:build ignore\n\n`)

	sourceFile = regexp.MustCompile(`^(command|build)$|\.(c|cc|clj|cpp|cr|cs|d|dart|erl|ex|exs|fs|go|h|hpp|hs|java|` +
		`jl|js|kt|lisp|lua|mjs|ml|nim|php|pl|py|rb|rkt|rs|scala|scm|sh|swift|ts|zig)$`)

	// notSources matches the directories that compilers and package managers create, and the one where "make learn"
	// keeps backups.
	notSources = regexp.MustCompile(`^(build|deps|dist|dist-newstyle|earlier|env|obj|out|target|venv|zig-out)$`)
)

// IsOutputDir reports whether a directory with this name holds generated files rather than the reader's source code.
func IsOutputDir(name string) bool {
	return stages.IsLeftover(name) || notSources.MatchString(name)
}

// IsLeftover reports whether a file with this name was left behind by an editor or another tool.
func IsLeftover(name string) bool {
	return stages.IsLeftover(name) && name != "__init__.py"
}

// IsSource reports whether file, a path within the core's folder, is one of its source files, as opposed to something
// like a log that the program writes.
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
	isProgram := isFile(filepath.Join(dir, CommandFile))
	return c, fs.WalkDir(os.DirFS(dir), ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || file == "." {
			return err
		}
		if entry.IsDir() && IsOutputDir(entry.Name()) {
			return fs.SkipDir
		}
		if !IsSource(file, isProgram) || !isFile(filepath.Join(dir, file)) {
			return nil
		}

		src, err := stages.ReadFile(filepath.Join(dir, file))
		if isProgram || !ignoreTag.Match(src) {
			c.Files[file] = src
		}
		return err
	})
}

// isFile reports whether name is a regular file. This excludes pipes and devices, which could block a read forever.
func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular()
}

// checkShape returns an error if the folder doesn't contain a core. The error lists what it contains instead.
func (c Core) checkShape() error {
	if len(c.Files) > 0 {
		return nil
	}

	found := "It's empty."
	if names := listing(c.Dir); len(names) > 0 {
		found = "It contains: " + strings.Join(names, ", ")
	}
	advice := fmt.Sprintf("A Go core needs a file in package raft, other than %s and tests. Other languages need "+
		"a\nfile %q with the line that starts the program; see %s.", GivenFile, CommandFile, ProtocolPage)
	if inner := innerCore(c.Dir); inner != "" {
		advice = "There seems to be a core in " + inner + "/. Move its files up, or choose that folder."
	}
	return fmt.Errorf("✗ the folder has no Go files for a core, and no file named %q\n%s",
		CommandFile, indent(found+"\n"+advice))
}

// listing returns the names of the visible entries in dir. Directory names end in a slash.
func listing(dir string) (names []string) {
	entries, _ := os.ReadDir(dir) // ReadCore reports the error
	for _, entry := range entries {
		name := entry.Name()
		if strings.HasPrefix(name, ".") || name == "__MACOSX" {
			continue
		}
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.IsDir() {
			name += "/"
		}
		names = append(names, name)
	}
	return names
}

// innerCore returns the first subdirectory of dir that contains a core, or "". It searches three levels deep.
func innerCore(dir string) string {
	for _, pattern := range []string{"*/*", "*/*/*", "*/*/*/*"} {
		files, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		for _, file := range files {
			if name := path.Base(file); !IsLeftover(file) && (name == CommandFile || IsSource(name, false)) {
				return path.Dir(file)
			}
		}
	}
	return ""
}

// coreOf returns a core that consists of the named file in ProjectDir.
func (p Project) coreOf(name string) (Core, error) {
	src, err := p.read(name)
	return Core{Dir: p.abs(""), Files: map[string][]byte{name: src}}, err
}

// GoStarter returns the starter files for Go, keyed by name.
func (p Project) GoStarter() (map[string][]byte, error) {
	given, err := p.read(GivenFile)
	if err != nil {
		return nil, err
	}
	empty, err := p.read(emptyFile)
	return map[string][]byte{GivenFile: given, "raft.go": empty}, err
}

// PythonStarter returns the starter files for Python, keyed by name.
func (p Project) PythonStarter() (map[string][]byte, error) {
	given, err := p.read("python/given.py")
	if err != nil {
		return nil, err
	}
	empty, err := p.read("python/empty.py")
	return map[string][]byte{"given.py": given, "raft.py": empty, CommandFile: []byte("python3 raft.py\n")}, err
}
