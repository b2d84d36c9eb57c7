package lint

import (
	"fmt"
	"go/scanner"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"raftworkbook/common/internal/book"
	"raftworkbook/common/internal/exercise"
	"raftworkbook/common/internal/stages"
)

// nameProblems reports identifiers that chapters, tasks or hints mention but that don't exist in their stage's code.
func nameProblems(w stages.Workbook) ([]string, error) {
	var problems []string
	for _, s := range w.Stages {
		known, err := identifiers(s.Dir)
		if err != nil {
			return problems, err
		}

		inChapter, err := known.lacksOnPage(w, s.Name+"/README.md")
		problems = append(problems, inChapter...)
		if err != nil {
			return problems, err
		}

		exercises, _ := exercise.Load(s) // exercise.Problems reports the error
		for _, e := range exercises {
			place := fmt.Sprintf("stage %d: exercise %s", s.Number, e.Name)
			problems = append(problems, known.lacks(place, append(e.Hints, e.Task)...)...)
		}
	}
	return problems, nil
}

// plainName matches a lowercase word in backticks. It skips single letters, which name keys in the examples.
var plainName = regexp.MustCompile("`([a-z]{2,})`")

// noteNameProblems is like nameProblems, but for the notes in the diffs' outlines. Because the notes describe the
// code, it also checks their drawings and any plain words in backticks. Such a word may also be a keyword, or a whole
// string in the code, as "stale" is.
func noteNameProblems(w stages.Workbook) ([]string, error) {
	var problems []string
	for _, s := range w.Stages[1:] {
		files, err := stages.ReadTree(s.Dir)
		if err != nil {
			return problems, err
		}
		known := vocabulary{}
		for name, src := range files {
			if stages.IsCode(name) {
				known.addTokens(src, func(kind token.Token) bool { return kind.IsLiteral() || kind.IsKeyword() })
			}
		}

		text, _ := stages.ReadFile(filepath.Join(w.Root, s.Outline())) // diff.Problems reports the error
		inDrawing := false
		for i, line := range strings.Split(string(text), "\n") {
			inDrawing = inDrawing != strings.HasPrefix(line, "```")
			if !inDrawing {
				line = strings.Join(codeSpan.FindAllString(line, -1), " ")
			}
			line = plainName.ReplaceAllString(line, "$1()") // a form that codeName recognizes
			problems = append(problems, known.lacks(fmt.Sprintf("%s:%d", s.Outline(), i+1), line)...)
		}
	}
	return problems, nil
}

// pageNameProblems is like nameProblems, but for the pages that aren't chapters. They may mention any code, except that
// the rules page and the glossary only describe the stages. Otherwise the project's solution or the referee, which use
// many of the same names, would hide a rename.
func pageNameProblems(w stages.Workbook) ([]string, error) {
	inStages := vocabulary{}
	for _, s := range w.Stages {
		known, err := identifiers(s.Dir)
		if err != nil {
			return nil, err
		}
		maps.Copy(inStages, known)
	}

	// The other pages also mention names from the JavaScript, and names that the tools keep in strings.
	anywhere := maps.Clone(inStages)
	files, err := stages.ReadTree(filepath.Join(w.Root, "common"))
	if err != nil {
		return nil, err
	}
	for name, src := range files {
		if strings.HasSuffix(name, ".go") || strings.HasSuffix(name, ".js") {
			anywhere.addWords(src)
		}
	}

	pages, err := book.Pages(w)
	if err != nil {
		return nil, err
	}

	var problems []string
	for _, page := range slices.DeleteFunc(pages, stageDir.MatchString) {
		known := anywhere
		if page == rulesPage || page == glossaryPage {
			known = inStages
		}

		onPage, err := known.lacksOnPage(w, page)
		problems = append(problems, onPage...)
		if err != nil {
			return problems, err
		}
	}
	return problems, nil
}

const glossaryPage = "common/docs/glossary.md"

// projectNameProblems is like nameProblems, but checks the project's steps against the project's own code.
func projectNameProblems(w stages.Workbook) ([]string, error) {
	p, err := exercise.LoadProject(w)
	if err != nil {
		return nil, nil // exercise.Problems reports this error if the workbook includes the project's stage
	}
	known, err := identifiers(filepath.Join(w.Root, exercise.ProjectDir))

	var problems []string
	for _, step := range p.Steps {
		problems = append(problems, known.lacks("the project's step "+step.Name, append(step.Hints, step.Task)...)...)
	}
	return problems, err
}

// A vocabulary is a set of Go identifiers.
type vocabulary map[string]bool

// identifiers returns the identifiers in the Go files under dir. It ignores comments, which may be out of date too.
func identifiers(dir string) (vocabulary, error) {
	files, err := stages.ReadTree(dir)

	known := vocabulary{}
	for name, src := range files {
		if strings.HasSuffix(name, ".go") {
			known.addTokens(src, func(kind token.Token) bool { return kind == token.IDENT })
		}
	}
	return known, err
}

// addTokens adds the wanted kinds of token in src, without any quotes.
func (v vocabulary) addTokens(src []byte, wanted func(token.Token) bool) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(src)), src, nil, 0)
	for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
		if wanted(kind) {
			v[strings.Trim(text, `"`)] = true
		}
	}
}

// addWords adds every word in src that isn't in a line comment.
func (v vocabulary) addWords(src []byte) {
	separates := func(r rune) bool { return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	for line := range strings.Lines(string(src)) {
		code, _, _ := strings.Cut(line, "// ")
		for word := range strings.FieldsFuncSeq(code, separates) {
			v[word] = true
		}
	}
}

// codeName matches words that are clearly Go identifiers, and captures the identifier in exactly one of its groups. It
// skips plain words such as "progress", which could just as well be English or a lab command.
var codeName = regexp.MustCompile(strings.Join([]string{
	`[\w/-]+\.(?:go|json|log|md|py|scene|taken|tla|trace|txt)(?:[^.\w]|\.\s|\.?$)`, // a file name, which is skipped
	`\b\.([a-zA-Z]\w*)`,          // r.votes
	`\b([a-zA-Z]*[a-z][A-Z]\w*)`, // sentIndex
	`\b([a-zA-Z]\w*)\(`,          // because(…)
	"`([A-Z][a-z]+)`",            // `Ready`
}, "|"))

// lacksOnPage checks the names that a page shows in backticks. page is relative to the workbook's root.
func (v vocabulary) lacksOnPage(w stages.Workbook, page string) ([]string, error) {
	text, err := stages.ReadFile(filepath.Join(w.Root, page))

	var problems []string
	for i, line := range book.LinesToCheck(text) {
		problems = append(problems, v.lacks(fmt.Sprintf("%s:%d", page, i+1), codeSpan.FindAllString(line, -1)...)...)
	}
	return problems, err
}

func (v vocabulary) lacks(place string, texts ...string) []string {
	var problems []string
	for _, match := range codeName.FindAllStringSubmatch(strings.Join(texts, "\n"), -1) {
		if name := strings.Join(match[1:], ""); name != "" && !v[name] {
			problems = append(problems, fmt.Sprintf("%s: the code has no identifier %s", place, name))
		}
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}
