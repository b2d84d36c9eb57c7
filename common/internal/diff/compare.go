// Package diff shows what changes from one stage to another, in parts that have one idea each.
//
// It compares files declaration by declaration, so every changed line belongs to one declaration. An outline in
// common/course/steps says which files and declarations make up each part.
package diff

import (
	"bytes"
	"maps"
	"slices"

	"github.com/aymanbagabas/go-udiff/lcs"

	"raftworkbook/common/internal/stages"
)

// A Kind says what has happened to a line. It's the line's first character in a unified diff.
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

	// Before and After count the lines above this one, in the earlier file and in the later one.
	Before, After int

	// Declaration is the top-level declaration that the line is in, such as "Raft.Step". It may be empty.
	Declaration string

	// names are what an outline may call the line, the most specific one last: "Raft", "Raft.votedFor".
	names []string
}

// A comparison has all lines of a file that differs between two stages.
type comparison struct {
	path  string // inside the stage
	kind  Kind   // Same if both stages have the file
	lines []Line
}

// readFiles returns the files of two stages, all with the import paths of the later one.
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

// compare returns the files that differ, sorted by path.
func compare(earlier, later map[string][]byte) []comparison {
	both := maps.Clone(earlier)
	maps.Copy(both, later)

	var comparisons []comparison
	for _, path := range slices.Sorted(maps.Keys(both)) {
		before, existed := earlier[path]
		after, exists := later[path]
		if bytes.Equal(before, after) {
			continue
		}

		c := comparison{path: path, kind: Same, lines: compareFile(before, after)}
		if !existed {
			c.kind = Added
		}
		if !exists {
			c.kind = Removed
		}
		comparisons = append(comparisons, c)
	}
	return comparisons
}

// linesOf returns the lines of a file, or nil if it doesn't change.
func linesOf(comparisons []comparison, path string) []Line {
	for _, c := range comparisons {
		if c.path == path {
			return c.lines
		}
	}
	return nil
}

// compareFile first pairs the declarations by name, and then their lines. A plain diff would pair the closing braces
// of unrelated functions.
func compareFile(before, after []byte) []Line {
	name := func(d declaration) string { return d.name }

	var lines []Line
	for _, d := range align(split(before), split(after), name) {
		lines = append(lines, compareDeclaration(d.latest().name, d.before.lines, d.after.lines)...)
	}

	attachBlankLines(lines)
	number(lines, 0, 0)
	return lines
}

func compareDeclaration(name string, before, after []Line) []Line {
	text := func(l Line) string { return l.Text }

	var lines []Line
	for _, p := range align(before, after, text) {
		line := p.latest()
		line.Kind = p.kind
		line.Declaration = name
		lines = append(lines, line)
	}
	return lines
}

// attachBlankLines gives a blank line at the end of a change to what is above it, so that no part shows it alone.
func attachBlankLines(lines []Line) {
	for i := 1; i+1 < len(lines); i++ {
		endsChange := lines[i].Kind == lines[i-1].Kind && lines[i+1].Kind == Same
		if lines[i].Text == "" && endsChange {
			lines[i].names = lines[i-1].names
		}
	}
}

// number sets Before and After, given those of the first line.
func number(lines []Line, before, after int) {
	for i, line := range lines {
		lines[i].Before = before
		lines[i].After = after

		if line.Kind != Added {
			before++
		}
		if line.Kind != Removed {
			after++
		}
	}
}

// A pair is an element of two sequences. It's the zero value in the sequence that lacks it.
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

// align merges two sequences, and pairs the elements that have the same key in the same order.
func align[T any](before, after []T, key func(T) string) []pair[T] {
	keys := func(elements []T) (list []string) {
		for _, e := range elements {
			list = append(list, key(e))
		}
		return list
	}
	list := edits(keys(before), keys(after))
	list = append(list, lcs.Diff{Start: len(before)}) // changes nothing, but reaches the end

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

// edits returns what turns before into after.
//
// A new block that ends like the one above it could be inserted at several places. We take the lowest, so that the
// edit is the block itself, and doesn't begin with the other one's "return" and closing brace.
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
