package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A bug is an entry of the catalogue in common/course/bugs: it breaks a rule, and tests notice.
//
//	# Elections (§5.2)                          the section, for all entries that follow
//
//	== one_vote_is_enough
//	A candidate leads with any vote.            what the bug does
//	rule    A majority elects a leader (§5.2).
//	test    raft TestA, TestB/sub, server TestC each of them must fail
//	flags   -race -count=3                      for go test; may be left out
//	until   stage 6                             the last stage that can have the bug; else 7
//	in raft Raft.countVotes                     edits; see type edit
//	-	if won == 1 {
//	+	if len(r.votes) > 1 {
//	from stage 6:                               what differs from here on: test, flags or edits
//	in raft Raft.tally
//	...
//
// The number in the file's name is the first stage that has the bug.
type bug struct {
	name, section, text, rule string
	first, last               int // stages
	variants                  []variant
}

// A variant is the bug as it looks from a stage on. Without edits, it has those of the variant before.
type variant struct {
	from  int
	tests []pkgTests
	flags []string
	edits []edit
}

// pkgTests are tests or subtests of one package. pkg is its directory in the stage.
type pkgTests struct {
	pkg   string
	names []string
}

// in returns the bug as it looks in a stage that has it.
func (b bug) in(s stage) variant {
	v := b.variants[0]
	for _, next := range b.variants[1:] {
		if next.from > s.number {
			break
		}
		if next.edits == nil {
			next.edits = v.edits
		}
		v = next
	}
	return v
}

// testedIn tells whether a test of the package catches the bug.
func (v variant) testedIn(pkg string) bool {
	return slices.ContainsFunc(v.tests, func(t pkgTests) bool { return t.pkg == pkg })
}

// isIn tells whether the stage should have the bug.
func (b bug) isIn(s stage) bool { return b.first <= s.number && s.number <= b.last }

// fromPaper tells whether the rule is one of the paper or the dissertation: it names the section.
func (b bug) fromPaper() bool {
	return strings.Contains(b.rule, "§") || strings.Contains(b.rule, "Figure ")
}

// loadBugs reads the catalogue. Its errors name the file and the line.
func loadBugs(w workbook) ([]bug, error) {
	files, err := filepath.Glob(filepath.Join(w.root, "common", "course", "bugs", "[0-7]-*.txt"))
	if err != nil {
		return nil, err
	}
	var all []bug
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		bugs, err := parseBugs(string(text), int(filepath.Base(file)[0]-'0'))
		if err != nil {
			return nil, fmt.Errorf("%s:%w", file, err)
		}
		all = append(all, bugs...)
	}
	return all, nil
}

// parseBugs reads one file of the catalogue; first is its stage.
func parseBugs(text string, first int) ([]bug, error) {
	var all []bug
	section := ""
	for number, line := range strings.Split(text, "\n") {
		key, value, _ := strings.Cut(line, " ")
		value = strings.TrimSpace(value)
		var err error
		switch {
		case line == "":
		case key == "#":
			section = value
		case key == "==":
			all = append(all, bug{name: value, section: section, first: first, last: 7, variants: []variant{{from: first}}})
		case len(all) == 0:
			err = errors.New(`expected "== name" first`)
		default:
			err = all[len(all)-1].parseLine(line, key, value)
		}
		if err != nil {
			return nil, fmt.Errorf("%d: %q: %w", number+1, line, err)
		}
	}
	return all, nil
}

// parseLine reads a line of the entry that follows its name.
func (b *bug) parseLine(line, key, value string) (err error) {
	v := &b.variants[len(b.variants)-1]
	switch {
	case b.text == "":
		b.text = line
	case key == "rule":
		b.rule = value
	case key == "test":
		v.tests, err = parseTests(value)
	case key == "flags":
		v.flags = strings.Fields(value)
	case key == "until":
		_, err = fmt.Sscanf(value, "stage %d", &b.last)
	case key == "from":
		next := variant{tests: v.tests, flags: v.flags}
		_, err = fmt.Sscanf(value, "stage %d:", &next.from)
		b.variants = append(b.variants, next)
	case key == "in":
		pkg, decl, _ := strings.Cut(value, " ")
		v.edits = append(v.edits, edit{pkg: pkg, decl: decl})
	case len(v.edits) == 0:
		return errors.New("there is no such key")
	case line == "...":
		last := v.edits[len(v.edits)-1]
		v.edits = append(v.edits, edit{pkg: last.pkg, decl: last.decl})
	default:
		return v.edits[len(v.edits)-1].parseLine(line)
	}
	return err
}

// parseTests reads "raft TestA, TestB, server TestC". A test without a package is in the one named before.
func parseTests(value string) ([]pkgTests, error) {
	var all []pkgTests
	for item := range strings.SplitSeq(value, ",") {
		fields := strings.Fields(item)
		if len(fields) == 2 {
			all = append(all, pkgTests{pkg: fields[0]})
			fields = fields[1:]
		}
		if len(fields) != 1 || len(all) == 0 {
			return nil, errors.New(`expected "PACKAGE TestA, TestB"`)
		}
		last := &all[len(all)-1]
		last.names = append(last.names, fields[0])
	}
	return all, nil
}
