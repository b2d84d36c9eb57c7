// Package exercise loads the exercises in common/course/exercises and tests the reader's attempts at them. It does the
// same for the [Project].
//
// An exercise asks the reader to write one function of a stage. There is one file per stage, which lists the exercises
// in the same order as the chapter:
//
//	== advanceCommit
//	The task, in a few sentences. An empty line begins a new paragraph.
//	write   raft Raft.advanceCommit      the package and the function
//	minutes 15
//	read    When is an entry committed?  a section of the chapter; optional (see [Exercise.Reading]), may be repeated
//	test    TestA, TestB                 tests in that package, simplest first; may be repeated
//	hint    A nudge. A field can continue
//	        on indented lines.
//	hint    An outline of the solution.
//	another solution:                    shows that the tests don't only accept the stage's own code
//	func (r *Raft) advanceCommit() {
//	…
package exercise

import (
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"raftworkbook/common/internal/entries"
	"raftworkbook/common/internal/source"
	"raftworkbook/common/internal/stages"
)

// An Exercise asks the reader to write one function.
type Exercise struct {
	Stage   stages.Stage
	Name    string
	Task    string
	Pkg     string // the package directory, relative to the stage
	Decl    string // "Func" or "Type.Method"
	Minutes int
	Tests   []string
	Hints   []string // always exactly two

	sections []string // the headings in the "read" fields
	another  string   // the Go source of the alternative solution
}

// Solution reads the stage's own implementation of the function from disk.
func (e Exercise) Solution() (source.Place, error) {
	return source.FindFunc(e.Stage, e.Pkg, e.Decl)
}

// Load returns a stage's exercises. It's an error if there are none. Parse errors include the file and the entry.
func Load(s stages.Stage) ([]Exercise, error) {
	file := path.Join("common/course/exercises", strings.TrimPrefix(s.Name, "stage")+".txt")
	all, err := entries.Read(root(s), file, func(entry entries.Entry) (Exercise, error) { return parse(s, entry) })
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, fmt.Errorf(`%s defines no exercises; begin each one with a line such as "== name"`, file)
	}
	return all, nil
}

// root returns the workbook's directory.
func root(s stages.Stage) string {
	return filepath.Dir(s.Dir)
}

// Index returns the position of the named exercise, or -1. It ignores case, as file names on macOS do.
func Index(all []Exercise, name string) int {
	return slices.IndexFunc(all, func(e Exercise) bool { return strings.EqualFold(e.Name, name) })
}

func parse(s stages.Stage, entry entries.Entry) (Exercise, error) {
	task, rest := entry.Cut("write  ")
	fields, another := rest.Cut("another solution:")
	if len(task) == 0 || len(another) == 0 {
		return Exercise{}, errors.New(`expected the task, then the fields (starting with "write"), ` +
			`then "another solution:"`)
	}

	e := Exercise{Stage: s, Name: entry.Name, Task: task.Text(), another: another[1:].Text() + "\n"}
	if err := fields.Fields(e.set); err != nil {
		return e, err
	}
	return e, e.validate()
}

func (e *Exercise) set(key, value string) (err error) {
	switch key {
	case "write":
		e.Pkg, e.Decl, _ = strings.Cut(value, " ")
	case "minutes":
		e.Minutes, err = strconv.Atoi(value)
	case "read":
		e.sections = append(e.sections, value)
	case "test":
		e.Tests = append(e.Tests, strings.Split(value, ", ")...)
	case "hint":
		e.Hints = append(e.Hints, value)
	default:
		err = fmt.Errorf(`unknown field %q; the fields are "write", "minutes", "read", "test" and "hint"`, key)
	}
	return err
}

func (e Exercise) validate() error {
	switch {
	case !strings.HasSuffix("."+e.Decl, "."+e.Name):
		return errors.New("the exercise must be named after its function")
	case e.Minutes <= 0:
		return errors.New(`the exercise needs a "minutes" field with a positive number`)
	case len(e.Tests) == 0:
		return errors.New("the exercise needs a test")
	case len(e.Hints) != 2:
		return errors.New("the exercise needs two hints")
	}
	return nil
}
