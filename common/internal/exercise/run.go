package exercise

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"raftworkbook/common/internal/toolchain"
)

const (
	quickTimeout = 10 * time.Second // for one of an exercise's own tests
	longTimeout  = 2 * time.Minute  // for all tests of a package

	// ownWording matches the tests that a correct solution may fail, because they compare its reasons or its prints.
	ownWording = "^TestGoldenReasons$|^TestExplain_|^TestTrace_|^Example"
	simulator  = "^TestSim_"
)

// memoryGuard is added to the tests. An endless loop that appends would fill the machine's memory before it times out.
const memoryGuard = `import (
	guardDebug "runtime/debug"
	guardMetrics "runtime/metrics"
	guardTime "time"
)

func init() { guardMemory() }

func guardMemory() {
	heap := []guardMetrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	guardMetrics.Read(heap)
	if heap[0].Value.Uint64() > 2<<30 {
		guardDebug.SetTraceback("all")
		panic("it uses more than 2 GB of memory; is there an endless loop?")
	}
	guardTime.AfterFunc(100*guardTime.Millisecond, guardMemory)
}
`

// A Failure is the error of a test that has failed. Its text explains that to the reader.
type Failure string

func (f Failure) Error() string { return string(f) }

// TestExercise runs an exercise's own tests in their order, up to the first [Failure].
func (b *Build) TestExercise(ctx context.Context, e Exercise) error {
	for _, name := range e.Tests {
		out, err := b.test(ctx, e.Pkg, quickTimeout, only(name), "-test.parallel=1")
		if err != nil {
			return err
		}
		if strings.Contains(out.report.String(), noTests) {
			return fmt.Errorf("%s/%s has no %s", b.stage.Name, e.Pkg, name)
		}
	}
	return nil
}

// test runs tests of a package, up to the first [Failure].
func (b *Build) test(ctx context.Context, pkg string, timeout time.Duration, flags ...string) (*output, error) {
	out, err := b.run(ctx, pkg, timeout, flags...)
	if err != nil {
		return nil, err
	}
	if out.exit == nil {
		if b.printed == "" {
			b.printed = out.printed("tests that pass")
		}
		return out, nil
	}

	failed, _ := firstFailure(out.report.String())
	if failed != "" && len(out.prints) > 0 { // some may be from cases that have passed
		alone, err := b.run(ctx, pkg, timeout, only(failed))
		if err == nil && alone.exit != nil {
			out = alone
		}
	}
	return nil, b.explain(pkg, out)
}

func only(test string) string {
	return "-test.run=" + toolchain.Exactly([]string{test})
}

// run runs the tests' program itself. Unlike "go test", that can be stopped at once and buffers no output.
func (b *Build) run(ctx context.Context, pkg string, timeout time.Duration, flags ...string) (*output, error) {
	program, err := b.testProgram(ctx, pkg)
	if err != nil {
		return nil, err
	}

	out := &output{}
	flags = append(flags, "-test.failfast", "-test.paniconexit0", "-test.timeout="+timeout.String())
	limited, cancel := context.WithTimeout(ctx, 2*timeout) // the tests' own timeout doesn't cover init functions
	defer cancel()
	cmd := toolchain.Command(limited, filepath.Join(b.stage.Dir, pkg), program, flags...)
	cmd.Cancel = func() error { return cmd.Process.Kill() }
	cmd.Env = append(cmd.Env, "TMPDIR="+b.temp, "GOTMPDIR="+b.temp)
	cmd.Stdout = out
	cmd.Stderr = out

	err = cmd.Run()
	if cmd.ProcessState == nil { // it didn't start
		return nil, err
	}
	out.end(err)
	return out, ctx.Err()
}
