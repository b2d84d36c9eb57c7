package exercise

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

const (
	maxLines  = 20      // the number of printed lines to show
	maxWidth  = 300     // the number of characters to show per line
	maxPrints = 4 << 20 // the number of printed bytes to keep
)

// An output holds everything that a test binary wrote. Package testing and the runtime each write to a separate file
// (see guard), so nothing that the reader's code prints can imitate or hide their messages.
type output struct {
	dir  string // the directory where the binary writes its files
	exit error  // nil if the tests passed

	report string // the report written by package testing
	crash  string // the runtime's crash output, or ""
	prints []byte // the tail of standard output and standard error
	cut    int    // the number of lines dropped from the start of prints
}

// Write appends to o.prints, dropping the oldest output to bound memory use.
func (o *output) Write(data []byte) (int, error) {
	o.prints = append(o.prints, data...)
	if len(o.prints) > 2*maxPrints {
		old := len(o.prints) - maxPrints
		o.cut += bytes.Count(o.prints[:old], []byte("\n"))
		o.prints = o.prints[old:]
	}
	return len(data), nil
}

var (
	// fatalError matches the start of a crash that isn't a panic. The runtime prints it before it uses the crash file.
	fatalError = regexp.MustCompile(`(?:runtime: goroutine stack .*\n.*\n)?(fatal error: .*\n)$`)
	// finalResult matches the overall PASS or FAIL line, which package testing prints to standard output.
	finalResult = regexp.MustCompile(`\x16(PASS|FAIL)\n`)
)

// end reads the report and crash files after the binary exits. They may be missing if it exited before the tests began.
func (o *output) end(exit error) {
	report, _ := os.ReadFile(filepath.Join(o.dir, "report"))
	crash, _ := os.ReadFile(filepath.Join(o.dir, "crash"))
	o.exit = exit
	o.report = string(report)
	o.crash = string(crash)

	o.prints = o.prints[:max(0, len(o.prints)-len(crash))] // the crash is also printed to standard error
	if o.crash != "" && !strings.HasPrefix(o.crash, "panic: ") {
		if match := fatalError.FindSubmatch(o.prints); match != nil {
			o.crash = string(match[1]) + o.crash
			o.prints = bytes.TrimSuffix(o.prints, match[0])
		}
	}
	o.prints = finalResult.ReplaceAll(o.prints, nil)
}

func (o *output) hasRun(test string) bool {
	return strings.Contains(o.report, " "+test+"\n")
}

// firstFailure returns the name of the first failed test or subtest (or ""), and the report up to that failure.
func (o *output) firstFailure() (test, log string) {
	match := failedTest.FindStringSubmatchIndex(o.report)
	if match == nil {
		return "", o.report
	}
	return o.report[match[2]:match[3]], o.report[:match[0]]
}

// printed formats the last lines that the code printed. It returns "" if nothing was printed. The reader's
// code runs in the same process as the stage, so we can't tell which of them printed a line.
func (o *output) printed(test string) string {
	if len(bytes.TrimSpace(o.prints)) == 0 {
		return ""
	}

	lines := strings.Split(strings.TrimSuffix(string(o.prints), "\n"), "\n")
	if early := len(lines) - maxLines; early > 0 {
		lines = slices.Replace(lines, 0, early, fmt.Sprintf("(%d earlier lines omitted)", o.cut+early))
	}
	return fmt.Sprintf("Your code or the stage printed this in %s:\n%s\n\n", test, indent(strings.Join(lines, "\n")))
}

// shorten cuts the middle out of text if it's too long to show. It keeps the end, which often holds the conclusion.
func shorten(text string) string {
	const kept = 2 * maxLines // lines to keep at each end

	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	if left := len(lines) - 2*kept; left > 1 {
		lines = slices.Replace(lines, kept, kept+left, fmt.Sprintf("(%d more lines)", left))
	}
	return strings.Join(lines, "\n")
}

var longLine = regexp.MustCompile(fmt.Sprintf(`(?m)^(.{%d}).+`, maxWidth))

// sanitize truncates long lines and replaces control characters, so that text is safe to print to a terminal.
func sanitize(text string) string {
	return strings.Map(func(r rune) rune {
		if r == '\n' || r == '\t' || !unicode.IsControl(r) {
			return r
		}
		return unicode.ReplacementChar
	}, longLine.ReplaceAllString(text, "$1…"))
}

func indent(text string) string {
	return "  " + strings.ReplaceAll(sanitize(text), "\n", "\n  ")
}
