package learn

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"raftworkbook/common/internal/source"
	"raftworkbook/common/internal/stages"
)

// The files that a lesson adds to the reader's copy of the stage.
const (
	progressFile = "progress.json"
	attemptsFile = "attempts.txt"
)

// A lesson is a reader's work on a stage.
type lesson struct {
	out       io.Writer
	stage     stages.Stage // the workbook's
	own       stages.Stage // the reader's copy
	exercises []exercise
	timeout   time.Duration // for the tests of one function

	progress progress
	lastSave time.Time // of the code that was tested last
}

// progress is what progressFile holds.
type progress struct {
	Done    map[string]string // "solved" or "skipped", by exercise
	Current string            // the exercise that the reader works on
	Hints   int               // how many the reader has seen for it
}

// openLesson continues the lesson on a stage in dir, or begins it.
func openLesson(out io.Writer, w stages.Workbook, s stages.Stage, dir string) (*lesson, error) {
	all, err := exercises(w, s)
	if err != nil {
		return nil, err
	}
	own, err := copyStage(w, s, dir)
	if err != nil {
		return nil, err
	}
	l := &lesson{
		out:       out,
		stage:     s,
		own:       own,
		exercises: all,
		timeout:   10 * time.Second,
		progress:  progress{Done: map[string]string{}},
	}

	text, err := stages.ReadFile(l.file(progressFile))
	if errors.Is(err, fs.ErrNotExist) {
		return l, l.emptyAll()
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &l.progress); err != nil {
		return nil, fmt.Errorf("%s is damaged: %w", shortPath(l.file(progressFile)), err)
	}
	return l, nil
}

// copyStage copies a stage into a module of its own in dir, unless it's there already.
func copyStage(w stages.Workbook, s stages.Stage, dir string) (stages.Stage, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return stages.Stage{}, err
	}
	dir, err := stages.RealPath(dir)
	if err != nil {
		return stages.Stage{}, err
	}
	if dir == w.Root {
		return stages.Stage{}, errors.New("the copy would be the stage itself; choose another directory, such as mine")
	}

	own := stages.Stage{Number: s.Number, Name: s.Name, Dir: filepath.Join(dir, s.Name)}
	if _, err := os.Stat(own.Dir); err == nil {
		return own, nil
	}

	files, err := stages.ReadTree(s.Dir)
	if err != nil {
		return stages.Stage{}, err
	}
	for path, text := range files {
		files[path] = respellImports(text, s)
	}

	if err := writeModule(w, dir); err != nil {
		return stages.Stage{}, err
	}
	return own, stages.WriteTree(own.Dir, files)
}

// respellImports makes a file of the stage import the reader's copies of the stage's packages.
func respellImports(src []byte, s stages.Stage) []byte {
	return bytes.ReplaceAll(src, []byte(`"`+stages.Module+"/"+s.Name), []byte(`"mine/`+s.Name))
}

// writeModule makes dir the module "mine", which can import the workbook and its libraries.
func writeModule(w stages.Workbook, dir string) error {
	mod, err := stages.ReadFile(filepath.Join(w.Root, "go.mod"))
	if err != nil {
		return err
	}
	sum, err := stages.ReadFile(filepath.Join(w.Root, "go.sum"))
	if err != nil {
		return err
	}
	root, err := filepath.Rel(dir, w.Root)
	if err != nil {
		return err
	}

	mod = bytes.Replace(mod, []byte("module "+stages.Module), []byte("module mine"), 1)
	mod = fmt.Appendf(mod, "\nrequire %s v0.0.0\n", stages.Module)
	mod = fmt.Appendf(mod, "\nreplace %s => %q\n", stages.Module, "./"+root)
	return stages.WriteTree(dir, map[string][]byte{"go.mod": mod, "go.sum": sum})
}

// file returns the absolute path of a file in the reader's copy.
func (l *lesson) file(path string) string {
	return filepath.Join(l.own.Dir, path)
}

// attempt returns the reader's version of a function.
func (l *lesson) attempt(e exercise) (source.Place, error) {
	return source.FindFunc(l.own, e.pkg, e.decl)
}

func (l *lesson) isDone(e exercise) bool {
	return l.progress.Done[e.String()] != ""
}

func (l *lesson) saveProgress() error {
	text, err := json.MarshalIndent(l.progress, "", "\t")
	if err != nil {
		return err
	}
	return stages.WriteFile(l.file(progressFile), append(text, '\n'))
}

// emptyAll empties all functions, so that the file with the current one doesn't give away the next.
func (l *lesson) emptyAll() error {
	for _, e := range l.exercises {
		if err := l.overwrite(e, e.empty()); err != nil {
			return err
		}
	}
	return l.saveProgress()
}

// skip takes the workbook's version.
func (l *lesson) skip(e exercise) error {
	if err := l.overwrite(e, e.solution.Text()); err != nil {
		return err
	}

	l.progress.Done[e.String()] = "skipped"
	return l.saveProgress()
}

// overwrite replaces a function in the reader's copy.
func (l *lesson) overwrite(e exercise, function string) error {
	attempt, err := l.attempt(e)
	if err != nil {
		return err
	}
	src, err := l.fixImports(attempt.Path, attempt.Replace(function))
	if err != nil {
		return fmt.Errorf("correct this first: %w", err)
	}

	if err := l.keepAttempt(e, attempt.Text()); err != nil {
		return err
	}
	return stages.WriteFile(l.file(attempt.Path), src)
}

// keepAttempt adds a function to attemptsFile, if the reader has written any of it.
func (l *lesson) keepAttempt(e exercise, function string) error {
	if strings.HasSuffix(function, emptyBody) || function == e.solution.Text() {
		return nil
	}

	f, err := os.OpenFile(l.file(attemptsFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	fmt.Fprintf(l.out, "Keeping your version of %s in %s.\n", e.decl, shortPath(f.Name()))
	_, err = fmt.Fprintf(f, "// %s\n%s\n\n", e, function)
	return errors.Join(err, f.Close())
}

// shortPath returns the path from the current directory, if the file is below it.
func shortPath(file string) string {
	here, err := stages.RealPath(".")
	if err != nil {
		return file
	}
	return strings.TrimPrefix(file, here+"/")
}
