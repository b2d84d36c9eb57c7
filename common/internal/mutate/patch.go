package mutate

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"raftworkbook/common/internal/diff"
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

		text, err := diff.Patch(m.Stage.Name+"/"+path, string(original), string(m.Files[path]))
		if err != nil {
			return "", err
		}
		patch.WriteString(text)
	}
	return patch.String(), nil
}
