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
	Throughput Metric = func(s *Sample) float64 { return s.Throughput / 1000 }
	P99        Metric = func(s *Sample) float64 { return s.P99.Seconds() * 1000 }
	NodesCPU   Metric = func(s *Sample) float64 { return micros(s.Nodes) }

	followersCPU Metric = func(s *Sample) float64 { return micros(s.Followers) }
	clientsCPU   Metric = func(s *Sample) float64 { return micros(s.Clients) }
)

func micros(d time.Duration) float64 { return d.Seconds() * 1e6 }

// A table has a row for each server, and a column for each workload.
type table struct {
	title  string
	metric Metric
	ratios bool // it ends with the last stage's ratios to its rivals
}

var tables = []table{
	{title: "CPU time of the clients per request, in µs", metric: clientsCPU},
	{title: "CPU time of the followers per request, in µs", metric: followersCPU},
	{title: "Requests per second, in thousands", metric: Throughput, ratios: true},
	{title: "99th percentile of the latency in a turn, in ms", metric: P99, ratios: true},
	{title: "CPU time of all nodes per request, in µs", metric: NodesCPU, ratios: true},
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
func (r *run) printTables(last server, rivals []server) {
	fmt.Fprintln(r.out, "Peak memory of the largest node, in MB")
	for _, s := range r.results.Servers {
		fmt.Fprintf(r.out, nameColumn+cellColumn+"\n", s.Name, cell([]float64{float64(s.PeakMemory) / 1e6}))
	}
	fmt.Fprintln(r.out)

	ours := r.results.Series(last.name)
	for _, t := range tables {
		fmt.Fprintln(r.out, t.title)
		printRow(r.out, "", func(w int) string { return fmt.Sprint(Workloads[w].Op, " ", Workloads[w].Clients) })

		for _, s := range r.results.Servers {
			printRow(r.out, s.Name, func(w int) string { return cell(s.Figures(w, t.metric)) })
		}
		if t.ratios {
			for _, rival := range rivals {
				theirs := r.results.Series(rival.name)
				printRow(r.out, "÷ "+rival.name, func(w int) string { return cell(ours.ratios(theirs, w, t.metric)) })
			}
		}
		fmt.Fprintln(r.out)
	}

	fmt.Fprintf(r.out, footer, r.Rounds, length, r.missedTurns,
		last.name, clusterSize, grammar.FirstElection, small.ValueSize, r.results.Machine)
}

func printRow(out io.Writer, name string, cell func(workload int) string) {
	fmt.Fprintf(out, nameColumn, name)
	for w := range Workloads {
		fmt.Fprintf(out, cellColumn, cell(w))
	}
	fmt.Fprintln(out)
}

// printFailovers prints a row for each server, and a column for each timeout.
func (r *run) printFailovers() {
	fmt.Fprintln(r.out, "\nPause after the leader is killed, in seconds, by the minimum election timeout")
	fmt.Fprintf(r.out, nameColumn, "")
	for _, timeout := range elections {
		fmt.Fprintf(r.out, cellColumn, timeout)
	}
	fmt.Fprintln(r.out)

	for row := range slices.Chunk(r.results.Failovers, len(elections)) {
		fmt.Fprintf(r.out, nameColumn, row[0].Name)
		for _, f := range row {
			var seconds []float64
			for _, pause := range f.Pauses {
				seconds = append(seconds, pause.Seconds())
			}
			fmt.Fprintf(r.out, cellColumn, cell(seconds))
		}
		fmt.Fprintln(r.out)
	}
}

// cell writes the median of some figures, and how far its confidence interval reaches if there is one: "41.3 ±3%".
func cell(figures []float64) string {
	if len(figures) == 0 {
		return "-"
	}
	s := Summarize(figures)
	if s.Center == 0 {
		return "-" // a single node has no followers
	}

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
