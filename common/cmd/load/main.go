// Load measures how fast the stages' servers are, and how much CPU time a request costs:
//
//	go run ./common/cmd/load                    all stages
//	go run ./common/cmd/load -stage 5           one stage
//	go run ./common/cmd/load -stage 7 -scale    how the costs of one stage grow with its size
//
// "make bench" also measures the program in common/engine, which keeps the same store with libraries that companies
// run.
//
// Two limits are measured beside them. "echo" only sends each request back, so it shows the cost of the
// network and of the client. "durable" also appends each put to a file and fsyncs it first, as every server
// must that acknowledges only what survives a crash.
//
// Each client sends its next request when the response to the last one has arrived (a closed loop). All
// processes share this machine. The servers take turns in every round and the table has the median of the
// rounds, so that other work on the machine affects all of them alike.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"raftworkbook/common/lab"
)

const (
	rounds = 5
	length = 500 * time.Millisecond // of one measurement

	clusterSize = 3 // nodes, from firstCluster on

	firstCluster = 2 // the first stage with several nodes
	firstDurable = 3 // the first stage that keeps its data on disk

	engineStage = 5 // the stage whose flags the engine takes
)

// engines are the names that the engine's -engine flag takes.
var engines = []string{"etcd-raft", "hashicorp-raft"}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "node" {
		fmt.Fprintln(os.Stderr, runLimit(os.Args[2:]))
		os.Exit(1)
	}
	stage := flag.String("stage", "", "measure only the stage with this `number`")
	engine := flag.String("engine", "", "measure this `program` from common/engine, too")
	scale := flag.Bool("scale", false, "measure how costs grow with the nodes and the data, in -stage, which must be 5 or later")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx, *stage, *engine, *scale); err != nil {
		fmt.Fprintln(os.Stderr, "load:", err)
		os.Exit(1)
	}
}

// run measures one stage, or all if stage is empty, and the engine unless it's empty, and prints the tables.
func run(ctx context.Context, stage, engine string, growth bool) (err error) {
	dir, err := os.MkdirTemp(diskDir(), "load-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	stages, err := buildStages(ctx, stage, dir)
	if err != nil {
		return err
	}
	if growth {
		return scale(ctx, stages[len(stages)-1], os.Stdout)
	}
	servers, err := limits(dir)
	if err != nil {
		return err
	}
	servers = append(servers, stages...)
	if engine != "" {
		for _, name := range engines {
			cluster := lab.Options{Stage: engineStage, Bin: engine, Nodes: clusterSize, Direct: true, Dir: filepath.Join(dir, "data"),
				Flags: []string{"-engine", name}}
			servers = append(servers, server{name, cluster})
		}
	}
	rows, err := measureAll(ctx, servers, rounds, length, os.Stderr)
	if err != nil {
		return err
	}
	return printTables(os.Stdout, rows)
}

// diskDir is where the servers keep their data. /tmp is often in memory, where an fsync costs nothing.
func diskDir() string {
	if dir := os.Getenv("TMPDIR"); dir != "" {
		return dir
	}
	return "/var/tmp"
}

// A server is something to measure: one or more processes that speak the workbook's protocol.
type server struct {
	name string
	// cluster says how to start the processes. Clients connect to the node that accepts writes.
	cluster lab.Options
}

// buildStages compiles one stage, or all if number is empty, into dir.
func buildStages(ctx context.Context, number, dir string) ([]server, error) {
	if number == "" {
		number = "[0-7]"
	}
	names, err := filepath.Glob("stage" + number + "-*")
	if err != nil || len(names) == 0 {
		return nil, fmt.Errorf("no directory stage%s-* here; choose a stage from 0 to 7, and run this in the workbook's directory", number)
	}
	build := exec.CommandContext(ctx, "go", "build", "-o", dir+"/")
	var servers []server
	for _, name := range names {
		build.Args = append(build.Args, "./"+name)
		servers = append(servers, server{name, stageCluster(name, dir)})
	}
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("go build: %w\n%s", err, out)
	}
	return servers, nil
}

func stageCluster(name, dir string) lab.Options {
	stage := int(strings.TrimPrefix(name, "stage")[0] - '0')
	o := lab.Options{Stage: stage, Bin: filepath.Join(dir, name), Nodes: 1, Direct: true}
	if stage >= firstCluster {
		o.Nodes = clusterSize
	}
	if stage >= firstDurable {
		o.Dir = filepath.Join(dir, "data")
	}
	return o
}
