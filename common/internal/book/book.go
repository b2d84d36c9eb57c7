// Package book implements "make book". It checks that the Markdown pages are accurate: their quoted code, command
// output, links, paths, and references to tests, scenes and so on.
//
// It runs a page's commands from top to bottom, as a reader would, in a copy of the workbook. The commands must not
// modify the workbook's files.
//
//   - "$ make run" and "$ go run ./stage… lab" close the current lab and open a new one.
//   - Lines that start with "> " are typed at the lab's prompt, and the expected output follows them.
//   - A section ("## ") that uses the lab must begin by opening one, or with "reset" or "play".
//   - "$ make run STAGE=n", with or without BUG, runs in memory and in virtual time, except on the front page.
//   - Other "$ " lines run in bash in a second terminal. If no output is shown, the command must succeed.
//   - "$ go test -v" must run a test that narrates its steps.
//   - A ```go block must quote the chapter's stage. Pages that aren't chapters may quote any code.
//   - A "..." line matches any number of lines of output or code.
//
// HTML comments before a block, which readers don't see, change how it's checked:
//
//	<!-- book: varies /REGEXP/: WHY -->   the groups (or the whole match) may differ; not for an experiment's result
//	<!-- book: optional /REGEXP/: WHY --> lines that match may be missing, or appear any number of times
//	<!-- book: any order: WHY -->         each command's output lines may come in any order
//	<!-- book: keeps running: WHY -->     each command runs in its own terminal until the section ends
//	<!-- book: ctrl-c /REGEXP/: WHY -->   stops the running commands that match
//	<!-- book: not run: WHY -->
//	<!-- book: plain: WHY -->             on the site, the live view hides the logs and rules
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

// Options configures [Check].
type Options struct {
	Page   string // the page to check, relative to the workbook's root; "" for all pages
	Update bool   // rewrite stale output
	Slow   bool   // pause for two seconds before each line, and play each section twice
	Real   bool   // use real processes for all labs
	Times  int    // if nonzero, play only the in-memory labs, this many times
}

// Check prints each page's path and any problems with it. It returns an error if it found problems.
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

		if err := c.play(ctx, temp, labs); err != nil {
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
		return fmt.Errorf(`problems found: %d; "make book UPDATE=1" replaces output that has changed`, problems)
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

	defined := definedNames(files)
	var checkers []*checker
	for _, path := range pages {
		c := &checker{out: out, options: o, root: w.Root, files: files, defined: defined, path: path}
		if err := c.read(); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		checkers = append(checkers, c)
	}
	return checkers, nil
}

// Pages returns the sorted paths of all Markdown pages, except for generated ones.
func Pages(w stages.Workbook) ([]string, error) {
	files, err := stages.ReadTree(w.Root)
	if err != nil {
		return nil, err
	}

	pages, err := fs.Glob(os.DirFS(w.Root), ".github/*.md") // ReadTree skips hidden directories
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
		return nil, fmt.Errorf("unknown page %s; choose one of: %s", only, strings.Join(pages, " "))
	}
	return []string{only}, nil
}

// A checker checks one page.
type checker struct {
	out     io.Writer
	options Options
	root    string
	files   map[string][]byte // all of the workbook's files
	defined [][]string        // the result of definedNames
	path    string            // the page's path, relative to root

	page
	problems int
	updates  []replacement
}

// A replacement takes the place of lines[first:end].
type replacement struct {
	first, end int
	lines      []string
}

// read parses the page and performs the checks that don't involve running commands.
func (c *checker) read() error {
	text, err := stages.ReadFile(filepath.Join(c.root, c.path))
	if err != nil {
		return err
	}
	c.page, err = parsePage(string(text))
	if err != nil {
		return err
	}

	c.checkNames(LinesToCheck(text))
	c.checkPaths(LinesToCheck(text))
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

// checkSection checks that a section starts from a fresh cluster, and that its commands don't use /tmp or discard
// errors.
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

// update rewrites the page with the actual output. It works back to front, so that the remaining indexes stay valid.
func (c *checker) update() error {
	slices.SortFunc(c.updates, func(a, b replacement) int { return b.first - a.first })
	for _, u := range c.updates {
		c.lines = slices.Replace(c.lines, u.first, u.end, u.lines...)
	}
	return stages.WriteFile(filepath.Join(c.root, c.path), []byte(strings.Join(c.lines, "\n")))
}
