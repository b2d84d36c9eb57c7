package grammar

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQuote_QuotesAmbiguousValues(t *testing.T) {
	for value, want := range map[string]string{
		"1":             "1",
		"/app/db:x=>y":  "/app/db:x=>y",
		"":              `""`,
		"a b":           `"a b"`,
		"absent":        `"absent"`,
		"error timeout": `"error timeout"`,
		"=>":            `"=>"`,
		"|":             `"|"`,
		`say "hi"`:      `"say \"hi\""`,
		"@n1":           `"@n1"`,
		"#1":            `"#1"`,
		"{a":            `"{a"`,
		"[1,":           `"[1,"`,
		"[1,{}]":        "[1,{}]",
		">":             `">"`,
		"a\nb\x00":      `"a\nb\x00"`,
		"\u200b":        `"\u200b"`, // a zero-width space
		"Ünï→":          "Ünï→",
	} {
		require.Equal(t, want, Quote(value))
	}
}

func FuzzQuote_CanBeReadBack(f *testing.F) {
	for _, s := range []string{"", "a b", `"`, `\`, "=>", "=>0", " => ", "absent", "\xff", "a\u2028b", "é", "{"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		s = strings.ToValidUTF8(s, "?")
		ln, err := Parse("put " + Quote(s) + " " + Quote(s) + " => ok")
		require.NoError(t, err)
		require.Len(t, ln.Words, 3)
		require.Equal(t, s, ln.Words[1].Text)
		require.Equal(t, s, ln.Words[2].Text)
		require.Equal(t, "ok", ln.OutcomeIn(0))
		require.True(t, matches(Quote(s), Quote(s)))
	})
}

func TestParse_SplitsCommandAndOutcome(t *testing.T) {
	for _, c := range []struct{ text, command, outcome string }{
		{"", "", ""},
		{"   ", "", ""},
		{"  # put x 1", "", ""},
		{"put x 1", "put x 1", ""},
		{" put\tx  1 ", "put x 1", ""},
		{"> put x 1", "put x 1", ""},
		{" > put x 1 => ok", "put x 1", "ok"},
		{`put x "=>" => ok`, `put x "=>"`, "ok"},
		{`put x "a \" => b"`, `put x "a \" => b"`, ""},
		{`get x => "a  b"`, "get x", `"a  b"`},
		{"wait get x @n2 => 1", "wait get x @n2", "1"},
		{"get x => 1 | stage2: absent | stage0-1: ok", "get x", "1"},
		{"after 1s get x", "after 1s get x", ""},
		{"after 1500ms wait get x => 1 | stage2: absent", "after 1.5s wait get x", "1"},
		{`after 1s send {"a": "=>"} => ok`, `after 1s send {"a": "=>"}`, "ok"},
		{"put after 1s", "put after 1s", ""},
	} {
		ln, err := Parse(c.text)
		require.NoError(t, err, c.text)
		require.Equal(t, c.command, ln.WithoutOutcome(), c.text)
		require.Equal(t, c.outcome, ln.OutcomeIn(7), c.text)
	}
}

func TestParse_ExplainsErrors(t *testing.T) {
	for _, c := range []struct{ text, message string }{
		{`put x "1`, "missing closing quote, or missing space after it"},
		{`put x "1"2`, "missing closing quote"},
		{"put x \xff", "not valid UTF-8"},
		{"=> ok", "there is no command before =>"},
		{"get x =>", "invalid outcome after =>"},
		{"get x => 1 | 2", "invalid outcome after =>"},
		{"get x => stage2: 1", "invalid outcome after =>"},
		{"after soon get x", "soon is not a valid duration"},
	} {
		_, err := Parse(c.text)
		require.ErrorContains(t, err, c.message, c.text)
	}
}

func TestOutcome_DependsOnStage(t *testing.T) {
	ln, err := Parse(`get x => 1 | stage2: absent | stage4-5: error stale | stage6: "stage6:"`)
	require.NoError(t, err)
	for stage, want := range []string{"1", "1", "absent", "1", "error stale", "error stale", `"stage6:"`, "1"} {
		require.Equal(t, want, ln.OutcomeIn(stage), stage)
	}
}

func TestMatches_AcceptsBeginningOfError(t *testing.T) {
	for _, c := range []struct {
		outcome, answer string
		want            bool
	}{
		{"1", "1", true},
		{"1", "2", false},
		{"1", "11", false},
		{"a b", "a\nb", true},
		{`"a b"`, "a\nb", false},
		{"absent", `"absent"`, false},
		{"not swapped: 2", "not swapped: 2", true},
		{"error timeout", "error timeout: outcome unknown", true},
		{"error timeout", "error timeout", true},
		{"error", "error timeout: outcome unknown", true},
		{"error time", "error timeout: outcome unknown", false},
		{"error not", "error not_leader: n2", false},
		{"error unavailable", "error timeout: outcome unknown", false},
		{"o", "ok", false},
		{`"error"`, "error timeout", false},
	} {
		require.Equal(t, c.want, matches(c.outcome, c.answer), "%s, %s", c.outcome, c.answer)
	}
}
