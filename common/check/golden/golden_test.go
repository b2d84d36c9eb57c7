package golden

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/internal/toy"
	"raftworkbook/common/node/trace"
)

const goldenFile = `# n1 leads.
nodes 1
lead n1
----
n1   lead
     before    follower t0 last=0@0 commit=0 applied=0
     after     leader   t1 last=1@1 commit=0 applied=0
     because   told to lead
     persist   term 1 1@1
     log       1@1
n1   continue
     before    leader t1 last=1@1 commit=0 applied=0
     after     leader t1 last=1@1 commit=1 applied=1
     commit    1@1
     log       1@1

# Then it crashes.
crash n1
----
n1   crash
`

func TestGolden_ReplaysFile(t *testing.T) {
	for name, file := range map[string]string{
		"complete":       goldenFile,
		"old trace":      strings.ReplaceAll(goldenFile, "t1", "t7"),
		"without traces": "# n1 leads.\nnodes 1\nlead n1\n\n# Then it crashes.\ncrash n1",
	} {
		got, _ := replay(t, toy.Algorithm(""), file)
		require.Equal(t, goldenFile, got, name)
	}
}

func TestGolden_CommentsBecomeCaptions(t *testing.T) {
	s := newScript(t, toy.Algorithm(""))
	for line := range strings.Lines("nodes 2\nshow nothing\n# n1 leads,\n# alone.\ncut n1>n2\nlead n1\n# The end.\n") {
		s.run(line)
	}

	events, _ := s.recording().JSON(0)
	require.Regexp(t, `"caption":"n1 leads, alone.".*"kind":"cut".*"leader".*"caption":"The end."`, string(events))
}

func TestGolden_StoryHasCommentsEventsAndLogs(t *testing.T) {
	_, story := replay(t, toy.Algorithm(""), goldenFile+"\nrule a leader has an entry\n")
	require.Equal(t, "a leader has an entry", story.rule)
	require.Equal(t, []string{
		"n1 leads.",
		"    n1   lead",
		"         because   told to lead",
		"    index\t1\t",
		"    n1\t1\t leader in term 1, commit index 1",
		"",
		"Then it crashes.",
		"    n1   crash",
		"    n1\t down",
		"",
	}, story.rows)
}

func TestGolden_HighlightChoosesEvent(t *testing.T) {
	const lead = "n1 lead; because told to lead; "
	for script, want := range map[string]string{
		"lead n1":                                        lead,
		"highlight n1 continue\nlead n1":                 "n1 continue; ",
		"highlight n1\nlead n1":                          lead,
		"highlight commit 1@1\nlead n1":                  "n1 continue; commit 1@1; ",
		"lead n1\nhighlight n1\ncrash n1":                "n1 crash; ",
		"highlight nothing\nlead n1\npropose n1 nothing": "",
		"highlight nothing\n# Next.\nlead n1":            lead,
	} {
		_, story := replay(t, toy.Algorithm(""), "nodes 1\n"+script)

		got := ""
		for _, row := range story.rows {
			if isEvent := strings.HasPrefix(row, " ") && !strings.Contains(row, "\t"); isEvent {
				got += withoutPadding(strings.TrimSpace(row)) + "; "
			}
		}
		require.Equal(t, want, got, script)
		require.Empty(t, story.unmatched, script)
	}
}

func TestGolden_HighlightKeepsFirstMatchEvenIfAnotherCitesRule(t *testing.T) {
	s := story{highlight: "conflict"}
	s.note(trace.Event{Node: "n1", Because: []trace.Reason{{Text: "conflict"}}})
	s.note(trace.Event{Node: "n2", Because: []trace.Reason{{Text: "conflict", Rule: "§5.3"}}})
	require.Equal(t, "n1", s.event.Node)
}

func TestGolden_SecondHighlightIsAnError(t *testing.T) {
	require.Contains(t, runScript(t, toy.Algorithm(""), "highlight a\nhighlight b\n"), "only one highlight")
}

// A failed subtest fails its parent too, so this test runs itself in another process and examines the output.
func TestGolden_UnmatchedHighlightFailsOnlyRunReasons(t *testing.T) {
	if dir := os.Getenv("GOLDEN_TEST_DIR"); dir != "" {
		t.Run("Run", func(t *testing.T) { Run(t, toy.Algorithm(""), dir, false) })
		t.Run("RunReasons", func(t *testing.T) { RunReasons(t, toy.Algorithm(""), dir) })
		return
	}

	// Each highlight matches only the event under the other comment.
	file := strings.NewReplacer("lead n1\n", "highlight crash\nlead n1\n", "crash n1\n", "highlight told\ncrash n1\n")
	t.Setenv("GOLDEN_TEST_DIR", directoryWith(t, map[string]string{"crash.trace": file.Replace(goldenFile)}))
	out, err := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$").CombinedOutput()

	require.Error(t, err)
	require.Contains(t, string(out), "PASS: "+t.Name()+"/Run/crash")
	require.Contains(t, string(out), "FAIL: "+t.Name()+"/RunReasons/crash")
	require.Contains(t, string(out), "highlight crash: no event")
	require.Contains(t, string(out), "highlight told: no event")
}

func TestGolden_StoryWithoutRuleEndsWithTitle(t *testing.T) {
	_, story := replay(t, toy.Algorithm(""), "## A leader crashes\n"+goldenFile)
	require.Equal(t, "A leader crashes", story.rule)
}

func TestGolden_NewScriptsFailureMentionsUpdate(t *testing.T) {
	const script = "nodes 1\nlead n1\n"
	got, _ := replay(t, toy.Algorithm(""), script)
	require.Contains(t, failureOf(t, func(t testing.TB) { compare(t, "new.trace", script, got) }), "-update")
}

func TestGolden_StoryShowsSavedVote(t *testing.T) {
	s := story{hasSteps: true, event: &trace.Event{Node: "n3", Persist: "term 1, vote for n1"}}
	s.event.Because = []trace.Reason{{Text: "it was asked"}}
	s.endSteps(nil)
	require.Contains(t, s.rows, "         persist   term 1, vote for n1")
}

// A trace is written only after a successful replay, so -update can't hide an undeclared violation.
func TestGolden_ViolationMustBeDeclared(t *testing.T) {
	const twoLeaders, declaration = "lead n1\ndeliver\nlead n2\n", "violates Election Safety\n"
	failure := func(bug, file string) string {
		return failureOf(t, func(t testing.TB) { replay(t, toy.Algorithm(bug), file) })
	}
	require.Contains(t, failure("leads a term twice", twoLeaders), "✗ Election Safety is violated: n2 is")
	require.Empty(t, failure("leads a term twice", declaration+twoLeaders))
	require.Contains(t, failure("", declaration+twoLeaders), "the script never violates this property")
}

func TestGolden_IgnoresReasons(t *testing.T) {
	for _, c := range []struct {
		old, changed   string
		events, reason bool // whether the traces still match without and with the reasons
	}{
		{"", "", true, true},
		{"told to lead", "because I can", true, false},
		{"     because   told to lead\n", "", true, false},
		{"commit=1", "commit=2", false, false},
	} {
		file := strings.Replace(goldenFile, c.old, c.changed, 1)
		got, _ := replay(t, toy.Algorithm(""), file)
		require.Equal(t, c.events, withoutReasons(file) == withoutReasons(got), c.old)
		require.Equal(t, c.reason, file == got, c.old)
	}
}

// directoryWith creates a directory containing the given files. Its name includes brackets, to catch code that treats
// the path as a glob pattern.
func directoryWith(t *testing.T, files map[string]string) string {
	dir := filepath.Join(t.TempDir(), "test data [1]")
	require.NoError(t, os.Mkdir(dir, 0o755))
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return dir
}

func TestGolden_ShowsFirstDifference(t *testing.T) {
	const same = "lead n1\n----\nn1 lead\n\ndeliver\n----\nn2 recv\n  log 1\nn3 recv\n  log 2\n"
	require.Equal(t, `✗ the nodes must do what the golden trace says
    deliver
    ----
    n3 recv
      log 2
  the next line is
    (nothing more)
  it must be
      send n1`, firstDifference(same+"  send n1\n  send n2\n", same).String())
}

func TestGolden_BlamesPaddingLast(t *testing.T) {
	const want = "before follower  t0\nafter  candidate t1\n"
	require.Contains(t, firstDifference(want, "before follower t0\nafter  leader   t1\n").Problem, "must be\n  after")
	require.Contains(t, firstDifference(want, "before follower t0\nafter  candidate t1\n").Problem, "must be\n  before")
}

func TestGolden_UpdatesFile(t *testing.T) {
	dir := directoryWith(t, map[string]string{"crash.trace": strings.ReplaceAll(goldenFile, "t1", "t7")})
	Run(t, toy.Algorithm(""), dir, true)

	updated, err := os.ReadFile(filepath.Join(dir, "crash.trace"))
	require.NoError(t, err)
	require.Equal(t, goldenFile, string(updated))
}

func TestGolden_AcceptsWhatEditorsLeave(t *testing.T) {
	dir := directoryWith(t, map[string]string{
		"crlf.trace":       strings.ReplaceAll(goldenFile, "\n", "\r\n"),
		"bom.trace":        "\uFEFF" + goldenFile,
		"no-newline.trace": strings.TrimSpace(goldenFile),
		"._crlf.trace":     "not a script",
		"crlf.trace~":      "not a script",
		"#crlf.trace#":     "not a script",
	})
	require.NoError(t, os.Symlink("reader@host.123", filepath.Join(dir, ".#crlf.trace")))

	names, err := scriptNames(dir)
	require.NoError(t, err)
	require.Equal(t, []string{"bom", "crlf", "no-newline"}, names)
	Run(t, toy.Algorithm(""), dir, false)
	RunReasons(t, toy.Algorithm(""), dir)
}

func TestGolden_NoScriptIsAnError(t *testing.T) {
	_, err := scriptNames(directoryWith(t, map[string]string{"._crash.trace": ""}))
	require.ErrorContains(t, err, "there is no script in")
}
