package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A page is a README.md with examples that can be checked:
//
//   - Lines after "$ " are commands for bash, with their output below. Output that isn't
//     shown isn't compared, but the command must succeed. A line "..." stands for any lines.
//   - Lines after "> " are typed at the lab's prompt. All such blocks under one heading
//     talk to the same lab.
//   - A block ```go quotes the stage. A line "..." leaves lines out.
//
// Comments before a block change that. They don't show on the page:
//
//	<!-- book: not run: WHY -->
//	<!-- book: not compared: WHY -->
//	<!-- book: varies /REGULAR EXPRESSION/: WHY -->
//	<!-- book: output: of the commands in the block before -->
//	<!-- book:
//	$ commands that only run
//	-->
type page struct {
	stage    stage // whose chapter it is
	lines    []string
	prose    []int // the indexes of lines outside of blocks
	sessions []session
	quotes   []example
}

// A session is a number of commands for one shell or one lab.
type session struct {
	lab   bool
	steps []example
	// output is a block of its own that shows what all steps print; usually nil.
	output *example
}

// An example is a command. The page shows its output in lines[first:end].
type example struct {
	typed      string
	shell      bool // a command for the shell, not for the lab
	first, end int
	marks
}

// marks are what comments say about the block after them.
type marks struct {
	mark   string // "not run", "not compared", "output" or nothing
	varies []*regexp.Regexp
}

var (
	markComment  = regexp.MustCompile(`^<!-- book: (?:(not run|not compared|output)|varies /(.*)/): .+ -->$`)
	hereDocument = regexp.MustCompile(`<<'?([A-Z]+)\b`)
)

// parsePage finds the examples on a page.
func parsePage(s stage, text string) (page, error) {
	p := page{stage: s, lines: strings.Split(text, "\n")}
	var next marks
	lab := -1 // the index of the lab's session under this heading
	for i := 0; i < len(p.lines); i++ {
		line := p.lines[i]
		end, hidden := "```", line == "<!-- book:"
		if hidden {
			end = "-->"
		}
		if m := markComment.FindStringSubmatch(line); m != nil {
			next.mark = cmp.Or(m[1], next.mark)
			varies, err := regexp.Compile(m[2])
			if err != nil {
				return p, fmt.Errorf("line %d: %w", i+1, err)
			}
			if m[2] != "" {
				next.varies = append(next.varies, varies)
			}
			continue
		}
		if !hidden && strings.HasPrefix(line, "<!-- book") {
			return p, fmt.Errorf("line %d: unknown comment, or one without a reason: %s", i+1, line)
		}
		if !hidden && !strings.HasPrefix(line, "```") {
			p.prose = append(p.prose, i)
			if strings.HasPrefix(line, "#") {
				lab = -1
			}
			continue
		}
		first := i + 1
		for i++; i < len(p.lines) && p.lines[i] != end; i++ {
		}
		block := p.lines[first:i]
		steps := p.steps(first, i, next)
		switch {
		case next.mark == "not run" || len(block) == 0:
		case next.mark == "output" && len(p.sessions) > 0:
			p.sessions[len(p.sessions)-1].output = &example{first: first, end: i, marks: next}
		case line == "```go":
			p.quotes = append(p.quotes, example{first: first, end: i, marks: next})
		case lab >= 0 && (hidden || strings.HasPrefix(block[0], "> ")):
			p.sessions[lab].steps = append(p.sessions[lab].steps, steps...)
		case strings.HasPrefix(block[0], "> "):
			lab = len(p.sessions)
			p.sessions = append(p.sessions, session{lab: true, steps: steps})
		case strings.HasPrefix(block[0], "$ "):
			p.sessions = append(p.sessions, session{steps: steps})
		}
		next = marks{}
	}
	return p, nil
}

// steps returns the commands in lines[first:end], which all have the prompt of the first.
func (p page) steps(first, end int, m marks) (steps []example) {
	for i := first; i < end; i++ {
		prompt := p.lines[first][:min(2, len(p.lines[first]))]
		typed, ok := strings.CutPrefix(p.lines[i], prompt)
		if !ok {
			steps[len(steps)-1].end = i + 1
			continue
		}
		here := hereDocument.FindStringSubmatch(typed)
		for i+1 < end && (strings.HasSuffix(typed, "\\") || here != nil && !strings.HasSuffix(typed, "\n"+here[1])) {
			i++
			typed += "\n" + p.lines[i]
		}
		steps = append(steps, example{typed: typed, shell: prompt == "$ ", first: i + 1, end: i + 1, marks: m})
	}
	return steps
}

// checkQuotes looks for the quoted code in the page's stage.
func (c *checker) checkQuotes(w workbook) error {
	files, err := w.contents(c.stage)
	if err != nil {
		return err
	}
	var sources []string
	for path, text := range files {
		if strings.HasSuffix(path, ".go") {
			sources = append(sources, normalize(strings.Split(string(text), "\n"), nil))
		}
	}
	for _, q := range c.quotes {
		for end := q.first + 1; end <= q.end; end++ {
			quote := regexp.MustCompile(`(?m)^` + pattern(c.lines[q.first:end], nil))
			if !slices.ContainsFunc(sources, quote.MatchString) {
				c.report(end-1, "%s doesn't have this line after the ones above it", c.stage.name)
				break
			}
		}
	}
	return nil
}

// A nameKind is one kind of names that pages mention.
type nameKind struct {
	what             string
	mention, defined *regexp.Regexp
	known            string // all names, each on a line
}

// knownNames finds the names of all make targets, tests, scenes and bugs.
func (w workbook) knownNames() ([]nameKind, error) {
	kinds := []nameKind{
		{what: "make target", mention: regexp.MustCompile("(?:`|^\\$ )make (?:-s )?([a-z]+)"), defined: regexp.MustCompile(`(?m)^([a-z]+): ## `)},
		{what: "test", mention: regexp.MustCompile(`\b((?:Test|Fuzz|Benchmark)[A-Z]\w*)`), defined: regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Benchmark)\w+)\(`)},
		{what: "scene", mention: regexp.MustCompile("(?:`|scenes/)([a-z0-9-]+)\\.scene\\b"), defined: regexp.MustCompile(`^stage.*/scenes/(.*)\.scene\n`)},
		{what: "bug", mention: regexp.MustCompile(`\bNAME=(\w+)`), defined: regexp.MustCompile(`(?m)^== (\w+)$`)},
	}
	files, err := w.contents(w.top())
	for file, text := range files {
		for i := range kinds {
			for _, m := range kinds[i].defined.FindAllStringSubmatch(file+"\n"+string(text), -1) {
				kinds[i].known += "\n" + m[1] + "\n"
			}
		}
	}
	return kinds, err
}

// checkNames looks whether all names on the page exist. The beginning of a test's name
// is enough, as for "go test -run".
func (c *checker) checkNames(kinds []nameKind) {
	for i, line := range c.lines {
		for _, k := range kinds {
			for _, m := range k.mention.FindAllStringSubmatch(line, -1) {
				if !strings.Contains(k.known, "\n"+m[1]+"\n") && (k.what != "test" || !strings.Contains(k.known, "\n"+m[1])) {
					c.report(i, "there is no %s %s", k.what, m[1])
				}
			}
		}
	}
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s:]*?)(?:#([^)\s]*))?\)`) // a colon is in "https:"
	noSlug  = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
)

// checkLinks looks whether the files and headings exist that the page links to.
func (c *checker) checkLinks() {
	for _, i := range c.prose {
		for _, m := range link.FindAllStringSubmatch(c.lines[i], -1) {
			file := filepath.Join(c.stage.dir, m[1])
			if m[1] == "" {
				file = filepath.Join(file, "README.md")
			}
			if _, err := os.Stat(file); err != nil {
				c.report(i, "the link %s leads nowhere", m[1])
			} else if m[2] != "" && !slices.Contains(anchors(file), m[2]) {
				c.report(i, "%s has no heading #%s", filepath.Base(file), m[2])
			}
		}
	}
}

// anchors returns the anchors of a page's headings, as forges name them.
func anchors(file string) (anchors []string) {
	text, _ := os.ReadFile(file)
	for _, m := range heading.FindAllStringSubmatch(string(text), -1) {
		anchors = append(anchors, strings.ReplaceAll(noSlug.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return anchors
}
