// Package exercise reads the exercises in common/course/exercises, and judges attempts at them. It does the
// same for the [Project].
//
// An exercise is one function of a stage. Each stage has a file, with entries in the order of its chapter:
//
//	== advanceCommit
//	The task, in a few sentences. An empty line begins a new paragraph.
//	write   raft Raft.advanceCommit      the package and the function
//	minutes 15
//	test    TestA, TestB                 of that package, the simplest first; may repeat
//	hint    A nudge. A field goes on
//	        in indented lines.
//	hint    The steps.
//	another solution:                    which proves that the tests accept more than the stage's own
//	func (r *Raft) advanceCommit() {
//	…
package exercise

import (
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftworkbook/common/internal/source"
	"raftworkbook/common/internal/stages"
)

// An Exercise is one entry.
type Exercise struct {
	Stage   stages.Stage
	Name    string
	Task    string
	Pkg     string // the directory in the stage
	Decl    string // "Func" or "Type.Method"
	Minutes int
	Tests   []string
	Hints   []string // two

	another string // Go declarations
}

// Solution returns the stage's own function, as it is on the disk now.
func (e Exercise) Solution() (source.Place, error) {
	return source.FindFunc(e.Stage, e.Pkg, e.Decl)
}

// Load returns the exercises of a stage, at least one. Errors name the file and the entry.
func Load(s stages.Stage) ([]Exercise, error) {
	file := path.Join("common/course/exercises", strings.TrimPrefix(s.Name, "stage")+".txt")
	text, err := stages.ReadFile(filepath.Join(root(s), file))
	if err != nil {
		return nil, err
	}

	var all []Exercise
	for _, entry := range entries(text) {
		e, err := parse(s, entry)
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", file, e.Name, err)
		}
		if Index(all, e.Name) >= 0 {
			return nil, fmt.Errorf("%s has %s twice", file, e.Name)
		}
		all = append(all, e)
	}

	if len(all) == 0 {
		return nil, fmt.Errorf(`%s has no line "== name"`, file)
	}
	return all, nil
}

// root returns the workbook's directory.
func root(s stages.Stage) string {
	return filepath.Dir(s.Dir)
}

// Index returns the position of the exercise with a name, or -1. Case doesn't matter, as in the file names of macOS.
func Index(all []Exercise, name string) int {
	return slices.IndexFunc(all, func(e Exercise) bool { return strings.EqualFold(e.Name, name) })
}

var (
	entryParts   = regexp.MustCompile(`(?s)^(.+?)\n(write  .*?)\nanother solution:\n(.+)`)
	continuation = regexp.MustCompile(`\n +`)
)

// parse reads an entry without its "== ". The result has a name even if there is an error.
func parse(s stages.Stage, entry string) (Exercise, error) {
	name, rest, _ := strings.Cut(entry, "\n")
	e := Exercise{Stage: s, Name: name}

	parts := entryParts.FindStringSubmatch(rest)
	if parts == nil {
		return e, errors.New(`expected the task, the fields from "write" on, and "another solution:"`)
	}
	e.Task = strings.TrimSpace(parts[1])
	e.another = parts[3]

	if err := parseFields(parts[2], e.set); err != nil {
		return e, err
	}
	return e, e.validate()
}

// entries returns the entries of a file, without their "== ".
func entries(text []byte) []string {
	return strings.Split("\n"+string(text), "\n== ")[1:]
}

// parseFields calls set for each field, up to the first error.
func parseFields(fields string, set func(key, value string) error) error {
	for line := range strings.Lines(continuation.ReplaceAllString(fields, " ")) {
		key, value, _ := strings.Cut(line, " ")
		if err := set(key, strings.TrimSpace(value)); err != nil {
			return err
		}
	}
	return nil
}

func (e *Exercise) set(key, value string) (err error) {
	switch key {
	case "write":
		e.Pkg, e.Decl, _ = strings.Cut(value, " ")
	case "minutes":
		e.Minutes, err = strconv.Atoi(value)
	case "test":
		e.Tests = append(e.Tests, strings.Split(value, ", ")...)
	case "hint":
		e.Hints = append(e.Hints, value)
	default:
		err = fmt.Errorf("there is no field %q; the fields are write, minutes, test and hint", key)
	}
	return err
}

func (e Exercise) validate() error {
	switch {
	case !strings.HasSuffix("."+e.Decl, "."+e.Name):
		return errors.New("it must have the name of its function")
	case e.Minutes <= 0:
		return errors.New("it needs minutes")
	case len(e.Tests) == 0:
		return errors.New("it needs a test")
	case len(e.Hints) != 2:
		return errors.New("it needs two hints")
	}
	return nil
}
