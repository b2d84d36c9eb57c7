package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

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
var sizes = []struct {
	nodes int
	dataset
}{
	{nodes: 1, dataset: dataset{keys: 1000, valueSize: 100}},
	{nodes: 3, dataset: dataset{keys: 1000, valueSize: 100}},
	{nodes: 5, dataset: dataset{keys: 1000, valueSize: 100}},
	{nodes: 7, dataset: dataset{keys: 1000, valueSize: 100}},
	{nodes: 3, dataset: dataset{keys: 1000, valueSize: 1000}},
	{nodes: 3, dataset: dataset{keys: 1000, valueSize: 10_000}},
	{nodes: 3, dataset: dataset{keys: 1000, valueSize: 100_000}},
	{nodes: 3, dataset: dataset{keys: 1_000_000, valueSize: 100}},
}

// states are the sizes of all values together, in megabytes.
var states = []int{10, 100, 300}

const scaleFooter = `
%d clients write for %v in each row of the first table. CPU is the CPU time of all processes, there per put.
Stale is how old a follower's data was at most. In the second table, values have %d bytes.
%s.
`

// scale prints how the costs of a stage grow with its size. The stage must have elections.
func scale(ctx context.Context, s server, out io.Writer) error {
	var failed error

	fmt.Fprintln(out, "nodes     keys   value   puts/s     p99     CPU    stale  elections")
	for _, size := range sizes {
		s.cluster.Nodes = size.nodes
		fmt.Fprintf(out, "%5d %8d %7d", size.nodes, size.keys, size.valueSize)
		err := s.printRow(ctx, out, func(t trial) error { return t.printPuts(ctx, size.dataset) })
		if ctx.Err() != nil {
			return errInterrupted
		}
		failed = errors.Join(failed, err)
	}

	fmt.Fprintln(out, "\n state  catch-up     CPU   restart     CPU    stale  elections")
	s.cluster.Nodes = clusterSize
	for _, megabytes := range states {
		fmt.Fprintf(out, "%3d MB", megabytes)
		err := s.printRow(ctx, out, func(t trial) error { return t.printRestarts(ctx, megabytes) })
		if ctx.Err() != nil {
			return errInterrupted
		}
		failed = errors.Join(failed, err)
	}

	fmt.Fprintf(out, scaleFooter, scaleClients, scaleLength, stateValue, machine())
	return failed
}

// A trial is the running cluster of one row.
type trial struct {
	out       io.Writer
	cluster   *lab.Lab
	leader    string     // its address
	followers []lab.Node // the first may be killed, and the last is watched
}

// printRow starts a cluster, and lets measure print its figures. A row that fails has the error instead.
func (s server) printRow(ctx context.Context, out io.Writer, measure func(trial) error) error {
	err := s.run(ctx, func(cluster *lab.Lab, leader string) error {
		followers := slices.DeleteFunc(cluster.Nodes(), func(n lab.Node) bool { return n.Client == leader })
		t := trial{out: out, cluster: cluster, leader: leader, followers: followers}
		return t.watch(ctx, measure)
	})
	if err != nil {
		fmt.Fprintln(out, " ", err)
	}
	return err
}

// watch calls measure. Then it prints how stale a follower was at most meanwhile, and how many elections there were.
func (t trial) watch(ctx context.Context, measure func(trial) error) error {
	watched := t.leader // there may be no other node
	if len(t.followers) > 0 {
		watched = t.followers[len(t.followers)-1].Client
	}
	before, err := statusOf(ctx, watched)
	if err != nil {
		return err
	}

	watching, stop := context.WithCancel(ctx)
	stale := make(chan time.Duration, 1)
	go func() { stale <- highestStaleness(watching, watched) }()
	err = measure(t)
	stop()
	if err != nil {
		return err
	}

	after, err := statusOf(ctx, watched)
	if err != nil {
		return err
	}
	fmt.Fprintf(t.out, " %8v %10d\n", <-stale, after.Term-before.Term)
	return nil
}

// printPuts measures puts to a cluster that has a dataset.
func (t trial) printPuts(ctx context.Context, d dataset) error {
	if err := d.fill(ctx, t.leader); err != nil {
		return err
	}

	puts := workload{op: "put", clients: scaleClients, dataset: d}
	r, err := puts.run(ctx, t.leader, scaleLength)
	if err != nil {
		return err
	}
	fmt.Fprintf(t.out, " %8.0f %7s %7s", r.throughput(), short(r.p99), short(r.cpuPerRequest()))
	return nil
}

// printRestarts measures a follower's restart twice: when it has missed all of a state, and when it has that on disk.
func (t trial) printRestarts(ctx context.Context, megabytes int) error {
	state := dataset{keys: megabytes * 1e6 / stateValue, valueSize: stateValue}
	if err := t.printRestart(ctx, state); err != nil {
		return err
	}
	return t.printRestart(ctx, dataset{})
}

// printRestart kills a follower, writes what it's to miss, and measures its restart.
func (t trial) printRestart(ctx context.Context, missed dataset) error {
	follower := t.followers[0]
	if _, err := t.cluster.Run(ctx, "kill "+follower.ID); err != nil {
		return err
	}
	if err := missed.fill(ctx, t.leader); err != nil {
		return err
	}

	cpuBefore, err := cpuTime()
	if err != nil {
		return err
	}
	start := time.Now()
	if err := t.catchUp(ctx, follower); err != nil {
		return err
	}
	elapsed := time.Since(start)
	cpuAfter, err := cpuTime()
	if err != nil {
		return err
	}

	fmt.Fprintf(t.out, "  %8s %7s", short(elapsed), short(cpuAfter-cpuBefore))
	return nil
}

// catchUp starts a dead node, and waits until it has applied what the leader has committed.
func (t trial) catchUp(ctx context.Context, n lab.Node) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	_, err := t.cluster.Run(ctx, "restart "+n.ID)
	if err != nil {
		return err
	}

	var have, want status
	for have.Applied == 0 || have.Applied < want.Commit {
		want, err = statusOf(ctx, t.leader)
		if err != nil {
			return err
		}
		have, err = statusOf(ctx, n.Client)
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

func statusOf(ctx context.Context, addr string) (s status, err error) {
	conn, err := wire.Dial(ctx, addr)
	if err != nil {
		return s, err
	}
	defer conn.Close()

	resp, err := conn.Do(ctx, wire.Request{Op: "status"})
	if err != nil {
		return s, err
	}
	err = json.Unmarshal(resp.Status, &s)
	return s, err
}
