package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"raftworkbook/common/lab"
	"raftworkbook/common/lab/wire"
)

const (
	// leaderTimeout limits the wait for a node that accepts writes, and probePause is the delay between attempts.
	leaderTimeout = 20 * time.Second
	probePause    = 5 * time.Millisecond
)

// A cluster is a running instance of a server.
type cluster struct {
	*lab.Lab
	stage     int      // the stage whose protocol the cluster speaks
	dir       string   // data directory, or "" if there is none
	leader    lab.Node // the node that accepts writes
	followers []lab.Node

	series series
}

// start starts a fresh cluster and loads the small dataset into it. The caller must call stop.
func (s server) start(ctx context.Context) (_ *cluster, err error) {
	if s.cluster.Dir != "" {
		s.cluster.Dir, err = os.MkdirTemp(s.cluster.Dir, "data")
		if err != nil {
			return nil, err
		}
	}
	l, err := lab.Start(ctx, s.cluster)
	if err != nil {
		return nil, err
	}

	c := &cluster{Lab: l, stage: s.cluster.Stage, dir: s.cluster.Dir}
	c.series = series{Name: s.name, Samples: make([][]*Sample, len(workloads))}
	if err := c.findRoles(ctx); err != nil {
		return nil, errors.Join(err, c.stop())
	}
	if err := small.fill(ctx, c); err != nil {
		return nil, errors.Join(err, c.stop())
	}
	return c, nil
}

func (c *cluster) stop() error {
	return errors.Join(c.Close(), os.RemoveAll(c.dir))
}

// findRoles discovers the current leader and updates c.leader and c.followers.
func (c *cluster) findRoles(ctx context.Context) (err error) {
	c.leader, err = findLeader(ctx, c.Nodes())
	c.followers = slices.DeleteFunc(c.Nodes(), func(n lab.Node) bool { return n == c.leader })
	return err
}

// findLeader sends a put to each node in turn and returns the first node that acknowledges it.
func findLeader(ctx context.Context, nodes []lab.Node) (lab.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()

	for {
		var err error
		for _, n := range nodes {
			_, err = ask(ctx, n, small.request(0, "put", 0)) // every stage accepts stage 0's requests
			if err == nil {
				return n, nil
			}
		}

		select {
		case <-time.After(probePause):
		case <-ctx.Done():
			return lab.Node{}, fmt.Errorf("no node accepts writes: %w", err)
		}
	}
}

// ask sends one request on a new connection.
func ask(ctx context.Context, n lab.Node, r wire.Request) (wire.Response, error) {
	conn, err := wire.Dial(ctx, n.Client)
	if err != nil {
		return wire.Response{}, err
	}
	defer conn.Close()
	return conn.Do(ctx, r)
}

// cpuOf returns the total CPU time that the given nodes have used since they started.
func (c *cluster) cpuOf(nodes ...lab.Node) (total time.Duration, err error) {
	for _, n := range nodes {
		cpu, err := cpuTime(c.PID(n.ID))
		if err != nil {
			return 0, fmt.Errorf("reading the CPU time of %s: %w", n.ID, err)
		}
		total += cpu
	}
	return total, nil
}

// peakMemory returns the most memory that any node has had since it started, in bytes, or 0 if that is unknown.
func (c *cluster) peakMemory() (most int64, err error) {
	for _, n := range c.Nodes() {
		peak, err := peakMemory(c.PID(n.ID))
		if err != nil {
			return 0, fmt.Errorf("reading the memory of %s: %w", n.ID, err)
		}
		most = max(most, peak)
	}
	return most, nil
}
