package changes

import (
	"fmt"
	"html/template"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/internal/book"
	"raftworkbook/common/internal/corners"
	"raftworkbook/common/internal/diff"
	"raftworkbook/common/internal/stages"
)

// A step is what changes from one stage to the next.
type step struct {
	From, To stages.Stage
	Chapter  string  // its title, such as "Leader election"
	Parts    []*part // the tests come last
	Size     size    // without the tests
	Corners  []corners.Group
}

// A part is the changes that serve one idea. It has a page.
type part struct {
	Step     *step
	Number   int // as for "make diff PART=2"
	Title    string
	Note     template.HTML
	Optional bool
	IsTests  bool
	Section  string // the anchor of the chapter's section with the same title, if there is one
	Size     size
	Files    []file

	Previous, Next *part // also across steps; nil at the ends
}

// A size counts lines, as "make diff" does.
type size struct{ Added, Removed int }

func sizeOf(parts ...diff.Part) size {
	added, removed := diff.Size(parts...)
	return size{Added: added, Removed: removed}
}

func readSteps(w stages.Workbook) ([]*step, error) {
	var steps []*step
	for i, to := range w.Stages[1:] {
		s, err := readStep(w, w.Stages[i], to)
		if err != nil {
			return nil, err
		}
		steps = append(steps, s)
	}

	chain(steps)
	return steps, nil
}

func readStep(w stages.Workbook, from, to stages.Stage) (*step, error) {
	changes, err := diff.Read(w, from, to, diff.IsTestCode)
	if err != nil {
		return nil, err
	}
	readme := filepath.Join(to.Dir, "README.md")
	chapter, err := stages.ReadFile(readme)
	if err != nil {
		return nil, err
	}

	code := slices.DeleteFunc(slices.Clone(changes.Parts), isTests)
	s := &step{From: from, To: to, Chapter: titleOf(string(chapter)), Size: sizeOf(code...)}
	if s.Corners, err = corners.New(from, to); err != nil {
		return nil, err
	}

	sections := book.Anchors(readme)
	for _, p := range changes.Parts {
		s.addPart(p, sections)
	}
	return s, nil
}

func isTests(p diff.Part) bool {
	return len(p.Files) > 0 && diff.IsTestCode(p.Files[0].Path)
}

// titleOf returns "Leader election" for a chapter that begins with "# Stage 5: Leader election".
func titleOf(chapter string) string {
	heading, _, _ := strings.Cut(chapter, "\n")
	_, title, _ := strings.Cut(heading, ": ")
	return title
}

func (s *step) addPart(changes diff.Part, sections []string) {
	p := &part{
		Step:     s,
		Number:   len(s.Parts) + 1,
		Title:    changes.Title,
		Note:     noteHTML(changes.Note),
		Optional: changes.Optional,
		IsTests:  isTests(changes),
		Size:     sizeOf(changes),
	}
	if p.IsTests {
		p.Title = "Tests"
		p.Note = "A test begins with the rule that it checks. Open a file to see its changes."
	}
	if anchor := stages.Anchor(p.Title); slices.Contains(sections, anchor) {
		p.Section = anchor
	}

	for _, f := range changes.Files {
		p.addFile(f)
	}
	s.Parts = append(s.Parts, p)
}

var codeSpan = regexp.MustCompile("`([^`]*)`")

// noteHTML marks up the names in a note.
func noteHTML(note string) template.HTML {
	return template.HTML(codeSpan.ReplaceAllString(template.HTMLEscapeString(note), "<code>$1</code>"))
}

// chain sets Previous and Next. They lead on from the tests, but not to them, because tests are shown on request.
func chain(steps []*step) {
	var previous *part
	var waiting []*part // for the next part with code

	for _, s := range steps {
		for _, p := range s.Parts {
			p.Previous = previous
			if !p.IsTests {
				for _, earlier := range waiting {
					earlier.Next = p
				}
				waiting = nil
				previous = p
			}
			waiting = append(waiting, p)
		}
	}
}

func (s *step) Path() string  { return fmt.Sprintf("changes/%d/index.html", s.To.Number) }
func (s *step) Title() string { return fmt.Sprintf("From stage %d to %d", s.From.Number, s.To.Number) }

// Ideas returns the parts without the tests.
func (s *step) Ideas() []*part {
	return slices.DeleteFunc(slices.Clone(s.Parts), func(p *part) bool { return p.IsTests })
}

// Tests returns the part with the tests. There is one if the step has new corner cases.
func (s *step) Tests() *part { return s.Parts[len(s.Parts)-1] }

func (p *part) Path() string { return fmt.Sprintf("changes/%d/%d.html", p.Step.To.Number, p.Number) }

// FileNames names the files of the part, for the sidebar.
func (p *part) FileNames() string {
	var names []string
	for _, f := range p.Files {
		if name := path.Base(f.Path); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

// HasTwoSides reports whether it makes a difference to show the part side by side.
func (p *part) HasTwoSides() bool {
	return slices.ContainsFunc(p.pieces(), (*piece).HasTwoSides)
}

func (p *part) pieces() []*piece {
	var pieces []*piece
	for _, f := range p.Files {
		pieces = append(pieces, f.Pieces...)
	}
	return pieces
}
