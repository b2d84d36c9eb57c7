package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"golang.org/x/sync/errgroup"

	"raftworkbook/common/lab"
	"raftworkbook/common/lab/wire"
)

const (
	// writers is how many requests fill has under way at once.
	writers = 256

	// startTimeout bounds the start of a server until it has accepted the first writes.
	startTimeout = 20 * time.Second
	// responseTimeout is how long after the end of a measurement responses may still arrive.
	responseTimeout = 5 * time.Second
)

// A dataset is what the clients read and write.
type dataset struct {
	keys      int
	valueSize int // bytes
}

var small = dataset{keys: 100, valueSize: 100}

// A workload is what is measured of each server.
type workload struct {
	op      string
	clients int
	dataset
}

var workloads = []workload{
	{op: "put", clients: 1, dataset: small},
	{op: "put", clients: 64, dataset: small},
	{op: "put", clients: 256, dataset: small},
	{op: "get", clients: 1, dataset: small},
	{op: "get", clients: 64, dataset: small},
	{op: "get", clients: 256, dataset: small},
}

// A result is one measurement.
type result struct {
	requests int64
	elapsed  time.Duration
	p50, p99 time.Duration
	cpu      time.Duration // of all processes
}

func (r result) throughput() float64 { return float64(r.requests) / r.elapsed.Seconds() }

func (r result) cpuPerRequest() time.Duration { return r.cpu / time.Duration(r.requests) }

var errInterrupted = errors.New("interrupted")

// A row is what has been measured of a server.
type row struct {
	name string
	// rounds has the result of each workload in each round that succeeded.
	rounds [][]result
	// err is the error of the last round that failed.
	err error
}

// measureAll measures the servers in turn, round by round. It fails only if ctx ends. A server that fails in
// one round, perhaps because its leader changed, is measured again in the next.
func measureAll(
	ctx context.Context, servers []server, rounds int, length time.Duration, progress io.Writer,
) ([]row, error) {
	rows := make([]row, len(servers))
	for round := range rounds {
		for i, s := range servers {
			fmt.Fprintf(progress, "round %d of %d: %s\n", round+1, rounds, s.name)
			results, err := measure(ctx, s, length)
			if ctx.Err() != nil {
				return nil, errInterrupted
			}

			rows[i].name = s.name
			if err != nil {
				fmt.Fprintf(progress, "%s is left out of this round: %v\n", s.name, err)
				rows[i].err = err
				continue
			}
			rows[i].rounds = append(rows[i].rounds, results)
		}
	}
	return rows, nil
}

// measure starts a server, measures all workloads and stops it.
func measure(ctx context.Context, s server, length time.Duration) (results []result, err error) {
	err = s.run(ctx, func(_ *lab.Lab, addr string) error {
		for _, w := range workloads {
			r, err := w.run(ctx, addr, length)
			if err != nil {
				return fmt.Errorf("%s with %d clients: %w", w.op, w.clients, err)
			}
			results = append(results, r)
		}
		return nil
	})
	return results, err
}

// run starts a server without data, calls use with the address of the node that accepts writes, and stops it.
func (s server) run(ctx context.Context, use func(cluster *lab.Lab, addr string) error) (err error) {
	if err := os.RemoveAll(s.cluster.Dir); err != nil { // the data of an earlier cluster
		return err
	}

	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	cluster, err := lab.Start(starting, s.cluster)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()

	addr, err := findLeader(starting, cluster.Nodes())
	if err != nil {
		return err
	}
	return use(cluster, addr)
}

// findLeader returns the address of the node that accepts writes, after filling it with the small dataset.
func findLeader(ctx context.Context, nodes []lab.Node) (string, error) {
	for {
		var err error
		for _, n := range nodes {
			err = small.fill(ctx, n.Client)
			if err == nil {
				return n.Client, nil
			}
		}

		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return "", fmt.Errorf("no node accepts writes: %w", err)
		}
	}
}

// fill writes all keys, so that every get finds a value.
func (d dataset) fill(ctx context.Context, addr string) error {
	conn, err := wire.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer conn.Close()

	var group errgroup.Group
	for first := range writers {
		group.Go(func() error {
			for key := first; key < d.keys; key += writers {
				if _, err := conn.Do(ctx, d.request("put", key)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

func (d dataset) request(op string, key int) wire.Request {
	r := wire.Request{Op: op, Key: fmt.Sprint("key-", key%d.keys)}
	if d.valueSize > small.valueSize {
		r.TimeoutMS = responseTimeout.Milliseconds() // many long values need more than the servers' default
	}
	if op == "put" {
		r.Value = new(strings.Repeat("x", d.valueSize))
	}
	return r
}

// run has all clients send requests to the server at addr for the given time.
func (w workload) run(ctx context.Context, addr string, length time.Duration) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, length+responseTimeout)
	defer cancel()

	var conns []*wire.Conn
	for range w.clients {
		conn, err := wire.Dial(ctx, addr)
		if err != nil {
			return result{}, err
		}
		defer conn.Close()
		conns = append(conns, conn)
	}

	cpuBefore, err := cpuTime()
	if err != nil {
		return result{}, err
	}

	start := time.Now()
	latencies, err := w.runClients(ctx, conns, start.Add(length))
	elapsed := time.Since(start)
	if err != nil {
		return result{}, err
	}

	cpu, err := cpuTime()
	return result{
		requests: latencies.TotalCount(),
		elapsed:  elapsed,
		p50:      time.Duration(latencies.ValueAtQuantile(50)),
		p99:      time.Duration(latencies.ValueAtQuantile(99)),
		cpu:      cpu - cpuBefore,
	}, err
}

// runClients runs a client on each connection until end, and returns the latencies of all their requests.
func (w workload) runClients(ctx context.Context, conns []*wire.Conn, end time.Time) (*histogram, error) {
	var mu sync.Mutex
	all := newHistogram()

	var group errgroup.Group
	for i, conn := range conns {
		group.Go(func() error {
			latencies, err := w.runClient(ctx, conn, i, end)
			if err != nil {
				return err
			}

			mu.Lock()
			defer mu.Unlock()
			all.Merge(latencies)
			return nil
		})
	}
	return all, group.Wait()
}

type histogram = hdrhistogram.Histogram

// newHistogram returns a histogram of nanoseconds, exact to 1%.
func newHistogram() *histogram {
	return hdrhistogram.New(1, int64(time.Minute), 2)
}

// runClient sends one request after the other until end, at least one.
func (w workload) runClient(ctx context.Context, conn *wire.Conn, key int, end time.Time) (*histogram, error) {
	latencies := newHistogram()
	sent := time.Now()
	for {
		resp, err := conn.Do(ctx, w.request(w.op, key))
		if err != nil {
			return nil, err
		}
		if resp.Found != nil && !*resp.Found {
			return nil, errors.New("a key is missing that was written before")
		}

		now := time.Now()
		latencies.RecordValue(int64(now.Sub(sent)))
		if now.After(end) {
			return latencies, nil
		}
		sent = now
		key++
	}
}
