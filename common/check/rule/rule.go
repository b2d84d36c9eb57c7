// Package rule makes a failing test report which rule was broken, in what situation, and what was expected.
//
// Pass a [T] to testify's assertions in place of the *testing.T:
//
//	must := rule.New(t, "a longer log with an older last term isn't more up-to-date (§5.4.1)").
//		Given("voter", "1 2").
//		Given("candidate", "1 1 1 1")
//	require.False(must, granted, "the voter granted its vote; it must reject this candidate")
//
// If the assertion fails, it prints:
//
//	✗ a longer log with an older last term isn't more up-to-date (§5.4.1)
//	    voter      1 2
//	    candidate  1 1 1 1
//	  the voter granted its vote; it must reject this candidate
//
// This output is a formatted [Failure]. A test that begins with [Tell] also describes what it did when it passes. A
// test that begins with [Is] only names its rule and keeps using its own t.
package rule

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

// A T wraps a test with the rule being checked and a description of the situation. Helpers accept it as a testing.TB.
type T struct {
	testing.TB
	rule  string
	given []string // rows of a table, with a tab after the label
	story *story   // nil unless the test began with Tell
}

// New attaches a rule to t. The rule is a lowercase statement, followed by its section of the paper if there is one. If
// t is already a [T], New replaces the rule and keeps the situation.
func New(t testing.TB, rule string) T {
	if outer, ok := t.(T); ok {
		outer.rule = rule
		return outer
	}
	return T{TB: t, rule: rule}
}

// Needs is like [New], but for a helper that waits for a precondition of the test. If the precondition fails, the
// test's own rule isn't necessarily broken, so that rule is shown only as a row of the situation.
func Needs(t testing.TB, rule string) T {
	must := New(t, rule)
	if outer, ok := t.(T); ok {
		must.given = slices.Concat([]string{"in the test that\t" + outer.rule}, must.given)
	}
	return must
}

// Is logs the rule that a test checks. Use it instead of [New] when the assertions take t directly. Like any test log,
// the rule is printed only if the test fails or runs with "go test -v".
func Is(t testing.TB, rule string) {
	fmt.Fprintln(t.Output(), "The rule:", rule)
}

// Given returns a copy of t with one more row in its situation. The row is formatted immediately, so later changes to
// the arguments don't affect it.
func (t T) Given(label, format string, args ...any) T {
	row := label + "\t" + fmt.Sprintf(format, args...)
	t.given = append(slices.Clone(t.given), row)
	Say(t, "%s", row)
	return t
}

// In returns a T for a subtest, with the same rule and situation as t.
func (t T) In(subtest testing.TB) T {
	t.TB = subtest
	return t
}

// Errorf reports a failure under the rule and the situation. testify's assertions call it.
func (t T) Errorf(format string, args ...any) {
	t.Helper()
	f := Failure{Rule: t.rule, Given: table(t.given), Problem: plain(fmt.Sprintf(format, args...))}
	f.record(t.TB)
	t.TB.Errorf("\n%v", f)
}

// Fatalf is like Errorf, but also ends the test.
func (t T) Fatalf(format string, args ...any) {
	t.Helper()
	t.Errorf(format, args...)
	t.FailNow()
}

// Equal ends the test unless got equals want. If what is "the role", the message reads "the role is candidate; it must
// be follower". Values too large for such a sentence are shown as a go-cmp diff. Nil and empty slices are considered
// equal.
func Equal[V any](t testing.TB, what string, want, got V, options ...cmp.Option) {
	t.Helper()
	diff := cmp.Diff(want, got, cmpopts.EquateEmpty(), cmp.Options(options))
	if diff == "" {
		return
	}

	if fitsSentence(want) && fitsSentence(got) && show(want) != show(got) {
		t.Fatalf("%s is %s; it must be %s", what, show(got), show(want))
	}
	t.Fatalf("%s is wrong (- what it must be, + what it is):\n%s", what, strings.TrimRight(diff, "\n"))
}

func fitsSentence(value any) bool {
	const longest = 60 // bytes

	text := show(value)
	return len(text) <= longest && !strings.Contains(text, "0x") // a pointer address wouldn't help the reader
}

func show(value any) string {
	switch value.(type) {
	case string, []byte, []string:
		return fmt.Sprintf("%q", value)
	}
	if reflect.ValueOf(value).Kind() == reflect.String {
		return fmt.Sprintf("%q", value)
	}
	return fmt.Sprintf("%+v", value)
}

var (
	// testify reports a failure as a list of fields with indented continuation lines.
	testifyFields = regexp.MustCompile(`(?s)\tError: +\t(.*?)\n\tTest: [^\n]*(?:\n\tMessages: +\t(.*))?\s*$`)
	testifyIndent = regexp.MustCompile(`\n\t +\t`)

	// testifyPanic captures a panic's value and the first file and line below the panic call in its stack trace.
	testifyPanic = regexp.MustCompile(`(?s).*Panic value:\t([^\n]*).*?\npanic\([^\n]*\n[^\n]*\n.*?(\w+\.go:\d+).*`)

	// saysNothing matches testify's generic messages, which are dropped if the assertion supplies its own.
	saysNothing = regexp.MustCompile(`^(Should be (true|false)|An error is expected but .*|.* not to be nil\.)$`)
)

// plain returns a failed assertion's message, followed by testify's own message if that adds information. A report that
// isn't in the format we expect from testify is returned unchanged.
func plain(report string) string {
	fields := testifyFields.FindStringSubmatch(report)
	if fields == nil {
		return report
	}

	complaint := strings.TrimSpace(testifyIndent.ReplaceAllString(fields[1], "\n"))
	complaint = testifyPanic.ReplaceAllString(complaint, "panic at $2: $1")
	message := strings.TrimSpace(testifyIndent.ReplaceAllString(fields[2], "\n"))
	switch {
	case message == "":
		return complaint
	case saysNothing.MatchString(complaint):
		return message
	}
	return message + "\n" + complaint
}
