package diff

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// A Function is a function or a method as one stage has it, with its comment.
type Function struct {
	Path string // of its file, inside the stage
	Name string // such as "New" or "Raft.Step"

	above int // how many lines of the file are above it
	lines []Line
}

// Functions returns the functions in a stage's code, file by file.
func Functions(s stages.Stage) ([]Function, error) {
	files, err := stages.ReadTree(s.Dir)
	if err != nil {
		return nil, err
	}

	var functions []Function
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if stages.IsCode(path) {
			functions = append(functions, functionsIn(path, files[path])...)
		}
	}
	return functions, nil
}

// Signature returns the line that begins with "func", and its number in the file.
func (f Function) Signature() (text string, line int) {
	i := slices.IndexFunc(f.lines, func(l Line) bool { return strings.HasPrefix(l.Text, "func") })
	i = max(i, 0) // a reader's code may not be formatted
	text, _, _ = strings.Cut(f.lines[i].Text, " {")
	return text, f.above + i + 1
}

func functionsIn(path string, text []byte) []Function {
	var functions []Function
	above := 0
	for _, d := range split(text) {
		if d.isFunc {
			functions = append(functions, Function{Path: path, Name: d.name, above: above, lines: d.lines})
		}
		above += len(d.lines)
	}
	return functions
}

// CompareFunctions returns all lines of two versions of a function. Their files and names may differ. The zero value
// stands for a stage that lacks the function.
func CompareFunctions(before, after Function) []Line {
	lines := compareDeclaration(cmp.Or(after.Name, before.Name), before.lines, after.lines)
	number(lines, before.above, after.above)
	return lines
}
