package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// A mutant is a stage with a bug in it. The stage itself isn't touched: go build takes the
// copies for the files that the bug changes.
type mutant struct {
	stage   stage
	variant variant
	// dir holds the copies and overlay.json, which tells go build about them.
	dir    string
	copies map[string]string // by the path of the original
}

// mutate puts the bug into copies of the files that it changes. Call remove at the end.
func (b bug) mutate(s stage) (mutant, error) {
	m := mutant{stage: s, variant: b.in(s), copies: map[string]string{}}
	files, err := m.variant.apply(s.dir)
	if err != nil {
		return m, err
	}
	if m.dir, err = os.MkdirTemp("", "bug-"); err != nil {
		return m, err
	}
	for file, src := range files {
		err = errors.Join(err, m.replace(file, src))
	}
	return m, err
}

// replace makes go build take other content for a file, which needn't exist.
func (m mutant) replace(file string, src []byte) error {
	m.copies[file] = filepath.Join(m.dir, strings.TrimPrefix(file, m.stage.dir))
	overlay, _ := json.Marshal(map[string]any{"Replace": m.copies})
	return errors.Join(os.MkdirAll(filepath.Dir(m.copies[file]), 0o700), os.WriteFile(m.copies[file], src, 0o600),
		os.WriteFile(filepath.Join(m.dir, "overlay.json"), overlay, 0o600))
}

func (m mutant) remove() { os.RemoveAll(m.dir) }

// A finding is what a test did with the bug in the code: a word or two, and the line of its output that says most.
type finding struct{ test, result, detail string }

const (
	caught     = "caught" // or "caught (how)"
	gotAway    = "GOT AWAY"
	noSuchTest = "NO SUCH TEST"
)

// test runs the tests that should fail: those of a package together, and again alone those
// that didn't fail, because another one may have ended the process.
func (m mutant) test(ctx context.Context) (all []finding) {
	for _, t := range m.variant.tests {
		events := m.run(ctx, t.pkg, t.names...)
		for _, name := range t.names {
			f := judge(events, name, len(t.names) == 1)
			if len(t.names) > 1 && (f.result == gotAway || f.result == noSuchTest) {
				f = judge(m.run(ctx, t.pkg, name), name, true)
			}
			all = append(all, f)
		}
	}
	return all
}

// An event is a line of what go test -json prints. Path is where a test leaves files, with the flag -artifacts.
type event struct{ Action, Test, Output, Path string }

// run runs tests of one package, for a minute at most unless the bug's flags say otherwise.
func (m mutant) run(ctx context.Context, pkg string, names ...string) (events []event) {
	var patterns []string
	for _, name := range names {
		patterns = append(patterns, "^"+strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^")+"$")
	}
	args := []string{"test", "-json", "-count=1", "-vet=off", "-timeout=60s", "-run", strings.Join(patterns, "|")}
	cmd := m.command(ctx, append(append(args, m.variant.flags...), "./"+pkg)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 10 * time.Second
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	for line := range bytes.Lines(bytes.ReplaceAll(out, []byte(m.dir+"/"), nil)) {
		var e event
		if json.Unmarshal(line, &e) == nil {
			events = append(events, e)
		}
	}
	if err != nil { // the tests failed, or could not start
		events = append(events, event{Action: "build-output", Output: stderr.String() + err.Error()})
	}
	return events
}

// command returns a go command that works on the stage with the bug.
func (m mutant) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = m.stage.dir
	if len(m.copies) > 0 { // through the environment, the overlay also reaches a go build that a test runs
		flags := os.Getenv("GOFLAGS") + " -overlay=" + filepath.Join(m.dir, "overlay.json")
		// cmd.Environ sets PWD. Without that, go resolves symbolic links, and no path of the overlay matches.
		cmd.Env = append(cmd.Environ(), "GOFLAGS="+strings.TrimSpace(flags))
	}
	return cmd
}

// judge says what became of a test. If it ran alone, the package's failure is its own: it may
// have left goroutines behind.
func judge(events []event, test string, alone bool) finding {
	var ran, failed, broken bool
	var output, all, build string
	for _, e := range events {
		all += e.Output
		switch {
		case e.Action == "build-output":
			build += e.Output
		case e.Action == "build-fail":
			broken = true
		case alone || e.Test == test || strings.HasPrefix(e.Test, test+"/"):
			ran = ran || e.Test == test
			failed = failed || e.Action == "fail"
			output += e.Output
		}
	}
	switch {
	case broken:
		return finding{test, "DOES NOT BUILD", firstLine(build)}
	case !ran:
		return finding{test, noSuchTest, firstLine(build)}
	case !failed:
		return finding{test, gotAway, "the test passes"}
	}
	for _, text := range []string{output, all} { // go test reports a panic after the test
		for _, c := range complaints {
			if found := c.pattern.FindAllStringSubmatch(text, -1); found != nil {
				detail := strings.Join(found[len(found)-1][1:], ": ")
				return finding{test, caught + c.how, strings.Join(strings.Fields(detail), " ")}
			}
		}
	}
	return finding{test, caught, firstLine(output)}
}

// complaints find the line that says why a test failed, the most telling first.
var complaints = []struct {
	how     string
	pattern *regexp.Regexp
}{
	{" (hangs)", regexp.MustCompile(`(?m)^((?:panic: test timed out|.*all goroutines).*)`)},
	{" (race)", regexp.MustCompile(`WARNING: (DATA RACE)\n(?:.*\n(?:  runtime\..*\n.*\n)*)  (.*)`)},
	{" (panic)", regexp.MustCompile(`(?m)^((?:panic|fatal error): .*)`)},
	{" (leaks)", regexp.MustCompile(`found unexpected (goroutines):\s+\[?(Goroutine .*) on top of`)},
	// testify prints a list of fields. The error may have several lines.
	{"", regexp.MustCompile(`Error Trace:\t.*?([^/\n]+)\n(?:[ \t]+\t {12}\t.*\n)*\s+Error:      \t((?:.*\n[ \t]+\t {12}\t)*?.*)\n(?:[ \t]+\t {12}\tDiff:|\s+\t(?:Test|Messages):)`)},
	{"", regexp.MustCompile(`(?m)^ +(\w+\.go:\d+): (.+)`)},
}

// firstLine returns the first line that says something.
func firstLine(text string) string {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' && !strings.HasPrefix(line, "===") {
			return line
		}
	}
	return ""
}
