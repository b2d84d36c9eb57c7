package diff

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A sequel tells where the tour continues an unfinished declaration. It's the zero value for a finished one.
type sequel struct {
	grows   string // the last step that the reader shouldn't skip, as in "until part 4"
	touches int    // the number of the optional part that completes a declaration from the required parts
}

// tracing matches a line that only feeds the trace: a call, or a line that declares or sets one of the two fields that
// hold the explanations.
var tracing = regexp.MustCompile(`^\s*((r\.because|n\.tracer\.\w+)\(.*\)$|(rd?\.)?(reasons|Because) +(=|\[\]string))`)

// sequel returns what the sections after the given one add to a declaration's code. An old struct whose fields arrive
// one by one has no sequel, because each of its listings shows only those fields. Nor does a function that
// only lacks some tracing, which the legend explains once.
func (t *tour) sequel(section int, piece Piece) (s sequel) {
	if !piece.isFunction() && piece.Kind != Added {
		return sequel{}
	}

	piece.Lines = slices.DeleteFunc(slices.Clone(piece.Lines), func(l Line) bool { return tracing.MatchString(l.Text) })
	later := slices.DeleteFunc(piece.codeSections(), func(s int) bool { return s <= section || s == unclaimed })
	for _, step := range later {
		switch part := t.partOf(step); {
		case part == t.partOf(section):
			s.grows = "later in this part"
		case t.isOptional(step) && !t.isOptional(section):
			s.touches = part + 1
		default:
			s.grows = fmt.Sprintf("until part %d", part+1)
		}
	}
	return s
}

// String describes the sequel in words that follow a declaration's name. It returns "" for a finished declaration.
func (s sequel) String() string {
	switch {
	case s.grows != "" && s.touches > 0:
		return fmt.Sprintf("grows %s, with finishing touches in optional part %d", s.grows, s.touches)
	case s.grows != "":
		return "grows " + s.grows
	case s.touches > 0:
		return fmt.Sprintf("gets finishing touches in optional part %d", s.touches)
	}
	return ""
}

// brief is like String, but leaves out the finishing touches as long as a larger step is still to come.
func (s sequel) brief() string {
	if s.grows != "" {
		s.touches = 0
	}
	return s.String()
}

// caption says which of a block's declarations are unfinished, and where they are completed. It returns "" if all of
// them are finished, and for diffs, which say so in their own first lines.
func caption(block []Piece) string {
	var sentences []string
	for _, p := range block {
		if p.isWhole() && p.sequel != (sequel{}) {
			sentences = append(sentences, fmt.Sprintf("`%s` %v.", p.Name[strings.LastIndex(p.Name, ".")+1:], p.sequel))
		}
	}
	return strings.Join(sentences, " ")
}
