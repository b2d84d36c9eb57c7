package exercise

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/check/rule"
)

var (
	failedTest = regexp.MustCompile(`^ *--- FAIL: (\S+)`)
	logStart   = regexp.MustCompile(`^( +)(\S+\.go:\d+): ?(.*\n)`)

	crash       = regexp.MustCompile(`(?m)^(?:panic|fatal error): (.*?)(?: \[recovered.*)?\n((?s:.*))`)
	hangingTest = regexp.MustCompile(`running tests:(?:\n\t\t(\S+).*)+`)

	// stageOnly matches advice that doesn't hold for an attempt: the page is temporary, and go test runs the solution.
	stageOnly = regexp.MustCompile(`(?m)^.*(\.html$|go test |-update\b).*\n`)
)

// A message is what a test has logged in one call.
type message struct {
	place string // "file.go:12"
	text  string
}

// explain says why a test program has failed, after what the code has printed.
func (b *Build) explain(pkg string, out *output) Failure {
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
	default:
		text = fmt.Sprintf("✗ the tests ended with %v\n%s", out.exit, indent(firstLines(report)))
	}
	return Failure(out.printed(test) + text)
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
	return strings.HasPrefix(m.text, "\n✗") || strings.HasPrefix(m.text, "\n\tError Trace:")
}

func (b *Build) explainMessage(pkg, test string, m message) string {
	text := strings.TrimSpace(stageOnly.ReplaceAllString(rule.Plain(m.text)+"\n", ""))
	if !strings.HasPrefix(text, "✗") {
		text = "✗ " + strings.TrimSpace(indent(text))
	}
	return fmt.Sprintf("%s\n\n  %s\n  %s", harmless(firstLines(text)), test, path.Join(b.stage.Name, pkg, m.place))
}

func (b *Build) explainCrash(test, reason, stack string) string {
	what := "panics"
	if strings.HasPrefix(reason, "test timed out") || strings.Contains(reason, "deadlock") {
		what = "never ends"
	}
	return fmt.Sprintf("✗ %s %s\n%s", test, what, indent(reason+b.calls(stack)))
}

// calls lists the calls in the stage and in the attempts, innermost first. They're those of the first goroutine that
// is in an attempt, or else in the stage.
func (b *Build) calls(stack string) string {
	const maxCalls = 5
	frame := regexp.MustCompile(`([\w.]+)(?:\[\.\.\.\])?\([^()\n]*\)\n\t(\S*` + b.stage.Name + `/.*\.go:\d+)`)

	first := ""
	for goroutine := range strings.SplitSeq(stack, "\n\n") {
		text := ""
		for _, match := range frame.FindAllStringSubmatch(goroutine, maxCalls) {
			_, function, _ := strings.Cut(match[1], ".")
			text += fmt.Sprintf("\n  %s, in %s", match[2], function)
		}

		if b.namesAttempt(goroutine) {
			return text
		}
		if first == "" && !strings.Contains(text, "TestMain") {
			first = text
		}
	}
	return first
}

func (b *Build) namesAttempt(text string) bool {
	for _, a := range b.attempts {
		for name := range a.Files {
			if strings.Contains(text, name) {
				return true
			}
		}
	}
	return false
}
