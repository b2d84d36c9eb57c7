// Package stages gives the tools access to the workbook: its root directory, its stages and their files.
//
// It hides differences between machines by resolving symbolic links in the root, converting line endings to LF, and
// skipping the files that editors and compilers leave behind.
package stages

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftworkbook/common/lab/grammar"
)

// Module is the workbook's module path. It's derived from this package's import path, so that a fork can rename it.
var Module = strings.TrimSuffix(reflect.TypeFor[Stage]().PkgPath(), "/common/internal/stages")

// ChangesPage is the generated page that shows how a stage differs from the previous one.
const ChangesPage = "CHANGES.md"

// EngineDir is the directory of the module that contains the engines, relative to the workbook's root.
const EngineDir = "common/engine"

// EngineStage is the stage whose flags and protocol common/engine implements.
const EngineStage = grammar.FirstElection

// A Workbook is the tree that the tools work on.
type Workbook struct {
	Root   string  // the absolute path of the directory with go.mod, with symbolic links resolved
	Stages []Stage // in order; never empty
}

// A Stage is one of the workbook's top-level stageN-name directories.
type Stage struct {
	Number int
	Name   string // the directory's name, such as "stage0-kvserver"
	Dir    string // the absolute path, with symbolic links resolved
}

// Outline returns the path of the file that divides this stage's diff into parts, relative to the workbook's root.
func (s Stage) Outline() string {
	return "common/course/steps/" + strings.TrimPrefix(s.Name, "stage") + ".txt"
}

var (
	stageName  = regexp.MustCompile(`^stage(\d)-[a-z0-9-]+$`)
	moduleLine = regexp.MustCompile(`(?m)^module ` + regexp.QuoteMeta(Module) + `$`)
)

// Open finds the workbook that contains dir. It fails if there is none, or if two stages have the same number.
func Open(dir string) (Workbook, error) {
	root, err := findRoot(dir)
	if err != nil {
		return Workbook{}, err
	}
	entries, err := os.ReadDir(root)
	if err != nil {
		return Workbook{}, err
	}

	w := Workbook{Root: root}
	ours := w.originals()
	for _, entry := range entries { // sorted by name, and so by number
		name := entry.Name()
		match := stageName.FindStringSubmatch(name)
		if match == nil || !entry.IsDir() {
			continue
		}
		if len(ours) > 0 && !slices.Contains(ours, name) {
			continue // a reader's copy, such as stage5-backup or stage8-sharding
		}
		if other, err := w.Stage(match[1]); err == nil {
			return Workbook{}, fmt.Errorf("%s and %s have the same number; rename the copy", other.Name, name)
		}

		number, _ := strconv.Atoi(match[1]) // can't fail, because the pattern matched a digit
		w.Stages = append(w.Stages, Stage{Number: number, Name: name, Dir: filepath.Join(root, name)})
	}

	if len(w.Stages) == 0 {
		return Workbook{}, fmt.Errorf("%s has no stages", root)
	}
	return w, nil
}

// originals returns the names of the workbook's own stages. As in the Makefile, they come from the catalogue of bugs,
// which has a file for each stage.
func (w Workbook) originals() (names []string) {
	files, _ := fs.Glob(os.DirFS(w.Root), "common/course/bugs/[0-9]-*.txt") // the pattern is valid
	for _, file := range files {
		names = append(names, "stage"+strings.TrimSuffix(filepath.Base(file), ".txt"))
	}
	return names
}

// findRoot searches upward from dir for the workbook's go.mod, skipping nested modules.
func findRoot(dir string) (string, error) {
	dir, err := RealPath(dir)
	if err != nil {
		return "", err
	}

	for {
		text, err := ReadFile(filepath.Join(dir, "go.mod"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		if moduleLine.Match(text) {
			return dir, nil
		}

		parent := filepath.Dir(dir)
		if parent == dir {
			return "", errors.New("this directory isn't inside the workbook; " +
				"run the command in the directory that contains the Makefile")
		}
		dir = parent
	}
}

// Stage looks up a stage by the number that the user typed. If there is no such stage, the error lists the valid
// numbers.
func (w Workbook) Stage(number string) (Stage, error) {
	for _, s := range w.Stages {
		if strconv.Itoa(s.Number) == number {
			return s, nil
		}
		if strings.HasPrefix(s.Name+"-", filepath.Clean(number)+"-") {
			return Stage{}, fmt.Errorf("choose a stage by its number; write %d, as in STAGE=%[1]d", s.Number)
		}
	}
	for _, name := range w.originals() {
		if strings.HasPrefix(name, "stage"+number+"-") {
			return Stage{}, fmt.Errorf("the directory %s is missing; rename it back, or run: git restore %[1]s", name)
		}
	}
	return Stage{}, fmt.Errorf("there is no stage %q; choose one of: %s", number, Numbers(w.Stages))
}

// Select is like [Workbook.Stage], but an empty number selects all stages.
func (w Workbook) Select(number string) ([]Stage, error) {
	if number == "" {
		return w.Stages, nil
	}

	s, err := w.Stage(number)
	if err != nil {
		return nil, err
	}
	return []Stage{s}, nil
}

// Last returns the last stage.
func (w Workbook) Last() Stage {
	return w.Stages[len(w.Stages)-1]
}

// Numbers lists stages for an error message: "3 4 5".
func Numbers(list []Stage) string {
	var numbers []string
	for _, s := range list {
		numbers = append(numbers, strconv.Itoa(s.Number))
	}
	return strings.Join(numbers, " ")
}

// Respell replaces from's directory name with to's throughout text, which also updates import paths.
func Respell(text []byte, from, to Stage) []byte {
	return bytes.ReplaceAll(text, []byte(from.Name), []byte(to.Name))
}
