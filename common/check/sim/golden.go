//go:build !js

package sim

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/web/recording"
)

// separator stands between the lines of a script and the trace.
const separator = "----"

// Golden runs the scripts in each file of the pattern, and requires the events and states in the traces there. The
// wording of reasons doesn't matter: see [GoldenReasons]. With update, it writes the new traces to the files.
// Either way, the safety properties must hold, but for those that a script declares: "violates Leader Completeness".
//
// A file has sections with an empty line between them. A section is some lines of a script, a line ----, and the trace.
func Golden(t *testing.T, a Algorithm, pattern string, update bool) {
	t.Helper()
	golden(t, a, pattern, update, withoutReasons)
}

// GoldenReasons requires the complete traces, with the reasons that the nodes give.
func GoldenReasons(t *testing.T, a Algorithm, pattern string) {
	t.Helper()
	golden(t, a, pattern, false, func(trace string) string { return trace })
}

var reasons = regexp.MustCompile(`(?m)^ +because .*\n`)

func withoutReasons(trace string) string { return reasons.ReplaceAllString(trace, "") }

func golden(t *testing.T, a Algorithm, pattern string, update bool, compared func(trace string) string) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.NotEmpty(t, files, "no files match %s", pattern)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), filepath.Ext(file)), func(t *testing.T) {
			want, err := os.ReadFile(file)
			require.NoError(t, err)
			got := replay(t, a, string(want))
			if update {
				require.NoError(t, os.WriteFile(file, []byte(got), 0o644))
			} else if diff := cmp.Diff(strings.Split(compared(string(want)), "\n"), strings.Split(compared(got), "\n")); diff != "" {
				t.Fatalf("%s differs (-want +got); to accept the new trace, run the test with -update\n%s", file, diff)
			}
		})
	}
}

// replay runs the script in a file and returns the file with the new traces. It also leaves a page that shows them,
// which go test -artifacts keeps. After a panic, the page shows what led to it.
func replay(t testing.TB, a Algorithm, file string) string {
	s := newScript(t, a)
	defer func() {
		page, err := os.Create(filepath.Join(t.ArtifactDir(), "recording.html"))
		require.NoError(t, err)
		defer page.Close()
		require.NoError(t, recording.FromTrace(path.Base(t.Name()), s.events).WriteHTML(page))
	}()
	var sections []string
	for section := range strings.SplitSeq(strings.TrimRight(file, "\n"), "\n\n") {
		commands, _, _ := strings.Cut(section+"\n", separator+"\n")
		for line := range strings.Lines(commands) {
			s.run(line)
		}
		sections = append(sections, commands+separator+"\n"+s.out.String())
		s.out.Reset()
	}
	s.end()
	return strings.Join(sections, "\n")
}
