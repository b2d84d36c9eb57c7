package changes

import (
	"html/template"
	"regexp"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff/lcs"

	"raftworkbook/common/internal/diff"
	"raftworkbook/common/site/highlight"
)

// A line is a line of a diff with its markup.
type line struct {
	diff.Line
	HTML template.HTML
}

// A block is lines that stand beside each other: the first of Old beside the first of New, and so on. In one column,
// Old comes before New. Unchanged lines are in both.
type block struct {
	Changed  bool
	Old, New []line
}

func (l line) OldNumber() int { return l.Before + 1 }
func (l line) NewNumber() int { return l.After + 1 }

// highlightLines marks up a whole declaration. A line alone wouldn't do, because it may be inside of a raw string.
func highlightLines(lines []diff.Line) []line {
	marked := make([]line, len(lines))
	for _, side := range []diff.Kind{diff.Removed, diff.Added} {
		var code strings.Builder
		var indexes []int
		for i, l := range lines {
			if l.Kind == side || l.Kind == diff.Same {
				code.WriteString(l.Text + "\n")
				indexes = append(indexes, i)
			}
		}

		html := highlight.Lines("go", code.String())
		for n, i := range indexes {
			marked[i] = line{Line: lines[i], HTML: html[n]}
		}
	}
	return marked
}

// blocks arranges lines for both views.
func blocks(lines []line) []block {
	var all []block
	for _, part := range cut(lines, func(l line) bool { return isChange(l.Line) }) {
		if isChange(part[0].Line) {
			all = append(all, pairUp(only(diff.Removed, part), only(diff.Added, part))...)
		} else {
			all = append(all, block{Old: part, New: part})
		}
	}
	return all
}

func only(kind diff.Kind, lines []line) []line {
	return slices.DeleteFunc(slices.Clone(lines), func(l line) bool { return l.Kind != kind })
}

// pairUp puts each removed line beside the added line that it has become, if any, and marks the words that differ.
func pairUp(removed, added []line) []block {
	var all []block
	current := block{Changed: true}

	for _, old := range removed {
		i := successor(old, added)
		if i < 0 {
			current.Old = append(current.Old, old)
			continue
		}

		current.New = append(current.New, added[:i]...)
		if len(current.Old) != len(current.New) { // the pair wouldn't be in the same row
			all = append(all, current)
			current = block{Changed: true}
		}

		old, next := markWords(old, added[i])
		current.Old = append(current.Old, old)
		current.New = append(current.New, next)
		added = added[i+1:]
	}

	current.New = append(current.New, added...)
	return append(all, current)
}

// successor returns the index of the candidate that's most like a line, or -1 if none is much like it.
func successor(old line, candidates []line) int {
	best := -1
	highest := 0.5
	for i, candidate := range candidates {
		if s := similarity(old, candidate); s > highest {
			best = i
			highest = s
		}
	}
	return best
}

var word = regexp.MustCompile(`\w+`)

// similarity returns the share of two lines' words that they have in common, from 0 to 1.
func similarity(a, b line) float64 {
	first := word.FindAllString(a.Text, -1)
	second := word.FindAllString(b.Text, -1)
	if len(first) == 0 {
		return 0
	}

	common := len(first)
	for _, edit := range lcs.DiffLines(first, second) {
		common -= edit.End - edit.Start
	}
	return float64(2*common) / float64(len(first)+len(second))
}

// token matches a tag, a character reference, a word, a gap, or any other character.
var token = regexp.MustCompile(`<[^>]*>|&[^;]*;|\w+|\s+|.`)

// markWords marks what differs between two lines.
func markWords(old, next line) (line, line) {
	before := token.FindAllString(string(old.HTML), -1)
	after := token.FindAllString(string(next.HTML), -1)
	for _, edit := range lcs.DiffLines(before, after) {
		mark(before[edit.Start:edit.End])
		mark(after[edit.ReplStart:edit.ReplEnd])
	}

	old.HTML = join(before)
	next.HTML = join(after)
	return old, next
}

// mark wraps each token by itself, so that marks and the tags of the highlighting nest.
func mark(tokens []string) {
	for i, t := range tokens {
		if !strings.HasPrefix(t, "<") {
			tokens[i] = "<mark>" + t + "</mark>"
		}
	}
}

// neighbors joins two marks that touch, or that have only a space between them.
var neighbors = strings.NewReplacer("</mark><mark>", "", "</mark> <mark>", " ")

func join(tokens []string) template.HTML {
	return template.HTML(neighbors.Replace(strings.Join(tokens, "")))
}
