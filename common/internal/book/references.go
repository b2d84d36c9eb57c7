package book

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/internal/entries"
	"raftworkbook/common/internal/stages"
)

// Problems reports broken quotes, links and names on all pages. It doesn't run any commands.
func Problems(w stages.Workbook) ([]string, error) {
	files, err := stages.ReadTree(w.Root)
	if err != nil {
		return nil, err
	}
	pages, err := Pages(w)
	if err != nil {
		return nil, err
	}

	var reports strings.Builder
	for _, path := range pages {
		c := checker{out: &reports, root: w.Root, files: files, path: path}
		if err := c.read(); err != nil {
			fmt.Fprintf(&reports, "%s: %v\n", path, err)
		}
	}
	return strings.FieldsFunc(reports.String(), func(r rune) bool { return r == '\n' }), nil
}

// FindQuote searches the workbook's files for the code in a ```go block, and returns the file and the 1-based line
// where it starts. page is the path of the quoting page. If it's a chapter, only that chapter's stage is searched.
func FindQuote(files map[string][]byte, page string, quote []string) (file string, line int, found bool) {
	dir := ""
	if strings.HasPrefix(page, "stage") {
		dir = filepath.Dir(page) + "/"
	}
	code := regexp.MustCompile(`(?m)^` + pattern(strings.TrimPrefix(join(quote), "...\n")))

	for _, path := range slices.Sorted(maps.Keys(files)) {
		if !strings.HasPrefix(path, dir) || !strings.HasSuffix(path, ".go") {
			continue
		}
		text := join(strings.Split(string(files[path]), "\n"))
		if span := code.FindStringIndex(text); span != nil {
			return path, 1 + strings.Count(text[:span[0]], "\n"), true
		}
	}
	return "", 0, false
}

// checkQuotes reports the first line of each code quote that doesn't match the source.
func (c *checker) checkQuotes() {
	for _, quote := range c.quotes {
		end := quote.end
		for ; end > quote.first; end-- {
			if _, _, found := FindQuote(c.files, c.path, c.lines[quote.first:end]); found {
				break
			}
		}
		if end < quote.end {
			c.report(end, "the quote stops matching the code at this line")
		}
	}
}

// A nameKind describes a kind of name that pages mention, such as a test or a scene.
type nameKind struct {
	what           string
	mention        *regexp.Regexp
	suffixes       []string                   // the suffixes of the files that define these names
	definitions    func(text string) []string // extracts the names from a file; if nil, the file name is used
	prefixIsEnough bool
}

var nameKinds = []nameKind{
	{
		what:        "make target",
		mention:     regexp.MustCompile("(?:`|^\\$ )make (?:-s )?([a-z]+)"),
		suffixes:    []string{"Makefile"},
		definitions: firstGroups(`(?m)^([a-z]+):`),
	},
	{
		what:           "test",
		mention:        regexp.MustCompile(`\b((?:Test|Fuzz|Benchmark)[A-Z]\w*)`),
		suffixes:       []string{"_test.go"},
		definitions:    firstGroups(`(?m)^func ((?:Test|Fuzz|Benchmark)\w+)\(`),
		prefixIsEnough: true, // "go test -run" accepts a prefix too
	},
	{
		what:     "scene",
		mention:  regexp.MustCompile("(?:`|scenes/)([a-z0-9-]+)\\.scene\\b"),
		suffixes: []string{".scene"},
	},
	{
		what:     "scene",
		mention:  regexp.MustCompile("`play ([a-z0-9-]+)`"),
		suffixes: []string{".scene"},
	},
	{
		what:     "figure or scene",
		mention:  regexp.MustCompile(`\bwatch (?:STAGE=\d )?NAME=([\w-]+)`),
		suffixes: []string{".trace", ".scene"},
	},
	{
		what:        "bug",
		mention:     regexp.MustCompile(`\b(?:bug (?:STAGE=\d )?NAME|BUG)=(\w+)`),
		suffixes:    []string{".txt"},
		definitions: entryNames,
	},
}

// firstGroups returns a function that finds the first group of each match.
func firstGroups(pattern string) func(text string) []string {
	definition := regexp.MustCompile(pattern)
	return func(text string) (names []string) {
		for _, match := range definition.FindAllStringSubmatch(text, -1) {
			names = append(names, match[1])
		}
		return names
	}
}

func entryNames(text string) []string {
	// A file that doesn't parse defines no names.
	names, _ := entries.Parse(text, func(e entries.Entry) (string, error) { return e.Name, nil })
	return names
}

// checkNames checks that every make target, test, scene, figure and bug mentioned on the page exists.
func (c *checker) checkNames() {
	for _, kind := range nameKinds {
		known := kind.definedIn(c.files)
		for i, line := range c.lines {
			for _, match := range kind.mention.FindAllStringSubmatch(line, -1) {
				if !kind.isAmong(known, match[1]) {
					c.report(i, "there is no %s %s", kind.what, match[1])
				}
			}
		}
	}
}

func (k nameKind) definedIn(files map[string][]byte) []string {
	var names []string
	for path, text := range files {
		endsPath := func(suffix string) bool { return strings.HasSuffix(path, suffix) }
		if !slices.ContainsFunc(k.suffixes, endsPath) {
			continue
		}
		if k.definitions == nil {
			names = append(names, strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)))
		} else {
			names = append(names, k.definitions(string(text))...)
		}
	}
	return names
}

func (k nameKind) isAmong(known []string, name string) bool {
	if k.prefixIsEnough {
		return slices.ContainsFunc(known, func(whole string) bool { return strings.HasPrefix(whole, name) })
	}
	return slices.Contains(known, name)
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s:]*?)(?:#([^)\s]*))?\)`) // excluding colons skips external URLs
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
)

// checkLinks checks that the page's links point to existing files and headings.
func (c *checker) checkLinks() {
	for _, i := range c.prose {
		for _, match := range link.FindAllStringSubmatch(c.lines[i], -1) {
			c.checkLink(i, match[1], match[2])
		}
	}
}

func (c *checker) checkLink(line int, target, anchor string) {
	if target == "" {
		target = filepath.Base(c.path)
	}
	file := filepath.Join(c.root, filepath.Dir(c.path), target)

	if _, err := os.Stat(file); err != nil {
		c.report(line, "the link to %s is broken", target)
		return
	}
	if anchor != "" && !slices.Contains(Anchors(file), anchor) {
		c.report(line, "%s has no heading #%s", filepath.Base(file), anchor)
	}
}

// Anchors returns the anchors that sites such as GitHub generate for a page's headings.
func Anchors(file string) []string {
	text, _ := stages.ReadFile(file) // file may be a directory, which has no headings

	var all []string
	for _, match := range heading.FindAllStringSubmatch(string(text), -1) {
		all = append(all, stages.Anchor(match[1]))
	}
	return all
}
