package learn

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/toolchain"
)

// test runs the tests of the function, then all of its package. The error explains the first failure.
func (l *lesson) test(ctx context.Context, e exercise) error {
	for _, tests := range e.tests {
		if err := l.mustPass(ctx, e, tests, "-timeout="+l.timeout.String()); err != nil {
			return err
		}
	}
	return l.mustPass(ctx, e, catalogue.Tests{Pkg: e.pkg})
}

func (l *lesson) mustPass(ctx context.Context, e exercise, tests catalogue.Tests, flags ...string) error {
	run, err := l.runTests(ctx, tests.Pkg, tests.Names, append(flags, "-failfast"))
	if err != nil {
		return err
	}
	if !run.Passed {
		return errors.New(l.explain(e, run))
	}
	return nil
}

func (l *lesson) runTests(ctx context.Context, pkg string, names, flags []string) (toolchain.TestRun, error) {
	always := []string{
		// Without optimizations, the stack of an endless loop has the right lines.
		"-gcflags=mine/...=-N",
		// A correct solution may word the reasons in a trace in its own way.
		"-skip=^TestGoldenReasons$|^TestExplain_|^TestTrace_",
	}
	return l.build().Test(ctx, pkg, names, append(always, flags...)...)
}

var crash = regexp.MustCompile(`(?m)^(?:panic|fatal error): (.*?)(?: \[recovered.*)?\n((?s:.*))`)

// explain says which test failed first, where and why. The rules that the test checks come last. The reader has to
// find out which one is broken: it may be another.
func (l *lesson) explain(e exercise, run toolchain.TestRun) string {
	test, failed := firstFailure(run)
	crashed := crash.FindStringSubmatch(run.Output()) // the message and the stack

	var text string
	switch {
	case crashed != nil && strings.HasPrefix(crashed[1], "test timed out"):
		text = test + " hangs at " + l.frame(e, crashed[2])
	case crashed != nil:
		text = test + " panics at " + l.frame(e, crashed[2]) + ":\n" + shorten(crashed[1])
	case failed:
		text = test + " fails at " + l.assertion(outputOf(run, test))
	default: // the code doesn't compile, or leaves goroutines behind
		return shorten(outputOf(run, ""))
	}

	var caught []catalogue.Bug
	for _, b := range e.bugs {
		if b.In(l.stage).Fails(test) {
			caught = append(caught, b)
		}
	}
	if len(caught) > 0 {
		text += "\nThis test checks, among others:\n" + listRules(caught)
	}
	return text
}

// firstFailure returns the first test that failed. If none did, it returns the last that ran, which may hang.
func firstFailure(run toolchain.TestRun) (test string, failed bool) {
	for _, event := range run.Events {
		if event.Test == "" {
			continue
		}

		test = event.Test
		if event.Action == "fail" {
			return test, true
		}
	}
	return test, false
}

// outputOf returns what a test has printed, or for "" what was printed outside of tests.
func outputOf(run toolchain.TestRun, test string) string {
	var output strings.Builder
	for _, event := range run.Events {
		if event.Test == test {
			output.WriteString(event.Output)
		}
	}
	return output.String()
}

// testify matches the fields of a failed assertion.
var testify = regexp.MustCompile(`Error Trace:((?s:.*?))\n` + // the calls that led to it
	`\s+Error:      \t((?s:.*?))\n` +
	`\s+Test: .*\n` +
	`(?:\s+Messages:   (\t(?s:.*)))?`)

// assertion returns the line of the test that failed, and what it says.
func (l *lesson) assertion(output string) string {
	match := testify.FindStringSubmatch(output)
	if match == nil {
		return strings.TrimSpace(shorten(output))
	}

	calls := strings.Split(match[1], "\n")
	outermost := strings.TrimSpace(calls[len(calls)-1])
	return l.shortPlace(outermost) + ":\n" + shorten(match[2]+"\n"+match[3])
}

// frame returns the place in a stack trace that is in the reader's function, or else the first in the reader's copy.
func (l *lesson) frame(e exercise, stack string) string {
	name := e.decl
	if _, method, ok := strings.Cut(e.decl, "."); ok {
		name = method
	}
	inCopy := `\n\t.*\b(` + l.own.Name + `/\S+)`
	inFunction := `\.` + name + `\b.*` + inCopy

	for _, pattern := range []string{inFunction, inCopy} {
		if match := regexp.MustCompile(pattern).FindStringSubmatch(stack); match != nil {
			return l.shortPlace(match[1])
		}
	}
	return "an unknown place"
}

// shortPlace returns "file:line" in the reader's code with the path from the current directory.
func (l *lesson) shortPlace(place string) string {
	_, inCopy, found := strings.Cut(place, l.own.Name+"/")
	if !found {
		return place
	}
	return shortPath(l.file(inCopy))
}

// noise is what go test and testify print around the text of a failure.
var noise = regexp.MustCompile(`(?m)^(?: {8}\t {12}\t| {4,8}|\t)|^\s*(?:===|---) .*\n|^(?:#|FAIL|exit status).*\n?`)

// shorten returns the first lines of a test's output, without the noise.
func shorten(output string) string {
	const maxLines = 30

	output = strings.TrimSpace(noise.ReplaceAllString(output, ""))
	lines := strings.Split(output, "\n")
	if len(lines) > maxLines {
		lines = append(lines[:maxLines], "...")
	}
	return indent(lines)
}
