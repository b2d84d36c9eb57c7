package main

import (
	"go/format"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const twoFunctions = `== sleeps_forever
It sleeps.
rule    It returns (§1).
test    counter TestWait_Returns
in counter Wait
-	time.Sleep(0)
+	select {}

== adds_nothing
It adds nothing.
rule    It adds (§2).
test    counter TestAdd_ReturnsSum/once, TestAdd_ReturnsSum/twice
in counter Counter.Add
-	c.n += more
`

// newTestLesson starts a lesson with the functions Wait and Add. source returns the reader's code.
func newTestLesson(t *testing.T) (start func() *lesson, source string) {
	w, dir := newBugWorkbook(t, twoFunctions), t.TempDir()
	start = func() *lesson {
		l, err := w.newLesson(w.stages[0], dir)
		require.NoError(t, err)
		return l
	}
	return start, filepath.Join(dir, "stage0-first", "counter", "counter.go")
}

func TestLesson_KeepsProgressBetweenSessions(t *testing.T) {
	start, source := newTestLesson(t)
	require.NoError(t, start().run(t.Context(), strings.NewReader("h\nh\nq\n")))
	require.Contains(t, read(t, source), `func Wait() {`+"\n\t"+notWritten)
	require.Contains(t, read(t, source), `import _ "time"`)
	l := start()
	require.Equal(t, 2, l.Hints)
	require.NoError(t, l.run(t.Context(), strings.NewReader("s\nl\nq\n")))
	require.Equal(t, map[string]string{"counter Wait": "skipped"}, start().Done)
	require.Contains(t, read(t, source), `func Wait() { time.Sleep(0) }`)
	require.Contains(t, read(t, source), `import "time"`)
	require.Contains(t, read(t, source), `func (c *Counter) Add(more int) int {`+"\n\t"+notWritten)
}

func TestLesson_KeepsAttemptsThatItOverwrites(t *testing.T) {
	start, source := newTestLesson(t)
	l := start()
	attempts := filepath.Join(l.own.dir, "attempts.txt")
	write := func(body string) {
		require.NoError(t, os.WriteFile(source, []byte(strings.Replace(read(t, source), notWritten, body, 1)), 0o644))
	}
	require.NoError(t, l.skip(l.exercises[0]))
	require.NoFileExists(t, attempts, "the reader has written nothing")

	write("return 41")
	require.NoError(t, os.Remove(l.file))
	l = start() // empties all functions again
	write("c.n = 42\n\t" + notWritten)
	require.NoError(t, l.skip(l.exercises[1]))
	require.Contains(t, read(t, attempts), "return 41")
	require.Contains(t, read(t, attempts), "c.n = 42")
}

func TestLesson_AcceptsOtherCorrectSolution(t *testing.T) {
	start, source := newTestLesson(t)
	l := start()
	require.NoError(t, l.run(t.Context(), strings.NewReader("s\nq\n")))
	empty := read(t, source)
	write := func(body string) {
		require.NoError(t, os.WriteFile(source, []byte(strings.Replace(empty, notWritten, body, 1)), 0o644))
	}
	write("return 0")
	err := l.test(t.Context(), l.exercises[1])
	require.ErrorContains(t, err, "TestAdd_ReturnsSum/once fails at counter_test.go:10: got 0\n")
	require.ErrorContains(t, err, "It adds (§2).")
	write("c.n = max(c.n, c.n+more)\n\treturn c.n")
	input, _ := io.Pipe() // the reader types nothing
	require.NoError(t, l.run(t.Context(), input))
	require.Equal(t, "solved", start().Done["counter Counter.Add"])
}

func TestLesson_RunsProgramBeforeAllIsWritten(t *testing.T) {
	start, source := newTestLesson(t)
	l := start()
	main := "package main\n\nimport \"mine/stage0-first/counter\"\n\nfunc main() { println(new(counter.Counter).Add(7)) }\n"
	require.NoError(t, os.WriteFile(filepath.Join(l.own.dir, "main.go"), []byte(main), 0o644))
	require.Contains(t, read(t, source), notWritten)
	m, err := l.build()
	require.NoError(t, err)
	defer m.remove()
	out, err := m.command(t.Context(), "run", ".").CombinedOutput()
	require.NoError(t, err)
	require.Equal(t, "7\n", string(out))
}

func TestLesson_NamesLineThatPanicsOrHangs(t *testing.T) {
	start, source := newTestLesson(t)
	l := start()
	l.timeout = 3 * time.Second
	empty := read(t, source)
	for body, want := range map[string]string{
		`panic("no time")`: "TestWait_Returns panics at " + source + ":15:\n  no time\n",
		`for { }`:          "TestWait_Returns hangs at " + source + ":15\n",
	} {
		at := strings.LastIndex(empty, notWritten)
		require.NoError(t, os.WriteFile(source, []byte(empty[:at]+body+"\n}\n"), 0o644))
		require.ErrorContains(t, l.test(t.Context(), l.exercises[0]), want)
	}
}

func TestLesson_ShowsLineOfTestInsteadOfHelper(t *testing.T) {
	start, _ := newTestLesson(t)
	l := start()
	failure := l.explain(l.exercises[0], []event{{Action: "fail", Test: "TestSum", Output: `    helpers_test.go:5: 
        	Error Trace:	mine/stage0-first/counter/helpers_test.go:5
        	            				mine/stage0-first/counter/sum_test.go:33
        	Error:      	Not equal: 
        	            	expected: 1
        	            	actual  : 2
        	Test:       	TestSum
        	Messages:   	after a retry
`}})
	require.Equal(t, "TestSum fails at "+filepath.Join(l.own.dir, "counter/sum_test.go")+":33:\n  Not equal: \n  expected: 1\n  actual  : 2\n  after a retry", failure)
}

// All functions can be emptied, built with the workbook's versions, and put back as they were.
func TestLesson_RestoresEveryFunction(t *testing.T) {
	w, err := openWorkbook(".")
	require.NoError(t, err)
	for _, s := range w.stages {
		dir := t.TempDir()
		original, err := w.copyStage(s, filepath.Join(dir, "original"))
		require.NoError(t, err)
		l, err := w.newLesson(s, filepath.Join(dir, "mine"))
		require.NoError(t, err)
		m, err := l.build()
		require.NoError(t, err)
		defer m.remove()
		for _, e := range l.exercises {
			p, err := findFunction(l.own.dir, e.pkg, e.decl)
			require.NoError(t, err)
			require.Contains(t, p.text(), notWritten)
			require.NotContains(t, read(t, m.copies[p.file]), notWritten)
		}
		for _, e := range l.exercises {
			require.NoError(t, l.skip(e))
		}
		require.NoFileExists(t, filepath.Join(l.own.dir, "attempts.txt"))
		for _, e := range l.exercises {
			p, err := findFunction(original.dir, e.pkg, e.decl)
			require.NoError(t, err)
			want, err := format.Source(p.src)
			require.NoError(t, err)
			require.True(t, string(want) == read(t, strings.Replace(p.file, original.dir, l.own.dir, 1)), "%s in stage %d", e, s.number)
		}
	}
}

// The lists name bugs that exist in their stages, and scenes.
func TestLists_MatchCatalogueAndScenes(t *testing.T) {
	w, err := openWorkbook(".")
	require.NoError(t, err)
	bugs, err := loadBugs(w)
	require.NoError(t, err)
	requireBug := func(name string, first, last int) {
		b, err := findBug(bugs, name)
		require.NoError(t, err)
		require.True(t, b.first <= first && last <= b.last, "%s is in stages %d to %d", name, b.first, b.last)
	}
	searches, err := parseSearches(searchesText)
	require.NoError(t, err)
	for _, s := range searches {
		requireBug(s.bug, s.first, s.last)
	}
	hunts, err := parseHunts(huntsText)
	require.NoError(t, err)
	for _, q := range hunts {
		requireBug(q.bug, q.first, q.last)
		for number := q.first; number <= q.last; number++ {
			text, err := q.text(w.stages[number])
			require.NoError(t, err)
			require.NotEmpty(t, text, q.bug)
		}
	}
}
