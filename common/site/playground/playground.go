// Package playground adds the page with a simulated cluster.
package playground

import (
	"context"
	_ "embed"
	"html/template"

	"raftworkbook/common/site/layout"
)

// body is what the page shows until the player takes its place.
//
//go:embed playground.html
var body string

// Build adds the playground to the site.
func Build(ctx context.Context, site *layout.Site) error {
	return site.AddPage(layout.Page{
		Path:    layout.Playground.Path,
		Title:   "Playground",
		Tab:     layout.Playground,
		Styles:  append(layout.PlayerStyles(), "site/playground/playground.css"),
		Scripts: []string{"site/playground/playground.js"},
		Body:    template.HTML(body),
	})
}
