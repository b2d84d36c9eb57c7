package changes

import (
	"fmt"
	"slices"

	"raftworkbook/common/internal/diff"
	"raftworkbook/common/internal/stages"
)

// A file is what a part changes in one file.
type file struct {
	Path   string // inside the stage
	Kind   diff.Kind
	Size   size
	Pieces []*piece
}

// A piece is a whole declaration in which a part changes something. The lines that "make diff" doesn't show are folded.
type piece struct {
	Part *part
	File string // its path inside the stage
	Name string // of the declaration
	Kind diff.Kind
	Line int // the first one that changes
	Runs []run
}

// A run is lines that are all shown, or all folded.
type run struct {
	Folded     bool
	Length     int
	HasChanges bool
	Blocks     []block
}

// A position tells a line from all others of its file.
type position struct{ before, after int }

func positionOf(l diff.Line) position { return position{before: l.Before, after: l.After} }

func (p *part) addFile(changes diff.File) {
	shown := map[position]bool{}
	for _, l := range slices.Concat(changes.Hunks...) {
		shown[positionOf(l)] = true
	}
	isShown := func(l diff.Line) bool { return shown[positionOf(l)] }
	isOurChange := func(l diff.Line) bool { return isShown(l) && isChange(l) }

	f := file{Path: changes.Path, Kind: changes.Kind, Size: sizeOf(diff.Part{Files: []diff.File{changes}})}

	for _, lines := range cut(changes.Lines, nameOf) {
		lines = withoutGap(lines)
		first := slices.IndexFunc(lines, isOurChange)
		if first < 0 {
			continue
		}

		kind := kindOf(lines)
		f.Pieces = append(f.Pieces, &piece{
			Part: p,
			File: f.Path,
			Name: nameOf(lines[0]),
			Kind: kind,
			Line: numberIn(kind, lines[first]),
			Runs: fold(lines, isShown),
		})
	}
	p.Files = append(p.Files, f)
}

// nameOf returns the title of the piece that a line is in.
func nameOf(l diff.Line) string {
	switch l.Declaration {
	case "package", "import":
		return "package and imports"
	case "":
		return "outside of declarations"
	}
	return l.Declaration
}

// withoutGap drops the blank lines above a declaration, because a heading takes their place.
func withoutGap(lines []diff.Line) []diff.Line {
	for len(lines) > 0 && lines[0].Text == "" {
		lines = lines[1:]
	}
	return lines
}

func isChange(l diff.Line) bool { return l.Kind != diff.Same }

// kindOf returns the kind that all lines have, or Same if they differ.
func kindOf(lines []diff.Line) diff.Kind {
	if slices.ContainsFunc(lines, func(l diff.Line) bool { return l.Kind != lines[0].Kind }) {
		return diff.Same
	}
	return lines[0].Kind
}

// numberIn returns a line's number in the later file, or in the earlier one if it's in something that's removed.
func numberIn(kind diff.Kind, l diff.Line) int {
	if kind == diff.Removed {
		return l.Before + 1
	}
	return l.After + 1
}

// fold divides the lines of a declaration into those that are shown and those that aren't.
func fold(lines []diff.Line, isShown func(diff.Line) bool) []run {
	const worthFolding = 4 // fewer lines take little more room than the control that unfolds them

	var runs []run
	code := highlightLines(lines)
	for _, part := range cut(lines, isShown) {
		r := run{
			Length:     len(part),
			HasChanges: slices.ContainsFunc(part, isChange),
			Blocks:     blocks(code[:len(part)]),
		}
		if !isShown(part[0]) {
			r.Folded = r.HasChanges || r.Length >= worthFolding
		}

		runs = append(runs, r)
		code = code[len(part):]
	}
	return runs
}

// cut divides a list wherever the key changes.
func cut[T any, K comparable](list []T, key func(T) K) [][]T {
	var pieces [][]T
	start := 0
	for i := range list {
		if i+1 == len(list) || key(list[i+1]) != key(list[i]) {
			pieces = append(pieces, list[start:i+1])
			start = i + 1
		}
	}
	return pieces
}

// HasTwoSides reports whether both stages have the declaration.
func (p *piece) HasTwoSides() bool { return p.Kind == diff.Same }

// Source returns the address of the piece in the book.
func (p *piece) Source() string {
	if p.Kind == diff.Removed {
		return sourcePath(p.Part.Step.From, p.File, p.Line)
	}
	return sourcePath(p.Part.Step.To, p.File, p.Line)
}

func sourcePath(s stages.Stage, file string, line int) string {
	return fmt.Sprintf("/%s/%s.html#L%d", s.Name, file, line)
}
