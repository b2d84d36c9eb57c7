// Plot draws the pictures of the benchmark's page. "make bench PLOTS=1" calls it. It's a module of its own, so that its
// libraries don't become the stages'.
//
//	plot DIRECTORY FILE...
//
// The files are from "go tool bench --json", one with --scale and one without. The directory gets the pictures.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"

	"raftworkbook/common/internal/bench"
)

// pictures has the panels of each file, from left to right.
var pictures = map[string]func(bench.Results) []*plot.Plot{
	"stages.svg":  stagePanels,
	"latency.svg": latencyPanels,
	"growth.svg":  growthPanels,
}

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 {
		log.Fatal(`usage: plot DIRECTORY FILE...; "make bench PLOTS=1" calls it`)
	}
	if err := run(os.Args[1], os.Args[2:]); err != nil {
		log.Fatal(err)
	}
}

func run(dir string, files []string) error {
	var results bench.Results
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if err := json.Unmarshal(text, &results); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
	}
	if len(results.Servers) == 0 || len(results.Sizes) == 0 {
		return fmt.Errorf("%v must have a run with --scale, and one without", files)
	}

	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for name, panels := range pictures {
		if err := save(filepath.Join(dir, name), panels(results)); err != nil {
			return err
		}
	}
	return nil
}

// save writes panels side by side, on white, so that a dark page can show them too.
func save(path string, panels []*plot.Plot) error {
	const margin = 12
	svg := vgsvg.New(680, 270)
	page := draw.New(svg)
	page.FillPolygon(white, []vg.Point{page.Min, {X: page.Max.X}, page.Max, {Y: page.Max.Y}})

	tiles := draw.Tiles{
		Rows: 1, Cols: len(panels),
		PadX: 2 * margin, PadTop: margin, PadBottom: margin, PadLeft: margin, PadRight: margin,
	}
	for i, canvas := range plot.Align([][]*plot.Plot{panels}, tiles, page)[0] {
		panels[i].Draw(canvas)
	}

	var text bytes.Buffer
	if _, err := svg.WriteTo(&text); err != nil {
		return err
	}
	return os.WriteFile(path, text.Bytes(), 0o644)
}
