package book

import (
	"encoding/json"
	"fmt"
	"path"
	"strings"

	"github.com/yuin/goldmark/ast"

	"raftworkbook/common/internal/diff"
	"raftworkbook/common/site/changes"
)

// A section is the text below a heading, or a function, as layout/search.js needs it.
type section struct {
	Path    string `json:"path"`
	Page    string `json:"page"`
	Heading string `json:"heading"`
	Text    string `json:"text"`
}

// addIndex adds the sections of all pages, and the functions. There are so few that the browser simply scans them.
// The index is a script, because a page that was opened as a file can't load anything else.
func (b *builder) addIndex() error {
	var sections []section
	for _, p := range b.pages {
		sections = append(sections, b.sections(p)...)
	}

	functions, err := b.functions()
	if err != nil {
		return err
	}

	index, err := json.Marshal(map[string][]section{"sections": sections, "functions": functions})
	b.site.Add("search-index.js", append([]byte("window.searchIndex = "), index...))
	return err
}

// functions returns each function of the stages once. It leads to its versions if it has such a page, and otherwise to
// its code in the first stage that has it.
func (b *builder) functions() ([]section, error) {
	var sections []section
	seen := map[string]bool{}
	for _, stage := range b.site.Workbook.Stages {
		functions, err := diff.Functions(stage)
		if err != nil {
			return nil, err
		}

		for _, f := range functions {
			history := changes.HistoryPath(path.Dir(f.Path), f.Name)
			if seen[history] {
				continue
			}
			seen[history] = true

			file := path.Join(stage.Name, f.Path)
			signature, line := f.Signature()
			code := fmt.Sprintf("%s#L%d", sourcePath(file), line)
			s := section{Path: code, Page: file, Heading: f.Name, Text: signature}
			if title, ok := b.site.Title(history); ok {
				s.Path = history
				s.Page = title
			}
			sections = append(sections, s)
		}
	}
	return sections, nil
}

func (b *builder) sections(p *page) []section {
	var sections []section
	for h := range nodes[*ast.Heading](p.root) {
		var texts []string
		for n := h.NextSibling(); n != nil && n.Kind() != ast.KindHeading; n = n.NextSibling() {
			texts = append(texts, b.shownText(p, n))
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

// shownText returns the words of a block as the site shows them, without the commands that it replaces.
func (b *builder) shownText(p *page, block ast.Node) string {
	text := p.text(block)
	for n := range nodes[*ast.CodeSpan](block) {
		command := p.text(n)
		if watchCommand.MatchString(command) {
			text = strings.Replace(text, command, figureWords, 1)
		}
		if readCommand.MatchString(command) {
			l, _ := b.linkTo(pageOf(command)) // convertCommand reports the error
			text = strings.Replace(text, command, l.Text, 1)
		}
	}
	return text
}
