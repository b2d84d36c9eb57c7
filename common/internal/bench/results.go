package bench

import (
	"time"

	"golang.org/x/perf/benchmath"
)

// A series is what has been measured of one server.
type series struct {
	Name string
	// Samples has a list for each of workloads, with a sample from each round. That's nil if the turn has failed.
	Samples [][]*Sample
}

// A Sample is one measurement of a workload.
type Sample struct {
	Throughput float64 // requests per second
	P99        time.Duration
	CPU        time.Duration // of all nodes, per request
}

// A metric takes one figure from a sample.
type metric func(*Sample) float64

// figures returns a metric of the workload with index w, from each round that succeeded.
func (s series) figures(w int, metric metric) (figures []float64) {
	for _, sample := range s.Samples[w] {
		if sample != nil {
			figures = append(figures, metric(sample))
		}
	}
	return figures
}

// ratios divides the figures by those of another server, round by round.
func (s series) ratios(other series, w int, metric metric) (ratios []float64) {
	for round, ours := range s.Samples[w] {
		theirs := other.Samples[w][round]
		if ours != nil && theirs != nil {
			ratios = append(ratios, metric(ours)/metric(theirs))
		}
	}
	return ratios
}

// summarize returns the median of at least one figure, with its 95% confidence interval. That's infinite for fewer
// than six figures.
func summarize(figures []float64) benchmath.Summary {
	sample := benchmath.NewSample(figures, &benchmath.DefaultThresholds)
	return benchmath.AssumeNothing.Summary(sample, 0.95)
}
