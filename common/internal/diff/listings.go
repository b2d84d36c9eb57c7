package diff

import "slices"

// passage collects the changes and recaps that belong to a section.
func (t *tour) passage(section int) Passage {
	passage := Passage{Note: t.sections[section].note}
	for _, path := range t.sections[section].paths {
		passage.add(t.file(section, fileAt(t.files, path)))
	}
	return passage
}

// file returns a section's listings from one file, in the order in which the outline lists them.
func (t *tour) file(section int, all File) File {
	f := File{Path: all.Path, Kind: all.Kind}
	for _, piece := range all.Pieces {
		c := claim{path: f.Path, name: piece.Name}
		isRecap := func(s selection) bool { return s.recap && s.section == section && s.claim == c }
		recap := slices.IndexFunc(t.selections, isRecap)

		// The comments that a recap adds don't need a diff of their own.
		needsListing := func(l Line) bool { return isChange(l) && (recap < 0 || !isComment(l.Text) || !l.quoted) }
		hasListing := slices.ContainsFunc(piece.view(section), needsListing)
		if hasListing {
			f.Pieces = append(f.Pieces, t.listing(section, piece))
		}
		if recap >= 0 && piece.Kind != Removed {
			f.Pieces = append(f.Pieces, t.recap(section, piece, recap, hasListing))
		}
	}

	slices.SortStableFunc(f.Pieces, func(a, b Piece) int { return a.rank - b.rank })
	return f
}

// listing returns a section's changes to a declaration.
func (t *tour) listing(section int, piece Piece) Piece {
	lines := piece.view(section)
	p := Piece{Name: piece.Name, Kind: piece.Kind, Lines: lines, sequel: t.sequel(section, piece)}
	p.rank = t.rankOf(section, piece)

	switch {
	case !piece.grows:
		p.Hunks = hunks(lines, withContext(lines))
	case piece.firstSection() == section:
		realign(lines)
		p.Hunks = [][]Line{lines}
	default:
		p.Kind = Same
		p.Hunks = hunks(lines, withLandmarks(lines))
	}
	return p
}

// rankOf returns the rank of the first line that a section adds to a declaration, or else of the first that it removes.
func (t *tour) rankOf(section int, piece Piece) int {
	for _, line := range piece.Lines {
		if isChange(line) && (line.from == section || line.Kind == Removed && line.until == section) {
			return line.rank
		}
	}
	return 0
}

// recap returns a whole declaration, as it stands at the end of a section. If the section has no other listing of the
// declaration, the recap is what introduces the comments that the section adds.
func (t *tour) recap(section int, piece Piece, rank int, hasListing bool) Piece {
	p := Piece{Name: piece.Name, Kind: Same, Recap: true, sequel: t.sequel(section, piece), rank: rank}
	if !hasListing && slices.ContainsFunc(piece.view(section), isChange) {
		p.Hunks = [][]Line{piece.view(section)}
	}

	p.Lines = slices.DeleteFunc(piece.view(section), func(l Line) bool { return l.Kind == Removed })
	realign(p.Lines)
	return p
}
