package rule

import (
	"encoding/json"
	"flag"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// A Failure says why a test has failed. People get its text. Tools get the record itself, from [Find].
type Failure struct {
	Rule    string // what must hold, or what went against it; "" if the test has failed without a rule
	Given   string // lines with the situation
	Problem string // what happened, and what would be right
	Advice  string // what to do next after "go test"; a tool runs other code, and gives advice of its own
	Seed    uint64 // of the simulator's run, or 0

	Place string `json:"-"` // "file.go:12", which only package testing knows
}

// String returns the text for people.
func (f Failure) String() string {
	return strings.TrimSpace("✗ " + f.Rule + "\n" + indent(4, f.Given) + indent(2, f.Problem) + indent(2, f.Advice))
}

func indent(spaces int, text string) (indented string) {
	for line := range strings.Lines(text) {
		indented += strings.TrimRight(strings.Repeat(" ", spaces)+line, " \n") + "\n"
	}
	return indented
}

// Fatal reports a failure, and ends the test.
func Fatal(t testing.TB, f Failure) {
	t.Helper()
	if must, ok := t.(T); ok {
		t = must.TB // the failure has its own rule
	}
	f.record(t)
	t.Fatalf("\n%v", f)
}

// record adds the failure to the test's attributes if a tool reads them. "go test -v" would show them to a person.
func (f Failure) record(t testing.TB) {
	if flag.Lookup("test.v").Value.String() == "test2json" {
		record, _ := json.Marshal(f) // strings and numbers can't fail
		t.Attr("failure", string(record))
	}
}

// logged matches what a test has logged in one call: the record if there is one, the place, and the indented text.
// Package testing marks its own lines with ^V, and "go test -json" removes that from all but very long ones.
var logged = regexp.MustCompile(`(?m)^(?:\x16?=== ATTR  \S+ failure (.*)\n)?` +
	`    (\S+\.go:\d+): ?(.*\n(?:        .*\n)*)`)

// Find returns the first failed assertion in a test's output from "go test -json" or -test.v=test2json. If there's
// none, asserted is false, and the failure has the last message that the test has logged, if any.
func Find(output string) (f Failure, asserted bool) {
	for _, match := range logged.FindAllStringSubmatch(output, -1) {
		record, text := match[1], strings.ReplaceAll(match[3], "\n        ", "\n")
		f = Failure{Place: match[2]}

		if record != "" {
			if err := json.Unmarshal([]byte(record), &f); err != nil {
				f.Rule = fmt.Sprintf("the record of the failure can't be read: %v", err)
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
