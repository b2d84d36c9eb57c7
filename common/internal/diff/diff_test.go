package diff

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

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
