package rule

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFind_ReturnsWhatTestHasReported(t *testing.T) {
	if os.Getenv("RULE_FAILS") != "" {
		t.Log("a note\n✗ that looks like a failure")
		require.True(New(t, "the rule").Given("voter", "1 2"), false, "it voted")
	}
	run := func(record string) string {
		cmd := exec.Command(os.Args[0], "-test.run="+t.Name(), "-test.v")
		cmd.Env = append(cmd.Environ(), "RULE_FAILS=1", RecordVariable+"="+record)
		output, _ := cmd.Output() // the subprocess is expected to fail
		return string(output)
	}

	f, asserted := Find(run("1"))
	require.True(t, asserted)
	want := Failure{Rule: "the rule", Given: "voter  1 2\n", Problem: "it voted", Place: "failure_test.go:14"}
	require.Equal(t, want, f)

	require.NotContains(t, run(""), recordPrefix, "a person gets only the text")
}

func TestFind_ShowsRecordThatItCannotRead(t *testing.T) {
	f, _ := Find("    vote_test.go:12: failure record: {half\n    vote_test.go:12: its text\n")
	require.Contains(t, f.String(), "can't be read: invalid character 'h'")
	require.Contains(t, f.String(), "{half")
}

func TestFind_ReadsRecordInUnknownLayout(t *testing.T) {
	f, asserted := Find(`[vote_test.go, line 12] failure record: {"Rule":"the rule"}` + "\n")
	require.True(t, asserted)
	require.Equal(t, Failure{Rule: "the rule"}, f)
}

func TestFind_KeepsRestOfLogWhenItGuesses(t *testing.T) {
	f, asserted := Find(`=== RUN   TestVote
    The rule: one vote per term
    vote_test.go:12: it voted twice
    harness_test.go:7: n1 stops
    | and exits
--- FAIL: TestVote (0.00s)
`)
	require.False(t, asserted)
	const want = "n1 stops\n\nThe test also logged:\n    vote_test.go:12: it voted twice\n    | and exits\n"
	require.Equal(t, want, f.Problem)
}
