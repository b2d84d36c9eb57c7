package book

import (
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/node/host"
)

// compare reports a problem if a step's actual output differs from what the page shows.
func (c *checker) compare(s pageStep, output []string) {
	for len(output) > 0 && output[len(output)-1] == "" {
		output = output[:len(output)-1]
	}
	if c.shows(s.output, output) {
		return
	}

	c.report(s.line(), "%s\nactually prints%s", s.typed, indented(output))
	c.updates = append(c.updates, replacement{first: s.output.first, end: s.output.end, lines: output})
}

// shows reports whether block b matches output, ignoring the parts that are allowed to vary.
func (p page) shows(b block, output []string) bool {
	want := pattern(b.normalize(p.lines[b.first:b.end]))
	return regexp.MustCompile(`^` + want + `$`).MatchString(b.normalize(output))
}

// volatile matches output that varies from run to run. It's ignored on every page.
var volatile = regexp.MustCompile(strings.Join([]string{
	`\b\d+(\.\d+)? ?(µs|ms|s)\b`, // durations
	`\(cached\)`,                 // printed instead of a test's duration
	`127\.0\.0\.1:\d+`,           // ports
	`_test\.go:\d+`,              // line numbers in tests
	`^[0-9a-f]{8} \{`,            // checksums
	host.StampPattern,            // times in a node's log
}, "|"))

// normalize joins lines of output into one string, replacing everything that may vary with "~". It leaves out the
// optional lines.
func (b block) normalize(lines []string) string {
	var masked []string
	for _, line := range lines {
		if b.optional != nil && b.optional.MatchString(line) {
			continue
		}
		for _, varies := range b.varies {
			line = mask(line, varies)
		}
		masked = append(masked, volatile.ReplaceAllString(collapseSpaces(line), "~"))
	}

	if b.anyOrder {
		slices.Sort(masked)
	}
	return join(masked)
}

// mask replaces each match with "~". If the expression has capture groups, it replaces only the groups.
func mask(line string, varies *regexp.Regexp) string {
	var masked strings.Builder
	done := 0
	for _, spans := range varies.FindAllStringSubmatchIndex(line, -1) {
		if varies.NumSubexp() > 0 {
			spans = spans[2:]
		}
		for span := range slices.Chunk(spans, 2) {
			if span[0] >= done { // the group matched and isn't nested in another group
				masked.WriteString(line[done:span[0]] + "~")
				done = span[1]
			}
		}
	}
	return masked.String() + line[done:]
}

func collapseSpaces(line string) string {
	return strings.Join(strings.Fields(line), " ")
}

// join joins lines into one string, collapsing the white space within each line.
func join(lines []string) string {
	var text strings.Builder
	for _, line := range lines {
		text.WriteString(collapseSpaces(line) + "\n")
	}
	return text.String()
}

// pattern converts joined lines to a regular expression in which a "..." line matches any number of lines.
func pattern(text string) string {
	return anyLines.ReplaceAllString(regexp.QuoteMeta(text), "(?:.*\n)*")
}

var anyLines = regexp.MustCompile(`(?m)^(?:// )?\\\.\\\.\\\.\n`)

// indented formats lines of output for appending to a problem report.
func indented(lines []string) string {
	return "\n    " + strings.Join(lines, "\n    ")
}
