package toolchain

import (
	"bytes"
	"context"
	"encoding/json"
	"regexp"
	"strings"
)

// A TestRun is what happened in one "go test".
type TestRun struct {
	Passed bool // the package builds, and no test has failed
	Events []Event
}

// An Event is a line of what "go test -json" prints.
type Event struct {
	Action  string
	Package string // its import path
	Test    string // empty for the package as a whole
	Output  string
	Path    string // where the test leaves files, with the flag -artifacts
}

// Test runs tests or subtests of the package in the directory pkg. Without names, it runs all.
// They may take a minute, unless the flags say otherwise.
//
// A package that doesn't build and a test that fails are results. An error means that there is no result.
func (g Go) Test(ctx context.Context, pkg string, names []string, flags ...string) (TestRun, error) {
	args := []string{"-json", "-count=1", "-vet=off", "-timeout=60s", "-run", Exactly(names)}
	args = append(args, flags...)
	args = append(args, "./"+pkg)

	output, err := g.Output(ctx, "test", args...)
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

// Output returns all that the compiler and the tests have printed.
func (r TestRun) Output() string {
	var all strings.Builder
	for _, e := range r.Events {
		all.WriteString(e.Output)
	}
	return all.String()
}
