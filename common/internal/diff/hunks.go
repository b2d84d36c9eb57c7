package diff

import (
	"regexp"
	"slices"
)

// contextLines is the number of unchanged lines shown on each side of a change.
const contextLines = 3

// withContext reports which lines are changes or their context. The context never starts in the middle of a comment,
// and never ends with a comment whose code isn't shown.
func withContext(lines []Line) []bool {
	shown := make([]bool, len(lines))
	for i, line := range lines {
		if !isChange(line) {
			continue
		}

		first, last := max(i-contextLines, 0), min(i+contextLines, len(lines)-1)
		for first > 0 && isComment(lines[first].Text) && isComment(lines[first-1].Text) {
			first--
		}
		for last > i && isComment(lines[last].Text) {
			last--
		}
		for j := first; j <= last; j++ {
			shown[j] = true
		}
	}
	return shown
}

// commonplace matches the lines that occur too often to tell the reader where a change belongs.
var commonplace = regexp.MustCompile(`^\s*([})]*|return( nil| err| true| false)?|continue|break)$`)

// withLandmarks is like withContext, but for a declaration that grows. The reader can't look up its earlier versions in
// any file, so each change also gets a recognizable line above it, and the first lines of all the blocks around it.
func withLandmarks(lines []Line) []bool {
	shown := withContext(lines)

	// If the context ended by opening a block, the next hunk would seem to be inside that block.
	for i := len(lines) - 2; i > 0; i-- {
		needsNext := opensBlock(lines[i].Text) || isComment(lines[i].Text)
		if needsNext && !shown[i+1] && !isChange(lines[i]) {
			shown[i] = false
		}
	}

	for i, line := range lines {
		if !isChange(line) {
			continue
		}

		for j := i - 1; j > 0 && commonplace.MatchString(lines[j].Text); j-- {
			shown[j-1] = true
		}
		inner := depth(lines[i:])
		for j := i - 1; j >= 0; j-- {
			if text := lines[j].Text; text != "" && !isComment(text) && depth(lines[j:]) < inner {
				shown[j] = true
				inner = depth(lines[j:])
			}
		}
	}

	// The reader has seen the doc comment already. If it changes, they need to see what it belongs to.
	doc := slices.IndexFunc(lines, func(l Line) bool { return !isComment(l.Text) })
	if doc > 0 && slices.ContainsFunc(lines[:doc], isChange) {
		shown[doc] = true
	} else if doc > 0 {
		clear(shown[:doc])
	}

	fillShortGaps(shown)
	return shown
}

// fillShortGaps shows the lines that an ellipsis would hardly shorten, and the last few lines of the declaration.
func fillShortGaps(shown []bool) {
	const shortGap = 2

	previous := -1
	for i := range len(shown) + 1 {
		if i < len(shown) && !shown[i] {
			continue
		}
		if previous >= 0 && i-previous-1 <= shortGap {
			for j := previous; j < i; j++ {
				shown[j] = true
			}
		}
		previous = i
	}
}

// hunks returns the runs of lines that are shown.
func hunks(lines []Line, shown []bool) [][]Line {
	var all [][]Line
	start := 0
	for end := range len(lines) + 1 {
		if end < len(lines) && shown[end] {
			continue
		}
		if end > start {
			all = append(all, trim(lines[start:end]))
		}
		start = end + 1
	}
	return all
}

// isChange reports whether a line is added or removed, and isn't blank.
func isChange(l Line) bool { return l.Kind != Same && l.Text != "" }
