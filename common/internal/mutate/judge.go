package mutate

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
	"raftworkbook/common/web/player"
)

// A finding is what a test did with the bug in the code.
type finding struct {
	test    string
	verdict verdict
	how     string // how it was caught, if not by an assertion
	detail  string // the line of the output that says most

	situation []string // the lines below the detail, if that is a broken rule
}

type verdict string

const (
	caught       verdict = "caught"
	gotAway      verdict = "GOT AWAY"
	noSuchTest   verdict = "NO SUCH TEST"
	doesNotBuild verdict = "DOES NOT BUILD"
	doesNotApply verdict = "DOES NOT APPLY"
)

// result is the finding in a word or two.
func (f finding) result() string {
	if f.how == "" {
		return string(f.verdict)
	}
	return string(f.verdict) + " (" + f.how + ")"
}

// test runs the tests that should fail, and returns a finding for each.
func (m Mutant) test(ctx context.Context) ([]finding, error) {
	var all []finding
	for _, tests := range m.Tests {
		findings, err := m.testPackage(ctx, tests)
		if err != nil {
			return nil, err
		}
		all = append(all, findings...)
	}
	return all, nil
}

// testPackage runs the tests together. One that didn't fail runs again alone, because another may have ended the
// process.
func (m Mutant) testPackage(ctx context.Context, tests catalogue.Tests) ([]finding, error) {
	together, err := m.goTest(ctx, tests.Pkg, tests.Names, m.Flags...)
	if err != nil {
		return nil, err
	}
	if len(tests.Names) == 1 {
		return []finding{judge(together, tests.Names[0], true)}, nil
	}

	var findings []finding
	for _, name := range tests.Names {
		f := judge(together, name, false)
		if f.verdict == gotAway || f.verdict == noSuchTest {
			alone, err := m.goTest(ctx, tests.Pkg, []string{name}, m.Flags...)
			if err != nil {
				return nil, err
			}
			f = judge(alone, name, true)
		}
		findings = append(findings, f)
	}
	return findings, nil
}

// goTest runs tests with the bug, and removes the temporary files that they leave when they fail or crash.
func (m Mutant) goTest(ctx context.Context, pkg string, names []string, flags ...string) (toolchain.TestRun, error) {
	temp, err := stages.TempDir()
	if err != nil {
		return toolchain.TestRun{}, err
	}
	defer os.RemoveAll(temp)

	build := toolchain.Go{Dir: m.Stage.Dir, Overlay: m.Files, Env: []string{"TMPDIR=" + temp}}
	run, err := build.Test(ctx, catalogue.Dir(pkg), names, flags...)
	if err == nil && pkg == "raft" {
		err = m.keepRecording(temp)
	}
	return run, err
}

// recordingPage is where the recording of the simulator's last failure is, from the workbook's root. Git ignores it.
const recordingPage = ".watch/bug.html"

// keepRecording saves the page that the simulator has left in dir, if it has failed.
func (m Mutant) keepRecording(dir string) error {
	pages, err := stages.List(dir, ".html")
	if len(pages) == 0 {
		return err
	}

	page, err := os.ReadFile(pages[0])
	if err != nil {
		return err
	}
	return stages.WriteFile(filepath.Join(m.Stage.Dir, "..", recordingPage), page)
}

// judge says what became of a test. If it ran alone, the package's failure is its own: it may have left goroutines
// behind.
func judge(run toolchain.TestRun, test string, alone bool) finding {
	var started, failed bool
	var output strings.Builder
	for _, e := range run.Events {
		if e.Action == "build-fail" {
			return finding{test: test, verdict: doesNotBuild, detail: firstLine(run.Output())}
		}
		isOwn := e.Test == test || strings.HasPrefix(e.Test, test+"/")
		if !isOwn && !alone {
			continue
		}

		output.WriteString(e.Output)
		if e.Test == test {
			started = true
		}
		if e.Action == "fail" {
			failed = true
		}
	}

	if !started {
		return finding{test: test, verdict: noSuchTest, detail: firstLine(run.Output())}
	}
	if !failed {
		return finding{test: test, verdict: gotAway, detail: "the test passes"}
	}

	f, _ := rule.Find(output.String())
	if f.Rule != "" {
		lines := brokenRule(f)
		return finding{test: test, verdict: caught, detail: lines[0], situation: lines[1:]}
	}

	how, detail := findCrash(output.String())
	switch {
	case how != "":
	case f.Place != "":
		detail = f.Place + ": " + oneLine(f.Problem)
	default: // go test may report a panic after the test
		how, detail = findCrash(run.Output())
	}
	return finding{test: test, verdict: caught, how: how, detail: cmp.Or(detail, firstLine(output.String()))}
}

// maxSituation is how many lines are shown below a broken rule, unless it's from the simulator.
const maxSituation = 24

// brokenRule returns the lines of a failure.
func brokenRule(f rule.Failure) []string {
	f.Advice = "" // its commands would lack the bug
	if f.Seed != 0 {
		f.Advice = "\nTo replay it: run the same command again.\nTo watch it: " + player.Opener() + " " + recordingPage
	}

	lines := strings.Split(f.String(), "\n")
	if f.Seed == 0 && len(lines) > 1+maxSituation {
		return append(lines[:1+maxSituation], "  ...")
	}
	return lines
}

// findCrash returns the kind of the crash in an output and its main line, or "".
func findCrash(output string) (how, detail string) {
	for _, c := range crashes {
		if match := c.pattern.FindStringSubmatch(output); match != nil {
			return c.how, oneLine(strings.Join(match[1:], ": "))
		}
	}
	return "", ""
}

// crashes find what the runtime or goleak says about a test, the most telling first. Neither offers more than text.
var crashes = []struct {
	how     string
	pattern *regexp.Regexp
}{
	{how: "hangs", pattern: regexp.MustCompile(`(?m)^((?:panic: test timed out|.*all goroutines).*)`)},
	{how: "race", pattern: regexp.MustCompile(`WARNING: (DATA RACE)\n(?:.*\n(?:  runtime\..*\n.*\n)*)  (.*)`)},
	{how: "panic", pattern: regexp.MustCompile(`(?m)^((?:panic|fatal error): .*)`)},
	{how: "leaks", pattern: regexp.MustCompile(`found unexpected (goroutines):\s+\[?(Goroutine .*) on top of`)},
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// firstLine returns the first line that says something.
func firstLine(output string) string {
	for line := range strings.Lines(output) {
		line = strings.TrimSpace(line)
		isHeading := strings.HasPrefix(line, "#") || strings.HasPrefix(line, "===")
		if line != "" && !isHeading {
			return line
		}
	}
	return ""
}
