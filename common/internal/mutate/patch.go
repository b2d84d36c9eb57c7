package mutate

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"raftworkbook/common/internal/stages"
)

// patch returns the bug as a unified diff.
func (m Mutant) patch() (string, error) {
	var patch strings.Builder
	for _, path := range slices.Sorted(maps.Keys(m.Files)) {
		original, err := stages.ReadFile(filepath.Join(m.Stage.Dir, path))
		if err != nil {
			return "", err
		}

		diff, err := unified(m.Stage.Name+"/"+path, string(original), string(m.Files[path]))
		if err != nil {
			return "", err
		}
		patch.WriteString(diff)
	}
	return patch.String(), nil
}

func unified(name, before, after string) (string, error) {
	edits := udiff.Lines(before, after)

	limit := len(before)
	for i, e := range slices.Backward(edits) {
		edits[i] = slideDown(e, before[:limit])
		limit = edits[i].Start
	}
	return udiff.ToUnified("a/"+name, "b/"+name, before, edits, udiff.DefaultContextLines)
}

// slideDown moves an insertion or a deletion as far down in the text as it has the same result. Then a removed block
// begins with its own "if", and not with the last lines of the block before it.
func slideDown(e udiff.Edit, text string) udiff.Edit {
	inserts := e.New != ""
	deletes := e.Start < e.End
	if inserts && deletes {
		return e
	}

	for next := range strings.Lines(text[e.End:]) {
		changed := text[e.Start:e.End] + e.New
		if !strings.HasPrefix(changed, next) || !strings.HasSuffix(next, "\n") {
			break
		}

		e.Start += len(next)
		e.End += len(next)
		if inserts {
			e.New = e.New[len(next):] + next
		}
	}
	return e
}
