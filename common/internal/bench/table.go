package bench

import (
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"time"

	"golang.org/x/perf/benchmath"

	"raftworkbook/common/lab/grammar"
)

// The columns follow workloads. With one client the throughput is one request per latency, so that only the
// latency is shown.
const header = `
%-24s         1 client                64 clients               256 clients
                           p50   p99   CPU   ops/s   p50   p99   CPU   ops/s   p50   p99   CPU
`

const footer = `
CPU is the CPU time per request of all processes, clients included. Clusters have %d nodes.
From stage %d on gets are linearizable. Values have %d bytes. %s.
`

// printTables prints the medians of each server's rounds, in a table for each operation. The error names the servers
// that failed in all rounds.
func printTables(out io.Writer, rows []row) error {
	for _, op := range []string{"put", "get"} {
		fmt.Fprintf(out, header, op)
		for _, r := range rows {
			if len(r.rounds) > 0 {
				fmt.Fprintf(out, "%-24s%s\n", r.name, r.cells(op))
			}
		}
	}
	fmt.Fprintf(out, footer, clusterSize, grammar.FirstElection, small.valueSize, machine())

	var failed error
	for _, r := range rows {
		if len(r.rounds) == 0 {
			failed = errors.Join(failed, fmt.Errorf("%s failed in every round: %w", r.name, r.err))
		}
	}
	return failed
}

// cells returns the columns of the workloads with an operation.
func (r row) cells(op string) string {
	var text strings.Builder
	for i, w := range workloads {
		if w.op != op {
			continue
		}

		var throughput []float64
		var p50, p99, cpu []time.Duration
		for _, results := range r.rounds {
			throughput = append(throughput, results[i].throughput())
			p50 = append(p50, results[i].p50)
			p99 = append(p99, results[i].p99)
			cpu = append(cpu, results[i].cpuPerRequest())
		}

		if w.clients > 1 {
			fmt.Fprintf(&text, "%7.1fk", median(throughput)/1000)
		}
		fmt.Fprintf(&text, "%6s%6s%6s", short(median(p50)), short(median(p99)), short(median(cpu)))
	}
	return text.String()
}

// median returns the median of at least one figure.
func median[T float64 | time.Duration](figures []T) T {
	var values []float64
	for _, figure := range figures {
		values = append(values, float64(figure))
	}

	const confidence = 0.95 // of an interval that the tables don't show
	sample := benchmath.NewSample(values, &benchmath.DefaultThresholds)
	return T(benchmath.AssumeNothing.Summary(sample, confidence).Center)
}

// machine says where the figures come from: "2 cores, linux/amd64, go1.26.8".
func machine() string {
	return fmt.Sprintf("%d cores, %s/%s, %s", runtime.NumCPU(), runtime.GOOS, runtime.GOARCH, runtime.Version())
}

// short writes a duration with two significant digits: 17µs, 1.7ms.
func short(d time.Duration) string {
	unit := time.Duration(1)
	for d/unit >= 100 {
		unit *= 10
	}
	return d.Round(unit).String()
}
