package bench

import (
	"context"
	"encoding/json"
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
	// watchPause lies between two requests to a node that is being watched.
	watchPause = 10 * time.Millisecond
)

// sizes are the clusters to compare. Each differs in one respect from the second.
var sizes = []Size{
	{Nodes: 1, Dataset: Dataset{Keys: 1000, ValueSize: 100}},
	{Nodes: 3, Dataset: Dataset{Keys: 1000, ValueSize: 100}},
	{Nodes: 5, Dataset: Dataset{Keys: 1000, ValueSize: 100}},
	{Nodes: 7, Dataset: Dataset{Keys: 1000, ValueSize: 100}},
	{Nodes: 3, Dataset: Dataset{Keys: 1000, ValueSize: 1000}},
	{Nodes: 3, Dataset: Dataset{Keys: 1000, ValueSize: 10_000}},
	{Nodes: 3, Dataset: Dataset{Keys: 1000, ValueSize: 100_000}},
	{Nodes: 3, Dataset: Dataset{Keys: 1_000_000, ValueSize: 100}},
}

// states are the sizes of all values together, in megabytes.
var states = []int{10, 30, 100, 300}

const scaleFooter = `
%d clients write for %v in each row of the first table. CPU is the CPU time of all nodes, there per put.
Stale is how old a follower's data was at most. In the second table, values have %d bytes.
%s.
`

// scale prints how the costs of a stage grow with its size, row by row. The stage must have elections.
func (r *run) scale(ctx context.Context, stage stages.Stage) error {
	s, err := r.build(ctx, stage.Name, stage.Dir, stage.Number)
	if err != nil {
		return err
	}

	fmt.Fprintln(r.out, "\nnodes     keys   value   puts/s     p99     CPU    stale  elections")
	for _, size := range sizes {
		if err := size.measure(ctx, s); err != nil {
			return err
		}
		r.results.Sizes = append(r.results.Sizes, size)
		fmt.Fprintf(r.out, "%5d %8d %7d %8.0f %7s %7s %s\n", size.Nodes, size.Keys, size.ValueSize,
			size.Sample.Throughput, short(size.Sample.P99), short(size.Sample.Nodes), size.columns())
	}

	fmt.Fprintln(r.out, "\n state  catch-up     CPU   restart     CPU    stale  elections")
	for _, megabytes := range states {
		restart := Restart{Megabytes: megabytes}
		if err := restart.measure(ctx, s); err != nil {
			return err
		}
		r.results.Restarts = append(r.results.Restarts, restart)
		fmt.Fprintf(r.out, "%3d MB  %s  %s %s\n", megabytes,
			restart.CatchUp.columns(), restart.FromDisk.columns(), restart.columns())
	}

	fmt.Fprintf(r.out, scaleFooter, scaleClients, scaleLength, stateValue, r.results.Machine)
	return nil
}

func (c Calm) columns() string { return fmt.Sprintf("%8v %10d", c.Stale, c.Elections) }
func (c Cost) columns() string { return fmt.Sprintf("%8s %7s", short(c.Elapsed), short(c.CPU)) }

// measure fills in the figures of a size.
func (size *Size) measure(ctx context.Context, s server) (err error) {
	s.cluster.Nodes = size.Nodes
	puts := Workload{Op: "put", Clients: scaleClients, Dataset: size.Dataset}

	size.Calm, err = s.watch(ctx, func(c *cluster) (err error) {
		if err := size.fill(ctx, c); err != nil {
			return err
		}
		size.Sample, err = puts.measure(ctx, c, scaleLength)
		return err
	})
	return err
}

// measure fills in the figures of a restart.
func (r *Restart) measure(ctx context.Context, s server) (err error) {
	state := Dataset{Keys: r.Megabytes * 1e6 / stateValue, ValueSize: stateValue}

	r.Calm, err = s.watch(ctx, func(c *cluster) (err error) {
		r.CatchUp, err = c.restart(ctx, state)
		if err != nil {
			return err
		}
		r.FromDisk, err = c.restart(ctx, Dataset{})
		return err
	})
	return err
}

// watch starts a cluster, and watches its last follower while use runs.
func (s server) watch(ctx context.Context, use func(*cluster) error) (calm Calm, err error) {
	c, err := s.start(ctx)
	if err != nil {
		return Calm{}, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()

	watched := c.leader // there may be no other node
	if len(c.followers) > 0 {
		watched = c.followers[len(c.followers)-1]
	}
	before, err := statusOf(ctx, watched)
	if err != nil {
		return Calm{}, err
	}

	watching, stop := context.WithCancel(ctx)
	stale := make(chan time.Duration, 1)
	go func() { stale <- highestStaleness(watching, watched.Client) }()
	err = use(c)
	stop()
	if err != nil {
		return Calm{}, err
	}

	after, err := statusOf(ctx, watched)
	return Calm{Stale: <-stale, Elections: after.Term - before.Term}, err
}

// restart kills the first follower, writes what it's to miss, and measures its restart.
func (c *cluster) restart(ctx context.Context, missed Dataset) (Cost, error) {
	follower := c.followers[0]
	if _, err := c.Run(ctx, "kill "+follower.ID); err != nil {
		return Cost{}, err
	}
	if err := missed.fill(ctx, c); err != nil {
		return Cost{}, err
	}

	others := append([]lab.Node{c.leader}, c.followers[1:]...)
	before, err := c.usageOf(others...)
	if err != nil {
		return Cost{}, err
	}
	start := time.Now()
	if err := c.catchUp(ctx, follower); err != nil {
		return Cost{}, err
	}
	elapsed := time.Since(start)

	after, err := c.usageOf(c.Nodes()...)
	return Cost{Elapsed: elapsed, CPU: after.cpu - before.cpu}, err
}

// catchUp starts a dead node, and waits until it has applied what the leader has committed.
func (c *cluster) catchUp(ctx context.Context, n lab.Node) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	_, err := c.Run(ctx, "restart "+n.ID)
	if err != nil {
		return err
	}

	var have, want status
	for have.Applied == 0 || have.Applied < want.Commit {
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

// highestStaleness reads from a node until ctx ends.
func highestStaleness(ctx context.Context, addr string) (highest time.Duration) {
	conn, err := wire.Dial(ctx, addr)
	if err != nil {
		return 0
	}
	defer conn.Close()

	limit := uint64(time.Minute.Milliseconds())
	for ctx.Err() == nil {
		resp, err := conn.Do(ctx, wire.Request{Op: "get", Key: "key-0", MaxStalenessMS: &limit})
		if err == nil && resp.StalenessMS != nil {
			highest = max(highest, time.Duration(*resp.StalenessMS)*time.Millisecond)
		}
		time.Sleep(watchPause)
	}
	return highest
}

// A status is a part of what a node reports about itself.
type status struct {
	Term    uint64 `json:"term"`
	Commit  uint64 `json:"commit_index"`
	Applied uint64 `json:"applied_index"`
}

func statusOf(ctx context.Context, n lab.Node) (s status, err error) {
	resp, err := ask(ctx, n, wire.Request{Op: "status"})
	if err != nil {
		return s, err
	}
	err = json.Unmarshal(resp.Status, &s)
	return s, err
}
