// Package book adds the Markdown pages to the site, along with the figures, images and source files they refer to.
//
// It finds pages by following links from the front page and the chapters, so a reader's own notes aren't published. The
// pages are written to be read on GitHub. On the site, three commands in `backticks` get special treatment:
//
//	make watch NAME=x STAGE=n     becomes "The figure below" (so it must begin a sentence), and adds the figure
//	make read PAGE=path           becomes a link that shows the page's title
//	make diff STAGE=n [PART=m]    becomes a link to that diff
//
// A block of commands that doesn't need a shell is an experiment and gets a Run button. A paragraph that begins with
// "**Guess.**" gets a button for each choice (see guess.go), and a block with an "index" header row becomes a colored
// grid of logs (see grid.go for the exact format). A line "<!-- toy: NAME -->" becomes one of the interactive widgets
// in toys/toys.js, which replaces the following block if there is one.
package book

import (
	"context"
	_ "embed"
	"fmt"
	"html/template"
	"path/filepath"
	"slices"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/site/layout"
	"raftworkbook/common/site/playground"
)

//go:embed book.html
var templateText string

var templates = template.Must(template.New("").Funcs(template.FuncMap{"hasColumns": hasColumns}).Parse(templateText))

// A builder holds the state shared by all pages. Its file paths are relative to the workbook's root.
type builder struct {
	site    *layout.Site
	clone   string            // the address to clone from, or ""
	files   map[string][]byte // the contents of the files in the stages and common
	pages   []*page           // in reading order
	figures map[string]*figure
	sources map[string]bool // the source files to publish
}

// Build adds the book to the site. Call it after building the other parts, because it checks the links to them.
func Build(ctx context.Context, site *layout.Site) error {
	b := &builder{site: site, clone: cloneAddress(ctx, site.Workbook.Root), sources: map[string]bool{}}
	if err := b.readFiles(); err != nil {
		return err
	}
	if err := b.readPages(); err != nil {
		return err
	}
	if err := b.recordFigures(ctx); err != nil {
		return err
	}

	if err := b.addIndex(); err != nil { // must run before addPage replaces Markdown nodes with HTML
		return err
	}
	for _, p := range b.pages {
		if err := b.addPage(p); err != nil {
			return fmt.Errorf("%s: %w", p.file, err)
		}
	}
	return b.addSources()
}

// readFiles reads the files in the stages and common. It skips other directories, which may belong to the reader.
func (b *builder) readFiles() error {
	dirs := []string{"common"}
	for _, stage := range b.site.Workbook.Stages {
		dirs = append(dirs, stage.Name)
	}

	b.files = map[string][]byte{}
	for _, dir := range dirs {
		tree, err := stages.ReadTree(b.onDisk(dir))
		if err != nil {
			return err
		}
		for name, content := range tree {
			b.files[dir+"/"+name] = content
			if dir != "common" && stages.IsCode(name) {
				b.sources[dir+"/"+name] = true
			}
		}
	}
	return nil
}

func (b *builder) onDisk(file string) string {
	return filepath.Join(b.site.Workbook.Root, file)
}

// A pageView is the template data for a page and its navigation.
type pageView struct {
	Page, Previous, Next *page
	All                  []*page
	Text                 template.HTML
	Margin               []link
}

// A link points to a page. Path is relative to the site's root.
type link struct{ Path, Text, Note string }

func (b *builder) addPage(p *page) error {
	text, err := b.convert(p)
	if err != nil {
		return err
	}

	// A CHANGES.md is listed only while it's open, so that each chapter leads straight to the next.
	listed := slices.DeleteFunc(slices.Clone(b.pages), func(q *page) bool { return q.isChanges() && q != p })
	view := pageView{Page: p, All: listed, Text: text, Margin: margin(p.Stage)}
	i := slices.Index(listed, p)
	if i > 0 {
		view.Previous = listed[i-1]
	}
	if i+1 < len(listed) {
		view.Next = listed[i+1]
	}

	framed := layout.Page{Path: p.Path, Title: p.Title, Scripts: []string{"site/book/book.js"}}
	if len(p.figures) > 0 {
		framed.Scripts = append(framed.Scripts, "site/book/figure.js")
		framed.Styles = layout.PlayerStyles()
	}
	if len(p.experiments) > 0 {
		framed.Scripts = append(framed.Scripts, "site/book/experiment.js")
		framed.Styles = append(playground.TerminalStyles(), "site/book/experiment.css")
	}
	if toyComment.Match(p.source) {
		framed.Scripts = append(framed.Scripts, "site/book/toys/toys.js")
		if framed.Styles == nil {
			framed.Styles = layout.PlayerStyles() // toys reuse the player's log cells and vote slots
		}
		framed.Styles = append(framed.Styles, "site/book/toys/toys.css")
	}
	return b.add(framed, "page", view)
}

// add adds a page whose body comes from a template.
func (b *builder) add(p layout.Page, name string, data any) error {
	body, err := render(name, data)
	if err != nil {
		return err
	}

	p.Body = body
	p.Tab = layout.Book
	p.Styles = append(p.Styles, "site/book/book.css", "site/book/grid.css", "site/book/guess.css")
	p.Styles = append(p.Styles, "site/book/print.css") // last, because it overrides the others
	return b.site.AddPage(p)
}

func render(name string, data any) (template.HTML, error) {
	return layout.Render(templates.Lookup(name), data)
}

// margin returns the links shown beside a stage's chapter. It returns nil for pages that don't belong to a stage.
func margin(stage *stages.Stage) []link {
	if stage == nil {
		return nil
	}

	links := []link{{Path: listingPath(stage.Name), Text: "The code", Note: stage.Name}}
	if stage.Number > 0 {
		links = append(links, link{
			Path: pagePath(changesFile(*stage)),
			Text: fmt.Sprintf("What changed since stage %d", stage.Number-1),
			Note: "One idea at a time.",
		})
	}
	return append(links, link{
		Path: fmt.Sprintf("%s#stage=%d", layout.Playground.Path, stage.Number),
		Text: "The playground",
		Note: "This stage runs in your browser.",
	})
}
