// Package diff shows what changes from one stage to the next, split into parts that each cover one idea.
//
// It compares files declaration by declaration, so every changed line belongs to one declaration. An outline in
// common/course/steps lists the files and declarations that make up each part. Both "make diff" and each stage's
// CHANGES.md present these parts.
//
// An outline can also let a declaration grow, by quoting fragments of it in later sections. Each line therefore records
// the sections that add and remove it (see tour), and every listing is the difference between two versions.
package diff

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff/lcs"

	"raftworkbook/common/internal/stages"
)

// A Kind indicates whether a line was added, removed or left unchanged. Its value is the line's prefix in a unified
// diff.
type Kind byte

const (
	Same    Kind = ' '
	Removed Kind = '-'
	Added   Kind = '+'
)

// A Line is a line of the earlier file, of the later one, or of both.
type Line struct {
	Kind Kind
	Text string // without the newline

	// number is the line's number in the later file, or 0 if the line was removed.
	number int

	// names lists the names by which an outline can claim the line, most specific last: "Raft", "Raft.votedFor".
	names []string

	// The line exists in a tour from the section that adds it until the section that removes it.
	from, until int

	rank       int  // the index of the outline's selection that shows the line
	quoted     bool // whether a quote has placed the line
	hasStandIn bool // whether earlier listings show a stand-in for it
}

// isStandIn reports whether the line is only part of the tour, and not of either stage.
func (l Line) isStandIn() bool {
	return l.from != beforeTour && l.until != never
}

// readFiles reads the files of two stages, rewriting the earlier stage's import paths to match the later one's.
func readFiles(from, to stages.Stage) (earlier, later map[string][]byte, err error) {
	earlier, err = stages.ReadTree(from.Dir)
	if err != nil {
		return nil, nil, err
	}
	for path, text := range earlier {
		earlier[path] = stages.Respell(text, from, to)
	}

	later, err = stages.ReadTree(to.Dir)
	return earlier, later, err
}

// compare returns the files that differ, sorted by path. Their pieces have no hunks yet.
func compare(earlier, later map[string][]byte) []File {
	both := maps.Clone(earlier)
	maps.Copy(both, later)

	var files []File
	for _, path := range slices.Sorted(maps.Keys(both)) {
		before, existed := earlier[path]
		after, exists := later[path]
		if bytes.Equal(before, after) {
			continue
		}

		f := File{Path: path, Kind: Same, Pieces: withoutNoise(compareFile(before, after))}
		if !existed {
			f.Kind = Added
		}
		if !exists {
			f.Kind = Removed
		}
		files = append(files, f)
	}
	return files
}

// withoutNoise drops the uninteresting lines: imports, undocumented package clauses and the blank lines between
// declarations.
func withoutNoise(pieces []Piece) []Piece {
	isImport := func(l Line) bool { return !strings.HasPrefix(l.Text, "//") } // keep comments above the imports
	for i, p := range pieces {
		if p.Name == "import" {
			p.Lines = slices.DeleteFunc(p.Lines, isImport)
		}
		pieces[i].Lines = trim(p.Lines)
	}
	return slices.DeleteFunc(pieces, func(p Piece) bool { return p.Name == "package" && len(p.Lines) == 1 })
}

// trim drops the blank lines at both ends.
func trim(lines []Line) []Line {
	for len(lines) > 0 && lines[0].Text == "" {
		lines = lines[1:]
	}
	for len(lines) > 0 && lines[len(lines)-1].Text == "" {
		lines = lines[:len(lines)-1]
	}
	return lines
}

// compareFile matches declarations by name and then diffs each pair. A plain diff would match up the closing braces of
// unrelated functions.
func compareFile(before, after []byte) []Piece {
	name := func(d declaration) string { return d.name }

	var pieces []Piece
	number := 0
	for _, d := range align(split(before), split(after), name) {
		p := Piece{Name: d.latest().name, Kind: d.kind}
		for _, l := range align(d.before.lines, d.after.lines, unaligned) {
			line := l.latest()
			line.Kind = l.kind
			if d.kind != Same {
				// only a quote can split an added or removed declaration
				line.names = line.names[:slices.Index(line.names, p.Name)+1]
			}
			if line.Kind != Removed {
				number++
				line.number = number
			}
			p.Lines = append(p.Lines, line)
		}

		attachBlankLines(p.Lines)
		pieces = append(pieces, p)
	}
	return pieces
}

// unaligned returns a line's text without gofmt's alignment padding, which can change when a neighboring line is added.
func unaligned(l Line) string {
	return strings.Join(strings.FieldsFunc(l.Text, func(r rune) bool { return r == ' ' }), " ")
}

// attachBlankLines assigns a blank line at the end of a change to the same part as the line above it, so that it's
// never shown on its own.
func attachBlankLines(lines []Line) {
	for i := 1; i+1 < len(lines); i++ {
		endsChange := lines[i].Kind == lines[i-1].Kind && lines[i+1].Kind == Same
		if lines[i].Text == "" && endsChange {
			lines[i].names = lines[i-1].names
		}
	}
}

// A pair holds corresponding elements of two sequences. If only one sequence contains the element, the other side is
// the zero value.
type pair[T any] struct {
	kind          Kind
	before, after T
}

func (p pair[T]) latest() T {
	if p.kind == Removed {
		return p.before
	}
	return p.after
}

// align diffs two sequences by key and returns all their elements in order, with matching elements paired up.
func align[T any](before, after []T, key func(T) string) []pair[T] {
	keys := func(elements []T) (list []string) {
		for _, e := range elements {
			list = append(list, key(e))
		}
		return list
	}
	list := edits(keys(before), keys(after))
	list = append(list, lcs.Diff{Start: len(before)}) // an empty edit that makes the loop run to the end

	var pairs []pair[T]
	var i, j int
	for _, edit := range list {
		for ; i < edit.Start; i++ {
			pairs = append(pairs, pair[T]{kind: Same, before: before[i], after: after[j]})
			j++
		}
		for ; i < edit.End; i++ {
			pairs = append(pairs, pair[T]{kind: Removed, before: before[i]})
		}
		for ; j < edit.ReplEnd; j++ {
			pairs = append(pairs, pair[T]{kind: Added, after: after[j]})
		}
	}
	return pairs
}

// edits returns the edits that turn before into after.
//
// If a new block ends with the same lines as the block above it, there are several valid places for the insertion. We
// pick the last one, so that the edit covers exactly the new block instead of starting with the previous block's
// "return" and closing brace.
func edits(before, after []string) []lcs.Diff {
	list := lcs.DiffLines(before, after)

	limit := len(before)
	for i := range slices.Backward(list) {
		e := &list[i]
		for e.End < limit && before[e.Start] == after[e.ReplStart] {
			e.Start++
			e.End++
			e.ReplStart++
			e.ReplEnd++
		}
		limit = e.Start
	}
	return list
}
