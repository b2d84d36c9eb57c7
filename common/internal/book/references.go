package book

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/internal/entries"
	"raftworkbook/common/internal/stages"
)

// Problems reports broken quotes, links, paths and names on all pages, and broken paths and names in the scripts. It
// doesn't run any commands.
func Problems(w stages.Workbook) ([]string, error) {
	files, err := stages.ReadTree(w.Root)
	if err != nil {
		return nil, err
	}
	pages, err := Pages(w)
	if err != nil {
		return nil, err
	}

	defined := definedNames(files)
	var reports strings.Builder
	for _, path := range pages {
		c := checker{out: &reports, root: w.Root, files: files, defined: defined, path: path}
		if err := c.read(); err != nil {
			fmt.Fprintf(&reports, "%s: %v\n", path, err)
		}
	}
	for _, path := range scripts(w) {
		text, err := stages.ReadFile(filepath.Join(w.Root, path))
		if err != nil {
			return nil, err
		}
		c := checker{out: &reports, root: w.Root, files: files, defined: defined, path: path}
		c.checkNames(LinesToCheck(text))
		c.checkPaths(LinesToCheck(text))
	}
	return strings.FieldsFunc(reports.String(), func(r rune) bool { return r == '\n' }), nil
}

var exemptLine = regexp.MustCompile(`(#|<!--) lint: .*\n.*`)

// LinesToCheck splits a page or a script into lines. It blanks each line that follows a comment such as
// "# lint: WHY" or "<!-- lint: WHY -->", which marks names that aren't supposed to exist in the workbook.
func LinesToCheck(text []byte) []string {
	return strings.Split(exemptLine.ReplaceAllString(string(text), "\n"), "\n")
}

// scripts returns the paths of the files that run the workbook's commands: the Makefile, the workflows and .ci.
func scripts(w stages.Workbook) []string {
	var paths []string
	for _, dir := range []string{".ci", ".github/workflows"} {
		files, _ := stages.List(filepath.Join(w.Root, dir), "") // a copy of the workbook may lack the hidden directories
		for _, file := range files {
			if filepath.Ext(file) != ".json" {
				paths = append(paths, dir+"/"+filepath.Base(file))
			}
		}
	}
	if _, err := os.Stat(filepath.Join(w.Root, "Makefile")); err == nil {
		paths = append(paths, "Makefile")
	}
	return paths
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
		mention:     regexp.MustCompile("(?:`|^\\$ |^\\s*(?:check|expect|- run:) (?:.* )?)make (?:-s )?([a-z]+)"),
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
		mention:     nameAfter(`bug (?:STAGE=\d )?NAME=`, `BUG=`, `workbook bug (?:--stage \d )?`),
		suffixes:    []string{".txt"},
		definitions: entryNames,
	},
	{
		what:        "exercise",
		mention:     nameAfter(`EX=`, `workbook learn (?:--stage \d )?`, `overlay \d `, `mine/stage\d[\w-]*/`),
		suffixes:    []string{".txt"},
		definitions: exerciseNames,
	},
}

// nameAfter returns a pattern that captures the name after any of the prefixes. It skips placeholders in the help, such
// as [BUG=name].
func nameAfter(prefixes ...string) *regexp.Regexp {
	return regexp.MustCompile(`(?:^|[^\w\[])(?:` + strings.Join(prefixes, "|") + `)([a-zA-Z]\w*)`)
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

// exerciseNames returns the exercises that a file defines, along with the two other names that "make learn" accepts.
func exerciseNames(text string) []string {
	return append(exerciseFunctions(text), "raft", "together")
}

var exerciseFunctions = firstGroups(`(?m)^write +\S+ (?:\w+\.)?(\w+)$`)

// checkNames checks that every make target, test, scene, figure, bug and exercise that the lines mention exists.
func (c *checker) checkNames(lines []string) {
	for k, kind := range nameKinds {
		for i, line := range lines {
			for _, match := range kind.mention.FindAllStringSubmatch(line, -1) {
				if !kind.isAmong(c.defined[k], match[1]) {
					c.report(i, "there is no %s %s", kind.what, match[1])
				}
			}
		}
	}
}

// definedNames returns the names that the files define, with one list for each of the nameKinds.
func definedNames(files map[string][]byte) (defined [][]string) {
	for _, kind := range nameKinds {
		defined = append(defined, kind.definedIn(files))
	}
	return defined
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
	// rootPath matches a path that starts at the workbook's root. It may contain wildcards.
	rootPath = regexp.MustCompile(`(?:^|[^\w/.-])(?:\./)?((?:stage[0-7]-[a-z*]|common/|\.ci/|\.github/)[\w/.*-]*)`)
	// goFile matches the end of a Go file's path in backticks, such as `raft/log.go`.
	goFile = regexp.MustCompile("`([a-z][\\w/]*\\.go)`")
)

// checkPaths checks that the paths in the commands and in the text exist.
func (c *checker) checkPaths(lines []string) {
	for i, line := range lines {
		for _, match := range rootPath.FindAllStringSubmatch(line, -1) {
			path := strings.TrimRight(match[1], "./") // as in "./common/...", or at the end of a sentence
			found, _ := fs.Glob(os.DirFS(c.root), path)
			if len(found) == 0 && !strings.Contains(path, "node_modules") {
				c.report(i, "there is no file or directory %s", path)
			}
		}

		for _, match := range goFile.FindAllStringSubmatch(line, -1) {
			if !c.hasFileEndingIn(match[1]) {
				c.report(i, "there is no file %s", match[1])
			}
		}
	}
}

func (c *checker) hasFileEndingIn(end string) bool {
	for path := range c.files {
		if strings.HasSuffix("/"+path, "/"+end) {
			return true
		}
	}
	return false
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
