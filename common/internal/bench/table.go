package bench

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"time"

	"raftworkbook/common/lab/grammar"
)

// The metrics, in the units of the tables.
var (
	throughput metric = func(s *Sample) float64 { return s.Throughput / 1000 }
	p99        metric = func(s *Sample) float64 { return s.P99.Seconds() * 1000 }
	nodesCPU   metric = func(s *Sample) float64 { return micros(s.CPU) }
)

func micros(d time.Duration) float64 { return d.Seconds() * 1e6 }

// A table has a row for each server, and a column for each workload. It ends with the ratios of the last stage to its
// rival.
type table struct {
	title  string
	metric metric
}

var tables = []table{
	{title: "Requests per second, in thousands", metric: throughput},
	{title: "99th percentile of the latency in a turn, in ms", metric: p99},
	{title: "CPU time of all nodes per request, in µs", metric: nodesCPU},
}

const (
	nameColumn = "%-25s"
	cellColumn = " %10s"
)

const footer = `Each figure is the median of %d turns of %v, with its 95%% confidence interval.
"put 64" means 64 clients. Turns that failed, and are left out: %d.
A row with ÷ has the ratios of %s to that server, taken round by round.
Clusters have %d nodes. From stage %d on, gets are linearizable. Values have %d bytes.
%s.
`

// printTables prints all tables, the most important one last.
func (r *run) printTables(last, rival server) {
	ours := r.seriesOf(last)
	theirs := r.seriesOf(rival)
	for _, t := range tables {
		fmt.Fprintln(r.out, t.title)
		printRow(r.out, "", func(w int) string { return fmt.Sprint(workloads[w].Op, " ", workloads[w].Clients) })

		for _, s := range r.measured {
			printRow(r.out, s.Name, func(w int) string { return cell(s.figures(w, t.metric)) })
		}
		printRow(r.out, "÷ "+rival.name, func(w int) string { return cell(ours.ratios(theirs, w, t.metric)) })
		fmt.Fprintln(r.out)
	}

	fmt.Fprintf(r.out, footer, r.Rounds, length, r.missedTurns,
		last.name, clusterSize, grammar.FirstElection, small.ValueSize, r.machine)
}

// seriesOf returns the figures of a server that has been measured.
func (r *run) seriesOf(s server) series {
	return r.measured[slices.IndexFunc(r.measured, func(m series) bool { return m.Name == s.name })]
}

func printRow(out io.Writer, name string, cell func(workload int) string) {
	fmt.Fprintf(out, nameColumn, name)
	for w := range workloads {
		fmt.Fprintf(out, cellColumn, cell(w))
	}
	fmt.Fprintln(out)
}

// cell writes the median of some figures, and how far its confidence interval reaches if there is one: "41.3 ±3%".
func cell(figures []float64) string {
	if len(figures) == 0 {
		return "-"
	}
	s := summarize(figures)

	decimals := 2
	switch {
	case s.Center >= 100:
		decimals = 0
	case s.Center >= 10:
		decimals = 1
	}
	median := strconv.FormatFloat(s.Center, 'f', decimals, 64)

	if math.IsInf(s.Hi, 0) {
		return median
	}
	return median + " ±" + s.PctRangeString()
}

// short writes a duration with two significant digits: 17µs, 1.7ms.
func short(d time.Duration) string {
	unit := time.Duration(1)
	for d/unit >= 100 {
		unit *= 10
	}
	return d.Round(unit).String()
}
