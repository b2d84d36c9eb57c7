package book

import (
	"path/filepath"
	"slices"
	"strconv"

	"raftworkbook/common/internal/stages"
)

// A Command is a line that the reader types at a prompt, along with the output that the page shows for it.
type Command struct {
	Prompt string
	Typed  string
	Output []string

	// Allows reports whether output matches the page, ignoring the parts that are allowed to vary.
	Allows func(output []string) bool
}

// Commands parses the lines of a code block into commands. It returns nil if the block doesn't start with a prompt.
func Commands(lines []string) []Command {
	if len(lines) == 0 || !isTyped(lines[0]) {
		return nil
	}

	var commands []Command
	p := parser{page: page{lines: lines}}
	for _, s := range p.steps(block{end: len(lines)}) {
		commands = append(commands, p.command(s))
	}
	return commands
}

func (p page) command(s pageStep) Command {
	c := Command{
		Prompt: shellPrompt,
		Typed:  s.typed,
		Output: p.lines[s.output.first:s.output.end],
		Allows: func(output []string) bool { return p.shows(s.output, output) },
	}
	if s.action == typeInLab {
		c.Prompt = labPrompt
	}
	return c
}

// An Experiment is a block of commands that can run in an in-memory lab, without a shell.
type Experiment struct {
	// Opening is the index of the line that opens the block.
	Opening int
	// Earlier lists the commands from earlier blocks that set up this experiment's cluster, starting with "make run
	// STAGE=n" (with or without BUG). It's empty if the block starts its own lab.
	Earlier []string
	// Lines holds the commands in the form that an in-memory lab accepts, in which "make run" always specifies a stage.
	Lines    []string
	Commands []Command
	// Plain is true if the live view should hide the logs and rules.
	Plain bool
}

// Experiments returns a page's experiments, from top to bottom. file is relative to the workbook's root.
func Experiments(w stages.Workbook, file string) ([]Experiment, error) {
	text, err := stages.ReadFile(filepath.Join(w.Root, file))
	if err != nil {
		return nil, err
	}
	p, err := parsePage(string(text))
	if err != nil {
		return nil, err
	}

	var experiments []Experiment
	var typed []string // the commands that recreate the current cluster; nil if it can't be recreated in memory
	for _, steps := range p.blocks() {
		e := Experiment{Opening: steps[0].opening, Plain: steps[0].output.plain}
		needsShell := false

		for i, s := range steps {
			line := s.typed
			if line == "make run" {
				line += " STAGE=" + strconv.Itoa(w.Last().Number)
			}
			typed = afterLine(typed, s.action, line)

			if typed == nil || !s.usesLab() {
				needsShell = true
			} else if i == 0 && s.action == typeInLab {
				e.Earlier = slices.Clone(typed[:len(typed)-1])
			}
			e.Lines = append(e.Lines, line)
			e.Commands = append(e.Commands, p.command(s))
		}

		if !needsShell {
			experiments = append(experiments, e)
		}
	}
	return experiments, nil
}

// afterLine updates typed, the commands that recreate the current cluster, to account for one more line.
func afterLine(typed []string, a action, line string) []string {
	switch {
	case a == openLab && plainLab.MatchString(line):
		return []string{line}
	case a == openLab, a == startServer, line == "exit", typed == nil:
		return nil
	case a == typeInLab && startsAfresh.MatchString(line):
		return []string{typed[0], line}
	case a == typeInLab:
		return append(typed, line)
	default:
		return typed
	}
}

// blocks returns the page's steps, grouped by code block.
func (p page) blocks() (blocks []section) {
	opening := -1
	for _, s := range slices.Concat(p.sections...) {
		if s.action == stopServers { // this step comes from a comment, not a block
			continue
		}
		if s.opening != opening {
			blocks = append(blocks, nil)
			opening = s.opening
		}
		blocks[len(blocks)-1] = append(blocks[len(blocks)-1], s)
	}
	return blocks
}
