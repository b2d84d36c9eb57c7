package exercise

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/internal/stages"
)

var (
	failedTest = regexp.MustCompile(`^ *--- FAIL: (\S+)`)
	logStart   = regexp.MustCompile(`^( +)(\S+\.go:\d+): ?(.*\n)`)

	crash       = regexp.MustCompile(`(?m)^(?:panic|fatal error): (.*(?:\n\t.*)*)\n((?s:.*))`)
	crashNoise  = regexp.MustCompile(`(?s) \[recovered.*|\n\trunning tests:.*`)
	hangingTest = regexp.MustCompile(`running tests:(?:\n\t\t(\S+).*)+`)

	traceName = regexp.MustCompile(`^testdata/\S+\.trace:`) // the place repeats it

	// stageOnly matches advice that doesn't hold for an attempt: the page is temporary, and go test runs the solution.
	stageOnly = regexp.MustCompile(`(?m)^.*(\.html$|go test |-update\b).*\n`)
)

// A message is what a test has logged in one call.
type message struct {
	place string // "file.go:12"
	text  string
}

// explain says why a test program has failed, after what the code has printed.
func (b *Build) explain(pkg string, out *output) string {
	report := b.shortPaths(out.report.String())
	test, messages := firstFailure(report)
	if match := hangingTest.FindStringSubmatch(report); match != nil {
		test = match[1]
	}
	if test == "" {
		test = "a test"
	}

	assertion := slices.IndexFunc(messages, message.isAssertion)
	crashed := crash.FindStringSubmatch(report)

	var text string
	switch {
	case assertion >= 0: // a crash after it is only its consequence
		text = b.explainMessage(pkg, test, messages[assertion])
	case crashed != nil:
		text = b.explainCrash(test, crashed[1], crashed[2])
	case len(messages) > 0:
		text = b.explainMessage(pkg, test, messages[len(messages)-1])
	case strings.HasPrefix(report, "✗"): // the pipe has given up on a program
		text = harmless(strings.TrimSpace(report))
	default:
		text = strings.TrimSpace(fmt.Sprintf("✗ the tests ended with %v\n%s", out.exit, indent(shorten(report))))
	}
	return out.printed(test) + text
}

// firstFailure returns the first test that has failed, down to its subtest, and what they've logged.
func firstFailure(report string) (test string, messages []message) {
	parent := "" // what the names of its subtests begin with
	margin := "" // what the further lines of the last message begin with
	inMessage := false

	for line := range strings.Lines(report) {
		failed := failedTest.FindStringSubmatch(line)
		logged := logStart.FindStringSubmatch(line)
		switch {
		case failed != nil && !strings.HasPrefix(failed[1], parent):
			return test, messages
		case failed != nil:
			test = failed[1]
			parent = test + "/"
			inMessage = false
		case inMessage && strings.HasPrefix(line, margin):
			messages[len(messages)-1].text += strings.TrimPrefix(line, margin)
		case logged != nil:
			inMessage = true
			margin = logged[1] + "    "
			messages = append(messages, message{place: logged[2], text: logged[3]})
		}
	}
	return test, messages
}

func (m message) isAssertion() bool {
	return strings.HasPrefix(m.text, "\n✗") || m.isBare()
}

// isBare reports whether the message is from one of testify's assertions, without a rule.
func (m message) isBare() bool {
	return strings.HasPrefix(m.text, "\n\tError Trace:")
}

func (b *Build) explainMessage(pkg, test string, m message) string {
	m.text = traceName.ReplaceAllString(m.text, "")
	text := strings.TrimSpace(stageOnly.ReplaceAllString(rule.Plain(m.text)+"\n", ""))
	if !strings.HasPrefix(text, "✗") {
		text = "✗ " + strings.TrimSpace(indent(text))
	}
	if isStory := strings.Contains(m.text, "To replay it:"); isStory { // all of it matters, and its test says nothing
		return harmless(text)
	}

	place := b.realPlace(pkg, test, m.place)
	if code := b.codeAt(place); code != "" && m.isBare() {
		text = fmt.Sprintf("✗ %s fails at this check\n    %s\n  %s", test, code, strings.TrimPrefix(text, "✗ "))
	}
	return strings.TrimSpace(fmt.Sprintf("%s\n\n  %s\n  %s", harmless(shorten(text)), test, place))
}

// realPlace returns the path from the workbook's root for a place in a test, such as "log_test.go:12". For a golden
// trace it's the script, and for a place in a helper's package it's "".
func (b *Build) realPlace(pkg, test, place string) string {
	script, isGolden := strings.CutPrefix(test, "TestGolden/")
	switch {
	case isGolden:
		return path.Join(b.stage.Name, pkg, "testdata", script+".trace")
	case strings.HasPrefix(place, stepTests+":"):
		return path.Join(ProjectDir, place)
	case strings.Contains(place, "_test.go:"):
		return path.Join(b.stage.Name, pkg, place)
	}
	return ""
}

// codeAt returns the line at a result of realPlace, or "".
func (b *Build) codeAt(place string) string {
	file, number, _ := strings.Cut(place, ":")
	src, _ := stages.ReadFile(filepath.Join(root(b.stage), file))
	lines := strings.Split(string(src), "\n")

	n, err := strconv.Atoi(number)
	if err != nil || n > len(lines) {
		return ""
	}
	return strings.TrimSpace(lines[n-1])
}

func (b *Build) explainCrash(test, reason, stack string) string {
	reason = strings.ReplaceAll(crashNoise.ReplaceAllString(reason, ""), "\n\t", "\n")
	hangs := strings.HasPrefix(reason, "test timed out") || strings.Contains(reason, "deadlock")
	switch {
	case hangs:
		return fmt.Sprintf("✗ %s never ends\n%s", test, indent(reason+b.calls(stack)))
	case strings.HasPrefix(reason, "✗"): // the pipe's panic says it all, and the calls aren't the reader's
		return fmt.Sprintf("%s\n\n  %s", harmless(reason), test)
	}
	return fmt.Sprintf("✗ %s panics\n%s", test, indent(reason+b.calls(stack)))
}

var frame = regexp.MustCompile(`([\w.]+)(?:\[\.\.\.\])?\([^()\n]*\)\n\t(.*\.go:\d+)`)

// calls lists the calls in the stage and in the reader's files, innermost first. They're those of the first goroutine
// that is in the reader's files, or else in the stage.
func (b *Build) calls(stack string) string {
	const maxCalls = 5

	first := ""
	for goroutine := range strings.SplitSeq(stack, "\n\n") {
		text := ""
		for _, match := range frame.FindAllStringSubmatch(goroutine, -1) {
			_, function, _ := strings.Cut(match[1], ".")
			place := match[2]
			isShown := b.namesReaderFile(place) || strings.HasPrefix(place, b.stage.Name+"/")
			if isShown && !strings.Contains(place, guardFile) && strings.Count(text, "\n") < maxCalls {
				text += fmt.Sprintf("\n  %s, in %s", place, function)
			}
		}

		if b.namesReaderFile(goroutine) {
			return text
		}
		if first == "" && !strings.Contains(text, "TestMain") {
			first = text
		}
	}
	return first
}
