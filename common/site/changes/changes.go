// Package changes adds the pages that compare the stages: each step part by part, as "make diff" divides it.
//
// All that the pages show is in their HTML. The script only remembers the choice between one column and two.
package changes

import (
	"context"
	_ "embed"
	"errors"
	"html/template"

	"raftworkbook/common/site/layout"
)

//go:embed pages.html
var pagesText string

var pages = template.Must(template.New("pages").Parse(pagesText))

// Build adds the changes to the site.
func Build(_ context.Context, site *layout.Site) error {
	steps, err := readSteps(site.Workbook)
	if err != nil {
		return err
	}

	// A place is what the templates need for a page with a sidebar. On the first page of a step, Part is nil.
	type place struct {
		Steps []*step
		Step  *step
		Part  *part
	}

	errs := []error{addPage(site, layout.Changes.Path, "Changes", "steps", steps)}
	for _, s := range steps {
		errs = append(errs, addPage(site, s.Path(), s.Title(), "step", place{Steps: steps, Step: s}))

		for _, p := range s.Parts {
			title := p.Title + " · " + s.Title()
			errs = append(errs, addPage(site, p.Path(), title, "part", place{Steps: steps, Step: s, Part: p}))
		}
	}
	return errors.Join(errs...)
}

// addPage adds a page that has one of the templates in pages.html as its body.
func addPage(site *layout.Site, path, title, templateName string, data any) error {
	body, err := layout.Render(pages.Lookup(templateName), data)
	if err != nil {
		return err
	}

	return site.AddPage(layout.Page{
		Path:    path,
		Title:   title,
		Tab:     layout.Changes,
		Styles:  []string{"site/changes/changes.css", "site/changes/code.css"},
		Scripts: []string{"site/changes/changes.js"},
		Body:    body,
	})
}
