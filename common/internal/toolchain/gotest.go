package toolchain

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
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

// DecodeReport converts the report of a test binary that ran with -test.v=test2json into events. The report's format is
// private and changes between releases of Go, so we let the toolchain's own test2json decode it.
func (g Go) DecodeReport(ctx context.Context, report []byte) ([]Event, error) {
	cmd, err := g.test2jsonCommand(ctx)
	if err != nil {
		return nil, err
	}

	cmd.Stdin = bytes.NewReader(report)
	output, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go tool test2json: %w", err)
	}
	return ParseEvents(output), nil
}

// test2json caches the path of Go's test2json tool, because "go tool" takes longer to find it than most tests take to
// run.
var test2json struct {
	sync.Mutex
	path string
}

// test2jsonCommand returns a command that runs test2json. Go builds the tool on first use and keeps it in the build
// cache, so we ask for its path again if the cache has been cleaned.
func (g Go) test2jsonCommand(ctx context.Context) (*exec.Cmd, error) {
	test2json.Lock()
	defer test2json.Unlock()

	if _, err := os.Stat(test2json.path); err != nil {
		output, err := g.Output(ctx, "tool", "-n", "test2json")
		if err != nil {
			return nil, err
		}
		test2json.path = strings.TrimSpace(string(output))
	}
	if _, err := os.Stat(test2json.path); err != nil { // with GOCACHEPROG, Go doesn't keep the tool
		return Command(ctx, g.Dir, "go", "tool", "test2json"), nil
	}
	return Command(ctx, g.Dir, test2json.path), nil
}

// Output returns everything that the compiler and the tests printed.
func (r TestRun) Output() string {
	var all strings.Builder
	for _, e := range r.Events {
		all.WriteString(e.Output)
	}
	return all.String()
}

var progress = regexp.MustCompile(`(?m)^=== (RUN|PAUSE|CONT|NAME|ARTIFACTS) .*\n`)

// WithoutProgress removes the lines of a test's output that only say which test is running, such as "=== RUN", or
// where its temporary artifacts are.
func WithoutProgress(output string) string {
	return progress.ReplaceAllString(output, "")
}
