// Package playground adds the page with a simulated cluster.
package playground

import (
	"context"
	_ "embed"
	"fmt"
	"html/template"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/site/cores"
	"raftworkbook/common/site/layout"
)

// body is what the page shows until the player takes its place.
//
//go:embed playground.html
var body string

// Build adds the playground to the site.
func Build(ctx context.Context, site *layout.Site) error {
	if err := cores.AddProgram(ctx, site, "playground", electingCores(site.Workbook)); err != nil {
		return err
	}

	return site.AddPage(layout.Page{
		Path:    layout.Playground.Path,
		Title:   "Playground",
		Tab:     layout.Playground,
		Styles:  append(layout.PlayerStyles(), "site/playground/playground.css"),
		Scripts: []string{"site/playground/playground.js"},
		Body:    template.HTML(body),
	})
}

// electingCores are those that need no operator.
func electingCores(w stages.Workbook) (all []cores.Core) {
	for _, stage := range w.Stages {
		if stage.Number >= grammar.FirstElection {
			all = append(all, cores.Core{Name: fmt.Sprintf("stage%d", stage.Number), Stage: stage})
		}
	}
	return all
}
