package book

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/renderer/html"
	"github.com/yuin/goldmark/text"

	checks "raftworkbook/common/internal/book"
	"raftworkbook/common/internal/stages"
)

const (
	frontPage = "README.md"
	rules     = "common/docs/rules.md"
	tutorial  = "common/docs/evening.md" // the one-page tutorial
	project   = "common/docs/project.md"
	histories = "common/docs/histories.md"
)

// markdown handles GitHub Flavored Markdown. Raw HTML is allowed because the pages use <details> and <br>.
var markdown = goldmark.New(
	goldmark.WithExtensions(
		extension.Linkify,
		extension.Strikethrough,
		extension.TaskList,
		// By default, cells are aligned with a style attribute, which our Content Security Policy forbids.
		extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute)),
	),
	goldmark.WithRendererOptions(html.WithUnsafe()),
)

// A page is a parsed Markdown file.
type page struct {
	Path     string // relative to the site's root
	Title    string
	Stage    *stages.Stage // nil unless it's a chapter
	Headings []heading     // the first is the title

	file    string
	source  []byte
	root    ast.Node
	figures []string // the page's "make watch" commands

	experiments []checks.Experiment
}

type heading struct {
	Level        int
	Anchor, Text string
}

// Name returns the page's label in the table of contents.
func (p *page) Name() string {
	if p.file == frontPage {
		return "Start here"
	}
	if p.Stage != nil {
		return strings.TrimPrefix(p.Title, fmt.Sprintf("Stage %d: ", p.Stage.Number))
	}
	return p.Title
}

// isChanges reports whether the page is a stage's CHANGES.md.
func (p *page) isChanges() bool {
	return path.Base(p.file) == stages.ChangesPage
}

// readPages reads the front page, each chapter with its CHANGES.md, the rules page, the one-page tutorial, the
// project and the page on histories, and then every other page that they link to.
func (b *builder) readPages() error {
	files := []string{frontPage}
	for _, stage := range b.site.Workbook.Stages {
		files = append(files, stage.Name+"/README.md")
		if _, ok := b.files[changesFile(stage)]; ok {
			files = append(files, changesFile(stage))
		}
	}
	for _, file := range []string{rules, tutorial, project, histories} {
		if _, ok := b.files[file]; ok {
			files = append(files, file)
		}
	}

	for i := 0; i < len(files); i++ {
		p, err := b.readPage(files[i])
		if err != nil {
			return fmt.Errorf("%s: %w", files[i], err)
		}
		b.pages = append(b.pages, p)
		b.site.Announce(p.Path, p.Title)

		for l := range nodes[*ast.Link](p.root) {
			file, _, _ := b.target(p, string(l.Destination)) // convert reports a dead link
			if path.Ext(file) == ".md" && !slices.Contains(files, file) {
				files = append(files, file)
			}
		}
	}
	return nil
}

func (b *builder) readPage(file string) (*page, error) {
	source, err := stages.ReadFile(b.onDisk(file))
	if err != nil {
		return nil, err
	}

	if file == frontPage {
		source = sayHowToClone(source, b.clone)
	}

	p := &page{Path: pagePath(file), file: file, source: source}
	p.root = markdown.Parser().Parse(text.NewReader(source))
	p.dropStills()
	p.dropOmitted()
	p.nameHeadings()
	if len(p.Headings) == 0 || p.Headings[0].Level != 1 {
		return nil, errors.New(`the page needs a title; begin it with "# "`)
	}
	p.Title = p.Headings[0].Text
	p.figures = p.figureCommands()
	if p.experiments, err = checks.Experiments(b.site.Workbook, file); err != nil {
		return nil, err
	}

	for _, stage := range b.site.Workbook.Stages {
		if file == stage.Name+"/README.md" {
			p.Stage = &stage
		}
	}
	return p, nil
}

// dropStills removes the images of experiments, along with any paragraph that this leaves empty.
func (p *page) dropStills() {
	for n := range nodes[*ast.Image](p.root) {
		file := path.Join(path.Dir(p.file), string(n.Destination))
		if path.Dir(file) != checks.StillDir {
			continue
		}

		paragraph := n.Parent()
		paragraph.RemoveChild(paragraph, n)
		if !paragraph.HasChildren() {
			paragraph.Parent().RemoveChild(paragraph.Parent(), paragraph)
		}
	}
}

// omitComment precedes a block that only makes sense on a forge, such as advice on starting the site.
const omitComment = "<!-- site: omit -->"

// dropOmitted removes each block that follows an omitComment.
func (p *page) dropOmitted() {
	for n := range nodes[*ast.HTMLBlock](p.root) {
		if p.isHTML(n, omitComment) && n.NextSibling() != nil {
			n.Parent().RemoveChild(n.Parent(), n.NextSibling())
		}
	}
}

// nameHeadings assigns an anchor to each heading. As on GitHub, duplicates get a numeric suffix.
func (p *page) nameHeadings() {
	seen := map[string]int{}
	for n := range nodes[*ast.Heading](p.root) {
		h := heading{Level: n.Level, Text: p.text(n)}
		name := stages.Anchor(h.Text)

		h.Anchor = name
		if seen[name] > 0 {
			h.Anchor = fmt.Sprintf("%s-%d", name, seen[name])
		}
		seen[name]++

		n.SetAttributeString("id", h.Anchor)
		n.SetAttributeString("tabindex", "-1") // a link to it takes the focus along, so that the keys scroll the text
		p.Headings = append(p.Headings, h)
	}
}

// text returns a node's plain text, without markup.
func (p *page) text(root ast.Node) string {
	var words strings.Builder
	for n := range nodes[ast.Node](root) {
		if n.Type() == ast.TypeBlock {
			words.WriteByte(' ')
		}

		switch n := n.(type) {
		case *ast.Text:
			words.Write(n.Value(p.source))
			if n.SoftLineBreak() {
				words.WriteByte(' ')
			}
		case *ast.FencedCodeBlock:
			if p.language(n) != "mermaid" {
				words.Write(n.Lines().Value(p.source))
			}
		}
	}
	return strings.Join(strings.Fields(words.String()), " ")
}

func (p *page) language(block *ast.FencedCodeBlock) string {
	return cmp.Or(string(block.Language(p.source)), "text")
}

// nodes returns the nodes of type T in document order. They're collected up front, so the caller may replace them while
// iterating.
func nodes[T ast.Node](root ast.Node) iter.Seq[T] {
	var found []T
	ast.Walk(root, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if match, ok := n.(T); ok && entering {
			found = append(found, match)
		}
		return ast.WalkContinue, nil
	})
	return slices.Values(found)
}
