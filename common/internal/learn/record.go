package learn

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"

	"raftworkbook/common/internal/toolchain"
)

var (
	simulatorTests = []string{"TestSim_KeepsAllProperties", "TestSim_SafeFailoverKeepsAllProperties"}
	savedRecording = regexp.MustCompile(`To see what happened, open (.*\.html)`)
)

// record names a recording in which the reader's code goes wrong: of the shortest golden trace, or else of the
// simulator.
func (l *lesson) record(ctx context.Context, e exercise) error {
	dir := l.file("recordings")
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	flags := []string{"-artifacts", "-outputdir=" + dir, "-timeout=20s"}

	golden, err := l.runTests(ctx, e.pkg, []string{"TestGolden"}, flags)
	if err != nil {
		return err
	}
	if page, trace := shortestRecording(golden); page != "" {
		expected := filepath.Join(l.stage.Dir, e.pkg, "testdata", trace+".trace")
		fmt.Fprintf(l.out, "To see what your code does, open %s\n", shortPath(page))
		fmt.Fprintf(l.out, "This is what should happen: %s\n", shortPath(expected))
		return nil
	}

	fmt.Fprintln(l.out, "Looking for a failure in the simulator, for 20 seconds at most...")
	simulated, err := l.runTests(ctx, e.pkg, simulatorTests, flags)
	if err != nil {
		return err
	}
	match := savedRecording.FindStringSubmatch(simulated.Output())
	if match == nil {
		return errors.New("there is no recording of a failure")
	}
	fmt.Fprintf(l.out, "To see what your code does, open %s\n", shortPath(match[1]))
	return nil
}

// shortestRecording returns the smallest page that a failed test has left, and the name of its golden trace.
func shortestRecording(run toolchain.TestRun) (page, trace string) {
	pages := map[string]string{} // by test
	var size int64
	for _, event := range run.Events {
		if event.Action == "artifacts" {
			pages[event.Test] = filepath.Join(event.Path, "recording.html")
		}
		if event.Action != "fail" {
			continue
		}

		info, err := os.Stat(pages[event.Test])
		if err != nil {
			continue // this test has left none
		}
		if page == "" || info.Size() < size {
			page = pages[event.Test]
			trace = path.Base(event.Test)
			size = info.Size()
		}
	}
	return page, trace
}
