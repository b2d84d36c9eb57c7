package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftworkbook/common/internal/stages"
)

const (
	// scaleLength is the duration of one measurement. It is long enough for the log to trigger several snapshots. A
	// store of more than largeStore bytes needs largeLength for that.
	scaleLength = 3 * time.Second
	largeLength = 30 * time.Second
	largeStore  = 20_000_000

	scaleClients = 64
)

// A size is a combination of cluster size and dataset.
type size struct {
	nodes int
	Dataset
}

// sizes lists the configurations to measure. The second is the baseline, and each of the others varies one parameter.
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

const scaleFooter = `
%d clients write for %v in each row, or %v if the store is large. CPU is the CPU time of all nodes for one put.
Memory is the highest peak of any node, in MiB. It's only measured on Linux.
%s.
`

// scale measures a stage at each of the sizes and prints a row for each. The stage must support elections.
func (r *run) scale(ctx context.Context, stage stages.Stage) error {
	s, err := r.build(ctx, stage.Name, stage.Dir, stage.Number)
	if err != nil {
		return err
	}

	fmt.Fprintln(r.out, "\nnodes     keys   value   puts/s     p99     CPU  memory")
	for _, size := range sizes {
		puts, memory, err := s.measurePuts(ctx, size)
		if err != nil {
			return err
		}
		fmt.Fprintf(r.out, "%5d %8d %7d %8.0f %7s %7s %7s\n",
			size.nodes, size.Keys, size.ValueSize, puts.Throughput, short(puts.P99), short(puts.CPU), mebibytes(memory))
	}

	fmt.Fprintf(r.out, scaleFooter, scaleClients, scaleLength, largeLength, r.machine)
	if stage.Number < firstBackupStage {
		return nil
	}
	return r.scaleBackups(ctx, s)
}

// measurePuts runs the put workload on a new cluster of the given size. It also returns the nodes' peak memory.
func (s server) measurePuts(ctx context.Context, size size) (_ *Sample, memory int64, err error) {
	s.cluster.Nodes = size.nodes
	c, err := s.start(ctx)
	if err != nil {
		return nil, 0, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()

	if err := size.fill(ctx, c); err != nil {
		return nil, 0, err
	}

	length := scaleLength
	if size.Keys*size.ValueSize > largeStore {
		length = largeLength
	}
	puts, err := Workload{Op: "put", Clients: scaleClients, Dataset: size.Dataset}.measure(ctx, c, length)
	if err != nil {
		return nil, 0, err
	}

	memory, err = c.peakMemory()
	return puts, memory, err
}

// mebibytes formats a number of bytes, which is 0 if it's unknown.
func mebibytes(bytes int64) string {
	if bytes == 0 {
		return "-"
	}
	return fmt.Sprint(bytes >> 20)
}
