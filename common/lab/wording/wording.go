// Package wording writes the lab's longer answers: the tables of status and log, the faults, and the nodes' decisions.
// It also makes text from outside safe to print.
package wording

import (
	"strconv"
	"strings"
	"unicode"
)

// Running is the state of a process that is neither paused nor dead.
const Running = "running"

// Lines is an answer with a line for each item.
func Lines(lines []string) string {
	if len(lines) == 0 {
		return "nothing"
	}
	return Printable(strings.Join(lines, "\n"))
}

// Number is the number in a text; 0 if it is none.
func Number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

// Printable escapes characters that could change the terminal or hide text, but not tabs and newlines.
func Printable(s string) string {
	var b strings.Builder
	for _, r := range s {
		isLayout := r == '\n' || r == '\t'
		if isLayout || unicode.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

// OneLine makes a single line of text that came from outside.
func OneLine(s string) string { return strings.Join(strings.Fields(Printable(s)), " ") }
