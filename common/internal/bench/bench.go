// Package bench measures how fast the stages' servers are, and how much CPU time a request costs. It also measures the
// program in common/engine, which keeps the same store with libraries that companies run.
//
// Two limits are measured beside them. "echo" only sends each request back, so it shows the cost of the
// network and of the client. "durable" also appends each put to a file and fsyncs it first, as every server
// must that acknowledges only what survives a crash.
//
// Each client sends its next request when the response to the last one has arrived (a closed loop). All
// processes share this machine. The servers take turns in every round and the table has the median of the
// rounds, so that other work on the machine affects all of them alike.
package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/grammar"
)

const (
	rounds = 5
	length = 500 * time.Millisecond // of one measurement

	clusterSize = 3 // nodes, in the stages that have several
)

// engines are the names that the engine's -engine flag takes.
var engines = []string{"etcd-raft", "hashicorp-raft"}

// Options say what to measure.
type Options struct {
	// Stage is a number, as a user has typed it. "" means all stages, or with Scale the last.
	Stage string
	// Engine is the path of a program built from common/engine, or "" to leave it out.
	Engine string
	// Scale measures how the costs of one stage grow with its size, instead of comparing servers.
	Scale bool
}

// Run measures, and prints tables to out. That takes minutes. It fails if ctx ends or a row has no figures.
//
// It starts the running program again with the command "node", which must call [RunLimit].
func Run(ctx context.Context, w stages.Workbook, o Options, out, progress io.Writer) (err error) {
	selected, err := o.selectStages(w)
	if err != nil {
		return err
	}

	dir, err := dataDir()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	libraries, err := engineServers(o.Engine, dir)
	if err != nil {
		return err
	}
	ours, err := buildStages(ctx, selected, dir)
	if err != nil {
		return err
	}
	if o.Scale {
		return scale(ctx, ours[0], out)
	}

	fastest, err := limits(dir)
	if err != nil {
		return err
	}
	rows, err := measureAll(ctx, slices.Concat(fastest, ours, libraries), rounds, length, progress)
	if err != nil {
		return err
	}
	return printTables(out, rows)
}

// selectStages returns the stages to measure, or an error that says what's valid.
func (o Options) selectStages(w stages.Workbook) ([]stages.Stage, error) {
	selected, err := w.Select(o.Stage)
	if err != nil {
		return nil, err
	}
	if !o.Scale {
		return selected, nil
	}

	if o.Engine != "" {
		return nil, errors.New("--scale measures one stage alone; leave out --engine")
	}
	last := selected[len(selected)-1]
	if last.Number < grammar.FirstElection {
		return nil, fmt.Errorf("measuring how costs grow needs elections; choose a stage from %d to %d",
			grammar.FirstElection, w.Last().Number)
	}
	return []stages.Stage{last}, nil
}

// dataDir creates a directory for the programs and their data, and returns its absolute path.
func dataDir() (string, error) {
	if os.Getenv("TMPDIR") != "" {
		return stages.TempDir()
	}
	return os.MkdirTemp("/var/tmp", "workbook-") // /tmp is often in memory, where an fsync costs nothing
}

// A server is something to measure: one or more processes that speak the workbook's protocol.
type server struct {
	name string
	// cluster says how to start the processes. Clients connect to the node that accepts writes.
	cluster lab.Options
}

// buildStages compiles stages into dir.
func buildStages(ctx context.Context, list []stages.Stage, dir string) ([]server, error) {
	var servers []server
	for _, s := range list {
		program := filepath.Join(dir, s.Name)
		_, err := toolchain.Go{Dir: s.Dir}.Output(ctx, "build", "-o", program, ".")
		if err != nil {
			return nil, err
		}
		servers = append(servers, server{name: s.Name, cluster: clusterOf(s.Number, program, dir)})
	}
	return servers, nil
}

// engineServers returns a server for each library in the engine's program, or none if that's "".
func engineServers(program, dir string) ([]server, error) {
	if program == "" {
		return nil, nil
	}
	path, err := stages.RealPath(program)
	if err == nil {
		_, err = exec.LookPath(path)
	}
	if err != nil {
		return nil, fmt.Errorf("--engine takes the path of the program that \"make engine\" builds: %w", err)
	}

	var servers []server
	for _, name := range engines {
		cluster := clusterOf(stages.EngineStage, path, dir)
		cluster.Flags = []string{"-engine", name}
		servers = append(servers, server{name: name, cluster: cluster})
	}
	return servers, nil
}

// clusterOf says how to start a program that takes the flags of a stage.
func clusterOf(stage int, program, dir string) lab.Options {
	o := lab.Options{Stage: stage, Bin: program, Nodes: 1, Direct: true}
	if stage >= grammar.FirstCluster {
		o.Nodes = clusterSize
	}
	if stage >= grammar.FirstDurable {
		o.Dir = filepath.Join(dir, "data")
	}
	return o
}
