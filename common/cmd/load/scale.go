package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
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
	{1, dataset{1000, 100}}, {3, dataset{1000, 100}}, {5, dataset{1000, 100}}, {7, dataset{1000, 100}},
	{3, dataset{1000, 1000}}, {3, dataset{1000, 10_000}}, {3, dataset{1000, 100_000}},
	{3, dataset{1_000_000, 100}},
}

// states are the sizes of all values together, in megabytes.
var states = []int{10, 100, 300}

// scale prints how the costs of a stage grow with its size. The stage must have elections. A row that fails has the
// error instead of figures.
func scale(ctx context.Context, s server, out io.Writer) (failed error) {
	fmt.Fprintln(out, "nodes     keys   value   puts/s     p99     CPU    stale  elections")
	for _, size := range sizes {
		s.cluster.Nodes = size.nodes
		fmt.Fprintf(out, "%5d %8d %7d", size.nodes, size.keys, size.valueSize)
		err := s.runWatched(ctx, out, func(_ *lab.Lab, leader string, _ lab.Node) error {
			if err := size.fill(ctx, leader); err != nil {
				return err
			}
			r, err := workload{"put", scaleClients, size.dataset}.run(ctx, leader, scaleLength)
			if err == nil {
				fmt.Fprintf(out, " %8.0f %7s %7s", r.throughput(), short(r.p99), short(r.cpuPerRequest()))
			}
			return err
		})
		if err != nil {
			failed = errors.Join(failed, err)
			fmt.Fprintln(out, " ", err)
		}
	}
	fmt.Fprintln(out, "\n state  catch-up     CPU   restart     CPU    stale  elections")
	s.cluster.Nodes = clusterSize
	for _, megabytes := range states {
		fmt.Fprintf(out, "%3d MB", megabytes)
		err := s.runWatched(ctx, out, func(cluster *lab.Lab, leader string, follower lab.Node) error {
			for _, d := range []dataset{{megabytes * 1e6 / stateValue, stateValue}, {}} { // the second time, the node has the state
				if _, err := cluster.Run(ctx, "kill "+follower.ID); err != nil {
					return err
				}
				if err := d.fill(ctx, leader); err != nil {
					return err
				}
				elapsed, cpu, err := restart(ctx, cluster, follower, leader)
				if err != nil {
					return err
				}
				fmt.Fprintf(out, "  %8s %7s", short(elapsed), short(cpu))
			}
			return nil
		})
		if err != nil {
			failed = errors.Join(failed, err)
			fmt.Fprintln(out, " ", err)
		}
	}
	fmt.Fprintf(out, `
%d clients write for %v in each row of the first table. CPU is the CPU time of all processes, there per put.
Stale is how old a follower's data was at most. In the second table, values have %d bytes.
%d cores, %s/%s, %s.
`, scaleClients, scaleLength, stateValue, runtime.NumCPU(), runtime.GOOS, runtime.GOARCH, runtime.Version())
	return failed
}

// runWatched is like run, but also passes a follower, which use may kill. It prints how stale another one was at most,
// and how many elections there were.
func (s server) runWatched(ctx context.Context, out io.Writer, use func(cluster *lab.Lab, leader string, follower lab.Node) error) error {
	return s.run(ctx, func(cluster *lab.Lab, leader string) error {
		followers := slices.DeleteFunc(cluster.Nodes(), func(n lab.Node) bool { return n.Client == leader })
		followers = append(followers, lab.Node{Client: leader}) // there may be no other node
		watched := followers[max(0, len(followers)-2)].Client
		before, err := statusOf(ctx, watched)
		if err != nil {
			return err
		}
		watching, stop := context.WithCancel(ctx)
		defer stop()
		stale := make(chan time.Duration, 1)
		go func() { stale <- highestStaleness(watching, watched) }()
		if err := use(cluster, leader, followers[0]); err != nil {
			return err
		}
		stop()
		after, err := statusOf(ctx, watched)
		fmt.Fprintf(out, " %8v %10d\n", <-stale, after.Term-before.Term)
		return err
	})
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
	return s, json.Unmarshal(resp.Status, &s)
}

// restart starts a dead node, and returns how long it takes until the node has applied what the leader has committed.
func restart(ctx context.Context, cluster *lab.Lab, n lab.Node, leader string) (elapsed, cpu time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	cpuBefore, err := cpuTime()
	if err != nil {
		return 0, 0, err
	}
	start := time.Now()
	if _, err := cluster.Run(ctx, "restart "+n.ID); err != nil {
		return 0, 0, err
	}
	var have, want status
	for have.Applied == 0 || have.Applied < want.Commit {
		if want, err = statusOf(ctx, leader); err == nil {
			have, err = statusOf(ctx, n.Client)
		}
		if err != nil {
			return 0, 0, err
		}
		time.Sleep(watchPause)
	}
	elapsed = time.Since(start)
	cpuAfter, err := cpuTime()
	return elapsed, cpuAfter - cpuBefore, err
}
