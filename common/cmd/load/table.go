package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"time"
)

// The columns follow workloads. With one client the throughput is one request per latency, so that only the
// latency is shown.
const header = `
%-24s         1 client                64 clients               256 clients
                           p50   p99   CPU   ops/s   p50   p99   CPU   ops/s   p50   p99   CPU
`

// printTables prints the medians of each server's rounds, in a table for each operation. The error names the servers
// that failed in all rounds.
func printTables(out io.Writer, rows []row) error {
	for i := 0; i < len(workloads); i += len(workloads) / 2 {
		fmt.Fprintf(out, header, workloads[i].op)
		for _, r := range rows {
			if len(r.rounds) > 0 {
				fmt.Fprintf(out, "%-24s%s\n", r.name, cells(r.rounds, i, i+len(workloads)/2))
			}
		}
	}
	fmt.Fprintf(out, `
CPU is the CPU time per request of all processes, clients included. Clusters have %d nodes.
From stage 5 on gets are linearizable. Values have %d bytes. %d cores, %s/%s, %s.
`, clusterSize, small.valueSize, runtime.NumCPU(), runtime.GOOS, runtime.GOARCH, runtime.Version())
	var failed error
	for _, r := range rows {
		if len(r.rounds) == 0 {
			failed = errors.Join(failed, fmt.Errorf("%s failed in every round: %w", r.name, r.err))
		}
	}
	return failed
}

// cells returns the columns of some workloads.
func cells(rounds [][]result, from, to int) (text string) {
	for i := from; i < to; i++ {
		if workloads[i].clients > 1 {
			text += fmt.Sprintf("%7.1fk", median(rounds, i, result.throughput)/1000)
		}
		for _, figure := range []func(result) time.Duration{
			func(r result) time.Duration { return r.p50 }, func(r result) time.Duration { return r.p99 }, result.cpuPerRequest,
		} {
			text += fmt.Sprintf("%6s", short(median(rounds, i, figure)))
		}
	}
	return text
}

// median returns the median over all rounds of one figure of a workload.
func median[T cmp.Ordered](rounds [][]result, workload int, figure func(result) T) T {
	var all []T
	for _, results := range rounds {
		all = append(all, figure(results[workload]))
	}
	slices.Sort(all)
	return all[len(all)/2]
}

// short writes a duration with two significant digits: 17µs, 1.7ms.
func short(d time.Duration) string {
	unit := time.Duration(1)
	for d/unit >= 100 {
		unit *= 10
	}
	return d.Round(unit).String()
}
