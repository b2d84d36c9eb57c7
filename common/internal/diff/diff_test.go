package diff

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/stages"
)

// If we strike the lines that "make diff" prints out of both stages, each line once, the same code must remain.
func TestShow_PrintsEveryChangedLineOnce(t *testing.T) {
	w, err := stages.Open(".")
	require.NoError(t, err)

	for i, to := range w.Stages[1:] {
		t.Run(to.Name, func(t *testing.T) {
			var out strings.Builder
			require.NoError(t, Show(w, &out, Options{Stage: strconv.Itoa(to.Number), Tests: true}))

			before := withoutPrinted(t, goFiles(t, w.Stages[i], to), out.String(), "-")
			after := withoutPrinted(t, goFiles(t, to, to), out.String(), "+")
			require.Empty(t, cmp.Diff(before, after))
		})
	}
}

// goFiles returns the lines of a stage's Go files, with the import paths of stage as.
func goFiles(t *testing.T, s, as stages.Stage) map[string][]string {
	tree, err := stages.ReadTree(s.Dir)
	require.NoError(t, err)

	files := map[string][]string{}
	for path, text := range tree {
		if strings.HasSuffix(path, ".go") {
			files[path] = slices.Collect(strings.Lines(string(stages.Respell(text, s, as))))
		}
	}
	return files
}

// withoutPrinted returns what remains of the files without the lines that have a sign in the output.
func withoutPrinted(t *testing.T, files map[string][]string, output, sign string) map[string]string {
	var path string
	var number int // of the next line; 0 outside of a hunk

	for line := range strings.Lines(output) {
		switch {
		case line == "\n":
			number = 0
		case number == 0 && strings.HasPrefix(line, sign+sign+sign):
			_, path, _ = strings.Cut(strings.TrimSpace(line), "/")
		case strings.HasPrefix(line, "@@"):
			_, start, _ := strings.Cut(line, sign)
			_, err := fmt.Sscanf(start, "%d,", &number)
			require.NoError(t, err)
		case number > 0 && strings.Contains(" "+sign, line[:1]):
			require.Equal(t, files[path][number-1], line[1:], "%s:%d", path, number)
			if line[:1] == sign {
				files[path][number-1] = ""
			}
			number++
		}
	}

	rest := map[string]string{}
	for path, lines := range files {
		if text := strings.Join(lines, ""); text != "" {
			rest[path] = text
		}
	}
	return rest
}

func FuzzCompareFile_KeepsBothTexts(f *testing.F) {
	f.Add("package a\nfunc f() {}\nfunc g() {}", "package a\nfunc g() {}\nfunc f() {}\n// The end.")
	f.Add("package a; var (); type t struct{ a, b int; *c }", "package a\nfunc (q *q[T]) f() {\n}")
	f.Add("package a\n//line x:99\nconst (\na = 1\nb = 2\n)", "package a\nfunc broken(")

	f.Fuzz(func(t *testing.T, before, after string) {
		var gotBefore, gotAfter string
		for _, line := range compareFile([]byte(before+"\n"), []byte(after+"\n")) {
			if line.Kind != Added {
				gotBefore += line.Text + "\n"
			}
			if line.Kind != Removed {
				gotAfter += line.Text + "\n"
			}
		}

		require.Equal(t, before+"\n", gotBefore)
		require.Equal(t, after+"\n", gotAfter)
	})
}

func TestPatch_ShowsWholeBlocks(t *testing.T) {
	const (
		one = "if a {\nreturn\n}\nend\n"
		two = "if a {\nreturn\n}\nif b {\nreturn\n}\nend\n"
	)

	removed, err := Patch("x.go", two, one)
	require.NoError(t, err)
	require.Contains(t, removed, "-if b {\n-return\n-}\n")

	added, err := Patch("x.go", one, two)
	require.NoError(t, err)
	require.Contains(t, added, "+if b {\n+return\n+}\n")
}
