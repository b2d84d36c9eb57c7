package puzzles

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/mutate"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/site/cores"
	"raftworkbook/common/site/puzzles/game"
)

// file has the levels, and explains their format.
const file = "common/course/puzzles.txt"

// A Level is a bug of the catalogue, with what makes it a puzzle.
type Level struct {
	Name     string     `json:"name"` // of the bug
	Goal     string     `json:"goal"`
	Hints    []string   `json:"hints"`
	Setup    game.Setup `json:"setup"`
	Solution []string   `json:"solution"`

	Title   string `json:"-"`
	Story   string `json:"-"`
	Lesson  string `json:"-"`
	Section string `json:"-"` // the address of one in the book

	stage  string
	bug    catalogue.Bug
	mutant mutate.Mutant
}

// Load returns the levels in their order. Its errors name the line or the level.
func Load(w stages.Workbook) ([]Level, error) {
	bugs, err := catalogue.Load(w)
	if err != nil {
		return nil, err
	}
	text, err := stages.ReadFile(filepath.Join(w.Root, file))
	if err != nil {
		return nil, err
	}
	levels, err := parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}

	for i := range levels {
		if err := levels[i].addBug(w, bugs); err != nil {
			return nil, fmt.Errorf("%s: %s: %w", file, levels[i].Name, err)
		}
	}
	return levels, nil
}

func parse(text string) ([]Level, error) {
	var levels []Level
	for i, line := range strings.Split(text, "\n") {
		key, value, _ := strings.Cut(line, " ")
		value = strings.TrimSpace(value)

		var err error
		switch {
		case line == "" || key == "#":
		case key == "==":
			levels = append(levels, Level{Name: value})
		case len(levels) == 0:
			err = errors.New(`expected "== name" first`)
		default:
			err = levels[len(levels)-1].set(key, value)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %q: %w", i+1, line, err)
		}
	}
	return levels, nil
}

func (l *Level) set(key, value string) (err error) {
	switch key {
	case "title":
		l.Title = value
	case "stage":
		l.stage = value
	case "nodes":
		l.Setup.Nodes, err = strconv.Atoi(value)
	case "change":
		l.Setup.Changes = append(l.Setup.Changes, strings.Fields(value))
	case "start":
		l.Setup.Start = append(l.Setup.Start, strings.Split(value, ", ")...)
	case "story":
		l.Story = strings.TrimSpace(l.Story + " " + value)
	case "goal":
		l.Goal = value
	case "hint":
		l.Hints = append(l.Hints, value)
	case "solve":
		l.Solution = append(l.Solution, strings.Split(value, ", ")...)
	case "lesson":
		l.Lesson = strings.TrimSpace(l.Lesson + " " + value)
	case "read":
		l.Section = value
	default:
		err = errors.New("the top of the file lists the words that a line can begin with")
	}
	return err
}

// addBug puts the level's bug into its stage.
func (l *Level) addBug(w stages.Workbook, bugs catalogue.Catalogue) error {
	stage, err := w.Stage(l.stage)
	if err != nil {
		return err
	}
	if l.bug, err = bugs.Find(l.Name); err != nil {
		return err
	}
	if l.mutant, err = mutate.New(stage, l.bug.In(stage)); err != nil {
		return fmt.Errorf("the bug doesn't fit into %s; have you changed that code?\n%w", stage.Name, err)
	}

	l.Setup.Wrong = l.Name
	l.Setup.Correct = stage.Name
	return nil
}

// coresOf returns the core of each level, and the correct ones.
func coresOf(levels []Level) []cores.Core {
	var all []cores.Core
	for _, l := range levels {
		all = append(all, cores.Core{Name: l.Setup.Wrong, Stage: l.mutant.Stage, Changed: l.mutant.Files})

		isCorrect := func(c cores.Core) bool { return c.Name == l.Setup.Correct }
		if !slices.ContainsFunc(all, isCorrect) {
			all = append(all, cores.Core{Name: l.Setup.Correct, Stage: l.mutant.Stage})
		}
	}
	return all
}
