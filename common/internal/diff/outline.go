package diff

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"raftworkbook/common/internal/entries"
	"raftworkbook/common/internal/stages"
)

// An outline divides a step into parts. Its file has a section like this for each:
//
//	== Elections
//	A few sentences on what to look for.
//	in raft/election.go
//	in raft/raft.go Raft.votedFor Raft.Tick Raft.Step.handleRequestVote
//
// A part shows its files and declarations in this order. The parts below a line "# Optional" may be skipped.
//
// The most specific claim gets a line: that of a statement, then that of a field or method, then that of its type, then
// that of the file. But a new declaration stays whole, and a field comes in an earlier part if that part uses it.
type outline struct {
	sections []section
	claims   []claim       // in reading order
	owner    map[claim]int // an index into sections
}

type section struct {
	title    string
	note     string
	optional bool
	paths    []string // in reading order
}

// A claim names a declaration of a file. Without a name, it's the rest of the file.
type claim struct{ path, name string }

func (c claim) String() string {
	return strings.TrimSpace(c.path + " " + c.name)
}

func readOutline(w stages.Workbook, to stages.Stage) (*outline, error) {
	o := &outline{owner: map[claim]int{}}
	_, err := entries.Read(w.Root, to.Outline(), func(e entries.Entry) (*outline, error) {
		note, claims := e.Cut("in ")
		o.sections = append(o.sections, section{title: e.Name, note: note.Text(), optional: e.Section == "Optional"})
		return o, claims.Fields(o.addClaims)
	})
	return o, err
}

// addClaims reads a line "in FILE DECLARATION...". It gives the declarations to the last section, or the rest of the
// file if there are none.
func (o *outline) addClaims(key, value string) error {
	if key != "in" || value == "" {
		return errors.New(`expected "in FILE [DECLARATION...]" or "== Title"`)
	}
	words := strings.Fields(value)
	path, names := words[0], words[1:]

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
		o.claims = append(o.claims, c)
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

// unclaimed is the section of a line that the outline doesn't know. It comes after all others.
const unclaimed = math.MaxInt

func (o *outline) sectionOf(path string, line Line) int {
	if c, ok := o.claimOf(path, line); ok {
		return o.owner[c]
	}
	return unclaimed
}
