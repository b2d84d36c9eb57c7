// Package layout collects the site's files and wraps each page in the shared HTML frame.
package layout

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/web/player"
)

// A Site is an in-memory tree of files. Paths are relative to its root, such as "puzzles/index.html".
type Site struct {
	Workbook stages.Workbook
	// FirstScreen is the banner whose styles, scripts and body are prepended to the front page.
	FirstScreen Page

	files  map[string][]byte
	titles map[string]string // page titles, by path
}

// New returns an empty site.
func New(w stages.Workbook) *Site {
	return &Site{Workbook: w, files: map[string][]byte{}, titles: map[string]string{}}
}

// A Tab is a section of the site that is linked from the header of every page.
type Tab struct{ Name, Path string }

// The tabs, from left to right.
var (
	Book       = Tab{Name: "Book", Path: "index.html"}
	Playground = Tab{Name: "Playground", Path: "playground/index.html"}
	Puzzles    = Tab{Name: "Puzzles", Path: "puzzles/index.html"}
)

// A Page is the content that AddPage wraps in the shared frame.
type Page struct {
	Path  string
	Title string
	Tab   Tab
	// Styles and Scripts are paths relative to common, such as "site/book/book.css". Each script is bundled with its
	// imports.
	Styles, Scripts []string
	// Body must contain a <main id="main">. Its links start at the site's root, as in href="/puzzles/index.html".
	Body template.HTML
}

// These style sheets and scripts are included in every page.
var (
	frameStyles = []string{
		"web/player/page/style/tokens.css",
		"web/player/page/style/base.css",
		"site/layout/frame.css",
		"site/layout/search.css",
	}
	frameScripts = []string{"site/layout/search.js"}
)

// themeScript isn't deferred, because it must run before anything is drawn.
const themeScript = "site/layout/theme.js"

// PlayerStyles returns the additional style sheets needed by a page that embeds a player.
func PlayerStyles() []string {
	var styles []string
	for _, name := range []string{"cells", "rows", "diagram", "panels", "prompt", "layout"} {
		styles = append(styles, "web/player/page/style/"+name+".css")
	}
	return styles
}

//go:embed frame.html
var frameText string

var frame = template.Must(template.New("frame").Parse(frameText))

// Add adds a file to the site without processing it.
func (s *Site) Add(path string, content []byte) { s.files[path] = content }

// AddPage adds a page, with its styles and scripts.
func (s *Site) AddPage(p Page) error {
	if p.Path == Book.Path {
		p.Styles = slices.Concat(s.FirstScreen.Styles, p.Styles)
		p.Scripts = slices.Concat(s.FirstScreen.Scripts, p.Scripts)
		p.Body = s.FirstScreen.Body + p.Body
	}

	page, err := s.addFrame(p)
	if err != nil {
		return err
	}

	s.Add(p.Path, relativeLinks(page, p.Path))
	s.Announce(p.Path, p.Title)
	return nil
}

// addFrame wraps a page in the shared frame, and adds the styles and scripts that the result refers to.
func (s *Site) addFrame(p Page) ([]byte, error) {
	p.Styles = slices.Concat(frameStyles, p.Styles)
	p.Scripts = slices.Concat(frameScripts, p.Scripts)
	for _, name := range slices.Concat(p.Styles, p.Scripts, []string{themeScript}) {
		if err := s.addAsset(name); err != nil {
			return nil, fmt.Errorf("%s: %w", p.Path, err)
		}
	}

	page, err := Render(frame, struct {
		Page
		Tabs        []Tab
		ThemeScript string
	}{p, []Tab{Book, Playground, Puzzles}, themeScript})
	return []byte(page), err
}

// Announce registers a page's path and title, so that other pages can link to it before it's added.
func (s *Site) Announce(path, title string) { s.titles[path] = title }

// Find returns the path of a page, given either its directory or its path without ".html".
func (s *Site) Find(name string) (string, error) {
	for _, candidate := range []string{name + ".html", path.Join(name, "index.html")} {
		if _, ok := s.titles[candidate]; ok {
			return candidate, nil
		}
	}
	return "", fmt.Errorf("unknown page %q; pages have names such as %s, playground and puzzles",
		name, s.Workbook.Last().Name)
}

// Title returns the title of a page that has been added or announced.
func (s *Site) Title(path string) (title string, ok bool) {
	title, ok = s.titles[path]
	return title, ok
}

// likeModule wraps a script so that it behaves like a module, with strict mode, its own scope and top-level await. We
// can't use real modules, because browsers don't load them in a page opened from disk.
const likeModule = "(async () => {\n'use strict';\n%s})().catch(reportError);\n"

// addAsset adds a style sheet or a bundled script under assets/, unless it has already been added.
func (s *Site) addAsset(name string) error {
	if _, ok := s.files["assets/"+name]; ok {
		return nil
	}

	common := filepath.Join(s.Workbook.Root, "common")
	read := func(name string) ([]byte, error) { return stages.ReadFile(filepath.Join(common, name)) }
	content, err := read(name)
	if strings.HasSuffix(name, ".js") {
		content, err = player.Bundle(read, name)
		content = fmt.Appendf(nil, likeModule, content)
	}
	s.Add("assets/"+name, content)
	return err
}

var linkFromRoot = regexp.MustCompile(`( (?:href|src)=")/`)

// relativeLinks rewrites links that begin with "/" as relative links, so that the site can be hosted under any path.
func relativeLinks(page []byte, path string) []byte {
	toRoot := strings.Repeat("../", strings.Count(path, "/"))
	return linkFromRoot.ReplaceAll(page, []byte("${1}"+toRoot))
}

// Render executes a template and returns its output as HTML.
func Render(t *template.Template, data any) (template.HTML, error) {
	var out bytes.Buffer
	err := t.Execute(&out, data)
	return template.HTML(out.String()), err
}
