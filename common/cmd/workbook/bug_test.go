package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"
)

const counter = `package counter

import "time"

// Counter counts.
type Counter struct {
	n int // never falls
}

func (c *Counter) Add(more int) int {
	if more > 0 {
		c.n += more // even 0
	}
	return c.n
}

func Wait() { time.Sleep(0) }
`

const counterTest = `package counter

import "testing"

func TestAdd_ReturnsSum(t *testing.T) {
	for _, name := range []string{"once", "twice"} {
		t.Run(name, func(t *testing.T) {
			var c Counter
			if n := c.Add(2); n != 2 {
				t.Fatalf("got %d", n)
			}
		})
	}
}

func TestAdd_Exists(t *testing.T) { new(Counter).Add(0) }

func TestWait_Returns(t *testing.T) { Wait() }
`

// newBugWorkbook returns a workbook with stages 0 and 1, which are alike, and a catalogue for stage 0.
func newBugWorkbook(t *testing.T, catalogue string) workbook {
	t.Helper()
	root := t.TempDir()
	for file, text := range map[string]string{
		"go.mod":                                "module raftworkbook\n\ngo 1.26\n",
		"go.sum":                                "",
		"stage0-first/counter/counter.go":       counter,
		"stage0-first/counter/counter_test.go":  counterTest,
		"stage1-second/counter/counter.go":      strings.ReplaceAll(counter, "more", "delta"),
		"stage1-second/counter/counter_test.go": counterTest,
		"common/course/bugs/0-first.txt":        catalogue,
	} {
		file = filepath.Join(root, file)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
	}
	w, err := openWorkbook(root)
	require.NoError(t, err)
	return w
}

// loadBug returns the only bug of a catalogue, and its workbook.
func loadBug(t *testing.T, catalogue string) (bug, workbook) {
	t.Helper()
	w := newBugWorkbook(t, catalogue)
	bugs, err := loadBugs(w)
	require.NoError(t, err)
	require.Len(t, bugs, 1)
	return bugs[0], w
}

const header = `== broken
It breaks.
rule    It works (§5).
test    counter TestAdd_ReturnsSum/twice, TestAdd_Exists
`

func TestVariant_EditsFindCodeByTokens(t *testing.T) {
	b, w := loadBug(t, header+`in counter Counter
 	n int
+	last int
in counter Counter.Add
-	more>0
+	more >= 0
...
-	return c.n
+	c.last = more
+	return c.last
from stage 1:
in counter Wait
-	time.Sleep(0)
+	time.Sleep(time.Hour)
`)
	edited := func(s stage) string {
		files, err := b.in(s).apply(s.dir)
		require.NoError(t, err)
		return string(files[filepath.Join(s.dir, "counter", "counter.go")])
	}
	want := strings.NewReplacer("n int // never falls\n", "n    int // never falls\n\tlast int\n", "more > 0", "more >= 0",
		"return c.n", "c.last = more\n\treturn c.last").Replace(counter)
	require.Empty(t, cmp.Diff(want, edited(w.stages[0])))
	require.Contains(t, edited(w.stages[1]), "time.Sleep(time.Hour)")
}

func TestVariant_SaysWhichCodeIsMissing(t *testing.T) {
	b, w := loadBug(t, header+"in counter Counter.Add\n-\treturn c.total\n+\treturn 0\n")
	_, err := b.in(w.stages[0]).apply(w.stages[0].dir)
	require.EqualError(t, err, "counter.Counter.Add doesn't have this code:\n\treturn c.total\n")
}

func TestParseBugs_NamesLineOfMistake(t *testing.T) {
	for text, want := range map[string]string{
		"rule    first\n":                    `1: "rule    first": expected "== name" first`,
		header + "tests   counter\n":         `5: "tests   counter": there is no such key`,
		header + "in a B\n+\tnew\n-\told\n":  `7: "-\told": an edit has`,
		"== a\ntext\ntest    TestA, TestB\n": `3: "test    TestA, TestB": expected "PACKAGE TestA`,
	} {
		_, err := parseBugs(text, 0)
		require.ErrorContains(t, err, want)
	}
}

func TestMutant_ReportsWhatEachTestDid(t *testing.T) {
	for name, c := range map[string]struct {
		tests, replacement string
		want               []finding
	}{
		"some tests pass": {"TestAdd_ReturnsSum/twice, TestAdd_Exists", "return 7", []finding{
			{"TestAdd_ReturnsSum/twice", caught, "counter_test.go:10: got 7"},
			{"TestAdd_Exists", gotAway, "the test passes"},
		}},
		"first panic ends the others": {"TestAdd_ReturnsSum/once, TestAdd_Exists", `panic("no")`, []finding{
			{"TestAdd_ReturnsSum/once", "caught (panic)", "panic: no [recovered, repanicked]"},
			{"TestAdd_Exists", "caught (panic)", "panic: no [recovered, repanicked]"},
		}},
		"blocked":        {"TestAdd_Exists", "select {}", []finding{{"TestAdd_Exists", "caught (hangs)", "panic: test timed out after 1s"}}},
		"does not build": {"TestAdd_Exists", "return nil", []finding{{"TestAdd_Exists", "DOES NOT BUILD", "counter/counter.go:14:9: cannot use nil as int value in return statement"}}},
		"no such test":   {"TestAdd_Gone", "return 7", []finding{{"TestAdd_Gone", noSuchTest, ""}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, w := loadBug(t, "== broken\nIt breaks.\ntest    counter "+c.tests+"\nflags   -timeout=1s\nin counter Counter.Add\n-\treturn c.n\n+\t"+c.replacement+"\n")
			m, err := b.mutate(w.stages[0])
			require.NoError(t, err)
			defer m.remove()
			require.Equal(t, c.want, m.test(t.Context()))
		})
	}
}

func TestMutant_HasBugBelowSymlink(t *testing.T) {
	b, w := loadBug(t, header+"in counter Counter.Add\n-\treturn c.n\n+\treturn 7\n")
	link := filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.Symlink(w.root, link))
	w, err := openWorkbook(link)
	require.NoError(t, err)

	m, err := b.mutate(w.stages[0])
	require.NoError(t, err)
	defer m.remove()
	const test = "TestAdd_ReturnsSum"
	require.Equal(t, caught, judge(m.run(t.Context(), "counter", test), test, true).result)
}

func TestCheckBugs_NamesStageThatLacksCode(t *testing.T) {
	b, w := loadBug(t, header+"in counter Counter.Add\n-\tmore > 0\n+\ttrue\n")
	require.NoError(t, checkBugs([]trial{{b, w.stages[0]}}))
	require.ErrorContains(t, checkBugs([]trial{{b, w.stages[0]}, {b, w.stages[1]}}), "stage 1: broken (stages 0 to 7): counter.Counter.Add doesn't have this code:")
}

func TestBug_UndoKeepsOtherChanges(t *testing.T) {
	_, w := loadBug(t, header+"in counter Counter.Add\n-\treturn c.n\n+\treturn 0\n")
	require.NoError(t, exec.Command("git", "init", w.root).Run())
	file := filepath.Join(w.root, "stage0-first/counter/counter.go")
	mine := "\n// My own change.\n"
	require.NoError(t, runBug(t.Context(), w, []string{"-keep", "broken"}))
	src, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Contains(t, string(src), "return 0")
	require.NoError(t, os.WriteFile(file, append(src, mine...), 0o644))
	require.ErrorContains(t, runBug(t.Context(), w, []string{"-keep", "broken"}), "make bug UNDO=1")
	require.NoError(t, runBug(t.Context(), w, []string{"-undo"}))
	src, err = os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, counter+mine, string(src))
}

func TestFindBug_SuggestsNearNames(t *testing.T) {
	bugs := []bug{{name: "vote_is_lost"}, {name: "log_is_lost"}, {name: "longer_log_wins"}, {name: "clock_stops"}}
	_, err := findBug(bugs, "long_log_wins")
	require.EqualError(t, err, "there is no bug long_log_wins; did you mean longer_log_wins, log_is_lost or vote_is_lost?")
}
