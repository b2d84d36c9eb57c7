package exercise

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// core is the package that has the simulator's tests and the golden traces.
const core = "raft"

// CanRecord reports whether [Build.Record] can show mistakes in this exercise.
func (e Exercise) CanRecord() bool {
	return e.Pkg == core
}

// TestLonger runs all tests of the packages that have an attempt, up to the first [Failure].
// It calls begin with the name of each part.
func (b *Build) TestLonger(ctx context.Context, begin func(part string)) error {
	return b.testPackages(ctx, b.packages(), begin)
}

// TestTogether is TestLonger, and also runs the packages that test a whole cluster.
func (b *Build) TestTogether(ctx context.Context, begin func(part string)) error {
	packages := b.packages()
	for _, pkg := range []string{core, "server", "client"} {
		_, err := os.Stat(filepath.Join(b.stage.Dir, pkg))
		if err == nil && !slices.Contains(packages, pkg) {
			packages = append(packages, pkg)
		}
	}
	return b.testPackages(ctx, packages, begin)
}

func (b *Build) packages() []string {
	var all []string
	for _, a := range b.attempts {
		if !slices.Contains(all, a.Pkg) {
			all = append(all, a.Pkg)
		}
	}
	return all
}

func (b *Build) testPackages(ctx context.Context, packages []string, begin func(part string)) error {
	for _, pkg := range packages {
		begin("all tests of " + pkg)
		if _, err := b.test(ctx, pkg, longTimeout, "-test.skip="+ownWording+"|"+simulator); err != nil {
			return err
		}
		if pkg != core {
			continue
		}

		begin("the simulator, with random crashes, partitions and lost messages")
		if err := b.simulate(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (b *Build) simulate(ctx context.Context) error {
	_, err := b.test(ctx, core, longTimeout, "-test.run="+simulator)
	return err
}

// Record looks for a failure in the golden traces, and then in the simulator. It returns a page that plays
// what led to it.
func (b *Build) Record(ctx context.Context) (page []byte, failure Failure, err error) {
	_, err = b.test(ctx, core, quickTimeout, "-test.run=^TestGolden$", "-test.artifacts", "-test.outputdir="+b.temp)
	if err == nil {
		os.RemoveAll(filepath.Join(b.temp, "_artifacts"))
		err = b.simulate(ctx)
	}
	if err == nil {
		return nil, "", errors.New("none of these runs goes wrong with your code, so there's nothing to watch")
	}

	newest := newestPage(b.temp) // the tests stop at the first failure
	if !errors.As(err, &failure) || newest == "" {
		return nil, "", err
	}
	page, err = os.ReadFile(newest)
	return page, failure, err
}

// newestPage returns the HTML file below dir that was written last, or "".
func newestPage(dir string) (newest string) {
	var written time.Time
	filepath.Walk(dir, func(name string, info fs.FileInfo, err error) error {
		if err != nil || filepath.Ext(name) != ".html" {
			return nil
		}

		if !info.ModTime().Before(written) {
			newest = name
			written = info.ModTime()
		}
		return nil
	})
	return newest
}
