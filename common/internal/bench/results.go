package bench

import (
	"time"

	"golang.org/x/perf/benchmath"
)

// Results are all figures of a run. As JSON, they're the input of the program in plot.
type Results struct {
	Machine string

	Servers   []Series   `json:",omitempty"`
	Failovers []Failover `json:",omitempty"`

	// With Options.Scale.
	Sizes    []Size    `json:",omitempty"`
	Restarts []Restart `json:",omitempty"`
}

// Series returns what has been measured of the server with this name. It's empty if there is no such server.
func (r Results) Series(name string) Series {
	for _, s := range r.Servers {
		if s.Name == name {
			return s
		}
	}
	return Series{}
}

// A Series is what has been measured of one server.
type Series struct {
	Name string
	// Samples has a list for each of Workloads, with a sample from each round. That's nil if the turn has failed.
	Samples [][]*Sample
	// PeakMemory is the most that one of its nodes has had, in bytes.
	PeakMemory int64
}

// A Sample is one measurement of a workload.
type Sample struct {
	Throughput float64 // requests per second
	P99        time.Duration

	// CPU time per request. Nodes includes Followers.
	Nodes, Followers, Clients time.Duration
}

// A Failover has the pauses after a server's leader was killed, one from each round.
type Failover struct {
	Name     string
	Election time.Duration // the nodes' minimum timeout
	Pauses   []time.Duration
}

// A Size is a measurement of puts to a cluster of some size.
type Size struct {
	Nodes int
	Dataset
	Sample *Sample
	Calm
}

// A Restart measures a follower's restart twice: when it has missed all of a state, and when it has that on disk.
type Restart struct {
	Megabytes         int
	CatchUp, FromDisk Cost
	Calm
}

// A Cost is how long something took, and how much CPU time all nodes needed for it.
type Cost struct{ Elapsed, CPU time.Duration }

// Calm says how much a measurement has disturbed its cluster.
type Calm struct {
	Stale     time.Duration // how old a follower's data was at most
	Elections uint64
}

// A Metric takes one figure from a sample.
type Metric func(*Sample) float64

// Figures returns a metric of the workload with index w, from each round that succeeded.
func (s Series) Figures(w int, metric Metric) (figures []float64) {
	for _, sample := range s.Samples[w] {
		if sample != nil {
			figures = append(figures, metric(sample))
		}
	}
	return figures
}

// ratios divides the figures by those of another server, round by round.
func (s Series) ratios(other Series, w int, metric Metric) (ratios []float64) {
	for round, ours := range s.Samples[w] {
		theirs := other.Samples[w][round]
		if ours != nil && theirs != nil {
			ratios = append(ratios, metric(ours)/metric(theirs))
		}
	}
	return ratios
}

// Summarize returns the median of at least one figure, with its 95% confidence interval. That's infinite for fewer
// than six figures.
func Summarize(figures []float64) benchmath.Summary {
	sample := benchmath.NewSample(figures, &benchmath.DefaultThresholds)
	return benchmath.AssumeNothing.Summary(sample, 0.95)
}
