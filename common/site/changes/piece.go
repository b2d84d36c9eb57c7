package changes

import (
	"cmp"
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

// A position tells a line from all others of its file. It has the kind, because a hunk's context shows the changes of
// other parts as unchanged lines. Here they're folded.
type position struct {
	before, after int
	kind          diff.Kind
}

func positionOf(l diff.Line) position {
	return position{before: l.Before, after: l.After, kind: l.Kind}
}

func (p *part) addFile(changes diff.File) {
	f := file{Path: changes.Path, Kind: changes.Kind, Size: sizeOf(diff.Part{Files: []diff.File{changes}})}

	for _, d := range changes.Pieces {
		hunks := slices.Concat(d.Hunks...)
		shown := map[position]bool{}
		for _, l := range hunks {
			shown[positionOf(l)] = true
		}

		f.Pieces = append(f.Pieces, &piece{
			Part: p,
			File: f.Path,
			Name: cmp.Or(d.Name, "outside of declarations"),
			Kind: d.Kind,
			Line: numberIn(d.Kind, hunks[slices.IndexFunc(hunks, isChange)]),
			Runs: fold(d.Lines, func(l diff.Line) bool { return shown[positionOf(l)] }),
		})
	}
	p.Files = append(p.Files, f)
}

func isChange(l diff.Line) bool { return l.Kind != diff.Same }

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
