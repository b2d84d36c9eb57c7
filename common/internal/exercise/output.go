package exercise

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"raftworkbook/common/internal/toolchain"
)

const (
	maxLines  = 20      // the number of printed lines to show
	maxWidth  = 300     // the number of characters to show per line
	maxPrints = 4 << 20 // the number of printed bytes to keep
	maxReport = 2 << 20 // the number of bytes to decode at each end of a report
)

// An output holds everything that a test binary wrote. Package testing and the runtime each write to a separate file
// (see guard), so nothing that the reader's code prints can imitate or hide their messages.
type output struct {
	dir  string // the directory where the binary writes its files
	exit error  // nil if the tests passed

	report []toolchain.Event // the report written by package testing
	crash  string            // the runtime's crash output, or ""
	prints []byte            // the tail of standard output and standard error
	cut    int               // the number of lines dropped from the start of prints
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
	// finalResult matches the overall PASS or FAIL line, which package testing prints to standard output. It marks
	// the line with a control character. If a future release marks it differently, the line will just appear among the
	// reader's prints.
	finalResult = regexp.MustCompile(`[\x0e-\x1f]+(PASS|FAIL)\n`)
)

// readReport decodes the report after the binary exits. The file may be missing if it exited before the tests began.
func (o *output) readReport(ctx context.Context, tool toolchain.Go) (err error) {
	report, _ := os.ReadFile(filepath.Join(o.dir, "report"))
	if len(report) > 2*maxReport { // an endless loop can write to the test's log
		report = slices.Concat(report[:maxReport], []byte("…\n…"), report[len(report)-maxReport:])
	}

	o.report, err = tool.DecodeReport(ctx, report)
	if err != nil {
		return fmt.Errorf("can't decode the tests' report: %w\nThe tests wrote:%s", err,
			excerpts(string(o.prints), string(report), o.crash))
	}
	return nil
}

// end records how the binary exited, and separates its crash, if any, from what the code printed.
func (o *output) end(exit error) {
	crash, _ := os.ReadFile(filepath.Join(o.dir, "crash"))
	o.exit = exit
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
	return slices.ContainsFunc(o.report, func(e toolchain.Event) bool { return e.Test == test })
}

// reports tells whether e announces the given result of a test: "pass", "fail" or "skip". test2json emits these actions
// only when it reads the next status line. There may be none after a panic or after the last parallel test, so we also
// accept the result's own line.
func reports(e toolchain.Event, result string) bool {
	return e.Action == result || strings.HasPrefix(e.Output, "--- "+strings.ToUpper(result)+": "+e.Test)
}

// firstFailure returns the name of the first failed test or subtest, or "".
func (o *output) firstFailure() string {
	for _, e := range o.report {
		if reports(e, "fail") {
			return e.Test
		}
	}
	return ""
}

// failureLog returns the output of the first failed test and its parents, up to the failure. If no test has failed, as
// after a timeout, it returns the output of the tests that were running.
func (o *output) failureLog() string {
	idle := map[string]bool{}
	for _, e := range o.report {
		if reports(e, "pass") || reports(e, "skip") || e.Action == "pause" {
			idle[e.Test] = true
		} else if e.Action == "cont" {
			idle[e.Test] = false
		}
	}

	failed := o.firstFailure()
	var log strings.Builder
	for _, e := range o.report {
		if e.Action == "fail" {
			break
		}
		isSuspect := failed == "" || strings.HasPrefix(failed+"/", e.Test+"/")
		if isSuspect && !idle[e.Test] {
			log.WriteString(e.Output)
		}
	}
	return toolchain.WithoutProgress(log.String())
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

// excerpts formats output that we can't interpret, starting each part on a new line. The parts are shortened
// separately, so that a long one can't crowd out the others.
func excerpts(parts ...string) (text string) {
	for _, part := range parts {
		if strings.TrimSpace(part) != "" {
			text += "\n" + indent(shorten(part))
		}
	}
	return text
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
