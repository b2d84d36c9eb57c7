package main

import (
	"fmt"
	"image/color"
	"slices"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"

	"raftworkbook/common/internal/bench"
)

// Colors that stay apart for color-blind readers, from Okabe and Ito.
var (
	blue   = color.RGBA{R: 0, G: 114, B: 178, A: 255}
	orange = color.RGBA{R: 213, G: 94, B: 0, A: 255}
	green  = color.RGBA{R: 0, G: 158, B: 115, A: 255}

	lineColors = []color.Color{blue, orange, green}
	gray       = color.Gray{Y: 190}
	white      = color.White
)

var operations = []string{"put", "get"}

// stagePanels show what a put and a get cost in each server, as bars with their confidence intervals.
func stagePanels(results bench.Results) (panels []*plot.Plot) {
	const clients = 64
	for _, op := range operations {
		w := slices.IndexFunc(bench.Workloads, func(w bench.Workload) bool { return w.Op == op && w.Clients == clients })
		p := newPanel(fmt.Sprintf("%s, %d clients", op, clients), "CPU time of all nodes per request, in µs", "")

		var names []string
		for _, s := range slices.Backward(results.Servers) {
			addBar(p, len(names), s, s.Figures(w, bench.NodesCPU))
			names = append(names, s.Name)
		}
		if len(panels) > 0 {
			clear(names) // the first panel has them
		}

		p.NominalY(names...)
		panels = append(panels, p)
	}

	panels[1].X.Max = panels[0].X.Max // one scale for both
	return panels
}

func addBar(p *plot.Plot, row int, s bench.Series, figures []float64) {
	summary := bench.Summarize(figures)

	bar := must(plotter.NewBarChart(plotter.Values{summary.Center}, 11))
	bar.Horizontal = true
	bar.XMin = float64(row)
	bar.LineStyle.Width = 0
	bar.Color = gray
	if isStage(s) {
		bar.Color = blue
	}

	interval := must(plotter.NewXErrorBars(plotutil.ErrorPoints{
		XYs:     plotter.XYs{{X: summary.Center, Y: float64(row)}},
		XErrors: plotter.XErrors{{Low: summary.Center - summary.Lo, High: summary.Hi - summary.Center}},
	}))
	p.Add(bar, interval)
}

func isStage(s bench.Series) bool { return strings.HasPrefix(s.Name, "stage") }

// latencyPanels show the last stage and the libraries, with a point for each number of clients.
func latencyPanels(results bench.Results) (panels []*plot.Plot) {
	var last bench.Series
	for _, s := range results.Servers {
		if isStage(s) {
			last = s
		}
	}

	for _, op := range operations {
		p := newPanel(op, "requests per second, in thousands", "99th percentile of the latency, in ms")
		for i, s := range []bench.Series{last, results.Series(bench.Baseline), results.Series(bench.EtcdRaft)} {
			addLine(p, i, s.Name, latencyCurve(s, op))
		}
		panels = append(panels, p)
	}
	return panels
}

func latencyCurve(s bench.Series, op string) (points plotter.XYs) {
	for w, workload := range bench.Workloads {
		if workload.Op == op {
			throughput := bench.Summarize(s.Figures(w, bench.Throughput)).Center
			p99 := bench.Summarize(s.Figures(w, bench.P99)).Center
			points = append(points, plotter.XY{X: throughput, Y: p99})
		}
	}
	return points
}

// growthPanels show the cost of a put by the number of nodes and the size of its value, and that of a restart.
func growthPanels(results bench.Results) []*plot.Plot {
	usual := results.Sizes[1] // the others differ from it in one respect
	var byNodes, byValue, catchUp, fromDisk plotter.XYs

	for _, size := range results.Sizes {
		cpu := bench.NodesCPU(size.Sample)
		if size.Dataset == usual.Dataset {
			byNodes = append(byNodes, plotter.XY{X: float64(size.Nodes), Y: cpu})
		}
		if size.Nodes == usual.Nodes && size.Keys == usual.Keys {
			byValue = append(byValue, plotter.XY{X: float64(size.ValueSize) / 1000, Y: cpu / 1000})
		}
	}
	for _, r := range results.Restarts {
		catchUp = append(catchUp, plotter.XY{X: float64(r.Megabytes), Y: r.CatchUp.Elapsed.Seconds()})
		fromDisk = append(fromDisk, plotter.XY{X: float64(r.Megabytes), Y: r.FromDisk.Elapsed.Seconds()})
	}

	nodes := newPanel("more nodes", "nodes", "CPU time of all nodes per put, in µs")
	addLine(nodes, 0, "", byNodes)
	nodes.X.Tick.Marker = ticksAt(byNodes)

	values := newPanel("longer values", "size of a value, in KB", "CPU time of all nodes per put, in ms")
	addLine(values, 0, "", byValue)

	data := newPanel("more data", "size of the store, in MB", "restart of a follower, in seconds")
	addLine(data, 0, "it has missed all", catchUp)
	addLine(data, 1, "it has all on disk", fromDisk)

	return []*plot.Plot{nodes, values, data}
}

func ticksAt(points plotter.XYs) (ticks plot.ConstantTicks) {
	for _, point := range points {
		ticks = append(ticks, plot.Tick{Value: point.X, Label: fmt.Sprint(point.X)})
	}
	return ticks
}

// newPanel returns a panel whose axes include 0.
func newPanel(title, x, y string) *plot.Plot {
	plot.DefaultFont = font.Font{Typeface: "Liberation", Variant: "Sans"}

	p := plot.New()
	p.Title.Text = title
	p.Title.Padding = 8
	p.X.Label.Text = x
	p.Y.Label.Text = y
	p.X.Min = 0
	p.Y.Min = 0
	p.Legend.Top = true
	p.Legend.Left = true
	p.Legend.Padding = 4
	return p
}

// addLine adds a line in the style with this number. With a name, it's in the legend.
func addLine(p *plot.Plot, style int, name string, points plotter.XYs) {
	line := must(plotter.NewLine(points))
	line.Color = lineColors[style]
	line.Width = 1.5

	marks := must(plotter.NewScatter(points))
	marks.Color = lineColors[style]
	marks.Shape = plotutil.Shape(style)
	marks.Radius = 3

	p.Add(line, marks)
	if name != "" {
		p.Legend.Add(name, line, marks)
	}
}

// must is for constructors, which fail only if a figure is infinite or not a number.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
