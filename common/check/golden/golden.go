// Package golden runs scripts against a consensus algorithm, and compares what the nodes do with golden traces. A
// script decides everything: which message arrives when, and which node crashes. The commands are in commands.go.
//
// A script and its trace are in one file, NAME.trace. It has sections with an empty line between them. A section is
// some lines of the script, a line ----, and the trace of those lines.
//
// The nodes and the checks are the simulator's. So the safety properties must hold, but for those that a script
// declares: "violates Leader Completeness".
//
// Each script is also a figure, which "make watch" shows. A comment is the caption of the picture that the commands
// after it lead to.
package golden

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/core"
)

const (
	extension = ".trace"
	// separator stands between the lines of a script and the trace.
	separator = "----\n"
)

// Run runs each script in dir as a subtest, and requires the events and states of its trace. The wording of reasons
// doesn't matter: see [RunReasons]. With update, it writes the new traces to the files. It fails if dir has no script.
func Run(t *testing.T, a core.Algorithm, dir string, update bool) {
	t.Helper()
	forEachFile(t, dir, func(t *testing.T, file, want string) {
		got := replay(t, a, want)
		if update {
			require.NoError(t, os.WriteFile(file, []byte(got), 0o644))
			return
		}
		compare(t, file, withoutReasons(want), withoutReasons(got))
	})
}

// RunReasons is like Run, but requires the complete traces, with the reasons that the nodes give.
func RunReasons(t *testing.T, a core.Algorithm, dir string) {
	t.Helper()
	forEachFile(t, dir, func(t *testing.T, file, want string) {
		compare(t, file, want, replay(t, a, want))
	})
}

var reasons = regexp.MustCompile(`(?m)^ +because .*\n`)

func withoutReasons(trace string) string { return reasons.ReplaceAllString(trace, "") }

func compare(t *testing.T, file, want, got string) {
	t.Helper()
	if diff := cmp.Diff(strings.Split(want, "\n"), strings.Split(got, "\n")); diff != "" {
		t.Fatalf("%s differs (-want +got); to accept the new trace, run the test with -update\n%s", file, diff)
	}
}

// forEachFile runs a subtest with the path and the text of each script in dir.
func forEachFile(t *testing.T, dir string, test func(t *testing.T, file, text string)) {
	t.Helper()
	names, err := scriptNames(dir)
	require.NoError(t, err)

	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(dir, name+extension)
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			test(t, file, normalize(string(text)))
		})
	}
}

// scriptNames returns the names of the scripts in dir, without the extension. It's an error if there's none.
func scriptNames(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	var names []string
	for _, entry := range entries {
		name, isScript := strings.CutSuffix(entry.Name(), extension)
		hidden := strings.HasPrefix(entry.Name(), ".") // macOS leaves ._NAME around, and Emacs .#NAME
		if isScript && !hidden {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("there is no script in %s; the name of one ends with %s", dir, extension)
	}
	return names, nil
}

// normalize undoes what editors and Git may do to a text: a byte order mark, CR LF, and more or fewer final newlines.
func normalize(text string) string {
	text = strings.TrimPrefix(text, "\uFEFF")
	text = strings.ReplaceAll(text, "\r\n", "\n")
	return strings.TrimRight(text, "\n") + "\n"
}

// replay runs the script in the text of a file, and returns that text with the new traces.
func replay(t testing.TB, a core.Algorithm, text string) string {
	s := newScript(t, a)
	defer s.writePage() // after a failure or a panic, it shows what led to that

	var sections []string
	for section := range strings.SplitSeq(strings.TrimRight(text, "\n"), "\n\n") {
		lines, _, _ := strings.Cut(section+"\n", separator)
		for line := range strings.Lines(lines) {
			s.run(line)
		}
		sections = append(sections, lines+separator+s.out.String())
		s.out.Reset()
	}

	s.end()
	return strings.Join(sections, "\n")
}
