// Package book checks that the front page and the chapters are true: the code that they quote, the output that they
// show, the links, and the names of tests, scenes and so on. It's behind "make book".
//
// These blocks of a page are checked:
//
//   - Lines after "$ " are commands for bash, with their output below. Output that isn't
//     shown isn't compared, but the command must succeed. A line "..." stands for any lines.
//   - Lines after "> " are typed at the lab's prompt. All such blocks under one heading
//     talk to the same lab. A block that begins with "$ make run" starts a new one, with its options.
//   - A block ```go quotes the stage. A line "..." leaves lines out.
//
// No command may change a file of the workbook.
//
// Comments before a block change how it's checked. They don't show on the page:
//
//	<!-- book: not run: WHY -->
//	<!-- book: not compared: WHY -->
//	<!-- book: varies /REGULAR EXPRESSION/: WHY -->
//	<!-- book: output: of the commands in the block before -->
//	<!-- book:
//	$ commands that only run
//	-->
package book

import (
	"context"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// Check prints what is wrong in the chapter of a stage, and fails if anything is. If stage is "", it checks the front
// page, the map of common and all chapters. With update, it replaces output that has changed.
func Check(ctx context.Context, out io.Writer, w stages.Workbook, stage string, update bool) error {
	dirs, err := pageDirs(w, stage)
	if err != nil {
		return err
	}
	files, err := stages.ReadTree(w.Root)
	if err != nil {
		return err
	}

	problems := 0
	for _, dir := range dirs {
		c := checker{out: out, root: w.Root, files: files, dir: dir}
		if err := c.check(ctx); err != nil {
			return fmt.Errorf("%s: %w", c.path(), err)
		}
		problems += c.problems

		if update && len(c.updates) > 0 {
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

// pageDirs returns the directories whose README.md is to be checked.
func pageDirs(w stages.Workbook, stage string) ([]string, error) {
	selected, err := w.Select(stage)
	if err != nil {
		return nil, err
	}

	var dirs []string
	if stage == "" {
		dirs = append(dirs, ".", "common")
	}
	for _, s := range selected {
		dirs = append(dirs, s.Name)
	}
	return dirs, nil
}

// A checker checks one page.
type checker struct {
	out   io.Writer
	root  string
	files map[string][]byte // of the whole workbook
	dir   string            // the page's, from the root

	page
	problems int
	updates  []replacement
}

// A replacement takes the place of lines[first:end].
type replacement struct {
	first, end int
	lines      []string
}

// path returns the page's path from the root.
func (c *checker) path() string {
	return path.Join(c.dir, "README.md")
}

func (c *checker) check(ctx context.Context) error {
	text, err := stages.ReadFile(filepath.Join(c.root, c.path()))
	if err != nil {
		return err
	}
	c.page, err = parsePage(c.dir, string(text))
	if err != nil {
		return err
	}

	c.checkNames()
	c.checkLinks()
	c.checkQuotes()
	return c.checkSessions(ctx)
}

// report prints a problem in lines[i].
func (c *checker) report(i int, format string, args ...any) {
	c.problems++
	fmt.Fprintf(c.out, "%s:%d: %s\n", c.path(), i+1, fmt.Sprintf(format, args...))
}

// update writes the page with the real output. It works from the end, so that the remaining indexes hold.
func (c *checker) update() error {
	slices.SortFunc(c.updates, func(a, b replacement) int { return b.first - a.first })
	for _, u := range c.updates {
		c.lines = slices.Replace(c.lines, u.first, u.end, u.lines...)
	}
	return stages.WriteFile(filepath.Join(c.root, c.path()), []byte(strings.Join(c.lines, "\n")))
}
