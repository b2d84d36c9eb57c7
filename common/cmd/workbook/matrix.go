package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"raftworkbook/common/lab"
)

const (
	firstClusterStage  = 2 // the first with more than one node
	firstElectionStage = 5 // the first that elects its leaders

	scenesAtOnce = 4 // a scene spends most of its time waiting
)

// A cell is one scene in one stage.
type cell struct {
	scene string
	stage stage
	file  string // the stage's own version of the scene, or the nearest one
	early bool   // the stage comes before the first one with this scene
	bin   string // the program to run as the nodes; empty for the stage's own
	// engine marks the column of a program that isn't a stage. It has the commands of stage 5, but none of its failures
	// are expected.
	engine bool
	lab.Preview
	err error // what ended differently than the scene says
}

// failedLine matches the error of a lab that has played a scene up to a line with another outcome.
var failedLine = regexp.MustCompile(`line \d+: `)

// unexpected reports whether the cell fails the check. An early stage may fail at a line of the scene. But if its lab
// didn't even get that far, the cell shows nothing about the stage.
func (c *cell) unexpected() bool {
	if c.err == nil {
		return false
	}
	return !c.early || !failedLine.MatchString(c.err.Error())
}

// matrix plays every scene in every stage and prints the outcomes as a table.
func matrix(ctx context.Context, w workbook, args []string) error {
	flags := flag.NewFlagSet("matrix", flag.ContinueOnError)
	number := flags.Int("stage", -1, "play only the scenes of this `stage`")
	bin := flags.String("bin", "", "`program` to run as the nodes, instead of the stage's own")
	engine := flags.String("engine", "", "play the scenes of stage 5 also with this `program` as the nodes")
	if err := parseFlags(flags, args); err != nil {
		return err
	}
	rows, err := w.scenes()
	if err != nil {
		return err
	}
	if *number >= 0 {
		s, err := w.stage(*number)
		if err != nil {
			return err
		}
		for i := range rows {
			rows[i] = slices.DeleteFunc(rows[i], func(c *cell) bool { return c.stage != s })
		}
		rows = slices.DeleteFunc(rows, func(row []*cell) bool { return row[0].Lacks != "" })
	}
	for _, c := range slices.Concat(rows...) {
		c.bin = *bin
	}
	if *engine != "" {
		for i, row := range rows {
			j := slices.IndexFunc(row, func(c *cell) bool { return c.stage.number == firstElectionStage })
			if j < 0 {
				return fmt.Errorf("-engine needs the column of stage %d", firstElectionStage)
			}
			added := *row[j]
			added.bin, added.engine, added.early, added.Wrong = *engine, true, true, false
			rows[i] = append(row, &added)
		}
	}
	if err := w.playAll(ctx, slices.Concat(rows...)); err != nil {
		return err
	}
	fmt.Print(matrixTable(rows))
	for _, c := range slices.Concat(rows...) {
		if c.unexpected() {
			err = errors.Join(err, fmt.Errorf("%s in stage %d: %w", c.scene, c.stage.number, c.err))
		}
	}
	return err
}

// scenes returns a row for each scene, with a cell for each stage. A stage without its
// own version of a scene plays the one of the stage before it, or else the first one.
func (w workbook) scenes() (rows [][]*cell, err error) {
	files, err := filepath.Glob(filepath.Join(w.root, "stage*", "scenes", "*.scene")) // sorted by stage
	seen := make(map[string]bool)
	for _, file := range files {
		name := filepath.Base(file)
		if seen[name] {
			continue
		}
		seen[name] = true
		var row []*cell
		owner := -1 // the stage that file belongs to
		for _, s := range w.stages {
			own := filepath.Join(s.dir, "scenes", name)
			if _, err := os.Stat(own); err == nil {
				file, owner = own, s.number
			}
			text, err := os.ReadFile(file)
			if err != nil {
				return nil, err
			}
			nodes := 5
			if s.number < firstClusterStage {
				nodes = 1
			}
			c := &cell{scene: strings.TrimSuffix(name, ".scene"), stage: s, file: file, early: owner < 0}
			if c.Preview, err = lab.Look(bytes.NewReader(text), s.number, nodes); err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
			if owner == s.number && c.Lacks != "" { // a typo would otherwise skip the scene in every stage
				return nil, fmt.Errorf("%s can't be played in its own stage: %s", file, c.Lacks)
			}
			if s.number >= firstElectionStage && 0 <= owner && owner < firstElectionStage {
				c.Lacks = "manual failover"
			}
			row = append(row, c)
		}
		rows = append(rows, row)
	}
	return rows, err
}

// playAll builds the stages and plays the scenes that they have all commands for.
func (w workbook) playAll(ctx context.Context, cells []*cell) error {
	dir, err := os.MkdirTemp("", "workbook-matrix-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	for _, s := range w.stages {
		if err := s.build(ctx, filepath.Join(dir, s.name)); err != nil {
			return err
		}
	}
	slots := make(chan struct{}, scenesAtOnce)
	var playing sync.WaitGroup
	for _, c := range cells {
		if c.Lacks == "" {
			slots <- struct{}{}
			playing.Go(func() { c.play(ctx, filepath.Join(dir, c.stage.name)); <-slots })
		}
	}
	playing.Wait()
	return ctx.Err()
}

// build builds the stage's program.
func (s stage) build(ctx context.Context, program string, flags ...string) error {
	build := exec.CommandContext(ctx, "go", slices.Concat([]string{"build", "-o", program}, flags, []string{"."})...)
	build.Dir = s.dir
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("%s doesn't build: %w\n%s", s.name, err, out)
	}
	return nil
}

// otherOutcomes matches the outcomes of a scene's line that only some stages have.
var otherOutcomes = regexp.MustCompile(`(?m) \| stage.*$`)

// play runs the scene in the lab of a stage's program.
func (c *cell) play(ctx context.Context, program string) {
	file := c.file
	if c.engine {
		text, err := os.ReadFile(file)
		file = filepath.Join(filepath.Dir(program), c.scene+".scene")
		if c.err = errors.Join(err, os.WriteFile(file, otherOutcomes.ReplaceAll(text, nil), 0o644)); c.err != nil {
			return
		}
	}
	play := exec.CommandContext(ctx, program, "lab", "-scene", file, "-bin", c.bin)
	play.Cancel = func() error { return play.Process.Signal(syscall.SIGTERM) }
	play.WaitDelay = 10 * time.Second
	var stderr bytes.Buffer
	play.Stderr = &stderr
	if err := play.Run(); err != nil {
		c.err = fmt.Errorf("%w: %s", err, bytes.TrimSpace(stderr.Bytes()))
	}
}

// matrixTable returns the table of outcomes in Markdown.
func matrixTable(rows [][]*cell) string {
	if len(rows) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("| scene |")
	for _, c := range rows[0] {
		if c.engine {
			b.WriteString(" engine |")
		} else {
			fmt.Fprintf(&b, " %d |", c.stage.number)
		}
	}
	b.WriteString("\n|---|" + strings.Repeat(":-:|", len(rows[0])) + "\n")
	for _, row := range rows {
		fmt.Fprintf(&b, "| %s |", strings.ReplaceAll(row[0].scene, "-", " "))
		for _, c := range row {
			mark := "✓"
			switch {
			case c.Lacks != "":
				mark = "·"
			case c.unexpected():
				mark = "?"
			case c.err != nil || c.Wrong:
				mark = "✗"
			}
			b.WriteString(" " + mark + " |")
		}
		b.WriteString("\n")
	}
	return b.String()
}
