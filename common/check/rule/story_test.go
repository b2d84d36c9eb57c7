package rule

import (
	"flag"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A listener is a testing.TB that captures its output and its cleanup function.
type listener struct {
	testing.TB
	failed  bool
	output  strings.Builder
	cleanup func()
}

func (l *listener) Failed() bool      { return l.failed }
func (l *listener) Output() io.Writer { return &l.output }
func (l *listener) Cleanup(f func())  { l.cleanup = f }

func TestTell_PrintsStoryOnlyIfVerboseTestPasses(t *testing.T) {
	verbose := flag.Lookup("test.v").Value
	defer verbose.Set(verbose.String())

	for _, tt := range []struct {
		verbose string
		failed  bool
		want    string
	}{
		{"true", false, "voter      1 2\ncandidate  is rejected\n✓ the rule\n"},
		{"false", false, ""},
		{"true", true, "n1 starts\nn1 stops\n"},
	} {
		l := &listener{TB: t, failed: tt.failed}
		must := Tell(l, "the rule")
		must.Given("voter", "1 2")
		must.Logf("%s starts", "n1")
		must.Log("n1", "stops")
		Say(New(must, "another rule"), "candidate\tis %s", "rejected")
		Say(New(l, "no story"), "nothing")
		Say(l, "nothing")

		require.NoError(t, verbose.Set(tt.verbose))
		l.cleanup()
		require.Equal(t, tt.want, l.output.String())
	}
}
