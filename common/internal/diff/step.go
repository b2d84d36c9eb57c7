package diff

import (
	"slices"

	"raftworkbook/common/internal/stages"
)

// A Step is what changes from one stage to the next.
type Step struct {
	From, To stages.Stage
	Parts    []Part
	Tests    []Tests // the new ones that belong to no single part
}

// A Part is the changes that serve one idea.
type Part struct {
	Title string
	Note  string  // what to look for; may have several lines, or none
	Files []File  // in reading order
	Tests []Tests // the new ones
}

// A File is the changes that one part makes to one file.
type File struct {
	Path  string // inside the stage, such as "raft/log.go"
	Kind  Kind   // Same if both stages have the file
	Hunks [][]Line
	Lines []Line // the whole file, with the changes of all parts
}

// Read returns the step from a stage to the next. Files that aren't code follow in a last part, if extra accepts their
// paths.
func Read(w stages.Workbook, from, to stages.Stage, extra func(path string) bool) (Step, error) {
	earlier, later, err := readFiles(from, to)
	if err != nil {
		return Step{}, err
	}
	comparisons := compare(earlier, later)

	o, err := readOutline(w, to)
	if err != nil {
		return Step{}, err
	}
	o.advanceFields(comparisons, fieldUses(to, later))

	step := Step{From: from, To: to}
	for i := range o.sections {
		step.Parts = append(step.Parts, o.part(i, comparisons))
	}
	step.addTests(earlier, later)

	code := Part{Title: "Other changes", Note: "No part expects these changes. Perhaps they're your own."}
	others := Part{Title: "Tests and other files"}
	for _, c := range comparisons {
		if stages.IsCode(c.path) {
			code.add(c, o.hunks(unclaimed, c))
		} else if extra(c.path) {
			others.add(c, o.hunks(unclaimed, c))
		}
	}
	for _, part := range []Part{code, others} {
		if len(part.Files) > 0 {
			step.Parts = append(step.Parts, part)
		}
	}
	return step, nil
}

// part returns the changes of a section.
func (o *outline) part(section int, comparisons []comparison) Part {
	s := o.sections[section]
	part := Part{Title: s.title, Note: s.note}

	for _, path := range s.paths {
		i := slices.IndexFunc(comparisons, func(c comparison) bool { return c.path == path })
		if i >= 0 {
			part.add(comparisons[i], o.hunks(section, comparisons[i]))
		}
	}
	return part
}

func (p *Part) add(c comparison, hunks [][]Line) {
	if len(hunks) > 0 {
		p.Files = append(p.Files, File{Path: c.path, Kind: c.kind, Hunks: hunks, Lines: c.lines})
	}
}

// hunks returns the changes of a section in one file, with their context.
func (o *outline) hunks(section int, c comparison) [][]Line {
	shown := make([]bool, len(c.lines))
	for i, line := range c.lines {
		if line.Kind != Same && o.sectionOf(c.path, line) == section {
			shown[i] = true
			showContext(shown, c.lines, i, -1)
			showContext(shown, c.lines, i, +1)
		}
	}

	var hunks [][]Line
	for i, line := range c.lines {
		if !shown[i] {
			continue
		}
		if i == 0 || !shown[i-1] {
			hunks = append(hunks, nil)
		}
		last := len(hunks) - 1
		hunks[last] = append(hunks[last], line)
	}
	return hunks
}

// contextLines is how many unchanged lines are shown on each side of a change.
const contextLines = 5

// showContext marks the context on one side of a changed line. It ends with the declaration, or at the next change.
func showContext(shown []bool, lines []Line, changed, direction int) {
	for distance := 1; distance <= contextLines; distance++ {
		i := changed + direction*distance
		if i < 0 || i == len(lines) {
			return
		}
		if lines[i].Kind != Same || lines[i].Declaration != lines[changed].Declaration {
			return
		}
		shown[i] = true
	}
}

// Size returns how many lines the parts add and remove. Comments count, and blank lines don't.
func Size(parts ...Part) (added, removed int) {
	count := map[Kind]int{}
	for _, part := range parts {
		for _, file := range part.Files {
			for _, line := range slices.Concat(file.Hunks...) {
				if line.Text != "" {
					count[line.Kind]++
				}
			}
		}
	}
	return count[Added], count[Removed]
}
