package exercise

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
)

// StarterPath is the file from which the project's empty functions are copied, relative to the workbook's root.
const StarterPath = ProjectDir + "/" + emptyFile

// MissingComment returns the stage's doc comment on the exercise's function if the attempt has another one, or else "".
// The comment is part of the specification, and an update may have changed it since the reader got their copy.
func (a Attempt) MissingComment() (string, error) {
	solution, err := a.Solution()
	if err != nil {
		return "", err
	}

	comment := docComment(solution)
	if len(otherComments(a.file(comment+solution.Text()), a.Files)) == 0 {
		return "", nil
	}
	return comment, nil
}

// OtherComments returns the names of the functions in c whose doc comments differ from those in [StarterPath].
func (p Project) OtherComments(c Core) ([]string, error) {
	empty, err := p.read(emptyFile)
	return otherComments(empty, c.Files), err
}

// otherComments returns the sorted names of the functions that ours documents, and that one of the reader's files
// declares with a different comment or none.
func otherComments(ours []byte, mine map[string][]byte) (names []string) {
	current := commentsOf(ours)
	for _, src := range mine {
		for name, comment := range commentsOf(src) {
			if current[name] != "" && current[name] != comment {
				names = append(names, name)
			}
		}
	}

	slices.Sort(names)
	return names
}

// commentsOf maps the functions in src to the words of their doc comments, so that line breaks make no difference. It
// tolerates syntax errors.
func commentsOf(src []byte) map[string]string {
	file, _ := parser.ParseFile(token.NewFileSet(), "", src, parser.ParseComments|parser.SkipObjectResolution)

	comments := map[string]string{}
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok {
			comments[functionName(f)] = strings.Join(strings.Fields(f.Doc.Text()), " ")
		}
	}
	return comments
}
