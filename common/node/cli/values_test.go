package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestValueFile_IsStoredUnchanged(t *testing.T) {
	const value = "\ufeff-a\r\n\x00é \n"
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("full", []byte(value), 0o600))
	require.NoError(t, os.WriteFile("empty", nil, 0o600))

	for line, want := range map[string]map[string]string{
		"put k -value-file -":                    {"key": "k", "value": value},
		"put k -value-file full":                 {"key": "k", "value": value},
		"put k -value-file empty":                {"key": "k", "value": ""},
		"cas k old -value-file -":                {"key": "k", "expect": "old", "value": value},
		"cas k new -expect-file -":               {"key": "k", "expect": value, "value": "new"},
		"cas k -absent -value-file -":            {"key": "k", "value": value},
		"cas k -expect-file empty -value-file -": {"key": "k", "expect": "", "value": value},
	} {
		var sent request
		got := runWithInput(value, func(_ context.Context, _ []string, line []byte) ([]byte, error) {
			return []byte(`{"ok":true}`), json.Unmarshal(line, &sent)
		}, words(line)...)

		assert.Equal(t, result{stdout: "ok\n"}, got, line)
		assert.Equal(t, want, sent.Arguments, line)
	}
}

func TestValueFile_RejectsDoubtfulInput(t *testing.T) {
	for _, tc := range []struct{ line, input, want string }{
		{"put k -value-file -", "", "is empty, so the program that writes it may have failed"},
		{"put k -value-file " + os.DevNull, "", "is empty"},
		{"put k -value-file -", "\xff\xfea\x00", "not valid UTF-8"},
		{"put k -value-file -", strings.Repeat("x", maxValueFile+1), "longer than any value"},
		{"put k -value-file " + filepath.Join("no", "file"), "", "can't be read"},
		{"put k v -value-file -", "v", "usage: put"},
		{"put k -", "v", "argument 2 is a dash; write -value-file - "},
		{"cas k - -- v", "v", "argument 2 is a dash; write -expect-file - "},
		{"cas k -expect-file - -value-file -", "v", "only one of"},
		{"cas k v -expect-file - -absent", "v", "either -absent or -expect-file"},
	} {
		got := runWithInput(tc.input, nil, words(tc.line)...)
		assert.Contains(t, got.stderr, tc.want, tc.line)
		assert.Equal(t, result{stderr: got.stderr, code: Usage}, got, tc.line)
	}
}

func TestErrors_NeverQuoteValue(t *testing.T) {
	const pem = "-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----"
	for _, args := range [][]string{
		{"put", "k", pem},
		{"put", "k", "-hunter2"},
		{"put", "k", "-json=hunter2"},
		{"put", "k", "hunter2\xff"},
		{"put", "k", "-timeout", "hunter2"},
		{"put", "k", "-servers", "hunter2"},
		{"put", "k", "-value-file", "hunter2"},
		{"put", "k", "-value-file", "~hunter2"},
		{"put k hunter2"},
		{"get", pem},
		{"get", "k", "-password=hunter2"},
		{"first", "-data", pem},
		{"first", "--", pem},
	} {
		got := runWith(nil, args...)
		assert.NotContains(t, got.stderr, "hunter2")
		assert.Equal(t, result{stderr: got.stderr, code: Usage}, got, args)
	}
}
