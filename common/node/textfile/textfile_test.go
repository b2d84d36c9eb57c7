package textfile

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDecode_GivesSameTextHoweverItWasSaved(t *testing.T) {
	for saved, want := range map[string]string{
		"":                                  "",
		"a":                                 "a",
		"é\n\nb":                            "é\n\nb",
		"é\r\n\r\nb\r\n":                    "é\n\nb\n",
		"é\r\rb\r":                          "é\n\nb\n",
		"\ufeffé\n":                         "é\n",
		"\xff\xfe\xe9\x00\r\x00\n\x00b\x00": "é\nb",
		"\xfe\xff\x00\xe9\x00\r\x00\n\x00b": "é\nb",
		"\xe9 isn't UTF-8":                  "\xe9 isn't UTF-8", // the caller must be able to reject it
		"\ufeff\xe9 isn't UTF-8":            "\xe9 isn't UTF-8",
		strings.Repeat("line\r\n", 10_000):  strings.Repeat("line\n", 10_000),
	} {
		assert.Equal(t, want, string(Decode([]byte(saved))))

		streamed, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(saved))))
		require.NoError(t, err)
		assert.Equal(t, want, string(streamed))
	}
}
