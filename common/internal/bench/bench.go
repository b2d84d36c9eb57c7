// Package bench implements "make bench", which measures each stage's throughput, latency and CPU time per request. See
// common/docs/benchmarks.md for the results and the systems used for comparison.
//
// The load is a closed loop: each client waits for a response before sending its next request. All processes run on
// this machine.
package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab/grammar"
)

// maxGroup limits how many servers run at the same time, because even an idle server uses some CPU time.
const maxGroup = 3

// Options specifies what to measure.
type Options struct {
	// Stage is the stage number as typed by the user. If it is empty, all stages are measured, or only the last one if
	// Scale is set.
	Stage string
	// Base is an optional Git revision. If it is set, the last selected stage is compared with its own version at that
	// revision instead of with the Raft libraries.
	Base string
	// Rounds is the number of times that each server is measured.
	Rounds int
	// Scale measures how one stage scales with the size of the cluster and the data, instead of comparing servers.
	Scale bool
}

// Run runs the benchmarks, which takes minutes, and prints the result tables to out. It fails if ctx is canceled or a
// server stops working.
func Run(ctx context.Context, w stages.Workbook, o Options, out, progress io.Writer) (err error) {
	selected, err := o.selectStages(w)
	if err != nil {
		return err
	}

	dir, err := stages.TempDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	data, err := dataDir()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(data)) }()

	r := run{Options: o, root: w.Root, dir: dir, data: data, out: out, progress: progress}
	r.machine = fmt.Sprintf("%d cores, %s/%s, %s",
		runtime.NumCPU(), runtime.GOOS, runtime.GOARCH, runtime.Version())

	if o.Scale {
		err = r.scale(ctx, selected[0])
	} else {
		err = r.compare(ctx, selected)
	}
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}

// selectStages validates the options and returns the stages to measure.
func (o Options) selectStages(w stages.Workbook) ([]stages.Stage, error) {
	selected, err := w.Select(o.Stage)
	if err != nil {
		return nil, err
	}
	if o.Rounds < 1 {
		return nil, errors.New("ROUNDS must be at least 1, and at least 6 for confidence intervals")
	}
	if !o.Scale {
		return selected, nil
	}

	if o.Base != "" {
		return nil, errors.New("SCALE measures a single stage; leave out BASE")
	}
	last := selected[len(selected)-1]
	if last.Number < grammar.FirstElection {
		return nil, fmt.Errorf("SCALE requires a stage with elections; choose a stage from %d to %d",
			grammar.FirstElection, w.Last().Number)
	}
	return []stages.Stage{last}, nil
}

// dataDir creates a directory for the servers' data, and returns its absolute path.
func dataDir() (string, error) {
	parent := cmp.Or(os.Getenv("TMPDIR"), "/var/tmp") // /tmp is often in memory, where an fsync costs nothing
	dir, err := os.MkdirTemp(parent, "workbook-")
	if err != nil {
		return "", err
	}
	return stages.RealPath(dir)
}

// A run holds the state of one call to Run.
type run struct {
	Options
	root          string // the workbook's root directory
	dir           string // temporary directory for the binaries
	data          string // temporary directory for their data
	out, progress io.Writer

	machine string // description of this machine, printed below the tables

	measured    []series
	missedTurns int
}

// compare measures the selected stages and the last stage's rivals. Each table also shows the ratio of the last stage
// to its first rival.
func (r *run) compare(ctx context.Context, selected []stages.Stage) error {
	rivals, err := r.buildRivals(ctx, selected[len(selected)-1]) // build these first to fail fast on a bad Base
	if err != nil {
		return err
	}
	ours, err := r.buildStages(ctx, selected)
	if err != nil {
		return err
	}

	earlier := ours[:len(ours)-1]
	last := ours[len(ours)-1]

	groups := slices.Collect(slices.Chunk(earlier, maxGroup))
	groups = append(groups, append([]server{last}, rivals...))
	for _, group := range groups {
		if err := r.measureGroup(ctx, group); err != nil {
			return err
		}
	}
	r.printTables(last, rivals[0])

	if last.cluster.Stage < grammar.FirstElection {
		return nil
	}
	return r.measureFailovers(ctx, []server{last, rivals[0]})
}
