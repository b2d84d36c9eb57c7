package main

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// explain says which test failed first, where and why. The rules that the test checks come last. The reader has to find
// out which one is broken: it may be another.
func (l *lesson) explain(e exercise, events []event) string {
	var all, last, failed string
	outputs := map[string]string{} // by test
	for _, event := range events {
		all += event.Output
		outputs[event.Test] += event.Output
		last = cmp.Or(event.Test, last)
		if event.Action == "fail" {
			failed = cmp.Or(failed, event.Test)
		}
	}
	var text string
	switch found := crash.FindStringSubmatch(all); {
	case found != nil:
		failed = cmp.Or(failed, last) // nothing says that a test failed if it hangs
		text = failed + " panics at " + l.frame(e, found[2]) + ":\n" + shorten(found[1])
		if strings.HasPrefix(found[1], "test timed out") {
			text = failed + " hangs at " + l.frame(e, found[2])
		}
	case failed == "": // the code doesn't compile, or leaves goroutines behind
		return shorten(outputs[""])
	default:
		text = failed + " fails at " + l.assertion(outputs[failed])
	}
	guarded := exercise{bugs: slices.DeleteFunc(slices.Clone(e.bugs), func(b bug) bool { return !b.in(l.stage).fails(failed) })}
	if rules := guarded.rules(); rules != nil {
		text += "\nThis test checks, among others:\n  " + strings.Join(rules, "\n  ")
	}
	return text
}

// fails says whether a test fails with the bug.
func (v variant) fails(test string) bool {
	return slices.ContainsFunc(v.tests, func(t pkgTests) bool {
		return slices.ContainsFunc(t.names, func(name string) bool { return strings.HasPrefix(test+"/", name+"/") })
	})
}

var (
	crash = regexp.MustCompile(`(?m)^(?:panic|fatal error): (.*?)(?: \[recovered.*)?\n((?s:.*))`)
	// testify prints a list of fields: the calls that led to the assertion, the error and perhaps a message.
	testify = regexp.MustCompile(`Error Trace:((?s:.*?))\n\s+Error:      \t((?s:.*?))\n\s+Test: .*\n(?:\s+Messages:   (\t(?s:.*)))?`)
	// noise is what go test and testify print around the text of a failure.
	noise = regexp.MustCompile(`(?m)^(?: {8}\t {12}\t| {4,8}|\t)|^\s*(?:===|---) .*\n|^(?:#|FAIL|exit status).*\n?`)
)

// assertion returns the line of the test that failed, and what it says.
func (l *lesson) assertion(output string) string {
	found := testify.FindStringSubmatch(output)
	if found == nil {
		return strings.TrimSpace(shorten(output))
	}
	calls := strings.Fields(found[1])
	return l.shortLine(calls[len(calls)-1]) + ":\n" + shorten(found[2]+"\n"+found[3])
}

// frame returns the place in a stack trace that is in the reader's function, or else the first in the reader's package.
func (l *lesson) frame(e exercise, stack string) string {
	name := e.decl[strings.Index(e.decl, ".")+1:]
	for _, call := range []string{`\.` + name + `\b.*`, ``} {
		line := regexp.MustCompile(call + `\n\t(\S*\b` + l.own.name + `/\S+)`)
		if found := line.FindStringSubmatch(stack); found != nil {
			return l.shortLine(found[1])
		}
	}
	return "an unknown place"
}

// shortLine returns a place in the reader's code with the path from the current directory.
func (l *lesson) shortLine(place string) string {
	_, file, found := strings.Cut(place, l.own.name+"/")
	if !found {
		return place
	}
	return shortPath(filepath.Join(l.own.dir, file))
}

// shorten returns the first lines of a test's output without the noise.
func shorten(output string) string {
	const most = 30
	lines := strings.Split(strings.TrimSpace(noise.ReplaceAllString(output, "")), "\n")
	if len(lines) > most {
		lines = append(lines[:most], "...")
	}
	return "  " + strings.Join(lines, "\n  ")
}
