// Package golden runs scripts against a consensus algorithm and compares the nodes' behavior with golden traces. A
// script controls everything, including when each message arrives and which nodes crash. commands.go lists the
// available commands.
//
// A script and its trace share one file, NAME.trace, which consists of sections separated by blank lines. Each section
// contains some script lines, the separator "----", and the trace that those lines produce.
//
// Scripts use the simulator's nodes and checks, so every safety property must hold unless the script declares
// otherwise, as in "violates Leader Completeness".
//
// Each script is also an animated figure that "make watch" can show. A comment in the script becomes the caption for
// the commands that follow it.
//
// "go test -v" prints a summary of each script, called its story: each comment, followed by one event and the
// resulting logs. The script can choose that event with the "highlight" command.
package golden

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/core"
	"raftworkbook/common/check/rule"
	"raftworkbook/common/node/textfile"
)

const (
	extension = ".trace"
	// separator divides a section's script lines from their trace.
	separator = "----\n"
)

// Run runs each script in dir as a subtest and checks that the events and states match the golden trace. It ignores the
// reasons that the nodes give; see [RunReasons]. If update is true, it rewrites the traces instead. It fails if dir
// contains no scripts.
func Run(t *testing.T, a core.Algorithm, dir string, update bool) {
	t.Helper()
	forEachFile(t, dir, func(t *testing.T, file, want string) {
		got, story := replay(t, a, want)
		story.tell(t)
		if update {
			require.NoError(t, os.WriteFile(file, []byte(got), 0o644))
			return
		}
		compare(t, file, withoutReasons(want), withoutReasons(got))
	})
}

// RunReasons is like Run, but also compares the reasons that the nodes give, and checks that every "highlight" command
// matches an event. Run can't check that, because a highlight may quote a reason.
func RunReasons(t *testing.T, a core.Algorithm, dir string) {
	t.Helper()
	forEachFile(t, dir, func(t *testing.T, file, want string) {
		got, story := replay(t, a, want)
		compare(t, file, want, got)
		for _, text := range story.unmatched {
			t.Errorf("%s: highlight %s: no event between this command and the next comment contains that text; "+
				"quote part of one line of the trace", file, text)
		}
	})
}

var reasons = regexp.MustCompile(`(?m)^ +because .*\n`)

func withoutReasons(trace string) string { return reasons.ReplaceAllString(trace, "") }

func compare(t testing.TB, file, want, got string) {
	t.Helper()
	if want != got {
		f := firstDifference(want, got)
		f.Advice = "This is the first difference from " + file + ".\n" +
			"If the script is new, or you changed it or the nodes on purpose, record the trace by adding -update."
		rule.Fatal(t, f)
	}
}

// firstDifference describes the first line at which two unequal traces differ. For context, it includes the section's
// script and the preceding lines of the same event.
func firstDifference(want, got string) rule.Failure {
	wantLines := strings.Split(want, "\n")
	gotLines := strings.Split(got, "\n")

	// A longer word also widens its column in earlier lines, so ignore padding unless it's the only difference.
	same := commonLines(want, got)
	if withoutPadding(want) != withoutPadding(got) {
		same = commonLines(withoutPadding(want), withoutPadding(got))
	}

	return rule.Failure{
		Rule:  "the nodes must do what the golden trace says",
		Given: strings.Join(situation(wantLines[:same]), "\n"),
		Problem: fmt.Sprintf("the next line is\n  %s\nit must be\n  %s",
			cmp.Or(gotLines[same], "(nothing more)"), cmp.Or(wantLines[same], "(nothing more)")),
	}
}

var padding = regexp.MustCompile(` +`)

func withoutPadding(trace string) string { return padding.ReplaceAllString(trace, " ") }

// commonLines returns the number of complete lines in the common prefix of a and b.
func commonLines(a, b string) int {
	same := 0
	for same < min(len(a), len(b)) && a[same] == b[same] {
		same++
	}
	return strings.Count(a[:same], "\n")
}

// situation returns the script lines and the last event of a trace's final section.
func situation(lines []string) []string {
	var script, event []string
	inScript := true
	for _, line := range lines {
		switch {
		case line == "":
			script = nil
			event = nil
			inScript = true
		case inScript:
			script = append(script, line)
			inScript = line+"\n" != separator
		case strings.HasPrefix(line, " "):
			event = append(event, line)
		default:
			event = []string{line}
		}
	}
	return append(script, event...)
}

// forEachFile runs test as a subtest for each script in dir, passing it the file's path and contents.
func forEachFile(t *testing.T, dir string, test func(t *testing.T, file, text string)) {
	t.Helper()
	names, err := scriptNames(dir)
	require.NoError(t, err)

	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(dir, name+extension)
			text, err := textfile.Read(file)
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
		hidden := strings.HasPrefix(entry.Name(), ".") // such as macOS's ._NAME files and Emacs's .#NAME locks
		if isScript && !hidden {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("there is no script in %s; script names must end in %s", dir, extension)
	}
	return names, nil
}

// normalize undoes an editor's changes to the end of a file: missing or extra newlines.
func normalize(text string) string {
	return strings.TrimRight(text, "\n") + "\n"
}

// replay runs the script in a trace file's contents. It returns the contents with regenerated traces, and the script's
// story.
func replay(t testing.TB, a core.Algorithm, text string) (string, story) {
	s := newScript(t, a)
	defer s.writePage() // deferred so that the page is also written after a failure or a panic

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
	return strings.Join(sections, "\n"), s.story
}
