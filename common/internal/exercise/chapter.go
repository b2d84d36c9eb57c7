package exercise

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// A mention is a place where a chapter assigns an exercise.
type mention struct {
	name    string
	section string // the heading above it
	rest    string // the text between it and the next heading
}

var nextHeading = regexp.MustCompile(`(?m)^##`)

// readChapter returns the exercises that a stage's chapter assigns and its headings, both in order of appearance.
func readChapter(s stages.Stage) (all []mention, headings []string, err error) {
	text, err := stages.ReadFile(filepath.Join(s.Dir, "README.md"))
	if err != nil {
		return nil, nil, err
	}
	command := regexp.MustCompile(fmt.Sprintf(`make learn STAGE=%d EX=(\w+)`, s.Number))

	section := ""
	unread := string(text)
	for line := range strings.Lines(string(text)) {
		unread = unread[len(line):]
		if strings.HasPrefix(line, "##") {
			section = strings.Trim(line, "# \n")
			headings = append(headings, section)
		}
		if !strings.HasPrefix(line, "**Write it yourself.**") {
			continue
		}
		for _, match := range command.FindAllStringSubmatch(line, -1) {
			all = append(all, mention{name: match[1], section: section, rest: nextHeading.Split(unread, 2)[0]})
		}
	}
	return all, headings, nil
}

// Reading returns the background reading for the exercise: its chapter, and the sections that its "read" fields name.
// Without such fields, it names the section that assigns the exercise, if that can be found.
func (e Exercise) Reading() string {
	chapter := e.Stage.Name + "/README.md"

	if len(e.sections) > 0 {
		return fmt.Sprintf(`"%s" in %s`, strings.Join(e.sections, `", then "`), chapter)
	}

	all, _, _ := readChapter(e.Stage) // the exercise should work even if the chapter is missing
	for _, m := range all {
		if m.name == e.Name {
			return fmt.Sprintf(`"%s" in %s`, m.section, chapter)
		}
	}
	return chapter
}

// SpoilerWarning returns a sentence that tells the reader where to stop reading, or "" if that isn't necessary. When a
// section shows Go code after it has assigned an exercise, that code comes from the solution to one of its exercises.
func (e Exercise) SpoilerWarning() string {
	all, _, _ := readChapter(e.Stage) // the exercise should work even if the chapter is missing
	i := slices.IndexFunc(all, func(m mention) bool { return m.name == e.Name })
	if i < 0 || !strings.Contains(all[i].rest, "```go") {
		return ""
	}

	const where = `at this exercise's "Write it yourself" line, because the code after it gives away a solution.`
	if len(e.sections) == 0 { // Reading names only this section
		return "Stop reading " + where
	}
	return fmt.Sprintf(`In "%s", stop reading %s`, all[i].section, where)
}

// checkChapter checks that the chapter assigns exactly these exercises, in this order, and contains the sections that
// they name.
func checkChapter(s stages.Stage, all []Exercise) error {
	found, headings, err := readChapter(s)
	if err != nil {
		return err
	}

	var want, got []string
	for _, e := range all {
		want = append(want, e.Name)
	}
	for _, m := range found {
		got = append(got, m.name)
	}

	if !slices.Equal(want, got) {
		return fmt.Errorf(`%s/README.md has "Write it yourself" for %v, but the exercises are %v`, s.Name, got, want)
	}

	for _, e := range all {
		for _, section := range e.sections {
			if !slices.Contains(headings, section) {
				return fmt.Errorf(`%s/README.md has no section %q; update the "read" field of the exercise %s`,
					s.Name, section, e.Name)
			}
		}
	}
	return nil
}
