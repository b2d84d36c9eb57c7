package diff

import (
	"fmt"
	"math"
	"slices"

	"raftworkbook/common/internal/stages"
)

// A tour is an outline applied to a stage's code. Each line of its files records the sections in which it appears and
// disappears, so the tour can tell how any declaration looks at any point.
type tour struct {
	*outline
	stage stages.Stage
	code  map[string][]byte // the stage's finished files
	files []File            // those that the stage changes or the outline recaps
	uses  []use

	// problems lists the places where the outline doesn't fit the code. Only lint reports them, because "make diff" has
	// to work even if the reader has edited the stage.
	problems []string
}

// These values extend the indexes of an outline's sections.
const (
	beforeTour = -1
	unclaimed  = math.MaxInt - 1 // stands for the changes that the outline doesn't cover
	never      = math.MaxInt
)

func readTour(w stages.Workbook, from, to stages.Stage) (*tour, error) {
	earlier, later, err := readFiles(from, to)
	if err != nil {
		return nil, err
	}
	o, err := readOutline(w, to)
	if err != nil {
		return nil, err
	}

	t := &tour{outline: o, stage: to, code: later, files: compare(earlier, later)}
	t.numberReferences()
	t.addRecappedFiles()
	t.placeClaims()
	t.placeQuotes()
	t.uses = t.findUses()
	t.advanceFields()
	return t, nil
}

// report records a problem with a line of the outline.
func (t *tour) report(line int, format string, args ...any) {
	t.problems = append(t.problems, fmt.Sprintf("line %d: ", line)+fmt.Sprintf(format, args...))
}

// addRecappedFiles adds the files that a recap needs although the stage doesn't change them.
func (t *tour) addRecappedFiles() {
	for _, s := range t.selections {
		if s.recap && fileAt(t.files, s.path).Path == "" {
			text := t.code[s.path]
			t.files = append(t.files, File{Path: s.path, Kind: Same, Pieces: withoutNoise(compareFile(text, text))})
		}
	}
}

// placeClaims gives each changed line to the section with the most specific claim on it.
func (t *tour) placeClaims() {
	for _, f := range t.files {
		for _, piece := range f.Pieces {
			for i := range piece.Lines {
				line := &piece.Lines[i]
				line.from, line.until = beforeTour, never

				if c, ok := t.claimOf(f.Path, *line); ok {
					line.rank = t.owner[c]
					line.place(t.selections[line.rank].section)
				} else {
					line.place(unclaimed)
				}
			}
		}
	}
}

// place makes a section the one that adds or removes the line.
func (l *Line) place(section int) {
	switch l.Kind {
	case Added:
		l.from = section
	case Removed:
		l.until = section
	}
}

// piece returns the declaration that a selection names, or nil if the stage has none of that name.
func (t *tour) piece(c claim) *Piece {
	pieces := fileAt(t.files, c.path).Pieces
	i := slices.IndexFunc(pieces, func(p Piece) bool { return p.Name == c.name && p.Kind != Removed })
	if i < 0 {
		return nil
	}
	return &pieces[i]
}

// fileAt returns the file with the given path, or the zero File if there is none.
func fileAt(files []File, path string) File {
	for _, f := range files {
		if f.Path == path {
			return f
		}
	}
	return File{}
}
