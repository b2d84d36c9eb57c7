package lint

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftworkbook/common/internal/book"
	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/diff"
	"raftworkbook/common/internal/mutate"
	"raftworkbook/common/internal/stages"
)

// bugCommand matches the make commands that can name a bug, even if a note wraps them.
var bugCommand = regexp.MustCompile(`\bmake\s+(bug|run|modelcheck)((?:\s+[A-Z]+=[\w./-]+)+)`)

// noteBugProblems reports commands in the notes that wouldn't run a bug in the tour's own stage.
func noteBugProblems(w stages.Workbook, bugs catalogue.Catalogue) []string {
	var problems []string
	for _, s := range w.Stages[1:] {
		text, _ := stages.ReadFile(filepath.Join(w.Root, s.Outline())) // diff.Problems reports the error
		for _, at := range bugCommand.FindAllIndex(text, -1) {
			words := strings.Fields(string(text[at[0]:at[1]]))
			if err := checkBugCommand(words[1], words[2:], s, bugs); err != nil {
				line := 1 + bytes.Count(text[:at[0]], []byte("\n"))
				problems = append(problems,
					fmt.Sprintf("%s:%d: %s: %v", s.Outline(), line, strings.Join(words, " "), err))
			}
		}
	}
	return problems
}

func checkBugCommand(target string, args []string, s stages.Stage, bugs catalogue.Catalogue) error {
	options := map[string]string{}
	for _, arg := range args {
		key, value, _ := strings.Cut(arg, "=")
		options[key] = strings.TrimRight(value, ".") // the command may end a sentence
	}

	right, wrong := "BUG", "NAME"
	if target == "bug" {
		right, wrong = wrong, right
	}
	if options[wrong] != "" {
		return fmt.Errorf("write %s= instead of %s=", right, wrong)
	}
	if options[right] == "" {
		return nil
	}

	b, err := bugs.Find(options[right])
	switch {
	case err != nil:
		return err
	case !b.Stages.Has(s):
		return fmt.Errorf("this bug needs %s", b.Stages)
	case options["STAGE"] != strconv.Itoa(s.Number):
		return fmt.Errorf("write STAGE=%d, so that the reader runs the code that this tour shows", s.Number)
	}
	return nil
}

// postponedRuleProblems reports rules of Raft that a tour holds back until an optional part. It recognizes a rule's
// code by the bug that breaks it, if that bug is on the rules page or has a model checker search.
func postponedRuleProblems(w stages.Workbook, bugs catalogue.Catalogue) []string {
	page, _ := stages.ReadFile(filepath.Join(w.Root, rulesPage)) // ruleProblems reports the error
	onPage := regexp.MustCompile(`\w+`).FindAllString(string(page), -1)

	var problems []string
	for i, s := range w.Stages[1:] {
		postponed, _ := diff.Postponed(w, w.Stages[i], s) // diff.Problems reports the error
		for _, b := range bugs {
			_, hasSearch := b.SearchIn(s)
			isRule := b.Stages.Has(s) && (hasSearch || slices.Contains(onPage, b.Name))
			if isRule && len(postponed) > 0 && patchesOnly(b, s, postponed) {
				problems = append(problems, fmt.Sprintf("%s: the code that the bug %s breaks is held back until an "+
					"optional part; show it in a required one, because it implements this rule: %s",
					s.Outline(), b.Name, b.Rule))
			}
		}
	}
	return problems
}

// patchesOnly reports whether a bug replaces some code, and all of that code is on the given lines.
func patchesOnly(b catalogue.Bug, s stages.Stage, lines map[string][]int) bool {
	places, _ := mutate.Replaced(s, b.In(s)) // bugProblems reports the error
	for _, p := range places {
		for n := p.LastLine() - strings.Count(p.Text(), "\n"); n <= p.LastLine(); n++ {
			if !slices.Contains(lines[p.Path], n) {
				return false
			}
		}
	}
	return len(places) > 0
}

// partNumber matches a reference to a tour's part by number. Every tour has a first part, so PART=1 is always safe.
var partNumber = regexp.MustCompile(strings.Join([]string{
	`\b[Pp]arts? \d[^.]*\b(?:tour|diff)\b`,   // part 3 of the tour
	`\b(?:tour|diff)'s parts? \d+`,           // the tour's part 3
	`\bSTAGE=\d PART=(?:[2-9]|1[\d-])[\d-]*`, // STAGE=5 PART=3
}, "|"))

// partNumberProblems reports pages that refer to a part of a tour by its number, which could go stale.
func partNumberProblems(w stages.Workbook) ([]string, error) {
	pages, err := book.Pages(w)
	if err != nil {
		return nil, err
	}

	var problems []string
	for _, page := range pages {
		text, err := stages.ReadFile(filepath.Join(w.Root, page))
		if err != nil {
			return problems, err
		}
		for i, line := range book.LinesToCheck(text) {
			if found := partNumber.FindString(line); found != "" {
				problems = append(problems, fmt.Sprintf("%s:%d: the number in %q can go stale; "+
					"link to the part's heading in %s instead", page, i+1, found, stages.ChangesPage))
			}
		}
	}
	return problems, nil
}
