package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/stretchr/testify/require"
	"golang.org/x/tools/txtar"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"workbook": main})
}

// TestScripts runs testdata/*.txtar. Each script brings a tiny workbook of its own.
// RAFT_UPDATE_SCRIPTS=1 replaces the expected files that "cmp" finds different.
func TestScripts(t *testing.T) {
	cache, err := exec.Command("go", "env", "GOCACHE").Output()
	require.NoError(t, err)
	makefile, err := filepath.Abs("../../../Makefile")
	require.NoError(t, err)

	testscript.Run(t, testscript.Params{
		Dir:           "testdata",
		UpdateScripts: os.Getenv("RAFT_UPDATE_SCRIPTS") != "",
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"unpack":  unpack,
			"replace": replace,
		},
		Setup: func(env *testscript.Env) error {
			env.Setenv("GOCACHE", strings.TrimSpace(string(cache)))
			env.Setenv("MAKEFILE", makefile)
			return nil
		},
	})
}

// unpack is the command "unpack NAME". It writes the files of testdata/workbooks/NAME.txtar to the current directory.
func unpack(ts *testscript.TestScript, _ bool, args []string) {
	archive, err := txtar.ParseFile(filepath.Join("testdata", "workbooks", args[0]+".txtar"))
	ts.Check(err)
	files, err := txtar.FS(archive)
	ts.Check(err)

	ts.Check(os.CopyFS(ts.MkAbs("."), files))
}

// replace is the command "replace OLD NEW FILE...". Each file must have OLD. Both texts may have \n, \r and \t.
func replace(ts *testscript.TestScript, _ bool, args []string) {
	escapes := strings.NewReplacer(`\n`, "\n", `\r`, "\r", `\t`, "\t")
	old := escapes.Replace(args[0])
	replacement := escapes.Replace(args[1])

	for _, file := range args[2:] {
		text := ts.ReadFile(file)
		if !strings.Contains(text, old) {
			ts.Fatalf("%s doesn't have %q", file, old)
		}
		ts.Check(os.WriteFile(ts.MkAbs(file), []byte(strings.ReplaceAll(text, old, replacement)), 0o644))
	}
}
