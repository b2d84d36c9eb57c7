// Package rule makes a failed test say which rule is broken, in which situation, and what would be right.
//
// A [T] takes the place of the test's own in testify's assertions:
//
//	must := rule.New(t, "a longer log with an older last term isn't more up-to-date (§5.4.1)").
//		Given("voter", "1 2").
//		Given("candidate", "1 1 1 1")
//	require.False(must, granted, "the voter granted its vote; it must reject this candidate")
//
// That prints:
//
//	✗ a longer log with an older last term isn't more up-to-date (§5.4.1)
//	    voter      1 2
//	    candidate  1 1 1 1
//	  the voter granted its vote; it must reject this candidate
//
// That text is made from a [Failure]. A test that begins with [Tell] also says what it did when it passes. One that
// begins with [Is] only names its rule, and goes on with its own t.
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

// A T is a test that knows the rule that it checks, and the situation. Helpers take it as a testing.TB.
type T struct {
	testing.TB
	rule  string
	given []string // rows of a table, with a tab after the label
	story *story   // nil unless it tells one
}

// New returns t with a rule. The rule is a statement in lower case, followed by its section if it has one.
// If t is a [T] already, the situation stays and the rule is replaced.
func New(t testing.TB, rule string) T {
	if outer, ok := t.(T); ok {
		outer.rule = rule
		return outer
	}
	return T{TB: t, rule: rule}
}

// Needs is [New] for a helper that waits for something on which its test relies. If that doesn't happen, the test's own
// rule may well hold, so it becomes a row of the situation.
func Needs(t testing.TB, rule string) T {
	must := New(t, rule)
	if outer, ok := t.(T); ok {
		must.given = slices.Concat([]string{"in the test that\t" + outer.rule}, must.given)
	}
	return must
}

// Is names the rule of a test whose assertions use the test's own t. Like all that a test logs, it's printed only if
// the test fails, or with "go test -v".
func Is(t testing.TB, rule string) {
	fmt.Fprintln(t.Output(), "The rule:", rule)
}

// Given returns t with one more row in its situation. The row is formatted now, so it shows the state before the test
// acts.
func (t T) Given(label, format string, args ...any) T {
	row := label + "\t" + fmt.Sprintf(format, args...)
	t.given = append(slices.Clone(t.given), row)
	Say(t, "%s", row)
	return t
}

// In returns t for one of its subtests, with the same rule and situation.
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

// Fatalf is Errorf, and ends the test.
func (t T) Fatalf(format string, args ...any) {
	t.Helper()
	t.Errorf(format, args...)
	t.FailNow()
}

// Equal ends the test unless got is want: "the role is candidate; it must be follower", where what is "the role".
// Values that are too large for such a sentence get go-cmp's diff. Nil and empty slices are equal.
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
	return len(text) <= longest && !strings.Contains(text, "0x") // an address says nothing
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
	// testify reports a failure as a list of fields, and indents their further lines.
	testifyFields = regexp.MustCompile(`(?s)\tError: +\t(.*?)\n\tTest: [^\n]*(?:\n\tMessages: +\t(.*))?`)
	testifyIndent = regexp.MustCompile(`\n\t +\t`)

	// testifyPanic finds the value of a panic, and the first place in its stack after the panic itself.
	testifyPanic = regexp.MustCompile(`(?s).*Panic value:\t([^\n]*).*?\npanic\([^\n]*\n[^\n]*\n.*?(\w+\.go:\d+).*`)

	// saysNothing matches the complaints that an assertion's own message replaces.
	saysNothing = regexp.MustCompile(`^(Should be (true|false)|An error is expected but .*|.* not to be nil\.)$`)
)

// plain returns the message of a failed assertion, and then testify's own complaint if that adds anything.
// A text that isn't from testify stays as it is.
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
