// Package matrix implements "make matrix". It plays every scene in every stage and prints the outcomes as a table.
package matrix

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/grammar"
)

// Options configures [Run]. Program names are resolved in the same way as in a shell.
type Options struct {
	Stages []stages.Stage
	Bin    string // a program to run as the nodes, instead of each stage's own
	Engine string // the common/engine binary; takes precedence over Bin
	Real   bool   // use real processes instead of running in memory; implied by Bin and Engine
	Times  int    // the number of times to play each scene; 0 means once
}

func (o Options) needsProcesses() bool { return o.Real || o.Bin != "" || o.Engine != "" }

// Run plays the scenes and prints a Markdown table. It returns an error if any scene has an unexpected outcome.
func Run(ctx context.Context, out io.Writer, w stages.Workbook, o Options) error {
	columns, err := o.columns()
	if err != nil {
		return err
	}
	scenes, err := readScenes(w)
	if err != nil {
		return err
	}
	rows, err := plan(scenes, columns)
	if err != nil {
		return err
	}
	if len(rows) == 0 {
		return fmt.Errorf("stage %s has no scene to play in its scenes directory", stages.Numbers(o.Stages))
	}

	cells := slices.Concat(rows...)
	if err := playAll(ctx, w, o, cells); err != nil {
		return err
	}
	printTable(out, columns, rows)

	var failures []error
	for _, c := range cells {
		if c.unexpected() {
			failures = append(failures, fmt.Errorf("%s in stage %d: %w", c.scene, c.stage.Number, c.err))
		}
	}
	return errors.Join(failures...)
}

// A column pairs a stage's lab with the program that it runs as its nodes.
type column struct {
	stage    stages.Stage
	bin      string // an absolute path; "" for the stage's own program
	isEngine bool   // an engine supports the stage's commands, but its only known problem is engineProblem
}

func (o Options) columns() ([]column, error) {
	isEngine := o.Engine != ""
	bin, err := findProgram(cmp.Or(o.Engine, o.Bin))
	if err != nil {
		return nil, err
	}

	var columns []column
	for _, s := range o.Stages {
		columns = append(columns, column{stage: s, bin: bin, isEngine: isEngine})
	}
	return columns, nil
}

// findProgram returns the absolute path of the named program, or "" if name is empty.
func findProgram(name string) (string, error) {
	if name == "" {
		return "", nil
	}

	path, err := exec.LookPath(name)
	if err != nil {
		return "", fmt.Errorf("can't run %s: %w; specify the path of an executable file, such as ./mynode",
			name, errors.Unwrap(err))
	}

	// Resolve only the directory. The program may be a symbolic link and depend on the name that it's invoked by.
	dir, file := filepath.Split(path)
	dir, err = stages.RealPath(dir)
	return filepath.Join(dir, file), err
}

// A scene collects the versions of one scene file across the stages.
type scene struct {
	name     string
	versions []version // in stage order
}

type version struct {
	owner stages.Stage
	text  []byte
}

// readScenes returns the scenes in the order in which they first appear.
func readScenes(w stages.Workbook) ([]scene, error) {
	var scenes []scene
	for _, s := range w.Stages {
		files, err := stages.List(filepath.Join(s.Dir, "scenes"), ".scene")
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}

		for _, file := range files {
			text, err := stages.ReadFile(file)
			if err != nil {
				return nil, err
			}

			name := strings.TrimSuffix(filepath.Base(file), ".scene")
			i := slices.IndexFunc(scenes, func(known scene) bool { return known.name == name })
			if i < 0 {
				i = len(scenes)
				scenes = append(scenes, scene{name: name})
			}
			scenes[i].versions = append(scenes[i].versions, version{owner: s, text: text})
		}
	}
	return scenes, nil
}

// versionFor returns the version from stage s or the nearest earlier stage. If there is none, it returns the first
// version.
func (sc scene) versionFor(s stages.Stage) version {
	nearest := sc.versions[0]
	for _, v := range sc.versions {
		if v.owner.Number <= s.Number {
			nearest = v
		}
	}
	return nearest
}

// A cell is one scene in one column.
type cell struct {
	column
	scene string
	file  string // the scene's file, relative to the workbook's root
	text  []byte

	playable     bool // the stage supports everything that the scene needs
	showsProblem bool // the scene expects a wrong outcome from this stage
	mayFail      bool // the scene was written for a later stage

	err error // the lab's error, if the scene failed
}

// plan returns a row for each scene that some column can play.
func plan(scenes []scene, columns []column) ([][]*cell, error) {
	var rows [][]*cell
	for _, sc := range scenes {
		var row []*cell
		for _, col := range columns {
			c, err := newCell(sc, col)
			if err != nil {
				return nil, err
			}
			row = append(row, c)
		}

		if slices.ContainsFunc(row, func(c *cell) bool { return c.playable }) {
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// engineProblem is the only scene that goes wrong on the engine, which reads its membership from a flag.
const engineProblem = "changed-flags-split-cluster"

// otherOutcomes matches the stage-specific outcomes at the end of a line in a scene.
var otherOutcomes = regexp.MustCompile(`(?m) \| stage.*$`)

func newCell(sc scene, col column) (*cell, error) {
	v := sc.versionFor(col.stage)
	file := v.owner.Name + "/scenes/" + sc.name + ".scene"

	preview, err := lab.Look(bytes.NewReader(v.text), col.stage.Number)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if preview.Lacks != "" && v.owner == col.stage { // a typo would otherwise skip the scene in every stage
		return nil, fmt.Errorf("%s can't be played in its own stage: %s", file, preview.Lacks)
	}

	// Scenes written for the stages without elections assume that only the operator changes the leader.
	outdated := v.owner.Number < grammar.FirstElection && col.stage.Number >= grammar.FirstElection
	c := &cell{
		column:       col,
		scene:        sc.name,
		file:         file,
		text:         v.text,
		playable:     preview.Lacks == "" && !outdated,
		showsProblem: preview.Wrong,
		mayFail:      col.stage.Number < v.owner.Number,
	}

	if col.isEngine {
		c.mayFail = false
	}
	if col.isEngine && sc.name != engineProblem {
		c.text = otherOutcomes.ReplaceAll(v.text, nil)
		c.showsProblem = false
	}
	return c, nil
}

// failedLine matches the error that the lab reports when a line in a scene has the wrong outcome.
var failedLine = regexp.MustCompile(`line \d+: `)

// unexpected reports whether the cell's outcome counts as an error. Even a cell that is allowed to fail must fail on a
// line of the scene, because a failure to start tells us nothing about the stage.
func (c *cell) unexpected() bool {
	if c.err == nil {
		return false
	}
	if !c.mayFail {
		return true
	}
	return !failedLine.MatchString(c.err.Error())
}

const legend = "✓ goes well   ✗ shows a problem   · can't be played there   ? ends unexpectedly"

func printTable(out io.Writer, columns []column, rows [][]*cell) {
	fmt.Fprint(out, "| scene |")
	for _, col := range columns {
		fmt.Fprintf(out, " %s |", col.title())
	}
	fmt.Fprintf(out, "\n|---|%s\n", strings.Repeat(":-:|", len(columns)))

	for _, row := range rows {
		fmt.Fprintf(out, "| %s |", strings.ReplaceAll(row[0].scene, "-", " "))
		for _, c := range row {
			fmt.Fprintf(out, " %s |", c.mark())
		}
		fmt.Fprintln(out)
	}
	fmt.Fprintf(out, "\n%s\n", legend)
}

func (col column) title() string {
	if col.isEngine {
		return "engine"
	}
	return strconv.Itoa(col.stage.Number)
}

func (c *cell) mark() string {
	switch {
	case !c.playable:
		return "·"
	case c.unexpected():
		return "?"
	case c.err != nil || c.showsProblem:
		return "✗"
	}
	return "✓"
}
