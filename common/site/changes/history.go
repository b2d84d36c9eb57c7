package changes

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/internal/diff"
	"raftworkbook/common/internal/stages"
)

// A history is a function in each stage, from the first that has it. If a stage removes it, that's its last version.
type history struct {
	Package  string
	Versions []*version
}

// A version is a function in one stage.
type version struct {
	Stage         stages.Stage
	Before, After diff.Function // the zero value where the function doesn't exist
	Piece         *piece        // that shows the change; nil if there is none
}

// readHistories returns the functions that change after their first stage, and the paper's handlers in any case.
func readHistories(w stages.Workbook) ([]*history, error) {
	var histories []*history
	for _, s := range w.Stages {
		functions, err := diff.Functions(s)
		if err != nil {
			return nil, err
		}
		histories = extend(histories, s, slices.DeleteFunc(functions, isCommandLine))
	}

	return slices.DeleteFunc(histories, func(h *history) bool {
		return !h.isHandler() && !slices.ContainsFunc(h.Versions, (*version).IsEdit)
	}), nil
}

// isCommandLine reports whether a function is in package main, which only gets more flags and commands.
func isCommandLine(f diff.Function) bool { return path.Dir(f.Path) == "." }

// extend adds a stage's functions to the histories. Names go first, so that a rename takes no other's successor.
func extend(histories []*history, s stages.Stage, functions []diff.Function) []*history {
	open := slices.DeleteFunc(slices.Clone(histories), func(h *history) bool { return h.last().IsRemoved() })

	for _, continues := range []func(before, after diff.Function) bool{hasSameName, isRenamed} {
		open = slices.DeleteFunc(open, func(h *history) bool {
			i := slices.IndexFunc(functions, func(f diff.Function) bool { return continues(h.last().After, f) })
			if i >= 0 {
				h.add(s, functions[i])
				functions = slices.Delete(functions, i, i+1)
			}
			return i >= 0
		})
	}

	for _, h := range open {
		h.add(s, diff.Function{})
	}
	for _, f := range functions {
		histories = append(histories, &history{Package: path.Dir(f.Path), Versions: []*version{{Stage: s, After: f}}})
	}
	return histories
}

// hasSameName ignores the file, so a function may move within its package.
func hasSameName(before, after diff.Function) bool {
	return before.Name == after.Name && path.Dir(before.Path) == path.Dir(after.Path)
}

// isRenamed reports whether a function lives on in its package under another name. That takes more than half of its
// lines, or just one if only the receiver is new.
func isRenamed(before, after diff.Function) bool {
	if path.Dir(before.Path) != path.Dir(after.Path) {
		return false
	}

	count := map[diff.Kind]int{}
	for _, l := range diff.CompareFunctions(before, after) {
		if word.MatchString(l.Text) { // all functions have braces
			count[l.Kind]++
		}
	}
	if withoutReceiver(before.Name) == withoutReceiver(after.Name) {
		return count[diff.Same] > 0
	}
	return count[diff.Same] > count[diff.Removed]
}

func withoutReceiver(name string) string { return name[strings.Index(name, ".")+1:] }

func (h *history) add(s stages.Stage, f diff.Function) {
	h.Versions = append(h.Versions, &version{Stage: s, Before: h.last().After, After: f})
}

func (h *history) last() *version { return h.Versions[len(h.Versions)-1] }

// Name returns the function's last name.
func (h *history) Name() string { return h.last().Function().Name }

func (h *history) Path() string { return HistoryPath(h.Package, h.Name()) }

// HistoryPath returns where the versions of a function are, if the site has them.
func HistoryPath(pkg, name string) string {
	return fmt.Sprintf("changes/functions/%s/%s.html", pkg, name)
}

// handler matches the functions that receive the paper's three RPCs and their replies.
var handler = regexp.MustCompile(`^Raft\.handle(AppendEntries|RequestVote|InstallSnapshot)(Reply)?$`)

func (h *history) isHandler() bool { return handler.MatchString(h.Name()) }

// Summary returns a text such as "new in 3; changed in 6, 7".
func (h *history) Summary() string {
	var edits []string
	for _, v := range h.Versions {
		if v.IsEdit() {
			edits = append(edits, fmt.Sprint(v.Stage.Number))
		}
	}

	text := fmt.Sprintf("new in %d; ", h.Versions[0].Stage.Number)
	if len(edits) == 0 {
		return text + "never changed"
	}
	text += "changed in " + strings.Join(edits, ", ")
	if h.last().IsRemoved() {
		text += fmt.Sprintf("; removed in %d", h.last().Stage.Number)
	}
	return text
}

func (v *version) IsNew() bool     { return v.Before.Name == "" }
func (v *version) IsRemoved() bool { return v.After.Name == "" }
func (v *version) IsEdit() bool    { return v.Verdict() == "changed" }

// Verdict says in a word what the stage does to the function.
func (v *version) Verdict() string {
	switch {
	case v.IsNew():
		return "new"
	case v.IsRemoved():
		return "removed"
	case slices.ContainsFunc(v.lines(), isChange):
		return "changed"
	}
	return "unchanged"
}

// Function returns the function in this stage or, if it's removed, in the one before.
func (v *version) Function() diff.Function {
	if v.IsRemoved() {
		return v.Before
	}
	return v.After
}

// lines returns the whole function. The first version has nothing to be compared with, so it has no marks.
func (v *version) lines() []diff.Line {
	if v.IsNew() {
		return withoutGap(diff.CompareFunctions(v.After, v.After))
	}
	return withoutGap(diff.CompareFunctions(v.Before, v.After))
}

func (v *version) Blocks() []block { return blocks(highlightLines(v.lines())) }

// Source returns the address of the function in the book. It must not be removed.
func (v *version) Source() string {
	return sourcePath(v.Stage, v.After.Path, v.lines()[0].After+1)
}

// link tells each piece about the history of its function, and each version about the piece that shows its change.
func link(steps []*step, histories []*history) {
	type key struct {
		stage      int
		file, name string
	}
	pieces := map[key][]*piece{} // a function that moves within its file has two
	for _, s := range steps {
		for _, part := range s.Parts {
			for _, p := range part.pieces() {
				k := key{stage: s.To.Number, file: p.File, name: p.Name}
				pieces[k] = append(pieces[k], p)
			}
		}
	}

	for _, h := range histories {
		for _, v := range h.Versions {
			for _, f := range []diff.Function{v.Before, v.After} {
				for _, p := range pieces[key{stage: v.Stage.Number, file: f.Path, name: f.Name}] {
					p.History = h
					v.Piece = p
				}
			}
		}
	}
}

// A section is a heading in the list of functions, and what's below it.
type section struct {
	Title     string
	Histories []*history
}

// group lists the paper's handlers, then the rest of package raft, and then the other packages.
func group(histories []*history) []section {
	rank := func(h *history) int {
		switch {
		case h.isHandler():
			return 0
		case h.Package == "raft":
			return 1
		}
		return 2
	}
	title := func(h *history) string {
		if h.isHandler() {
			return "The paper's handlers"
		}
		return "Package " + h.Package
	}

	sorted := slices.SortedFunc(slices.Values(histories), func(a, b *history) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Package, b.Package), cmp.Compare(a.Name(), b.Name()))
	})

	var sections []section
	for _, list := range cut(sorted, title) {
		sections = append(sections, section{Title: title(list[0]), Histories: list})
	}
	return sections
}
