package diff

import (
	"bytes"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

//go:embed steps.txt
var stepsText string

// A step leads from one stage to the next.
type step struct {
	from, to int
	// bound is the most lines of code that the step may add and remove, taken together.
	bound int
	// files are the code files that the step touches, in reading order.
	files []stepFile
}

type stepFile struct{ path, note string }

// parseSteps reads the text of steps.txt.
func parseSteps(text string) (steps []step, err error) {
	for i, line := range strings.Split(text, "\n") {
		path, note, _ := strings.Cut(line, " ")
		var s step
		switch n, _ := fmt.Sscanf(line, "step %d to %d, at most %d lines", &s.from, &s.to, &s.bound); {
		case line == "" || line[0] == '#':
		case n == 3:
			steps = append(steps, s)
		case len(steps) == 0:
			return nil, fmt.Errorf("steps.txt:%d: expected \"step 0 to 1, at most 500 lines\", got %q", i+1, line)
		default:
			last := &steps[len(steps)-1]
			last.files = append(last.files, stepFile{path, strings.TrimSpace(note)})
		}
	}
	return steps, nil
}

// A difference is a file that two stages don't share. before and after are nil where
// the file doesn't exist. Import paths in before are spelled as in the later stage.
type difference struct {
	path          string
	before, after []byte
}

// compare returns the files that differ between two stages, sorted by path. From the
// zero stage, all files are new.
func (w workbook) compare(from, to stage) (differences []difference, err error) {
	old, err := w.contents(from)
	if err != nil {
		return nil, err
	}
	current, err := w.contents(to)
	if err != nil {
		return nil, err
	}
	for path, before := range old {
		before = respell(before, from, to)
		if after, ok := current[path]; !ok || !bytes.Equal(before, after) {
			differences = append(differences, difference{path, before, after})
		}
	}
	for path, after := range current {
		if _, ok := old[path]; !ok {
			differences = append(differences, difference{path, nil, after})
		}
	}
	slices.SortFunc(differences, func(a, b difference) int { return strings.Compare(a.path, b.path) })
	return differences, nil
}

// top returns the whole workbook as if it were a stage.
func (w workbook) top() stage { return stage{number: -1, name: ".", dir: w.root} }

// contents reads the files of a stage. The zero stage has none.
func (w workbook) contents(s stage) (map[string][]byte, error) {
	contents := make(map[string][]byte)
	if s.name == "" {
		return contents, nil
	}
	paths, err := w.files(s.name)
	if err != nil {
		return nil, err
	}
	for _, path := range paths {
		if contents[path], err = os.ReadFile(filepath.Join(s.dir, path)); err != nil {
			return nil, err
		}
	}
	return contents, nil
}

// respell replaces the directory of stage from, and so its import path, by that of
// stage to.
func respell(text []byte, from, to stage) []byte {
	return bytes.ReplaceAll(text, []byte(from.name), []byte(to.name))
}

// isCode reports whether path is Go code that isn't a test.
func isCode(path string) bool {
	return strings.HasSuffix(path, ".go") && !isTest(path)
}

func isTest(path string) bool {
	return strings.HasSuffix(path, "_test.go") || strings.Contains("/"+path, "/testdata/")
}

// comment matches a comment to the end of its line. "http://" has no space before it.
var comment = regexp.MustCompile(`(?m)(^|\s)\s*//.*$`)

// size returns how many lines of code the differences add and remove.
func size(differences []difference) (plus, minus int) {
	for _, d := range differences {
		if isCode(d.path) {
			before, after := codeLines(d.before), codeLines(d.after)
			common := inCommon(before, after)
			plus, minus = plus+len(after)-common, minus+len(before)-common
		}
	}
	return plus, minus
}

// codeLines returns the lines without comments and blank lines.
func codeLines(text []byte) []string {
	lines := strings.Split(comment.ReplaceAllString(string(text), ""), "\n")
	return slices.DeleteFunc(lines, func(line string) bool { return strings.TrimSpace(line) == "" })
}

// inCommon returns the length of the longest common subsequence.
func inCommon(a, b []string) int {
	row := make([]int, len(b)+1) // row[j] is the result for the lines of a so far, and b[:j]
	for _, line := range a {
		diagonal := 0
		for j := range b {
			above := row[j+1]
			if line == b[j] {
				row[j+1] = diagonal + 1
			} else {
				row[j+1] = max(above, row[j])
			}
			diagonal = above
		}
	}
	return row[len(b)]
}
