package book

import (
	"encoding/json"
	"html/template"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/goldmark/ast"

	"raftworkbook/common/internal/stages"
)

// A section is an entry in the search index that layout/search.js reads: a heading and the text below it.
type section struct {
	Path    string `json:"path"`
	Page    string `json:"page"`
	Heading string `json:"heading"`
	Text    string `json:"text"`
	Folded  bool   `json:"folded,omitempty"`
}

// addIndex adds the search index, a list of sections that is small enough for the browser to scan. It's written as a
// script because a page opened from disk can't fetch JSON.
func (b *builder) addIndex() error {
	var sections []*section
	for _, p := range b.pages {
		if !p.isChanges() { // all of that code would crowd the explanations out of the results
			sections = append(sections, b.sections(p)...)
		}
	}

	index, err := json.Marshal(sections)
	b.site.Add("search-index.js", append([]byte("window.searchIndex = "), index...))
	return err
}

var htmlTag = regexp.MustCompile(`<[^>]*>`)

// sections returns a page's entries in the index. Answers and solutions are left out, so that a result can't give them
// away. Any other folded box gets its own entry, and an anchor is added to the page so that book.js can open the box.
func (b *builder) sections(p *page) []*section {
	var sections []*section
	for i, h := range slices.Collect(nodes[*ast.Heading](p.root)) {
		unfolded := &section{Path: p.Path + "#" + p.Headings[i].Anchor, Page: p.Title, Heading: p.Headings[i].Text}
		sections = append(sections, unfolded)
		current := unfolded
		for n := h.NextSibling(); n != nil && n.Kind() != ast.KindHeading; n = n.NextSibling() {
			source := strings.TrimSpace(string(n.Lines().Value(p.source)))
			switch title := htmlTag.ReplaceAllString(source, ""); {
			case p.isHTML(n, "</details>"):
				current = unfolded
			case !strings.HasPrefix(source, "<details>"):
				current.Text += b.shownText(p, n) + " "
			case title == "Answer" || title == "Solution":
				current = &section{} // This one never joins the index.
			default:
				anchor := stages.Anchor(title)
				n.Parent().InsertBefore(n.Parent(), n, raw(template.HTML(`<div id="`+anchor+`"></div>`)))
				current = &section{Path: p.Path + "#" + anchor, Page: p.Title, Heading: title, Folded: true}
				sections = append(sections, current)
			}
		}
	}
	return sections
}

// shownText returns a block's text as it appears on the site, where "make watch" and "make read" commands are replaced.
func (b *builder) shownText(p *page, block ast.Node) string {
	text := p.text(block)
	for n := range nodes[*ast.CodeSpan](block) {
		command := p.text(n)
		if watchCommand.MatchString(command) {
			text = strings.Replace(text, command, figureWords, 1)
		}
		if readCommand.MatchString(command) {
			l, _ := b.linkFor(command) // convertCommand reports the error
			text = strings.Replace(text, command, l.Text, 1)
		}
	}
	return text
}
