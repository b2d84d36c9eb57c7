package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"
)

// testWorkbook creates a workbook with the given files.
func testWorkbook(t *testing.T, files map[string]string) workbook {
	t.Helper()
	root := t.TempDir()
	for name, text := range files {
		require.NoError(t, writeFile(filepath.Join(root, name), []byte(text)))
	}
	require.NoError(t, writeFile(filepath.Join(root, "go.mod"), []byte("module raftworkbook\n\ngo 1.26\n")))
	w, err := openWorkbook(root)
	require.NoError(t, err)
	return w
}

func read(t *testing.T, name ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(name...))
	require.NoError(t, err)
	return string(text)
}

func TestCompare_IgnoresImportPaths(t *testing.T) {
	w := testWorkbook(t, map[string]string{
		"stage0-a/same.go": "import \"raftworkbook/stage0-a/kv\"\n",
		"stage1-b/same.go": "import \"raftworkbook/stage1-b/kv\"\n",
		"stage0-a/old.go":  "package a\n\n// Old.\nvar old = 1 // one\n",
		"stage1-b/new.go":  "package a\n",
		"stage0-a/x.go":    "package a\n\nvar a = 1 // one\nvar b = 2\n",
		"stage1-b/x.go":    "package a\n\nvar a = 1 // 1\nvar c = \"http://x\"\nvar b = 2\n",
	})
	differences, err := w.compare(w.stages[0], w.stages[1])
	require.NoError(t, err)
	var paths []string
	for _, d := range differences {
		paths = append(paths, d.path)
	}
	require.Equal(t, []string{"new.go", "old.go", "x.go"}, paths)
	plus, minus := size(differences)
	require.Equal(t, []int{2, 2}, []int{plus, minus})
	table := new(strings.Builder)
	require.NoError(t, w.stepTable(table))
	require.Contains(t, table.String(), "0→1        1  1  1        2  2      4\n")
}

func TestSteps_MatchTheTree(t *testing.T) {
	w := testWorkbook(t, map[string]string{
		"stage0-a/x.go": "package a\n", "stage1-b/x.go": "package b\n",
		"stage0-a/x_test.go": "package a\n", "stage1-b/x_test.go": "package b\n",
		"stage0-a/y.go": "package a\n", "stage1-b/y.go": "package a\n",
	})
	for steps, want := range map[string]string{
		"step 0 to 1, at most 2 lines\nx.go  the new name\n": "",
		"step 0 to 1, at most 1 lines\nx.go\n":               "2 lines of code changed",
		"step 0 to 1, at most 2 lines\n":                     "x.go differs",
		"step 0 to 1, at most 2 lines\nx.go\ny.go\n":         "y.go is listed",
		"# nothing\n": "lacks the step from 0 to 1",
	} {
		parsed, err := parseSteps(steps)
		require.NoError(t, err)
		problems, err := w.stepProblems(parsed)
		require.NoError(t, err)
		require.Contains(t, strings.Join(problems, "\n"), want)
		require.Equal(t, want == "", len(problems) == 0, problems)
	}
	_, err := parseSteps("x.go\n")
	require.ErrorContains(t, err, "steps.txt:1")
}

func TestImports_StayInsideTheirBorders(t *testing.T) {
	for _, c := range []struct {
		path, packageName, imported string
		ok                          bool
	}{
		{"stage1-b/server/s.go", "server", "raftworkbook/stage1-b/kv", true},
		{"stage1-b/server/s.go", "server", "raftworkbook/stage0-a/kv", false},
		{"stage1-b/server/s.go", "server", "raftworkbook/common/node/files", true},
		{"stage1-b/server/s.go", "server", "github.com/go-json-experiment/json/jsontext", true},
		{"stage1-b/server/s.go", "server", "golang.org/x/term", false},
		{"stage1-b/server/s_test.go", "server", "golang.org/x/term", true},
		{"stage1-b/raft/r.go", "raft", "slices", true},
		{"stage1-b/raft/r.go", "raft", "time", false},
		{"stage1-b/raft/r.go", "raft", "raftworkbook/common/node/files", false},
		{"stage1-b/kv/kv.go", "kv", "raftworkbook/common/node/files", false},
		{"common/lab/lab.go", "lab", "raftworkbook/stage1-b/kv", false},
		{"common/cmd/load/main.go", "main", "raftworkbook/stage1-b/kv", true},
	} {
		require.Equal(t, c.ok, forbidden(c.path, c.packageName, c.imported) == "", "%s imports %s", c.path, c.imported)
	}
	w := testWorkbook(t, map[string]string{"stage1-b/raft/r.go": "package raft\n\nfunc f() { go f() }\n"})
	problems, err := w.importProblems()
	require.NoError(t, err)
	require.Len(t, problems, 1)
	require.Contains(t, problems[0], "starts a goroutine")
}

func TestCarry_MergesIntoLaterStages(t *testing.T) {
	w := testWorkbook(t, map[string]string{
		"stage0-a/x.go": "package stage0-a\n1\n2\n3\n4\n5\n",
		"stage1-b/x.go": "package stage1-b\n1\n2\n3\n4\n5\n",
		"stage2-c/x.go": "package stage2-c\n1\n2\n3\n4\nfive\n",
		"stage3-d/x.go": "package stage3-d\nuno\n2\n3\n4\n5\n",
		"stage4-e/y.go": "package stage4-e\n",
	})
	git := exec.Command("bash", "-c", "git init -q && git add . && git -c user.name=x -c user.email=x commit -qm x")
	git.Dir = w.root
	require.NoError(t, git.Run())
	args := []string{"-from", "0", "-file", "x.go"}
	require.ErrorContains(t, carry(t.Context(), w, args), "hasn't changed")

	require.NoError(t, os.WriteFile(filepath.Join(w.root, "stage0-a/x.go"), []byte("package stage0-a\none\n2\n3\n4\n5\n"), 0o644))
	require.ErrorIs(t, carry(t.Context(), w, args), errConflict)
	require.Equal(t, "package stage1-b\none\n2\n3\n4\n5\n", read(t, w.root, "stage1-b/x.go"))
	require.Equal(t, "package stage2-c\none\n2\n3\n4\nfive\n", read(t, w.root, "stage2-c/x.go"))
	require.Contains(t, read(t, w.root, "stage3-d/x.go"), "<<<<<<< this stage\nuno\n")
}

func TestMatrix_ShowsEachSceneInEachStage(t *testing.T) {
	w := testWorkbook(t, map[string]string{
		"stage0-a/scenes/server-dies.scene": "kill n1\nget x => 1 | stage0-3: absent\n",
		"stage2-b/scenes/link-cut.scene":    "cut n1 n2\nget x @n2 => 1\n",
		"stage4-c/scenes/value-old.scene":   "get x within 1s => 1\n",
		"stage5-d/scenes/value-old.scene":   "get x within 1s => 1\n",
	})
	rows, err := w.scenes()
	require.NoError(t, err)
	rows[1][2].err = errors.New("expected 1, got 2")
	require.Empty(t, cmp.Diff(`| scene | 0 | 2 | 4 | 5 |
|---|:-:|:-:|:-:|:-:|
| server dies | ✗ | ✗ | ✓ | · |
| link cut | · | ✓ | ? | · |
| value old | · | · | ✓ | ✓ |
`, matrixTable(rows)))
}

func TestMatrix_RejectsSceneThatIsNeverPlayed(t *testing.T) {
	w := testWorkbook(t, map[string]string{"stage0-a/scenes/typo.scene": "kill n1\nget x @n11 => 1\n"})
	_, err := w.scenes()
	require.ErrorContains(t, err, "typo.scene can't be played in its own stage")
}

func TestMatrix_EarlyStageMustPlayScene(t *testing.T) {
	c := cell{early: true, err: errors.New("line 2: get x => 1: expected 1, got 2")}
	require.False(t, c.unexpected())
	c.err = errors.New("n1 didn't start")
	require.True(t, c.unexpected())
}

const testLab = `package main

import (
	"bufio"
	"fmt"
	"os"
)

// Talk repeats each command.
func main() {
	lines := bufio.NewScanner(os.Stdin)
	for n := 1; lines.Scan(); n++ {
		if lines.Text() == "end-of-output" {
			fmt.Fprintf(os.Stderr, "line %d: end-of-output: unknown\n", n)
			continue
		}
		fmt.Println("did", lines.Text())
	}
}
`

const testPage = `# A page

See [the other](../stage1-b/README.md#its-heading), TestOne and ¦make help¦.

¦¦¦go
func main() {
	...
	for n := 1; lines.Scan(); n++ {
¦¦¦

¦¦¦
$ cat > /tmp/x <<END
two
lines
END
$ sleep 0.01; cat /tmp/x; echo took 17 ms
...
took 3 ms
$ echo nobody looks
¦¦¦

¦¦¦
> first
did first
¦¦¦

<!-- book: varies /\d+/: a number -->
¦¦¦
> second 2
did second 3
¦¦¦

<!-- book: not run: it would end the test -->
¦¦¦
$ kill $PPID
¦¦¦
`

func TestBook_FindsWhatIsNotTrue(t *testing.T) {
	page := strings.ReplaceAll(testPage, "¦", "`")
	w := testWorkbook(t, map[string]string{
		"Makefile": "help: ## print this\n", "stage0-a/main.go": testLab, "stage0-a/main_test.go": "package main\n\nfunc TestOneThing() {}\n",
		"stage0-a/README.md": page, "stage1-b/README.md": "## Its heading\n",
	})
	args := []string{"-stage", "0", "-update"}
	require.NoError(t, book(t.Context(), w, args))
	require.Equal(t, page, read(t, w.root, "stage0-a/README.md"))

	// Each replacement is one problem. An update repairs outputs only.
	text := strings.NewReplacer("#its-heading", "#no-heading", "TestOne", "TestTwo", "make help", "make tea", "lines.Scan()", "lines.Read()")
	outputs := strings.NewReplacer("...\ntook 3 ms", "nothing", "did first", "did last")
	require.NoError(t, os.WriteFile(filepath.Join(w.root, "stage0-a/README.md"), []byte(outputs.Replace(text.Replace(page))), 0o644))
	require.ErrorContains(t, book(t.Context(), w, args), "found 6 problems")
	want := strings.Replace(text.Replace(page), "...\ntook 3 ms", "two\nlines\ntook 17 ms", 1)
	require.Empty(t, cmp.Diff(want, read(t, w.root, "stage0-a/README.md")))
	require.ErrorContains(t, book(t.Context(), w, args), "found 4 problems")
}

func TestBook_UncomparedCommandMustSucceed(t *testing.T) {
	w := testWorkbook(t, map[string]string{
		"stage0-a/README.md": "```\n$ true\n$ false\n$ echo '[no tests to run]'\n```\n" +
			"<!-- book: not compared: chance -->\n```\n$ cat missing\ntext\n```\n",
	})
	require.ErrorContains(t, book(t.Context(), w, []string{"-stage", "0"}), "found 3 problems")
}
