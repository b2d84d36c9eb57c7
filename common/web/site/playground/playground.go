// Package playground adds the page with a simulated cluster.
package playground

import (
	"context"

	"raftworkbook/common/web/site/cores"
	"raftworkbook/common/web/site/layout"
)

// Build adds the playground to the site.
func Build(ctx context.Context, site *layout.Site) error {
	last := cores.Core{Name: "stage7", Stage: site.Workbook.Last()}
	if err := cores.AddProgram(ctx, site, "playground", []cores.Core{last}); err != nil {
		return err
	}

	page := layout.Page{
		Path:    layout.Playground.Path,
		Title:   "Playground",
		Tab:     layout.Playground,
		Scripts: []string{"site/playground/playground.js"},
		Body:    `<main id="main"></main>`,
	}
	for _, name := range []string{"cluster", "logs", "panels", "footer", "full"} {
		page.Styles = append(page.Styles, "player/page/style/"+name+".css")
	}
	return site.AddPage(page)
}
