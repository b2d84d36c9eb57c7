package learn

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/tools/txtar"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// A testLesson has the exercises Wait and Add, both in one file.
type testLesson struct {
	*lesson
	t         *testing.T
	workbook  stages.Workbook
	dir       string
	wait, add exercise
}

const counterFile = "counter/counter.go"

func newTestLesson(t *testing.T) *testLesson {
	archive, err := txtar.ParseFile("testdata/workbook.txtar")
	require.NoError(t, err)
	files, err := txtar.FS(archive)
	require.NoError(t, err)

	root := filepath.Join(t.TempDir(), "[2026] course")
	require.NoError(t, os.CopyFS(root, files))
	w, err := stages.Open(root)
	require.NoError(t, err)

	l := &testLesson{t: t, workbook: w, dir: filepath.Join(t.TempDir(), "my code")}
	l.reopen()
	l.wait = l.exercises[0]
	l.add = l.exercises[1]
	return l
}

func (l *testLesson) reopen() {
	var err error
	l.lesson, err = openLesson(io.Discard, l.workbook, l.workbook.Stages[0], l.dir)
	require.NoError(l.t, err)
}

// press runs the lesson with this input, and returns its output.
func (l *testLesson) press(input string) string {
	var out strings.Builder
	l.out = &out
	require.NoError(l.t, l.run(l.t.Context(), strings.NewReader(input)))
	return out.String()
}

// write gives a function a body, as the reader would.
func (l *testLesson) write(e exercise, body string) {
	attempt, err := l.attempt(e)
	require.NoError(l.t, err)

	function := strings.Replace(e.empty(), notWritten, body, 1)
	require.NoError(l.t, stages.WriteFile(l.file(attempt.Path), attempt.Replace(function)))
}

func (l *testLesson) read(path string) string {
	text, err := stages.ReadFile(l.file(path))
	require.NoError(l.t, err)
	return string(text)
}

func TestLesson_KeepsProgressBetweenSessions(t *testing.T) {
	l := newTestLesson(t)
	require.Contains(t, l.read(counterFile), "func Wait() "+emptyBody)
	require.NotContains(t, l.read(counterFile), `"time"`)
	require.Contains(t, l.press("h\nq\n"), "Hint 1 of")

	l.reopen()
	require.Contains(t, l.press("h\ns\nq\n"), "Hint 2 of")

	l.reopen()
	require.Contains(t, l.press("l\n"), "skipped  counter Wait")
	require.Contains(t, l.read(counterFile), "func Wait() { time.Sleep(0) }")
	require.Contains(t, l.read(counterFile), `import "time"`)
	require.Contains(t, l.read(counterFile), "Add(more int) int "+emptyBody)
}

func TestLesson_KeepsAttemptsThatItOverwrites(t *testing.T) {
	l := newTestLesson(t)
	require.NoError(t, l.skip(l.wait))
	require.NoFileExists(t, l.file(attemptsFile), "the reader has written nothing")

	l.write(l.add, "return 41")
	require.NoError(t, os.Remove(l.file(progressFile)))
	l.reopen() // empties all functions again

	l.write(l.add, "c.n = 42\n\t"+notWritten)
	require.NoError(t, l.skip(l.add))
	require.Contains(t, l.read(attemptsFile), "return 41")
	require.Contains(t, l.read(attemptsFile), "c.n = 42")
}

func TestLesson_AcceptsOtherCorrectSolution(t *testing.T) {
	l := newTestLesson(t)
	require.NoError(t, l.skip(l.wait))

	l.write(l.add, "return 0")
	err := l.test(t.Context(), l.add)
	require.ErrorContains(t, err, "TestAdd_ReturnsSum/once fails at counter_test.go:10: got 0\n")
	require.ErrorContains(t, err, "It adds (§2).")

	l.write(l.add, "c.n += int(math.Max(0, float64(more)))\n\treturn c.n") // without the import
	silence, keyboard := io.Pipe()
	defer keyboard.Close()
	require.NoError(t, l.run(t.Context(), silence))

	l.reopen()
	require.Equal(t, "solved", l.progress.Done["counter Counter.Add"])
}

func TestLesson_RunsProgramBeforeAllIsWritten(t *testing.T) {
	require.Contains(t, newTestLesson(t).press("r\n"), "sum: 7\n")
}

func TestLesson_NamesReadersLine(t *testing.T) {
	l := newTestLesson(t)
	l.timeout = 3 * time.Second

	l.write(l.add, "return nil") // below an import that the build adds
	require.ErrorContains(t, l.test(t.Context(), l.add), counterFile+":9:9: cannot use nil")
	l.write(l.add, notWritten)

	place := l.file(counterFile) + ":13" // below a longer function that the build adds
	l.write(l.wait, `panic("no time")`)
	require.ErrorContains(t, l.test(t.Context(), l.wait), "TestWait_Returns panics at "+place+":\n  no time\n")

	l.write(l.wait, "for { }")
	require.ErrorContains(t, l.test(t.Context(), l.wait), "TestWait_Returns hangs at "+place+"\n")
}

func TestLesson_ShowsLineOfTestInsteadOfHelper(t *testing.T) {
	const output = `    helpers_test.go:5:
        	Error Trace:	/my code/stage0-first/counter/helpers_test.go:5
        	            				/my code/stage0-first/counter/sum_test.go:33
        	Error:      	Not equal:
        	            	expected: 1
        	            	actual  : 2
        	Test:       	TestSum
        	Messages:   	after a retry
`
	l := newTestLesson(t)
	run := toolchain.TestRun{Events: []toolchain.Event{{Action: "fail", Test: "TestSum", Output: output}}}

	want := "TestSum fails at " + l.file("counter/sum_test.go") + ":33:\n" +
		"  Not equal:\n  expected: 1\n  actual  : 2\n  after a retry"
	require.Equal(t, want, l.explain(l.wait, run))
}

// All functions of the real stages can be emptied, built with the workbook's versions, and put back as they were.
func TestLesson_RestoresEveryFunction(t *testing.T) {
	w, err := stages.Open(".")
	require.NoError(t, err)

	for _, s := range w.Stages {
		l, err := openLesson(io.Discard, w, s, t.TempDir())
		require.NoError(t, err)
		built := l.build().Overlay

		for _, e := range l.exercises {
			attempt, err := l.attempt(e)
			require.NoError(t, err)
			require.False(t, isWritten(attempt))
			require.Contains(t, string(built[attempt.Path]), e.solution.Text())
			require.NoError(t, l.skip(e))
		}
		require.NoFileExists(t, l.file(attemptsFile))

		for _, e := range l.exercises {
			want := respellImports(e.solution.Src, s)
			got, err := stages.ReadFile(l.file(e.solution.Path))
			require.NoError(t, err)

			require.ElementsMatch(t, importPaths(want), importPaths(got), "%s in %s", e, s.Name)
			require.ElementsMatch(t, importPaths(want), importPaths(built[e.solution.Path]), "%s in %s", e, s.Name)
			require.Equal(t, withoutHeader(want), withoutHeader(got), "%s in %s", e, s.Name)
		}
	}
}

func importPaths(src []byte) []string {
	var paths []string
	for _, spec := range parseHeader(src).Imports {
		paths = append(paths, importPath(spec))
	}
	return paths
}

func withoutHeader(src []byte) string {
	return string(header("", src).Replace(""))
}
