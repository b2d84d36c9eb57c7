package book

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"regexp"
	"strings"

	"github.com/yuin/goldmark/ast"

	checks "raftworkbook/common/internal/book"
	"raftworkbook/common/site/highlight"
)

// convertBlock converts a fenced block: a diagram, commands, grids of logs, code, or a drawing.
func (c converter) convertBlock(n *ast.FencedCodeBlock) error {
	language := c.page.language(n)
	text := string(n.Lines().Value(c.page.source))
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")

	if language == "mermaid" {
		return c.placeDiagram(n, text)
	}
	if commands := checks.Commands(lines); commands != nil {
		return c.placeCommands(n, commands)
	}
	if gridHeader.MatchString(lines[0]) {
		return placeGrids(n, text)
	}

	code := struct {
		Lines  []template.HTML
		Origin *link
	}{Lines: highlight.Lines(language, outdent(text))}
	if language == "go" && !c.page.isChanges() { // a CHANGES.md already links to each file
		code.Origin = c.origin(lines)
	}
	return replace(n, "code", code)
}

var (
	firstTab   = regexp.MustCompile(`(?m)^\t`)
	unindented = regexp.MustCompile(`(?m)^[^\t\n]`)
)

// outdent removes the leading tabs that all lines share, to save space on a phone.
func outdent(code string) string {
	for firstTab.MatchString(code) && !unindented.MatchString(code) {
		code = firstTab.ReplaceAllString(code, "")
	}
	return code
}

// origin returns a link to the code that a block quotes. It returns nil if the quote isn't found, which can happen when
// the reader has edited the code.
func (c converter) origin(quote []string) *link {
	file, line, found := checks.FindQuote(c.files, c.page.file, quote)
	if !found {
		return nil
	}
	c.sources[file] = true

	name := file
	if c.page.Stage != nil {
		name = strings.TrimPrefix(file, c.page.Stage.Name+"/")
	}
	return &link{Path: fmt.Sprintf("%s#L%d", sourcePath(file), line), Text: fmt.Sprintf("%s:%d", name, line)}
}

// A session is a block of commands.
type session struct {
	// Runs groups consecutive commands that are typed at the same prompt. Each group gets its own Copy button, because
	// if "make run" and the lab's commands were pasted together, the shell would consume all of them. A
	// command that starts a node also ends its group, because the node keeps running and needs its own terminal.
	Runs  [][]checks.Command
	Links []link
	// Experiment is the JSON input for experiment.js. It's empty if the commands need a shell.
	Experiment string
}

// hasColumns reports whether a line of output is a row of a table, which must not wrap.
func hasColumns(line string) bool {
	return strings.Contains(strings.TrimSpace(line), "  ")
}

func (c converter) placeCommands(n *ast.FencedCodeBlock, commands []checks.Command) error {
	s := session{Experiment: c.page.experiment(n)}
	for i, command := range commands {
		if i == 0 || command.Prompt != commands[i-1].Prompt || strings.Contains(commands[i-1].Typed, " node -") {
			s.Runs = append(s.Runs, nil)
		}
		run := &s.Runs[len(s.Runs)-1]
		*run = append(*run, command)

		l, err := c.linkFor(command.Typed)
		if err != nil {
			return fmt.Errorf("%s: %w", command.Typed, err)
		}
		if l.Path != "" {
			s.Links = append(s.Links, l)
		}
	}
	return replace(n, "session", s)
}

// experiment returns the block's experiment as JSON, or "" if it has none.
func (p *page) experiment(n *ast.FencedCodeBlock) string {
	firstLine := bytes.Count(p.source[:n.Lines().At(0).Start], []byte("\n"))
	for _, e := range p.experiments {
		if e.Opening+1 == firstLine {
			text, _ := json.Marshal(struct {
				Earlier []string `json:"earlier,omitempty"`
				Lines   []string `json:"lines"`
				Plain   bool     `json:"plain,omitempty"`
			}{e.Earlier, e.Lines, e.Plain})
			return string(text)
		}
	}
	return ""
}

var (
	description = regexp.MustCompile(`(?m)^\s*accDescr: (.+)$`)
	pictureSize = regexp.MustCompile(`^<svg[^>]* width="(\d+)" height="(\d+)"`)
)

func (c converter) placeDiagram(n ast.Node, source string) error {
	alt := description.FindStringSubmatch(source)
	if alt == nil {
		return errors.New(`a diagram needs an "accDescr: …" line that describes it`)
	}

	file := checks.DiagramFile(source)
	size := pictureSize.FindStringSubmatch(string(c.files[file]))
	if size == nil {
		return errors.New(`a diagram is new or has changed; draw it with "make browser UPDATE=1"`)
	}

	c.site.Add(file, c.files[file])
	return replace(n, "diagram", struct{ Path, Alt, Width, Height string }{file, alt[1], size[1], size[2]})
}
