package diff

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// An outline divides a step into parts. Its file has a section like this for each:
//
//	== Elections
//	Two sentences on what to look for.
//	in raft/election.go
//	in raft/raft.go Raft.votedFor Raft.Tick
//
// The most specific claim gets a line: that of a field or method, then that of its type, then that of the file.
// But a field comes in an earlier part if that part uses it.
type outline struct {
	sections []section
	owner    map[claim]int // an index into sections
}

type section struct {
	title string
	note  []string // lines
	paths []string // in reading order
}

// A claim names a declaration of a file. Without a name, it's the rest of the file.
type claim struct{ path, name string }

func (c claim) String() string {
	return strings.TrimSpace(c.path + " " + c.name)
}

// outlinePath returns the file of the step that leads to a stage, as a path from the root.
func outlinePath(to stages.Stage) string {
	return "common/course/steps/" + strings.TrimPrefix(to.Name, "stage") + ".txt"
}

func readOutline(w stages.Workbook, to stages.Stage) (*outline, error) {
	text, err := stages.ReadFile(filepath.Join(w.Root, outlinePath(to)))
	if err != nil {
		return nil, err
	}

	o := &outline{owner: map[claim]int{}}
	for i, line := range strings.Split(string(text), "\n") {
		if err := o.parseLine(strings.TrimSpace(line)); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", outlinePath(to), i+1, err)
		}
	}
	return o, nil
}

func (o *outline) parseLine(line string) error {
	if line == "" {
		return nil
	}
	if title, ok := strings.CutPrefix(line, "== "); ok {
		o.sections = append(o.sections, section{title: title})
		return nil
	}
	if len(o.sections) == 0 {
		return fmt.Errorf(`expected "== Title", got %q`, line)
	}

	if rest, ok := strings.CutPrefix(line, "in "); ok {
		words := strings.Fields(rest)
		return o.addClaims(words[0], words[1:])
	}

	last := &o.sections[len(o.sections)-1]
	if len(last.paths) > 0 {
		return fmt.Errorf(`expected "in FILE [DECLARATION...]" or "== Title", got %q`, line)
	}
	last.note = append(last.note, line)
	return nil
}

// addClaims gives declarations to the last section, or the rest of the file if there are no names.
func (o *outline) addClaims(path string, names []string) error {
	last := len(o.sections) - 1
	if !slices.Contains(o.sections[last].paths, path) {
		o.sections[last].paths = append(o.sections[last].paths, path)
	}

	if len(names) == 0 {
		names = []string{""}
	}
	for _, name := range names {
		c := claim{path: path, name: name}
		if other, taken := o.owner[c]; taken {
			return fmt.Errorf("%s is already in part %d", c, other+1)
		}
		o.owner[c] = last
	}
	return nil
}

// claimOf returns the most specific claim on a line, or false if there is none.
func (o *outline) claimOf(path string, line Line) (claim, bool) {
	for _, name := range slices.Backward(line.names) {
		c := claim{path: path, name: name}
		if _, ok := o.owner[c]; ok {
			return c, true
		}
	}

	c := claim{path: path}
	_, ok := o.owner[c]
	return c, ok
}

// unclaimed is the section of a line that the outline doesn't know.
const unclaimed = -1

func (o *outline) sectionOf(path string, line Line) int {
	if c, ok := o.claimOf(path, line); ok {
		return o.owner[c]
	}
	return unclaimed
}
