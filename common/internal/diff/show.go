package diff

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftworkbook/common/internal/stages"
)

// Options holds the unparsed options of "make diff". All of them are optional.
type Options struct {
	Stage string // the later of the two stages
	Part  string // a part's number, a range such as "1-9", or "required"
	File  string // a file or directory inside the stage
	Tests bool
}

// Show prints one stage's changes or, if no options are set, a summary of all stages. In a terminal, it uses colors and
// a pager. If an option is invalid, the error lists the valid values.
func Show(w stages.Workbook, out io.Writer, o Options) error {
	p := &printer{color: hasColor(out)}

	var err error
	if o == (Options{}) {
		err = showAll(p, w)
	} else {
		err = showStep(p, w, o)
	}
	if err != nil {
		return err
	}
	return page(out, p.String())
}

func showAll(p *printer, w stages.Workbook) error {
	var steps []StageDiff
	for i, to := range w.Stages[1:] {
		step, err := Read(w, w.Stages[i], to, noExtras)
		if err != nil {
			return err
		}
		steps = append(steps, step)
	}

	p.table(steps)
	return nil
}

func showStep(p *printer, w stages.Workbook, o Options) error {
	if o.Stage == "" {
		return errors.New("choose a stage, as in STAGE=5 (without make: --stage 5)")
	}
	from, to, err := stepTo(w, o.Stage)
	if err != nil {
		return err
	}
	if o.File != "" {
		o.File = path.Clean(strings.TrimPrefix(path.Clean(o.File)+"/", to.Name+"/"))
	}
	step, err := Read(w, from, to, o.wantsExtra)
	if err == nil && o.File != "" && !slices.ContainsFunc(step.paths(), o.selects) {
		// No code has changed there, so show the other changes. Keep any tests, for keepFile's suggestions.
		step, err = Read(w, from, to, func(file string) bool { return o.selects(file) || o.wantsExtra(file) })
	}
	if err != nil {
		return err
	}

	if o.Part != "" {
		if err := step.keepParts(o.Part); err != nil {
			return err
		}
	}
	if o.File != "" {
		if err := step.keepFile(o); err != nil {
			return err
		}
	}

	if o.Part == "" && o.File == "" {
		p.contents(step)
	}
	p.parts(step)
	if o.File == "" {
		p.line(plain, "make test STAGE=%d runs the tests and lists the new corner cases.", to.Number)
	}
	return nil
}

// stepTo returns the stage with the given number (to) and its predecessor (from).
func stepTo(w stages.Workbook, number string) (from, to stages.Stage, err error) {
	for i, s := range w.Stages[1:] {
		if strconv.Itoa(s.Number) == number {
			return w.Stages[i], s, nil
		}
	}
	return from, to, fmt.Errorf("there is no diff for stage %q; choose one of: %s", number, stages.Numbers(w.Stages[1:]))
}

func noExtras(string) bool { return false }

// selects reports whether a file is o.File or is inside that directory.
func (o Options) selects(file string) bool {
	return o.File == "." || strings.HasPrefix(file+"/", o.File+"/")
}

// wantsExtra reports whether a file that isn't code should be shown alongside the code. TESTS=1 adds the tests,
// but not their data.
func (o Options) wantsExtra(file string) bool {
	return o.Tests && strings.HasSuffix(file, "_test.go")
}

// keepParts empties all parts but the chosen ones.
func (s *StageDiff) keepParts(choice string) error {
	isChosen := func(i int) bool { return !s.Parts[i].Optional }
	if choice != "required" {
		first, last, err := parseRange(choice, len(s.Parts))
		if err != nil {
			return err
		}
		isChosen = func(i int) bool { return first <= i+1 && i+1 <= last }
	}

	for i := range s.Parts {
		if !isChosen(i) {
			s.Parts[i].Passages = nil
		}
	}
	return nil
}

var partRange = regexp.MustCompile(`^(\d+)(?:-(\d+))?$`)

// parseRange parses "3" or "1-9", for a diff with the given number of parts.
func parseRange(text string, parts int) (first, last int, err error) {
	match := partRange.FindStringSubmatch(text)
	if match == nil {
		return 0, 0, fmt.Errorf(`%q isn't a part; write a number, a range such as 1-%d, or "required"`, text, parts)
	}

	var ends []int
	for _, number := range []string{match[1], cmp.Or(match[2], match[1])} {
		n, err := strconv.Atoi(number)
		if err != nil || n < 1 || n > parts {
			return 0, 0, fmt.Errorf("there is no part %s; this diff has parts 1 to %d", number, parts)
		}
		ends = append(ends, n)
	}
	if ends[0] > ends[1] {
		return 0, 0, fmt.Errorf("the range %s runs backward; write %d-%d", text, ends[1], ends[0])
	}
	return ends[0], ends[1], nil
}

// keepFile drops the changes outside of o.File. It also drops the notes, which refer to one another and to the code
// that is no longer shown.
func (s *StageDiff) keepFile(o Options) error {
	changed := s.paths()
	for i, part := range s.Parts {
		files := slices.DeleteFunc(part.files(), func(f File) bool { return !o.selects(f.Path) })
		s.Parts[i].Passages = []Passage{{Files: files}}
	}

	if len(s.paths()) > 0 {
		return nil
	}

	where := ""
	if o.Part != "" { // the file may have changed in another part
		where = " in PART=" + o.Part
	}
	return fmt.Errorf("no changed file%s has the path %q; choose one of: %s", where, o.File, strings.Join(changed, " "))
}

// paths returns the files of all parts, sorted.
func (s *StageDiff) paths() []string {
	var paths []string
	for _, part := range s.Parts {
		paths = append(paths, part.paths()...)
	}

	slices.Sort(paths)
	return slices.Compact(paths)
}
