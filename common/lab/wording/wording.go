// Package wording formats the lab's longer answers: the status and log tables, the list of faults, and the nodes'
// decisions. It also wraps prose, and makes untrusted text safe to print.
package wording

import (
	"regexp"
	"strconv"
	"strings"

	"raftworkbook/common/node/quote"
)

// Running is the state of a process that is neither paused nor dead.
const Running = "running"

// Lines formats an answer with one item per line, or returns "nothing" for an empty list.
func Lines(lines []string) string {
	if len(lines) == 0 {
		return "nothing"
	}
	return quote.Printable(strings.Join(lines, "\n"))
}

// Number parses text as an integer, returning 0 if it isn't one.
func Number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

// OneLine collapses untrusted text into a single printable line.
func OneLine(s string) string { return strings.Join(strings.Fields(quote.Printable(s)), " ") }

// listMarker matches the start of a list item, such as "- " or "1. ".
var listMarker = regexp.MustCompile(`^(-|\d\.) `)

// Wrap rewraps text so that its lines fit in width columns, unless a single word is longer. It preserves paragraph
// breaks, and the items of any paragraph that is a numbered list. A line that begins with "- " always starts an item.
func Wrap(text string, width int) string {
	paragraphs := strings.Split(text, "\n\n")
	for i, paragraph := range paragraphs {
		paragraphs[i] = wrapParagraph(paragraph, width)
	}
	return strings.Join(paragraphs, "\n\n")
}

func wrapParagraph(text string, width int) string {
	var lines []string
	margin := ""
	for line := range strings.Lines(text) {
		marker := listMarker.FindString(line)
		startsItem := marker == "- " || marker != "" && strings.HasPrefix(text, "1. ")
		if startsItem {
			margin = strings.Repeat(" ", len(marker))
		}

		for i, word := range strings.Fields(line) {
			switch last := len(lines) - 1; {
			case last < 0, startsItem && i == 0:
				lines = append(lines, word)
			case len(lines[last])+len(word) < width:
				lines[last] += " " + word
			default:
				lines = append(lines, margin+word)
			}
		}
	}
	return strings.Join(lines, "\n")
}
