package toolchain

import (
	"bytes"
	"context"
	"encoding/json"
	"regexp"
	"strings"
)

// A TestRun is the result of one "go test" invocation.
type TestRun struct {
	Passed bool // whether the package compiled and no test failed
	Events []Event
}

// An Event is one line of "go test -json" output.
type Event struct {
	Action  string
	Package string // the import path
	Test    string // empty for the package as a whole
	Output  string
	Path    string // the test's artifact directory, if -artifacts is set
}

// Test runs the named tests or subtests in the directory pkg, or all of them if names is empty. The timeout is one
// minute unless flags override it.
//
// Build failures and test failures are reported in the TestRun. An error means that go test produced no result.
func (g Go) Test(ctx context.Context, pkg string, names []string, flags ...string) (TestRun, error) {
	args := []string{"-json", "-count=1", "-vet=off", "-timeout=60s", "-run", Exactly(names)}
	args = append(args, flags...)
	args = append(args, "./"+pkg)

	var output []byte
	var err error
	RepeatIfSuspended(func() bool {
		output, err = g.Output(ctx, "test", args...)
		return err == nil
	})
	if ctx.Err() != nil {
		return TestRun{}, ctx.Err()
	}

	events := ParseEvents(output)
	if len(events) == 0 {
		return TestRun{}, err
	}
	return TestRun{Passed: err == nil, Events: events}, nil
}

// Exactly returns the pattern for -run that matches these tests and no others.
func Exactly(names []string) string {
	var patterns []string
	for _, name := range names {
		levels := strings.Split(regexp.QuoteMeta(name), "/")
		patterns = append(patterns, "^"+strings.Join(levels, "$/^")+"$")
	}
	return strings.Join(patterns, "|")
}

// ParseEvents reads the output of "go test -json".
func ParseEvents(output []byte) []Event {
	var events []Event
	for line := range bytes.Lines(output) {
		var e Event
		if err := json.Unmarshal(line, &e); err != nil {
			continue // go itself prints some lines as text
		}

		if e.Action == "build-output" {
			e.Output = OriginalPaths(e.Output)
		}
		events = append(events, e)
	}
	return events
}

// Output returns everything that the compiler and the tests printed.
func (r TestRun) Output() string {
	var all strings.Builder
	for _, e := range r.Events {
		all.WriteString(e.Output)
	}
	return all.String()
}
