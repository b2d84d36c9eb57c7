package diff

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var ordinal = regexp.MustCompile(`^(.*) \(([1-9]\d?) of (\d\d?)\)$`)

// find returns the fragment of a declaration that the quote selects. Only fragments that the stage changes can match.
func (q quote) find(lines []Line) (fragment, error) {
	isUnchanged := func(f fragment) bool {
		return !slices.ContainsFunc(lines[f.start:f.last+1], func(l Line) bool { return l.Kind == q.kind })
	}
	candidates := slices.DeleteFunc(fragments(lines, q.kind), isUnchanged)
	slices.SortStableFunc(candidates, func(a, b fragment) int { return a.start - b.start })

	text, nth, total := q.text, 1, 1
	if match := ordinal.FindStringSubmatch(q.text); match != nil {
		text = match[1]
		nth, _ = strconv.Atoi(match[2])
		total, _ = strconv.Atoi(match[3])
	}
	matches := slices.DeleteFunc(slices.Clone(candidates), func(f fragment) bool { return !begins(f.text, text) })

	verb := map[Kind]string{Added: "adds", Removed: "removes"}[q.kind]
	switch {
	case len(candidates) == 0:
		return fragment{}, fmt.Errorf("matches nothing, because the stage %s no statement or field there", verb)
	case len(matches) == 0:
		return fragment{}, fmt.Errorf("matches nothing that the stage %s; if the code has changed, update the quote "+
			"and reread the notes about each version. The closest matches are:%s",
			verb, list(closest(candidates, text)))
	case len(matches) != total || nth > total:
		return fragment{}, fmt.Errorf(`has %d matches; quote more of the one you mean, `+
			`or end the quote with "(1 of %[1]d)":%s`, len(matches), list(matches))
	}
	return matches[nth-1], nil
}

var twoLetters = regexp.MustCompile(`^\w\w`)

// begins reports whether text begins with prefix. The prefix must not end in the middle of a word, so that the field
// match can be told from matchIndex.
func begins(text, prefix string) bool {
	return strings.HasPrefix(text, prefix) && !twoLetters.MatchString(text[len(prefix)-1:])
}

// closest returns the few fragments that have the most words in common with text.
func closest(candidates []fragment, text string) []fragment {
	word := regexp.MustCompile(`\w+|//`)
	wanted := word.FindAllString(text, -1)
	shared := func(f fragment) (n int) {
		for _, w := range word.FindAllString(f.text, len(wanted)+2) {
			if slices.Contains(wanted, w) {
				n++
			}
		}
		return n
	}

	const suggestions = 3
	slices.SortStableFunc(candidates, func(a, b fragment) int { return cmp.Compare(shared(b), shared(a)) })
	return candidates[:min(len(candidates), suggestions)]
}

// list formats the beginnings of fragments for an error, one on each line.
func list(fragments []fragment) string {
	text := ""
	for _, f := range fragments {
		text += fmt.Sprintf("\n\t%.70s", f.text)
	}
	return text
}
