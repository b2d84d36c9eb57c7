package rule

import (
	"encoding/json"
	"flag"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// A Failure describes why a test failed. People read it as formatted by String, while tools recover the struct from the
// test's output with [Find].
type Failure struct {
	Rule    string // the rule, or how it was violated; "" if the test didn't name a rule
	Given   string // the situation, one fact per line
	Problem string // what happened and what was expected
	Advice  string // what to do next; meant for users of "go test", since tools give their own advice
	Seed    uint64 // the seed of the simulator run, or 0

	Place string `json:"-"` // such as "file.go:12"; Find takes it from the test's output
}

// String formats the failure for people to read.
func (f Failure) String() string {
	return strings.TrimSpace("✗ " + f.Rule + "\n" + indent(4, f.Given) + indent(2, f.Problem) + indent(2, f.Advice))
}

func indent(spaces int, text string) (indented string) {
	for line := range strings.Lines(text) {
		indented += strings.TrimRight(strings.Repeat(" ", spaces)+line, " \n") + "\n"
	}
	return indented
}

// Fatal reports a failure and ends the test.
func Fatal(t testing.TB, f Failure) {
	t.Helper()
	if must, ok := t.(T); ok {
		t = must.TB // unwrap t, because the failure names its own rule
	}
	f.record(t)
	t.Fatalf("\n%v", f)
}

// record attaches the failure to the test as an attribute. It does so only if a tool is reading the output, because
// attributes would clutter the output of "go test -v".
func (f Failure) record(t testing.TB) {
	if flag.Lookup("test.v").Value.String() == "test2json" {
		record, _ := json.Marshal(f) // marshaling strings and numbers can't fail
		t.Attr("failure", string(record))
	}
}

// logged matches the output of one logging call in a test: an optional failure record, the file and line, and the
// indented message. Package testing marks its own lines with ^V, which "go test -json" strips unless the line is very
// long.
var logged = regexp.MustCompile(`(?m)^(?:\x16?=== ATTR  \S+ failure (.*)\n)?` +
	`    (\S+\.go:\d+): ?(.*\n(?:        .*\n)*)`)

// Find returns the first failed assertion in a test's output from "go test -json" or -test.v=test2json. If there is
// none, asserted is false and f holds the last message that the test logged, if any.
func Find(output string) (f Failure, asserted bool) {
	for _, match := range logged.FindAllStringSubmatch(output, -1) {
		record, text := match[1], strings.ReplaceAll(match[3], "\n        ", "\n")
		f = Failure{Place: match[2]}

		if record != "" {
			if err := json.Unmarshal([]byte(record), &f); err != nil {
				f.Rule = fmt.Sprintf("the failure record can't be read: %v", err)
				f.Problem = record
			}
			return f, true
		}

		f.Problem = strings.TrimSpace(plain(text))
		if testifyFields.MatchString(text) {
			return f, true
		}
	}
	return f, false
}
