package book

import (
	"context"
	"regexp"
	"slices"

	"raftworkbook/common/internal/linker"
	"raftworkbook/common/internal/mutate"
	"raftworkbook/common/internal/stages"
)

// frontPage is played on processes, so that one page shows that "make run" works.
const frontPage = "README.md"

// plainLab matches a lab that needs nothing of the operating system.
var plainLab = regexp.MustCompile(`^make run STAGE=(\d)(?: BUG=(\w+))?$`)

// moveIntoMemory marks the steps that don't need processes, and returns the commands that open their labs.
func (p *page) moveIntoMemory() (labs []string) {
	open := "" // the command of the open lab
	for _, steps := range p.sections {
		for j, s := range steps {
			if s.action == openLab {
				open = s.typed
			}
			if s.usesLab() && plainLab.MatchString(open) {
				steps[j].inMemory = true
				labs = append(labs, open)
			}
		}
	}
	return labs
}

// buildLabs builds one program in dir for commands that open plain labs. It returns what to run in place of each.
func buildLabs(ctx context.Context, w stages.Workbook, dir string, commands []string) (map[string][]string, error) {
	slices.Sort(commands)
	commands = slices.Compact(commands)
	if len(commands) == 0 {
		return nil, nil
	}

	var programs []linker.Program
	for _, command := range commands {
		p, err := FindProgram(w, command)
		if err != nil {
			return nil, err
		}
		programs = append(programs, p)
	}

	memlab, err := linker.Memlab(ctx, w, dir, programs...)
	labs := map[string][]string{}
	for i, command := range commands {
		labs[command] = []string{memlab, programs[i].Name()}
	}
	return labs, err
}

// FindProgram returns what a command "make run STAGE=n" runs, with BUG or without.
func FindProgram(w stages.Workbook, command string) (linker.Program, error) {
	match := plainLab.FindStringSubmatch(command)
	stage, bug := match[1], match[2]
	if bug == "" {
		s, err := w.Stage(stage)
		return linker.Program{Stage: s}, err
	}
	e, err := mutate.Choose(w, bug, stage)
	return linker.Program{Stage: e.Stage, Bug: bug, Changed: e.Files}, err
}
