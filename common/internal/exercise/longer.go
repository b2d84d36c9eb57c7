package exercise

import (
	"context"
	"os"
	"path/filepath"
	"slices"
)

// core is the package that implements Raft. It also holds the simulator tests and the golden traces.
const core = "raft"

// CanRecord reports whether [Build.Simulate] can show mistakes in this exercise.
func (e Exercise) CanRecord() bool {
	return e.Pkg == core
}

// TestLonger runs the full test suite of each package that contains an attempt, stopping at the first [Failure]. It
// calls begin with a description of each phase.
func (b *Build) TestLonger(ctx context.Context, begin func(part string)) error {
	return b.testPackages(ctx, b.packages(), begin)
}

// TestTogether is like TestLonger, but also tests the raft, server and client packages.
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

func (b *Build) testPackages(ctx context.Context, packages []string, begin func(part string)) error {
	for _, pkg := range packages {
		begin("all tests in package " + pkg)
		b.addGuard(pkg)
		for _, selection := range []string{"-test.skip=" + wordingTests + "|" + simulator + "|^Fuzz", fuzzFlag + "^Fuzz"} {
			if _, err := b.test(ctx, pkg, longTimeout, selection); err != nil {
				return err
			}
		}
		if pkg != core {
			continue
		}

		begin("the simulator, with random crashes, partitions and lost messages")
		if err := b.Simulate(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Simulate runs the simulator tests and returns the first [Failure], or nil if they pass.
func (b *Build) Simulate(ctx context.Context) error {
	_, err := b.test(ctx, core, longTimeout, runFlag+simulator)
	return err
}
