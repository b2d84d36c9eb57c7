package main

import (
	"errors"
	"os"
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
