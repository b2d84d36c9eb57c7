package exercise

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

const (
	maxLines  = 20      // of prints, or of a failure, that are shown
	maxWidth  = 300     // characters of a line that are shown
	maxLine   = 4 << 10 // bytes of a line that are kept
	maxReport = 4 << 20 // bytes

	noTests = "testing: warning: no tests to run"
)

// An output takes what a test program writes, in bounded memory. The program holds back its report until a test is
// over, so all that comes before was printed by the code under test.
type output struct {
	dir string // has the files that the program has left

	line   []byte   // not yet complete
	prints []string // the last lines before the report
	cut    int      // the number of lines before those

	reporting bool
	report    strings.Builder
	exit      error // nil if the tests have passed
}

func (o *output) Write(data []byte) (int, error) {
	for part := range bytes.Lines(data) {
		o.line = append(o.line, part...)
		if len(o.line) > maxLine { // keep the end too, where a report may begin
			o.line = append(o.line[:maxLine/2], o.line[len(o.line)-maxLine/2:]...)
		}
		if bytes.HasSuffix(part, []byte("\n")) {
			o.endLine()
		}
	}
	return len(data), nil
}

func (o *output) endLine() {
	line := string(o.line)
	o.line = o.line[:0]

	if !o.reporting {
		start := reportStart(line)
		o.addPrint(line[:start])
		line = line[start:]
		o.reporting = line != ""
	}
	if o.report.Len() < maxReport {
		o.report.WriteString(line)
	}
}

// end takes the result of the program.
func (o *output) end(exit error) {
	o.endLine()
	if last := len(o.prints) - 1; last >= 0 && exit == nil {
		line := o.prints[last]
		o.prints = o.prints[:last]
		o.addPrint(strings.TrimSuffix(line, "PASS"))
	}

	o.exit = exit
}

// reportMarks begin a report even in the middle of a line, because a print needn't end its line.
var reportMarks = []string{
	"--- FAIL: ", "panic: test timed out", "panic: runtime error", "runtime: goroutine stack", "goleak: ", noTests,
}

// reportStart returns where in a line the report begins, or the line's length.
func reportStart(line string) int {
	if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") || strings.HasPrefix(line, "✗ ") {
		return 0
	}
	for _, mark := range reportMarks {
		if i := strings.Index(line, mark); i >= 0 {
			return i
		}
	}
	return len(line)
}

func (o *output) addPrint(line string) {
	if line == "" || strings.HasPrefix(line, "=== ARTIFACTS") {
		return
	}

	o.prints = append(o.prints, strings.TrimSuffix(line, "\n"))
	if len(o.prints) > maxLines {
		o.prints = o.prints[1:]
		o.cut++
	}
}

// printed returns a paragraph with the prints, or "" if there are none.
func (o *output) printed(test string) string {
	text := strings.Join(o.prints, "\n")
	if strings.TrimSpace(text) == "" {
		return ""
	}

	if o.cut > 0 {
		text = fmt.Sprintf("(%d earlier lines are cut)\n%s", o.cut, text)
	}
	return fmt.Sprintf("Your code printed this in %s:\n%s\n\n", test, indent(text))
}

// shorten leaves out the middle of a text that is too long to show. The end often has the conclusion.
func shorten(text string) string {
	const kept = 2 * maxLines // at each end

	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	if left := len(lines) - 2*kept; left > 1 {
		lines = slices.Replace(lines, kept, kept+left, fmt.Sprintf("(%d more lines)", left))
	}
	return strings.Join(lines, "\n")
}

var longLine = regexp.MustCompile(fmt.Sprintf(`(?m)^(.{%d}).+`, maxWidth))

// harmless cuts long lines, and replaces the characters that would steer a terminal.
func harmless(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '\n' || r == '\t' || !unicode.IsControl(r) {
			return r
		}
		return unicode.ReplacementChar
	}, longLine.ReplaceAllString(text, "$1…"))
}

func indent(text string) string {
	return "  " + strings.ReplaceAll(harmless(text), "\n", "\n  ")
}
