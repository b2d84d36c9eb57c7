package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/wire"
)

const (
	// scaleLength is the length of one measurement. The log grows enough in it for some snapshots.
	scaleLength  = 3 * time.Second
	scaleClients = 64
	// stateValue is the size of the values in the states that a node restarts with, in bytes.
	stateValue = 1000
	// catchUpTimeout bounds the time until a restarted node has what the leader has.
	catchUpTimeout = time.Minute
	// watchPause lies between two requests to a node that catches up.
	watchPause = 10 * time.Millisecond
)

// A size is that of a cluster and its data.
type size struct {
	nodes int
	Dataset
}

// sizes are the clusters to compare. Each differs in one respect from the second.
var sizes = []size{
	{nodes: 1, Dataset: Dataset{Keys: 1000, ValueSize: 100}},
	{nodes: 3, Dataset: Dataset{Keys: 1000, ValueSize: 100}},
	{nodes: 5, Dataset: Dataset{Keys: 1000, ValueSize: 100}},
	{nodes: 7, Dataset: Dataset{Keys: 1000, ValueSize: 100}},
	{nodes: 3, Dataset: Dataset{Keys: 1000, ValueSize: 1000}},
	{nodes: 3, Dataset: Dataset{Keys: 1000, ValueSize: 10_000}},
	{nodes: 3, Dataset: Dataset{Keys: 1000, ValueSize: 100_000}},
	{nodes: 3, Dataset: Dataset{Keys: 1_000_000, ValueSize: 100}},
}

// states are the sizes of all values together, in megabytes.
var states = []int{10, 30, 100, 300}

const scaleFooter = `
%d clients write for %v in each row of the first table. CPU is the CPU time of all nodes, there per put.
In the second table, values have %d bytes.
%s.
`

// scale prints how the costs of a stage grow with its size, row by row. The stage must have elections.
func (r *run) scale(ctx context.Context, stage stages.Stage) error {
	s, err := r.build(ctx, stage.Name, stage.Dir, stage.Number)
	if err != nil {
		return err
	}

	fmt.Fprintln(r.out, "\nnodes     keys   value   puts/s     p99     CPU")
	for _, size := range sizes {
		puts, err := s.measurePuts(ctx, size)
		if err != nil {
			return err
		}
		fmt.Fprintf(r.out, "%5d %8d %7d %8.0f %7s %7s\n",
			size.nodes, size.Keys, size.ValueSize, puts.Throughput, short(puts.P99), short(puts.CPU))
	}

	fmt.Fprintln(r.out, "\n state  catch-up     CPU   restart     CPU")
	for _, megabytes := range states {
		catchUp, fromDisk, err := s.measureRestarts(ctx, megabytes)
		if err != nil {
			return err
		}
		fmt.Fprintf(r.out, "%3d MB  %s  %s\n", megabytes, catchUp.columns(), fromDisk.columns())
	}

	fmt.Fprintf(r.out, scaleFooter, scaleClients, scaleLength, stateValue, r.machine)
	return nil
}

// A cost is how long something took, and how much CPU time all nodes needed for it.
type cost struct{ elapsed, cpu time.Duration }

func (c cost) columns() string { return fmt.Sprintf("%8s %7s", short(c.elapsed), short(c.cpu)) }

// measurePuts measures a new cluster of some size.
func (s server) measurePuts(ctx context.Context, size size) (_ *Sample, err error) {
	s.cluster.Nodes = size.nodes
	c, err := s.start(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()

	if err := size.fill(ctx, c); err != nil {
		return nil, err
	}
	puts := Workload{Op: "put", Clients: scaleClients, Dataset: size.Dataset}
	return puts.measure(ctx, c, scaleLength)
}

// measureRestarts restarts a follower twice: when it has missed all of a state, and when it has that on disk.
func (s server) measureRestarts(ctx context.Context, megabytes int) (catchUp, fromDisk cost, err error) {
	c, err := s.start(ctx)
	if err != nil {
		return cost{}, cost{}, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()

	catchUp, err = c.restart(ctx, Dataset{Keys: megabytes * 1e6 / stateValue, ValueSize: stateValue})
	if err != nil {
		return cost{}, cost{}, err
	}
	fromDisk, err = c.restart(ctx, Dataset{})
	return catchUp, fromDisk, err
}

// restart kills the first follower, writes what it's to miss, and measures its restart.
func (c *cluster) restart(ctx context.Context, missed Dataset) (cost, error) {
	follower := c.followers[0]
	if _, err := c.Run(ctx, "kill "+follower.ID); err != nil {
		return cost{}, err
	}
	if err := missed.fill(ctx, c); err != nil {
		return cost{}, err
	}

	others := append([]lab.Node{c.leader}, c.followers[1:]...)
	before, err := c.cpuOf(others...)
	if err != nil {
		return cost{}, err
	}
	start := time.Now()
	if err := c.catchUp(ctx, follower); err != nil {
		return cost{}, err
	}
	elapsed := time.Since(start)

	after, err := c.cpuOf(c.Nodes()...)
	return cost{elapsed: elapsed, cpu: after - before}, err
}

// catchUp starts a dead node, and waits until it has applied what the leader has committed.
func (c *cluster) catchUp(ctx context.Context, n lab.Node) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	_, err := c.Run(ctx, "restart "+n.ID)
	if err != nil {
		return err
	}

	var have, want wire.Status
	for have.AppliedIndex.Value == 0 || have.AppliedIndex.Value < want.CommitIndex.Value {
		want, err = statusOf(ctx, c.leader)
		if err != nil {
			return err
		}
		have, err = statusOf(ctx, n)
		if err != nil {
			return err
		}
		time.Sleep(watchPause)
	}
	return nil
}

func statusOf(ctx context.Context, n lab.Node) (wire.Status, error) {
	resp, err := ask(ctx, n, wire.Request{Op: "status"})
	if err != nil {
		return wire.Status{}, err
	}
	return resp.ReadStatus()
}
