package mutate

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/toolchain"
)

// A finding is the outcome of running one test against a bug.
type finding struct {
	test    string
	verdict verdict
	how     string // how the bug was caught, if not by an assertion
	detail  string // the most informative line of output

	hasRule   bool     // whether detail is a broken rule
	situation []string // the lines that explain a broken rule, or the output of a failure that we can't interpret
}

type verdict string

const (
	caught       verdict = "caught"
	gotAway      verdict = "GOT AWAY"
	noSuchTest   verdict = "NO SUCH TEST"
	doesNotBuild verdict = "DOES NOT BUILD"
	doesNotApply verdict = "DOES NOT APPLY"
)

// result summarizes the finding in a few words.
func (f finding) result() string {
	if f.how == "" {
		return string(f.verdict)
	}
	return string(f.verdict) + " (" + f.how + ")"
}

// test runs the tests that should catch the bug and returns a finding for each. The findings may name pages that the
// tests have left in temp, their temporary directory.
func (m Mutant) test(ctx context.Context, temp string) ([]finding, error) {
	var all []finding
	for _, tests := range m.Tests {
		findings, err := m.testPackage(ctx, temp, tests)
		if err != nil {
			return nil, err
		}
		all = append(all, findings...)
	}
	return all, nil
}

// testPackage runs the tests in one process. Any test that didn't fail is rerun on its own, because another test may
// have crashed the process first.
func (m Mutant) testPackage(ctx context.Context, temp string, tests catalogue.Tests) ([]finding, error) {
	together, err := m.goTest(ctx, temp, tests.Pkg, tests.Names...)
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
			alone, err := m.goTest(ctx, temp, tests.Pkg, name)
			if err != nil {
				return nil, err
			}
			f = judge(alone, name, true)
		}
		findings = append(findings, f)
	}
	return findings, nil
}

// goTest runs tests against the bug, with temp as their temporary directory.
func (m Mutant) goTest(ctx context.Context, temp, pkg string, names ...string) (toolchain.TestRun, error) {
	env := append(toolchain.TempEnv(temp), rule.RecordVariable+"=1")
	return toolchain.Go{Dir: m.Stage.Dir, Overlay: m.Files, Env: env}.Test(ctx, catalogue.Dir(pkg), names, m.Flags...)
}

// judge determines a test's outcome. If the test ran alone, a package-level failure such as a goroutine leak is
// attributed to it too.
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

	f, asserted := rule.Find(output.String())
	if f.Rule != "" {
		lines := brokenRule(f)
		return finding{test: test, verdict: caught, hasRule: true, detail: lines[0], situation: lines[1:]}
	}

	how, detail := findCrash(output.String())
	if how == "" && f.Place == "" { // search the whole output, since go test may report a panic after the test has ended
		how, detail = findCrash(run.Output())
	}

	log := toolchain.WithoutProgress(output.String())
	message, _, _ := strings.Cut(f.Problem, "\n\n")
	switch {
	case how != "":
	case asserted:
		detail = f.Place + ": " + oneLine(f.Problem)
	case f.Place != "":
		detail = f.Place + ": " + oneLine(message)
	default:
		detail = firstLine(log)
	}

	// Show the log if detail may miss the cause. A test can also hang while it cleans up after a failure.
	var situation []string
	loggedOneLine := f.Place != "" && !strings.Contains(f.Problem, "\n")
	isGuess := how == "" && !asserted && !loggedOneLine
	if isGuess || how == "hangs" && f.Place != "" {
		situation = excerpt(log)
	}
	return finding{test: test, verdict: caught, how: how, detail: detail, situation: situation}
}

// excerpt splits text into lines, and leaves out the middle if there are too many.
func excerpt(text string) []string {
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	if len(lines) > 2*maxSituation {
		return slices.Replace(lines, maxSituation, len(lines)-maxSituation, "    ...")
	}
	return lines
}

// maxSituation limits the number of lines shown below a broken rule. Simulator failures are exempt.
const maxSituation = 24

// brokenRule formats a failure as lines for display.
func brokenRule(f rule.Failure) []string {
	f.Advice = "" // the suggested commands would run the code without the bug
	if f.Seed != 0 {
		f.Advice = "\nTo replay it: run the same command again."
	}

	lines := strings.Split(f.String(), "\n")
	if f.Seed == 0 && len(lines) > 1+maxSituation {
		return append(lines[:1+maxSituation], "  ...")
	}
	return lines
}

// findCrash looks for a crash in output and returns its kind and its key line, or empty strings if there is none.
func findCrash(output string) (how, detail string) {
	for _, c := range crashes {
		if match := c.pattern.FindStringSubmatch(output); match != nil {
			return c.how, oneLine(strings.Join(match[1:], ": "))
		}
	}
	return "", ""
}

// crashes lists patterns for the failures that the runtime and goleak report, most informative first. We have to match
// text because neither has structured output.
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

// firstLine returns the first line of output that is neither blank nor a header.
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
