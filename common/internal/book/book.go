// Package book checks that the Markdown pages are true: the code that they quote, the output that they show, the
// links, and the names of tests, scenes and so on. It's behind "make book".
//
// It plays a page from top to bottom, as a reader does, in a copy of the workbook. No command may change its files.
//
//   - "$ make run" and "$ go run ./stage… lab" leave the lab's prompt, and open a new one.
//   - Lines after "> " are typed at that prompt, with the answer below. In each section ("## "), the first one follows
//     the start of a lab, or is "reset" or "play".
//   - "$ make run STAGE=n", with BUG or without, runs in memory and in virtual time, except on the front page.
//   - Other lines after "$ " go to bash in a second terminal. If no output is shown, the command must succeed.
//   - "$ go test -v" must run a test that tells its story.
//   - A block ```go quotes the chapter's stage, or any code if the page isn't a chapter.
//   - A line "..." stands for any lines of output or code.
//
// Comments before a block change how it's checked. They don't show on the page:
//
//	<!-- book: varies /REGEXP/: WHY -->   its groups, or else the match, may differ; never for an experiment's result
//	<!-- book: any order: WHY -->         the lines of each answer may have any order
//	<!-- book: keeps running: WHY -->     each command has its own terminal, until the section ends
//	<!-- book: ctrl-c /REGEXP/: WHY -->   stops those of them that match
//	<!-- book: not run: WHY -->
//	<!-- book: plain: WHY -->             on the site, the picture shows no logs and rules
package book

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// Options say what to check, and how.
type Options struct {
	Page   string // only this one, by its path from the root; "" for all
	Update bool   // replace output that has changed
	Slow   bool   // take two seconds for each line, and play each section twice
	Real   bool   // play all labs on processes
	Times  int    // unless it's 0, play only the labs in memory, this often
}

// Check prints each page's path and what is wrong on it, and fails if anything is.
func Check(ctx context.Context, out io.Writer, w stages.Workbook, o Options) error {
	checkers, err := readPages(out, w, o)
	if err != nil {
		return err
	}

	temp, err := stages.TempDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	var commands []string
	for _, c := range checkers {
		if !o.Real && c.path != frontPage {
			commands = append(commands, c.moveIntoMemory()...)
		}
	}
	labs, err := buildLabs(ctx, w, temp, commands)
	if err != nil {
		return err
	}

	problems := 0
	for _, c := range checkers {
		fmt.Fprintln(out, c.path)

		if err := c.play(ctx, labs); err != nil {
			return fmt.Errorf("%s: %w", c.path, err)
		}
		problems += c.problems

		if o.Update && len(c.updates) > 0 {
			if err := c.update(); err != nil {
				return err
			}
		}
	}

	if problems > 0 {
		return fmt.Errorf(`found %d problems; "make book UPDATE=1" replaces output that has changed`, problems)
	}
	return nil
}

// readPages returns a checker for each page that the options select.
func readPages(out io.Writer, w stages.Workbook, o Options) ([]*checker, error) {
	files, err := stages.ReadTree(w.Root)
	if err != nil {
		return nil, err
	}
	pages, err := selectPages(w, o.Page)
	if err != nil {
		return nil, err
	}

	var checkers []*checker
	for _, path := range pages {
		c := &checker{out: out, options: o, root: w.Root, files: files, path: path}
		if err := c.read(); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		checkers = append(checkers, c)
	}
	return checkers, nil
}

// Pages returns the paths of all pages that authors write, sorted.
func Pages(w stages.Workbook) ([]string, error) {
	files, err := stages.ReadTree(w.Root)
	if err != nil {
		return nil, err
	}

	pages, err := fs.Glob(os.DirFS(w.Root), ".github/*.md") // files has no hidden directories
	if err != nil {
		return nil, err
	}
	for path := range files {
		if strings.HasSuffix(path, ".md") && filepath.Base(path) != stages.ChangesPage {
			pages = append(pages, path)
		}
	}
	slices.Sort(pages)
	return pages, nil
}

// selectPages returns the paths of all pages, or only the given one.
func selectPages(w stages.Workbook, only string) ([]string, error) {
	pages, err := Pages(w)
	if err != nil || only == "" {
		return pages, err
	}
	if !slices.Contains(pages, only) {
		return nil, fmt.Errorf("there is no page %s; choose one of: %s", only, strings.Join(pages, " "))
	}
	return []string{only}, nil
}

// A checker checks one page.
type checker struct {
	out     io.Writer
	options Options
	root    string
	files   map[string][]byte // of the whole workbook
	path    string            // the page's, from the root

	page
	problems int
	updates  []replacement
}

// A replacement takes the place of lines[first:end].
type replacement struct {
	first, end int
	lines      []string
}

// read parses the page, and checks all that needs no command to run.
func (c *checker) read() error {
	text, err := stages.ReadFile(filepath.Join(c.root, c.path))
	if err != nil {
		return err
	}
	c.page, err = parsePage(string(text))
	if err != nil {
		return err
	}

	c.checkNames()
	c.checkLinks()
	c.checkQuotes()
	for _, s := range c.sections {
		c.checkSection(s)
	}
	return nil
}

var (
	startsAfresh = regexp.MustCompile(`^(reset|play|exit)\b`)
	clutter      = regexp.MustCompile(`/tmp\b|2> ?/dev/null`)
)

// checkSection looks whether a section says which cluster it starts from, and has no clutter in its commands.
func (c *checker) checkSection(steps section) {
	usedLab := false
	for _, s := range steps {
		if found := clutter.FindString(s.typed); found != "" {
			c.report(s.line(), "a reader shouldn't need %s; do this at the prompt", found)
		}

		continuesLab := s.action == typeInLab && !startsAfresh.MatchString(s.typed)
		if continuesLab && !usedLab {
			c.report(s.line(), `begin this section with "$ make run", "> reset" or "> play"`)
		}
		if s.usesLab() {
			usedLab = true
		}
	}
}

// report prints a problem in lines[i].
func (c *checker) report(i int, format string, args ...any) {
	c.problems++
	fmt.Fprintf(c.out, "%s:%d: %s\n", c.path, i+1, fmt.Sprintf(format, args...))
}

// update writes the page with the real output. It works from the end, so that the remaining indexes hold.
func (c *checker) update() error {
	slices.SortFunc(c.updates, func(a, b replacement) int { return b.first - a.first })
	for _, u := range c.updates {
		c.lines = slices.Replace(c.lines, u.first, u.end, u.lines...)
	}
	return stages.WriteFile(filepath.Join(c.root, c.path), []byte(strings.Join(c.lines, "\n")))
}
