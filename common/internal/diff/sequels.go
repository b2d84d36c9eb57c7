package diff

import (
	"fmt"
	"regexp"
	"slices"
)

// tracing matches a line that only feeds the trace: a call, or a line that declares or sets one of the two fields that
// hold the explanations.
var tracing = regexp.MustCompile(`^\s*((r\.because|n\.tracer\.\w+)\(.*\)$|(rd?\.)?(reasons|Because) +(=|\[\]string))`)

// sequel returns the label for a section's listing of a declaration, which says where the tour continues it. A required
// listing names the last required step, and that step's listing names the optional part that adds the rest.
//
// A finished declaration has no label. Nor does a function that only lacks some tracing, which the legend explains
// once, or an old struct whose fields arrive one by one, because each of its listings shows only those fields.
func (t *tour) sequel(section int, piece Piece) string {
	if !piece.isFunction() && piece.Kind != Added {
		return ""
	}

	piece.Lines = slices.DeleteFunc(slices.Clone(piece.Lines), func(l Line) bool { return tracing.MatchString(l.Text) })
	later := slices.DeleteFunc(piece.codeSections(), func(s int) bool { return s <= section || s == unclaimed })
	if len(later) == 0 {
		return ""
	}

	last := later[len(later)-1]
	if required := slices.IndexFunc(later, t.isOptional); required > 0 {
		last = later[required-1]
	}

	switch part := t.partOf(last); {
	case part == t.partOf(section):
		return "more below"
	case t.isOptional(last):
		return fmt.Sprintf("more in optional part %d", part+1)
	default:
		return fmt.Sprintf("grows until part %d", part+1)
	}
}
