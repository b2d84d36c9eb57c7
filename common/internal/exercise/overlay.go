package exercise

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"strings"
)

const flagsFile = "init.1.flags_test.go"

// testFlags is the source of a file that adjusts the flags of a package's tests for a plain "go test". It skips the
// tests that "make learn" skips, because a correct solution may fail them. It also refuses -update, which would record
// the reader's code in the stage's golden files.
const testFlags = `package %s_test

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

func init() {
	testing.Init() // defines test.skip
	flag.Set("test.skip", %q)

	if update := flag.Lookup("update"); update != nil {
		update.Value = refusedUpdate{}
	}
}

type refusedUpdate struct{}

func (refusedUpdate) String() string   { return "" }
func (refusedUpdate) IsBoolFlag() bool { return true }

func (refusedUpdate) Set(string) error {
	fmt.Println("-update can't be used with your code from mine/, because it would overwrite the results that " +
		"the stage's tests expect; run the command without -update")
	os.Exit(2)
	return nil
}
`

// WriteOverlay writes the build's files to dir, for a go command that the reader runs in the workbook's root.
func (b *Build) WriteOverlay(dir string) error {
	packages, err := b.packagesWithTests()
	if err != nil {
		return err
	}

	files := maps.Clone(b.files)
	for pkg := range packages {
		files[path.Join(pkg, flagsFile)] = fmt.Appendf(nil, testFlags, path.Base(pkg), wordingTests)
	}
	_, err = files.Write(dir)
	return err
}

// packagesWithTests returns the subdirectories that contain tests, in every stage that the build changes. Even a
// package without any of the reader's files may run the reader's code, as server does with raft.
func (b *Build) packagesWithTests() (map[string]bool, error) {
	changedStages := map[string]bool{}
	for file := range b.files {
		stage, _, _ := strings.Cut(file, "/")
		changedStages[stage] = true
	}

	packages := map[string]bool{}
	for stage := range changedStages {
		tests, err := fs.Glob(os.DirFS(root(b.stage)), stage+"/*/*_test.go")
		if err != nil {
			return nil, err
		}
		for _, file := range tests {
			packages[path.Dir(file)] = true
		}
	}
	return packages, nil
}
