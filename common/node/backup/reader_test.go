package backup

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

var testLimits = Limits{Key: 20, Value: 100}

// released holds the contents of testdata/version1.jsonl, which "kv export" wrote. Never regenerate that file: every
// later release must read it.
var released = []Pair{
	{Key: "a\nb", Value: "two\r\nlines\n"},
	{Key: "empty", Value: ""},
	{Key: "password", Value: "hunter2"},
	{Key: "ключ", Value: "\x00\x1b\u2028\ufeff<\"\\😀"},
}

func TestReader_ReadsReleasedExportHoweverItWasSaved(t *testing.T) {
	text := fixture(t)
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	require.NoError(t, err)
	lines := strings.SplitAfter(text, "\n")

	for name, variant := range map[string]string{
		"unchanged":        text,
		"CRLF and BOM":     "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"),
		"UTF-16":           utf16,
		"blank lines":      "\n" + strings.ReplaceAll(text, "\n", "\n \n"),
		"no final newline": strings.TrimSpace(text),
		"only the keys":    strings.Join(lines[1:1+len(released)], ""),
	} {
		pairs, err := readAll(variant)
		require.NoError(t, err, name)
		require.Equal(t, released, pairs, name)
	}
}

func TestWriter_StillWritesReleasedFormat(t *testing.T) {
	h, err := ReadHeader(strings.NewReader(fixture(t)))
	require.NoError(t, err)
	require.Equal(t, fixture(t), exported(t, h, released...))
}

func TestReader_AcceptsExportOfEmptyStore(t *testing.T) {
	pairs, err := readAll(exported(t, Header{Cluster: "c"}))
	require.NoError(t, err)
	require.Empty(t, pairs)
}

func TestReader_RefusesEveryTruncation(t *testing.T) {
	text := strings.TrimSpace(fixture(t))
	for n := 1; n < len(text); n++ {
		_, err := readAll(text[:n])
		require.Regexp(t, `^line \d: `, err, "cut after %d bytes", n)
	}
}

func TestReader_NoFlippedBitChangesTheData(t *testing.T) {
	text := fixture(t)
	for bit := range 8 * len(text) {
		damaged := []byte(text)
		damaged[bit/8] ^= 1 << (bit % 8)

		if pairs, err := readAll(string(damaged)); err == nil {
			require.Equal(t, released, pairs, "bit %d", bit)
		}
	}
}

func TestReader_NamesBadLineWithoutQuotingIt(t *testing.T) {
	const good = `{"key":"k","value":"hunter2"}` + "\n"
	text := fixture(t)
	_, headless, _ := strings.Cut(text, "\n")

	for input, want := range map[string]string{
		"":                             "the input is empty",
		"\ufeff\r\n\n":                 "the input is empty",
		good + "\nhunter2":             "line 3: this isn't one complete JSON object",
		"{\n" + `"key": "hunter2"`:     "line 1: this isn't one complete JSON object",
		`{"hunter2":"v"}`:              "line 1: a line must have exactly two fields",
		`{"key":"hunter2"}`:            "line 1: a line must have exactly two fields",
		`{"key":"k","value":null}`:     "line 1: a line must have exactly two fields",
		`{"key":"k","value":2}`:        "line 1: a line must have exactly two fields",
		`{"key":"","value":"hunter2"}`: "line 1: the key is empty",

		`{"key":"k","value":"hunter2","ttl":1}`:                       "line 1: a line must have exactly two fields",
		`{"key":"k","value":"hunter2` + "\xff\"}":                     "line 1: this isn't valid UTF-8",
		`{"key":"k","value":"hunter2\ud800"}`:                         "line 1: ",
		`{"key":"` + strings.Repeat("hunter2", 3) + `","value":""}`:   "line 1: the key is 21 bytes long",
		`{"key":"k","value":"` + strings.Repeat("hunter2", 15) + `"}`: "line 1: the value is 105 bytes long",
		good + strings.Repeat("x", maxLine+1):                         "line 2: the line is longer",
		good + good + `{"key":"k","value":"other"}`:                   "line 3: this key has a different value",

		text + good: "line 7: the export has ended",
		good + text: "line 2: an export begins in the middle",
		headless:    "line 5: an export ends here, but its first line is missing",
		strings.Replace(text, "hunter2", "hunter3", 1):                       "line 6: the export doesn't match",
		strings.Replace(text, `{"key":"empty","value":""}`, "", 1):           "line 6: the export should have 4 keys",
		strings.Replace(text, `"version":1`, `"version":2,"new":"field"`, 1): "line 1: the export has version 2",
	} {
		_, err := readAll(input)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "hunter")
	}
}

func TestCheckRepeats_FindsKeyInAnyPass(t *testing.T) {
	const keys, perPass = 20, 3
	var text strings.Builder
	for i := range keys {
		fmt.Fprintf(&text, `{"key":"%d","value":""}`+"\n", i)
	}

	for i := range keys {
		repeated := text.String() + fmt.Sprintf(`{"key":"%d","value":"other"}`, i)
		in := Input{Keys: keys + 1, text: strings.NewReader(repeated), limits: testLimits}
		want := fmt.Sprint("line 21: this key has a different value on line ", i+1)
		require.EqualError(t, in.checkRepeats(perPass), want)
	}
}

func fixture(t *testing.T) string {
	text, err := os.ReadFile("testdata/version1.jsonl")
	require.NoError(t, err)
	return string(text)
}

// readAll checks text as the import command does, and returns its keys.
func readAll(text string) (pairs []Pair, err error) {
	in, err := Check(strings.NewReader(text), testLimits, func(int) {})
	if err != nil {
		return nil, err
	}
	defer in.Close()

	err = in.Each(context.Background(), func(p Pair) error {
		pairs = append(pairs, p)
		return nil
	})
	return pairs, err
}

func exported(t *testing.T, h Header, pairs ...Pair) string {
	var text strings.Builder
	w, err := NewWriter(&text, h)
	require.NoError(t, err)
	for _, p := range pairs {
		require.NoError(t, w.Write(p))
	}
	require.NoError(t, w.Finish())
	return text.String()
}
