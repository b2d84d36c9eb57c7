package catalogue

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"raftworkbook/common/internal/entries"
	"raftworkbook/common/internal/stages"
)

// dir is the catalogue's directory, relative to the workbook's root.
const dir = "common/course/bugs"

// Load reads the catalogue, which must not be empty. Parse errors include the file and the line or bug.
func Load(w stages.Workbook) (Catalogue, error) {
	files, err := stages.List(filepath.Join(w.Root, dir), ".txt")
	if err != nil {
		return nil, err
	}

	var all Catalogue
	for _, file := range files {
		if err := all.load(w, file); err != nil {
			return nil, fmt.Errorf("%s: %w", path.Join(dir, filepath.Base(file)), err)
		}
	}

	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no bugs", dir)
	}
	return all, nil
}

// load adds the bugs of one file.
func (c *Catalogue) load(w stages.Workbook, file string) error {
	number, _, _ := strings.Cut(filepath.Base(file), "-")
	first, err := w.Stage(number)
	if err != nil {
		return fmt.Errorf("the file name must begin with a stage number: %w", err)
	}
	text, err := stages.ReadFile(file)
	if err != nil {
		return err
	}
	bugs, err := parse(string(text), Range{First: first.Number, Last: w.Last().Number})
	if err != nil {
		return err
	}

	for _, b := range bugs {
		if slices.Contains(c.Names(), b.Name) {
			return fmt.Errorf("there is already a bug named %s", b.Name)
		}
		b.File = path.Join(dir, filepath.Base(file))
		*c = append(*c, b)
	}
	return nil
}

// parse parses one catalogue file. Its bugs apply to the given stages, unless an "until" line shortens the range.
func parse(text string, in Range) (Catalogue, error) {
	return entries.Parse(text, func(e entries.Entry) (Bug, error) {
		b, err := ParseEntry(e, in)
		if err != nil {
			return b, err
		}
		b.inheritEdits()
		return b, b.validate()
	})
}

// ParseEntry parses an entry in the catalogue's format. Unlike [Load], it doesn't require tests or edits.
func ParseEntry(e entries.Entry, in Range) (Bug, error) {
	b := Bug{Name: e.Name, Section: e.Section, Stages: in, variants: []Variant{{from: in.First}}}
	err := e.Lines(b.parseLine)
	return b, err
}

// parseLine parses one line of an entry's body.
func (b *Bug) parseLine(line string) (err error) {
	if b.Text == "" {
		b.Text = line
		return nil
	}

	v := &b.variants[len(b.variants)-1]
	switch key, value := entries.Field(line); key {
	case "rule":
		b.Rule = value
	case "search":
		err = b.parseSearch(value)
	case "test":
		v.Tests, err = parseTests(value)
	case "flags":
		v.Flags = strings.Fields(value)
	case "until":
		err = scan(value, "stage %d", &b.Stages.Last)
	case "from":
		next := Variant{Tests: v.Tests, Flags: v.Flags}
		err = scan(value, "stage %d:", &next.from)
		b.variants = append(b.variants, next)
	case "in":
		pkg, decl := entries.Field(value)
		v.Edits = append(v.Edits, Edit{Pkg: pkg, Decl: decl})
	default:
		err = v.parseEdit(line)
	}
	return err
}

// scan parses numbers like fmt.Sscanf, but its error shows the expected format.
func scan(text, format string, numbers ...any) error {
	if _, err := fmt.Sscanf(text, format, numbers...); err != nil {
		return fmt.Errorf("expected %q", strings.ReplaceAll(format, "%d", "N"))
	}
	return nil
}

// parseSearch parses a value such as `stages 5 to 6: {"Nodes": 3}`.
func (b *Bug) parseSearch(value string) error {
	var s Search
	if err := scan(value, "stages %d to %d:", &s.Stages.First, &s.Stages.Last); err != nil {
		return err
	}

	_, bounds, _ := strings.Cut(value, ":")
	decoder := json.NewDecoder(strings.NewReader(bounds))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&s.Bounds); err != nil {
		return fmt.Errorf("expected modelcheck.Bounds: %w", err)
	}

	b.searches = append(b.searches, s)
	return nil
}

// parseTests parses a list such as "raft TestA, TestB, server TestC". A test without a package inherits the previous
// test's package.
func parseTests(value string) ([]Tests, error) {
	var all []Tests
	for item := range strings.SplitSeq(value, ",") {
		switch words := strings.Fields(item); {
		case len(words) == 2:
			all = append(all, Tests{Pkg: words[0], Names: words[1:]})
		case len(words) == 1 && len(all) > 0:
			last := &all[len(all)-1]
			last.Names = append(last.Names, words[0])
		default:
			return nil, errors.New(`expected "PACKAGE TestA, TestB"`)
		}
	}
	return all, nil
}

// parseEdit parses one line of the diff that follows an "in" line.
func (v *Variant) parseEdit(line string) error {
	if len(v.Edits) == 0 {
		return errors.New(`expected a line that starts with "rule", "search", "test", "flags", "until", "from" or "in"`)
	}

	e := &v.Edits[len(v.Edits)-1]
	code := line[1:] + "\n"
	onlyContext := e.Old == "" && e.New == ""
	switch {
	case line == "...":
		v.Edits = append(v.Edits, Edit{Pkg: e.Pkg, Decl: e.Decl})
	case line[0] == ' ' && onlyContext:
		e.Context += code
	case line[0] == '-' && e.New == "":
		e.Old += code
	case line[0] == '+':
		e.New += code
	default:
		return errors.New(`an edit consists of context lines, then "-" lines, then "+" lines; ` +
			`write "..." before the next edit`)
	}
	return nil
}

// inheritEdits copies the previous variant's edits into each variant that doesn't define any.
func (b *Bug) inheritEdits() {
	for i := 1; i < len(b.variants); i++ {
		if b.variants[i].Edits == nil {
			b.variants[i].Edits = b.variants[i-1].Edits
		}
	}
}

// validate checks that the bug has tests and edits, and that its variants and searches fall within its stages.
func (b *Bug) validate() error {
	if len(b.variants[0].Tests) == 0 {
		return errors.New(`missing "test" line`)
	}
	if len(b.variants[0].Edits) == 0 {
		return errors.New(`missing "in" line`)
	}

	previous := -1
	for _, v := range b.variants {
		if v.from <= previous || v.from > b.Stages.Last {
			return fmt.Errorf("stage %d is out of order, or after the bug's last stage", v.from)
		}
		previous = v.from
	}

	for _, s := range b.searches {
		inside := b.Stages.First <= s.Stages.First && s.Stages.Last <= b.Stages.Last
		if !inside || s.Stages.First > s.Stages.Last {
			return fmt.Errorf("a search must be within the bug's stages, %d to %d", b.Stages.First, b.Stages.Last)
		}
	}
	return nil
}
