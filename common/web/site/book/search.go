package book

import (
	"encoding/json"
	"strings"

	"github.com/yuin/goldmark/ast"
)

// A section is the text below a heading, as layout/search.js needs it.
type section struct {
	Path    string `json:"path"`
	Page    string `json:"page"`
	Heading string `json:"heading"`
	Text    string `json:"text"`
}

// addIndex adds the sections of all pages. There are so few that the browser simply scans them.
func (b *builder) addIndex() error {
	var sections []section
	for _, p := range b.pages {
		sections = append(sections, p.sections()...)
	}

	index, err := json.Marshal(sections)
	b.site.Add("search.json", index)
	return err
}

func (p *page) sections() []section {
	var sections []section
	for h := range nodes[*ast.Heading](p.root) {
		var texts []string
		for n := h.NextSibling(); n != nil && n.Kind() != ast.KindHeading; n = n.NextSibling() {
			texts = append(texts, p.text(n))
		}

		heading := p.Headings[len(sections)]
		sections = append(sections, section{
			Path:    p.Path + "#" + heading.Anchor,
			Page:    p.Title,
			Heading: heading.Text,
			Text:    strings.Join(texts, " "),
		})
	}
	return sections
}
