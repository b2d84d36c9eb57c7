// Package catalogue reads the bugs in common/course/bugs. Each bug breaks one rule and lists the tests that catch it.
//
// Each file's name begins with the number of the first stage that its bugs apply to. An entry looks like this:
//
//	# Elections (§5.2)                            the section for the entries that follow
//
//	== one_vote_is_enough
//	A candidate wins with a single vote.          what the bug does
//	rule    A majority elects a leader (§5.2).
//	search  stages 5 to 6: {"Nodes": 3, …}        optional, and may be repeated; see [Search]
//	test    raft TestA, TestB/sub, server TestC   each of these tests must fail
//	flags   -race -count=3                        optional flags for go test
//	until   stage 6                               optional: the last stage that the bug applies to
//	in raft Raft.countVotes                       see [Edit]
//	-	if won == 1 {
//	+	if len(r.votes) > 1 {
//	from stage 6:                                 overrides the tests, flags or edits from this stage on
//	in raft Raft.tally
//	…
//
// A package is a directory in the stage, such as raft or ".", or in common/node, such as node/transport:
//
//	test    node/transport TestSend_QueueIsBoundedAndNeverBlocks
//	in node/transport Transport.Send
//
// If all of a bug's edits and tests are in common/node, "make bugs" only tries it in the first selected stage. The BUG
// option still works in every stage that the bug applies to.
package catalogue

import (
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/check/modelcheck"
	"raftworkbook/common/internal/stages"
)

// A Catalogue is a list of bugs, in the order of the files.
type Catalogue []Bug

// A Bug is a deliberate mistake that can be applied to a stage's code.
type Bug struct {
	Name    string
	File    string // the file that defines it, relative to the workbook's root
	Section string
	Text    string // what the bug does
	Rule    string // the rule that it breaks
	Stages  Range  // the stages that it applies to

	searches []Search
	variants []Variant // in stage order; never empty
}

// A Range is an inclusive range of stage numbers.
type Range struct{ First, Last int }

// Has reports whether the stage is in the range.
func (r Range) Has(s stages.Stage) bool {
	return r.First <= s.Number && s.Number <= r.Last
}

// String returns the range for a message: "stage 3", or "a stage from 3 to 7".
func (r Range) String() string {
	if r.First == r.Last {
		return fmt.Sprintf("stage %d", r.First)
	}
	return fmt.Sprintf("a stage from %d to %d", r.First, r.Last)
}

// A Variant is the form that a bug takes from a certain stage on. It has at least one test and one edit.
type Variant struct {
	Tests []Tests
	Flags []string // extra flags for go test
	Edits []Edit

	from int // the first stage that uses this variant
}

// Shared reports whether all of v's edits and tests are in common/node, which makes it the same in every stage.
func (v Variant) Shared() bool {
	editsStage := slices.ContainsFunc(v.Edits, func(e Edit) bool { return !isShared(e.Pkg) })
	testsStage := slices.ContainsFunc(v.Tests, func(t Tests) bool { return !isShared(t.Pkg) })
	return !editsStage && !testsStage
}

func isShared(pkg string) bool { return strings.HasPrefix(pkg, "node/") }

// Dir converts a package name from the catalogue to a directory, relative to a stage.
func Dir(pkg string) string {
	if isShared(pkg) {
		return "../common/" + pkg
	}
	return pkg
}

// Tests lists tests or subtests in one package.
type Tests struct {
	Pkg   string // see [Dir]
	Names []string
}

// An Edit replaces code in one declaration. In the catalogue it looks like a diff:
//
//	in server Node.run
//	 	n.cancel()
//	-	n.leave()
//	+	n.log("left")
//	...
//	-	ticker.Stop()
//
// "..." begins another edit further down in the same declaration. The code is found by its tokens, so white space,
// comments and line numbers don't matter, and a "-" line may be a part of a line. The first match counts.
// Imports are added and removed as needed.
type Edit struct {
	Pkg  string // see [Dir]
	Decl string // "Func", "Type" or "Type.Method"

	Context string // the code before Old
	Old     string // if it's empty, New is inserted after Context
	New     string
}

// A Search tells "make modelcheck" what to explore. With the bug, the model checker must find a violation within the
// bounds. Without the bug, it must reach the goal that the bounds specify.
type Search struct {
	Stages Range
	Bounds modelcheck.Bounds
}

// In returns the variant of the bug for stage s, which must be in b.Stages.
func (b Bug) In(s stages.Stage) Variant {
	current := b.variants[0]
	for _, v := range b.variants {
		if v.from <= s.Number {
			current = v
		}
	}
	return current
}

// SearchIn returns the search for the bug in a stage, if there is one.
func (b Bug) SearchIn(s stages.Stage) (Search, bool) {
	for _, search := range b.searches {
		if search.Stages.Has(s) {
			return search, true
		}
	}
	return Search{}, false
}

// Names returns the names of the bugs.
func (c Catalogue) Names() []string {
	var names []string
	for _, b := range c {
		names = append(names, b.Name)
	}
	return names
}

// Find returns the named bug. If there is none, the error suggests the bugs with the most similar names.
func (c Catalogue) Find(name string) (Bug, error) {
	names := c.Names()
	if i := slices.Index(names, name); i >= 0 {
		return c[i], nil
	}

	const suggestions = 3
	slices.SortStableFunc(names, func(a, b string) int { return sharedWords(b, name) - sharedWords(a, name) })
	if len(names) > suggestions {
		names = names[:suggestions]
	}
	return Bug{}, fmt.Errorf(`unknown bug %s; did you mean %s? "make bug" lists them all`,
		name, strings.Join(names, " or "))
}

func sharedWords(a, b string) int {
	shared := 0
	for word := range strings.SplitSeq(a, "_") {
		if slices.Contains(strings.Split(b, "_"), word) {
			shared++
		}
	}
	return shared
}

// List prints the bugs that are new in the selected stages or mentioned in their chapters, grouped by the stage that
// introduces them. It fails if there are none.
func (c Catalogue) List(out io.Writer, selected []stages.Stage) error {
	var named []string
	for _, s := range selected {
		chapter, err := stages.ReadFile(filepath.Join(s.Dir, "README.md"))
		if err != nil {
			return err
		}
		named = append(named, bugName.FindAllString(string(chapter), -1)...)
	}

	printed := "" // the last heading
	for _, b := range c {
		isNew := slices.ContainsFunc(selected, func(s stages.Stage) bool { return s.Number == b.Stages.First })
		if !isNew && !slices.Contains(named, b.Name) {
			continue
		}

		heading := fmt.Sprintf("Stage %d: %s", b.Stages.First, b.Section)
		if heading != printed {
			fmt.Fprintf(out, "\n%s\n", heading)
			printed = heading
		}
		fmt.Fprintf(out, "  %s\n      %s\n", b.Name, b.Rule)
	}

	if printed == "" {
		return fmt.Errorf(`there are no new bugs in stage %s; "make bug" lists them all`, stages.Numbers(selected))
	}
	return nil
}

// bugName matches words in a chapter that could be bug names.
var bugName = regexp.MustCompile(`\w+_\w+`)
