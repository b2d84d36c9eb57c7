package rule

import (
	"encoding/json"
	"fmt"
	"os"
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
	Watch   string // how to open a recording of the failure, or ""
	Seed    uint64 // the seed of the simulator run, or 0

	Place string `json:"-"` // such as "file.go:12"; Find takes it from the test's output
}

// String formats the failure for people to read.
func (f Failure) String() string {
	details := indent(4, f.Given) + indent(2, f.Problem) + indent(2, f.Advice) + indent(2, f.Watch)
	return strings.TrimSpace("✗ " + f.Rule + "\n" + details)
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

// RecordVariable is the environment variable that a tool sets to 1 if it will pass the tests' output to [Find].
const RecordVariable = "RAFT_RECORD_FAILURES"

// MineFlag is the name of a flag that a test has only if it was built with the reader's code, by go test -overlay.
const MineFlag = "mine"

const recordPrefix = "failure record: "

// record logs the failure as one line of JSON. It does so only if a tool has asked for it, because the line would only
// distract a human reader. We can't use t.Attr, because "go test -json" doesn't decode long attributes.
func (f Failure) record(t testing.TB) {
	t.Helper()
	if os.Getenv(RecordVariable) == "1" {
		record, _ := json.Marshal(f) // marshaling strings and numbers can't fail
		t.Log(recordPrefix + string(record))
	}
}

// Go doesn't document the layout of a test's log, so Find doesn't rely on these patterns to find a record.
var (
	// logged matches the output of one logging call in a test: the file and line, and the indented message.
	logged = regexp.MustCompile(`(?m)^    (\S+\.go:\d+): ?(.*\n(?:        .*\n)*)`)

	// recordPlace matches the file and line at the end of the text that precedes a record.
	recordPlace = regexp.MustCompile(`(?m)^\s*(.+\.go:\d+): \z`)

	// routine matches the lines that can't explain a failure: Go's status lines, and the line that [Is] writes.
	routine = regexp.MustCompile(`(?m)^(=== |--- |PASS|FAIL|exit status | +The rule: ).*\n`)
)

// Find returns the first failed assertion in a test's output, which is the text of its "go test -json" events.
//
// If Find recognizes no assertion, asserted is false and f holds the last message that the test logged, which is
// usually from t.Fatal. That message may not be the cause, so f.Problem also includes the rest of the log. If Find
// recognizes no message either, f is empty and the caller should show the output itself.
func Find(output string) (f Failure, asserted bool) {
	before, after, hasRecord := strings.Cut(output, recordPrefix)

	messages := logged.FindAllStringSubmatch(before, -1)
	for _, match := range messages {
		text := strings.ReplaceAll(match[2], "\n        ", "\n")
		f = Failure{Place: match[1], Problem: strings.TrimSpace(plain(text))}
		if testifyFields.MatchString(text) {
			return f, true
		}
	}

	if hasRecord {
		record, _, _ := strings.Cut(after, "\n")
		f = parseRecord(record)
		if match := recordPlace.FindStringSubmatch(before); match != nil {
			f.Place = match[1]
		}
		return f, true
	}

	if f.Problem == "" {
		return Failure{}, false
	}
	last := messages[len(messages)-1][0]
	if rest := routine.ReplaceAllString(strings.Replace(output, last, "", 1), ""); rest != "" {
		f.Problem += "\n\nThe test also logged:\n" + rest
	}
	return f, false
}

func parseRecord(record string) (f Failure) {
	if err := json.Unmarshal([]byte(record), &f); err != nil {
		return Failure{Rule: fmt.Sprintf("the failure record can't be read: %v", err), Problem: record}
	}
	return f
}
