package exercise

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"strings"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/internal/stages"
)

const flagsFile = "init.1.flags_test.go"

// testFlags is the source of a file that adjusts the flags of a package's tests for a plain "go test". It defines
// [rule.MineFlag], and skips the tests that "make learn" skips, because a correct solution may fail them. It also
// refuses -update, which would record the reader's code in the stage's golden files.
const testFlags = `package %s_test

import (
	"flag"
	"fmt"
	"os"
	"testing"
)

func init() {
	flag.Bool(%q, false, "refuse to start unless the overlay with your code is in use")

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

// WriteOverlay writes the build's files to dir, for a go command that the reader runs in the working directory. It
// returns the path to pass to -overlay. That path is relative, so the spaces in the checkout's own path can't split it.
func (b *Build) WriteOverlay(dir string) (index string, err error) {
	packages, err := b.packagesWithTests()
	if err != nil {
		return "", err
	}

	files := maps.Clone(b.files)
	for dir, name := range packages {
		files[path.Join(dir, flagsFile)] = fmt.Appendf(nil, testFlags, name, rule.MineFlag, wordingTests)
	}

	// The go command ignores a path that isn't spelled like its own, and it spells its own paths by starting from the
	// working directory, without resolving symbolic links.
	here, err := os.Getwd()
	if err != nil {
		return "", err
	}
	realHere, err := stages.RealPath(here)
	if err != nil {
		return "", err
	}
	up, err := filepath.Rel(realHere, root(b.stage))
	if err != nil {
		return "", err
	}

	index, err = files.Write(dir, filepath.Join(here, up))
	if err != nil {
		return "", err
	}
	index, err = filepath.Rel(realHere, index)
	return filepath.ToSlash(index), err
}

// packagesWithTests maps each directory that contains tests to its package's name, in every stage that the build
// changes. Even a package without any of the reader's files may run the reader's code, as server does with raft.
func (b *Build) packagesWithTests() (map[string]string, error) {
	changedStages := map[string]bool{}
	for file := range b.files {
		stage, _, _ := strings.Cut(file, "/")
		changedStages[stage] = true
	}

	packages := map[string]string{}
	for stage := range changedStages {
		packages[stage] = "main"

		tests, err := fs.Glob(os.DirFS(root(b.stage)), stage+"/*/*_test.go")
		if err != nil {
			return nil, err
		}
		for _, file := range tests {
			dir := path.Dir(file)
			packages[dir] = path.Base(dir)
		}
	}
	return packages, nil
}
