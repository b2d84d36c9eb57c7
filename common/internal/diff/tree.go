package diff

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// modulePath starts every import path of the workbook.
const modulePath = "raftworkbook"

// A workbook is the tree that the commands work on.
type workbook struct {
	// root is the directory with go.mod.
	root   string
	stages []stage
}

// A stage is one directory stageN-name at the top of the workbook.
type stage struct {
	number int
	// name is the directory's name, such as "stage0-kvserver".
	name string
	// dir is the directory as an absolute path.
	dir string
}

var stageName = regexp.MustCompile(`^stage([0-7])-[a-z0-9-]+$`)

// openWorkbook finds the workbook that dir lies in.
func openWorkbook(dir string) (workbook, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return workbook{}, err
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return workbook{}, errors.New("no go.mod here or above; run this inside the workbook")
		}
		dir = parent
	}
	w := workbook{root: dir}
	entries, err := os.ReadDir(dir)
	for _, e := range entries { // sorted by name, and so by number
		if m := stageName.FindStringSubmatch(e.Name()); m != nil && e.IsDir() {
			w.stages = append(w.stages, stage{number: int(m[1][0] - '0'), name: e.Name(), dir: filepath.Join(dir, e.Name())})
		}
	}
	return w, err
}

// stage returns the stage with the given number. Its error names the numbers that exist.
func (w workbook) stage(number int) (stage, error) {
	var numbers []int
	for _, s := range w.stages {
		if s.number == number {
			return s, nil
		}
		numbers = append(numbers, s.number)
	}
	return stage{}, fmt.Errorf("there is no stage %d; choose one of %v", number, numbers)
}

// files returns the files below dir (a path relative to the root), sorted, with paths
// relative to dir. Hidden files and binaries built by "go build" are left out.
func (w workbook) files(dir string) ([]string, error) {
	top := filepath.Join(w.root, dir)
	var files []string
	err := filepath.WalkDir(top, func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || name == top:
			return err
		case e.Name()[0] == '.' || e.IsDir() && e.Name() == "mine":
			if e.IsDir() {
				return filepath.SkipDir
			}
		case e.Type().IsRegular() && !isArtefact(e.Name()):
			file, err := filepath.Rel(top, name)
			if err != nil {
				return err
			}
			files = append(files, filepath.ToSlash(file))
		}
		return nil
	})
	return files, err
}

// isArtefact tells whether Go's tools made the file: a program named after its stage, a
// test binary or a profile. .gitignore names the same files.
func isArtefact(name string) bool {
	return stageName.MatchString(name) || strings.HasSuffix(name, ".test") ||
		strings.HasSuffix(name, ".out") || strings.HasSuffix(name, ".prof")
}

var errUsage = errors.New("usage")

// Run runs diff, carry or check.
func Run(ctx context.Context, root, name string, args ...string) error {
	w, err := openWorkbook(root)
	if err != nil {
		return err
	}
	return map[string]func(context.Context, workbook, []string) error{"diff": diff, "carry": carry, "check": check}[name](ctx, w, args)
}
