package rule

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A recorder is a testing.TB that captures a failure instead of reporting it.
type recorder struct {
	testing.TB
	report string
}

func (r *recorder) Errorf(format string, args ...any) { r.report = fmt.Sprintf(format, args...) }
func (r *recorder) FailNow()                          { panic("failed") }

// failure returns what a check reports. The check must end the test.
func failure(t *testing.T, check func(must T)) string {
	r := &recorder{TB: t}
	require.PanicsWithValue(t, "failed", func() { check(New(r, "the rule")) })
	return r.report
}

func TestFailure_HasRuleSituationAndMessage(t *testing.T) {
	report := failure(t, func(must T) {
		must = must.Given("voter", "1 2")
		must.Given("another", "situation")
		require.False(New(must, "a rule (§5)").Given("candidate", "%d 1", 1), true, "it voted;\nit must not")
	})
	require.Equal(t, "\n✗ a rule (§5)\n    voter      1 2\n    candidate  1 1\n  it voted;\n  it must not", report)
}

func TestNeeds_PutsRuleOfTestIntoSituation(t *testing.T) {
	report := failure(t, func(must T) { Needs(must.Given("n1", "1 2"), "a leader is elected").Fatalf("none is") })
	situation := "    in the test that  the rule\n    n1                1 2\n"
	require.Equal(t, "\n✗ a leader is elected\n"+situation+"  none is", report)
}

func TestIn_ReportsToSubtest(t *testing.T) {
	whole := New(t, "the rule of all cases").Given("log", "1 2")
	report := failure(t, func(subtest T) { whole.In(subtest.TB).Fatalf("it failed") })
	require.Equal(t, "\n✗ the rule of all cases\n    log  1 2\n  it failed", report)
}

func TestFailure_KeepsComplaintWithValue(t *testing.T) {
	report := failure(t, func(must T) { require.NoError(must, io.EOF, "it failed") })
	require.Equal(t, "\n✗ the rule\n  it failed\n  Received unexpected error:\n  EOF", report)
}

func TestFailure_ShowsPanicWithoutStack(t *testing.T) {
	report := failure(t, func(must T) { require.NotPanics(must, func() { panic("no entry") }, "it must not") })
	require.Regexp(t, `^\n✗ the rule\n  it must not\n  panic at rule_test.go:\d+: no entry$`, report)
}

func TestEqual_ShowsValuesAsPeopleWriteThem(t *testing.T) {
	Equal(t, "the log", nil, []int{})

	for want, check := range map[string]func(T){
		"the day is Friday; it must be Monday": func(must T) { Equal(must, "the day", time.Monday, time.Friday) },
		"the index is 10; it must be 2":        func(must T) { Equal(must, "the index", 2, uint64(10)) },
		`the vote is ""; it must be "n1"`:      func(must T) { Equal(must, "the vote", "n1", "") },
		"the reply is wrong":                   func(must T) { Equal(must, "the reply", new(1), new(2)) },
		"the line is wrong":                    func(must T) { Equal(must, "the line", "", strings.Repeat("x", 99)) },
	} {
		require.Contains(t, failure(t, check), want)
	}
}

func TestFailure_KeepsUnknownTestifyField(t *testing.T) {
	const fields = "\tError: \tShould be true\n\tTest: \tTestVote\n\tNote: \tit voted\n"
	report := failure(t, func(must T) { must.Fatalf(fields) })
	require.Contains(t, report, "it voted")
}
