package diff

import (
	"cmp"
	"errors"
	"slices"
	"strings"
)

// A step is a quote that has been found in its declaration.
type step struct {
	quote
	fragment fragment
	section  int
	rank     int // the index of its selection
}

// placeQuotes moves the code that each section quotes to that section, and inserts the stand-ins.
func (t *tour) placeQuotes() {
	steps := map[*Piece][]step{}
	for rank, s := range t.selections {
		piece := t.piece(s.claim)
		if piece == nil {
			if s.recap || len(s.quotes) > 0 {
				t.report(s.line, "%s has no declaration %s to grow or recap; "+
					"if it was renamed or moved, update this line", s.path, s.name)
			}
			continue
		}

		for _, q := range s.quotes {
			f, err := q.find(piece.Lines)
			if err != nil {
				t.report(q.line, "in %s, %q %v", s.name, q.text, err)
				continue
			}
			found := step{quote: q, fragment: q.adjust(f, piece.Lines), section: s.section, rank: rank}
			steps[piece] = append(steps[piece], found)
		}
	}

	for piece, steps := range steps {
		t.grow(piece, steps)
	}
}

// adjust returns the lines of a fragment that the quote really moves.
func (q quote) adjust(f fragment, lines []Line) fragment {
	// A stand-in that opens a block shares the body of the quoted statement.
	if len(q.standIn) > 0 && opensBlock(q.standIn[len(q.standIn)-1]) {
		f.last = f.head
	}

	// If the stage extends a comment's line with a sentence, the old line can stay until then.
	if f.before != "" && f.first > 0 && lines[f.first-1].Kind == Removed && lines[f.first-1].Text == f.before {
		f.first--
		f.before = ""
	}

	// A new paragraph in the middle of an old comment brings the separator below it, not the one above.
	followsOldBreak := isBreak(lines[f.first].Text) && lines[f.first].Kind == Same
	if followsOldBreak && f.last+1 < len(lines) && isBreak(lines[f.last+1].Text) {
		f.last++
	}
	return f
}

func (s step) hasStandIn() bool {
	return len(s.standIn) > 0 || s.fragment.before != ""
}

// grow applies all the steps of one declaration.
func (t *tour) grow(piece *Piece, steps []step) {
	// Begin with the largest fragments, so that a statement inside one of them can then be moved further.
	size := func(s step) int { return s.fragment.last - s.fragment.first }
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Or(size(b)-size(a), a.section-b.section) })

	standIns := map[int][]Line{} // by the index of the line that they precede
	for i, s := range steps {
		if err := s.check(*piece, steps[:i]); err != nil {
			t.report(s.line, "in %s, %q %v", piece.Name, s.text, err)
			continue
		}
		standIns[s.fragment.first] = append(standIns[s.fragment.first], s.standInLines(piece.Lines)...)
		s.move(piece.Lines)
		piece.grows = true
	}
	if piece.Kind == Same {
		placeBlankLines(piece.Lines)
	}

	var lines []Line
	for i, line := range piece.Lines {
		lines = append(append(lines, standIns[i]...), line)
	}
	piece.Lines = lines
}

// check returns an error if the step can't follow the ones that have already been applied.
func (s step) check(piece Piece, applied []step) error {
	start := piece.Lines[s.fragment.start]
	isRepeated := slices.ContainsFunc(applied, func(other step) bool { return other.fragment == s.fragment })
	isInside := start.quoted && !isComment(start.Text) // a comment may come before the code that it describes

	switch {
	case piece.Kind == Added && s.section < piece.firstSection():
		return errors.New(`comes before the declaration itself; show that first, with an "in" line that has no quotes`)
	case isRepeated && len(s.standIn) == 0:
		return errors.New("selects the same code as another quote; remove one of them")
	case isInside && s.section < start.from:
		return errors.New("is inside a statement that only arrives later; give that statement a stand-in instead")
	case len(s.standIn) > 0 && (!piece.isFunction() || isComment(start.Text)):
		return errors.New("can't have a stand-in, because it isn't code in a function's body")
	case s.hasStandIn() && (start.Kind != Added || s.section <= start.from):
		return errors.New("replaces a simpler version that no earlier listing would show")
	}
	return nil
}

// standInLines returns the lines that take the fragment's place, from the section that would otherwise have shown it
// until the step. If the step begins in the middle of a comment's line, the beginning of that line is such a stand-in.
func (s step) standInLines(lines []Line) []Line {
	start := lines[s.fragment.start]

	var texts []string
	for _, text := range s.standIn {
		texts = append(texts, strings.Repeat("\t", indentation(start.Text))+text)
	}
	if s.fragment.before != "" {
		texts = append(texts, s.fragment.before)
	}

	var standIn []Line
	for _, text := range texts {
		standIn = append(standIn,
			Line{Kind: Added, Text: text, from: start.from, until: s.section, rank: start.rank, quoted: true})
	}
	return standIn
}

// move gives the fragment's lines to the step's section. Added code takes along the old lines that it replaces.
func (s step) move(lines []Line) {
	for i := s.firstReplaced(lines); i <= s.fragment.last; i++ {
		line := &lines[i]
		isReplaced := line.Kind == Removed && !line.quoted
		if line.Kind == s.kind || isReplaced {
			line.place(s.section)
			line.rank = s.rank
			line.quoted = true
			line.hasStandIn = s.hasStandIn()
		}
	}
}

// firstReplaced returns the index of the first of the old lines directly above the fragment that it replaces, or else
// the index of its own first line. It replaces them if no other new code follows it, or if it wraps them in a block,
// unless its stand-in has already replaced them.
func (s step) firstReplaced(lines []Line) int {
	first, last := s.fragment.first, s.fragment.last
	if s.kind == Removed || lines[first].Kind == Same || s.hasStandIn() {
		return first
	}

	old := first
	for old > 0 && lines[old-1].Kind == Removed {
		old--
	}

	isAlone := last+1 == len(lines) || !isChange(lines[last+1])
	wraps := strings.Contains(s.fragment.text, oneLine(strings.Join(texts(lines[old:first]), " ")))
	if isAlone || wraps {
		return old
	}
	return first
}

// placeBlankLines lets each new blank line in an old declaration arrive with the first of its new neighbors.
func placeBlankLines(lines []Line) {
	for i := 1; i+1 < len(lines); i++ {
		if lines[i].Kind != Added || lines[i].Text != "" {
			continue
		}

		from := never
		for _, neighbor := range []Line{lines[i-1], lines[i+1]} {
			if neighbor.Kind == Added {
				from = min(from, neighbor.from)
			}
		}
		if from != never {
			lines[i].from = from
		}
	}
}
