package golden

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/sim"
)

// Run runs the scripts in each file of the pattern, and requires the events and states in the traces there. The
// wording of reasons doesn't matter: see [RunReasons]. With update, it writes the new traces to the files.
// Either way, the safety properties must hold, but for those that a script declares: "violates Leader Completeness".
//
// A file has sections with an empty line between them. A section is some lines of a script, a line ----, and the trace.
func Run(t *testing.T, a core.Algorithm, pattern string, update bool) {
	t.Helper()
	golden(t, a, pattern, update, withoutReasons)
}

// RunReasons requires the complete traces, with the reasons that the nodes give.
func RunReasons(t *testing.T, a core.Algorithm, pattern string) {
	t.Helper()
	golden(t, a, pattern, false, func(trace string) string { return trace })
}

var reasons = regexp.MustCompile(`(?m)^ +because .*\n`)

func withoutReasons(trace string) string { return reasons.ReplaceAllString(trace, "") }

func golden(t *testing.T, a core.Algorithm, pattern string, update bool, compared func(trace string) string) {
	t.Helper()
	files, err := filepath.Glob(pattern + "/*.trace")
	require.NoError(t, err)
	require.NotEmpty(t, files, "no files match %s", pattern)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), filepath.Ext(file)), func(t *testing.T) {
			want, err := os.ReadFile(file)
			require.NoError(t, err)
			got := sim.Replay(t, a, string(want))
			if update {
				require.NoError(t, os.WriteFile(file, []byte(got), 0o644))
			} else if diff := cmp.Diff(strings.Split(compared(string(want)), "\n"), strings.Split(compared(got), "\n")); diff != "" {
				t.Fatalf("%s differs (-want +got); to accept the new trace, run the test with -update\n%s", file, diff)
			}
		})
	}
}
