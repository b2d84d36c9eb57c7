package diff

import (
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
)

// A fragment is a part of a declaration that an outline can quote: a statement, a case, an else branch, a field, or the
// rest of a comment's paragraph. Its positions are indexes into the declaration's lines.
type fragment struct {
	text string // on one line, and without its comments unless it is one

	first int // where the comment above it begins, or the same as start
	start int
	head  int // the line that opens its body, or the same as last if it has none
	last  int

	// before holds the beginning of the first line, if the fragment is a sentence that starts in the middle of it.
	before string
}

// fragments returns the fragments of a declaration, as it is in the later stage if kind is Added, or in the earlier one
// if kind is Removed.
func fragments(lines []Line, kind Kind) []fragment {
	var texts []string
	var indexes []int
	for i, line := range lines {
		if line.Kind == Same || line.Kind == kind {
			texts = append(texts, line.Text)
			indexes = append(indexes, i)
		}
	}

	found := append(codeFragments(texts), commentFragments(texts)...)
	for i := range found {
		f := &found[i]
		f.first, f.start, f.head, f.last = indexes[f.first], indexes[f.start], indexes[f.head], indexes[f.last]
	}
	return found
}

// A source is a parsed declaration.
type source struct {
	lines     []string
	positions *token.FileSet
	file      *ast.File
}

func parseDeclaration(lines []string) (source, error) {
	s := source{lines: lines, positions: token.NewFileSet()}

	var err error
	text := "package p\n" + strings.Join(lines, "\n") + "\n"
	s.file, err = parser.ParseFile(s.positions, "", text, parser.SkipObjectResolution)
	return s, err
}

// at returns the index of p's line, and p's offset in that line.
func (s source) at(p token.Pos) (line, offset int) {
	position := s.positions.PositionFor(p, false)
	return position.Line - 2, position.Column - 1 // the package clause comes first
}

func (s source) lineOf(p token.Pos) int {
	line, _ := s.at(p)
	return line
}

func codeFragments(lines []string) []fragment {
	s, err := parseDeclaration(lines)
	if err != nil {
		return nil
	}

	var found []fragment
	for parent := range ast.Preorder(s.file) {
		for _, node := range elementsOf(parent) {
			if s.hasOwnLines(node) {
				found = append(found, s.element(node))
			}
		}
		if statement, ok := parent.(*ast.IfStmt); ok && statement.Else != nil {
			found = append(found, s.branch(statement.Else))
		}
	}
	return found
}

// elementsOf returns the children of a node that holds a list, any of which can be left out.
func elementsOf(node ast.Node) []ast.Node {
	switch node := node.(type) {
	case *ast.BlockStmt:
		return asNodes(node.List)
	case *ast.CaseClause:
		return asNodes(node.Body)
	case *ast.CommClause:
		return asNodes(node.Body)
	case *ast.StructType:
		return asNodes(node.Fields.List)
	case *ast.InterfaceType:
		return asNodes(node.Methods.List)
	case *ast.CompositeLit:
		return asNodes(node.Elts)
	case *ast.GenDecl:
		return asNodes(node.Specs)
	}
	return nil
}

func asNodes[T ast.Node](list []T) []ast.Node {
	var nodes []ast.Node
	for _, node := range list {
		nodes = append(nodes, node)
	}
	return nodes
}

// hasOwnLines reports whether no other code shares a line with the node.
func (s source) hasOwnLines(node ast.Node) bool {
	first, start := s.at(node.Pos())
	last, end := s.at(node.End())
	after := strings.TrimLeft(s.lines[last][end:], ", ")
	return strings.TrimSpace(s.lines[first][:start]) == "" && (after == "" || strings.HasPrefix(after, "//"))
}

func (s source) element(node ast.Node) fragment {
	f := fragment{start: s.lineOf(node.Pos()), last: s.lineOf(node.End())}
	depth := indentation(s.lines[f.start])

	f.first = f.start
	for f.first > 0 && isComment(s.lines[f.first-1]) && indentation(s.lines[f.first-1]) == depth {
		f.first--
	}
	// The body of a case may end with a comment.
	for f.last+1 < len(s.lines) && isComment(s.lines[f.last+1]) && indentation(s.lines[f.last+1]) > depth {
		f.last++
	}

	f.head = f.last
	if opening := openingOf(node); opening.IsValid() {
		f.head = s.lineOf(opening)
	}
	f.text = s.code(f)
	return f
}

// branch returns an else branch, without any further branches. It begins with the brace that closes the previous
// branch, and so it leaves out its own closing brace.
func (s source) branch(node ast.Stmt) fragment {
	body, _ := node.(*ast.BlockStmt)
	if elseIf, ok := node.(*ast.IfStmt); ok {
		body = elseIf.Body
	}

	start := s.lineOf(node.Pos())
	f := fragment{first: start, start: start, head: s.lineOf(body.Lbrace), last: max(start, s.lineOf(body.Rbrace)-1)}
	f.text = strings.TrimPrefix(s.code(f), "} ")
	return f
}

// openingOf returns the position of the brace or colon that opens a statement's body, if it has one.
func openingOf(node ast.Node) token.Pos {
	switch node := node.(type) {
	case *ast.IfStmt:
		return node.Body.Lbrace
	case *ast.ForStmt:
		return node.Body.Lbrace
	case *ast.RangeStmt:
		return node.Body.Lbrace
	case *ast.SwitchStmt:
		return node.Body.Lbrace
	case *ast.CaseClause:
		return node.Colon
	case *ast.CommClause:
		return node.Colon
	}
	return token.NoPos
}

func (s source) code(f fragment) string {
	var code []string
	for _, line := range s.lines[f.start : f.last+1] {
		if !isComment(line) {
			code = append(code, line)
		}
	}
	return oneLine(strings.Join(code, " "))
}

func isComment(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "//") }

// indentation returns the number of tabs at the start of a line.
func indentation(line string) int { return len(line) - len(strings.TrimLeft(line, "\t")) }
