package diff

import (
	"cmp"
	"go/format"
	"slices"
	"strings"
)

// ellipsis stands for the lines that a listing leaves out.
const ellipsis = "\t..."

// view returns the declaration from a section's point of view: changes from earlier sections are already applied, and
// changes from later sections aren't yet. An ellipsis marks each gap that outdated lines leave.
func (p Piece) view(section int) []Line {
	before, after := p.present(section-1), p.present(section)

	var seen []Line
	for i, line := range p.Lines {
		switch {
		case before[i] && after[i] && line.isOutdated():
			line = Line{Kind: Same, Text: ellipsis}
		case before[i] && after[i]:
			line.Kind = Same
		case before[i]:
			line.Kind = Removed
		case after[i]:
			line.Kind = Added
		default:
			continue
		}
		seen = append(seen, line)
	}
	return slices.CompactFunc(seen, func(a, b Line) bool { return a.Text == ellipsis && b.Text == ellipsis })
}

// isOutdated reports whether listings leave out a line of the previous stage until they remove it, because it would
// look like part of the new stage. If the outline quotes the line, it's meant to be part of the early versions.
func (l Line) isOutdated() bool {
	return l.Kind == Removed && !l.quoted
}

// present reports which of the declaration's lines exist at the end of a section.
func (p Piece) present(section int) []bool {
	present := make([]bool, len(p.Lines))
	var indexes []int
	for i, line := range p.Lines {
		if line.from <= section && section < line.until {
			present[i] = true
			indexes = append(indexes, i)
		}
	}
	if !p.grows {
		return present
	}

	// Leaving out code can strand a blank line next to another one, or at the beginning or the end of a block.
	above := 0
	for n := 0; n+1 < len(indexes); n++ {
		i, below := indexes[n], indexes[n+1]
		if p.Lines[i].Text == "" && p.Lines[i].Kind != Removed {
			beginsBlock := above != i-1 && opensBlock(p.Lines[above].Text)
			endsBlock := depth(p.Lines[below:]) < depth(p.Lines[i+1:])
			present[i] = p.Lines[below].Text != "" && !beginsBlock && !endsBlock
		}
		if present[i] {
			above = i
		}
	}
	return present
}

// opensBlock reports whether a line of code is followed by a body or a list.
func opensBlock(line string) bool {
	code, _, _ := strings.Cut(line, " // ")
	code = strings.TrimSpace(code)
	opens := strings.HasSuffix(code, "{") || strings.HasSuffix(code, ":") || strings.HasSuffix(code, "(")
	return opens && !isComment(code)
}

// depth measures how deeply the first of the lines is nested. Unlike the indentation, it puts a case and the comment
// above it inside their switch.
func depth(lines []Line) int {
	tabs := indentation(lines[0].Text)
	for len(lines) > 1 && isComment(lines[0].Text) {
		lines = lines[1:]
	}

	code := strings.TrimPrefix(lines[0].Text, strings.Repeat("\t", tabs))
	if strings.HasPrefix(code, "case ") || strings.HasPrefix(code, "default:") {
		return 2*tabs + 1
	}
	return 2 * tabs
}

// realign removes the padding that gofmt added for the sake of lines that aren't there yet.
func realign(lines []Line) {
	formatted, err := format.Source([]byte(strings.Join(texts(lines), "\n")))
	aligned := strings.Split(string(formatted), "\n")
	if err != nil || len(aligned) != len(lines) {
		return // the lines are still readable as they are
	}
	for i := range lines {
		lines[i].Text = aligned[i]
	}
}

func texts(lines []Line) []string {
	var all []string
	for _, line := range lines {
		all = append(all, line.Text)
	}
	return all
}

// codeSections returns the sections that change more than the declaration's comments, in order.
func (p Piece) codeSections() []int {
	var sections []int
	for _, line := range p.Lines {
		if isChange(line) && !isComment(line.Text) {
			sections = append(sections, line.from, line.until)
		}
	}

	slices.Sort(sections)
	return slices.DeleteFunc(slices.Compact(sections), func(s int) bool { return s == beforeTour || s == never })
}

// firstSection returns the first section in which any of the declaration's lines exist.
func (p Piece) firstSection() int {
	return slices.MinFunc(p.Lines, func(a, b Line) int { return cmp.Compare(a.from, b.from) }).from
}

func (p Piece) isFunction() bool {
	return slices.ContainsFunc(p.Lines, func(l Line) bool { return strings.HasPrefix(l.Text, "func ") })
}
