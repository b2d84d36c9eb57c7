package diff

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	reference     = regexp.MustCompile(`\[\[[^\[\]]+\]\]`)
	wrapped       = regexp.MustCompile(`(\S)\n *\[\[`)
	literalNumber = regexp.MustCompile(`\b[Pp]arts?\s+\d+|\bPART=\d+`)
)

// numberReferences replaces each [[title]] in the notes with the number of that part. A number that a note spells out
// is a problem, because it would go stale without anyone noticing.
func (t *tour) numberReferences() {
	for i, s := range t.sections {
		for _, literal := range literalNumber.FindAllString(s.note, -1) {
			t.report(s.line, "the number in %q can go stale; write the part's title instead, as in part [[%s]]",
				oneLine(literal), t.parts[0].Title)
		}

		// Markdown could mistake a number at the start of a line for a list.
		note := wrapped.ReplaceAllString(s.note, "$1 [[")

		t.sections[i].note = reference.ReplaceAllStringFunc(note, func(text string) string {
			found := t.partsTitled(oneLine(strings.Trim(text, "[]")))
			if len(found) != 1 {
				t.report(s.line, "%s must match the title of one part, but matches %d", oneLine(text), len(found))
				return text
			}
			return strconv.Itoa(found[0] + 1)
		})
	}
}

// partsTitled returns the index of the part with the given title or, failing that, the indexes of all parts whose
// titles begin that way.
func (o *outline) partsTitled(title string) []int {
	if i := slices.IndexFunc(o.parts, func(p Part) bool { return p.Title == title }); i >= 0 {
		return []int{i}
	}

	var found []int
	for i, p := range o.parts {
		if strings.HasPrefix(p.Title, title) {
			found = append(found, i)
		}
	}
	return found
}
