package diff

import (
	"regexp"
	"strings"
)

var sentenceBreak = regexp.MustCompile(`[.?!][)"]? `)

// commentFragments returns a fragment for each sentence of each comment. A comment's first sentence stands for the
// whole comment, and any other for the rest of its paragraph.
func commentFragments(lines []string) []fragment {
	inParagraph := func(line string) bool { return isComment(line) && !isBreak(line) }

	var found []fragment
	for i, line := range lines {
		if !inParagraph(line) {
			continue
		}

		end := endOfRun(lines, i, inParagraph)
		switch {
		case i == 0 || !isComment(lines[i-1]):
			found = append(found, sentence(lines, i, 0, endOfRun(lines, i, isComment)))
		case isBreak(lines[i-1]):
			paragraph := sentence(lines, i, 0, end)
			paragraph.first--
			found = append(found, paragraph)
		case endsSentence(lines[i-1]):
			found = append(found, sentence(lines, i, 0, end))
		}
		for _, gap := range sentenceBreak.FindAllStringIndex(line, -1) {
			found = append(found, sentence(lines, i, gap[1], end))
		}
	}
	return found
}

// isBreak reports whether a line separates two paragraphs of a comment.
func isBreak(line string) bool {
	return strings.TrimSpace(line) == "//"
}

func endsSentence(line string) bool {
	return sentenceBreak.MatchString(line[max(len(line)-2, 0):] + " ")
}

// endOfRun returns the index of the last of the consecutive lines from start on that satisfy the condition.
func endOfRun(lines []string, start int, condition func(string) bool) int {
	for start+1 < len(lines) && condition(lines[start+1]) {
		start++
	}
	return start
}

// sentence returns the fragment of a comment that begins at an offset in the line start, and ends with the line last.
func sentence(lines []string, start, offset, last int) fragment {
	text := "//"
	for _, line := range append([]string{lines[start][offset:]}, lines[start+1:last+1]...) {
		text += " " + strings.TrimPrefix(strings.TrimSpace(line), "//")
	}
	before := strings.TrimRight(lines[start][:offset], " ")
	return fragment{text: oneLine(text), first: start, start: start, head: last, last: last, before: before}
}
