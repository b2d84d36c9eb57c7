package playground

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// A scene is one that the playground offers as a card.
type scene struct{ Name, Title string }

var title = regexp.MustCompile(`^## (.+)`)

// findScenes returns the scenes of each stage. Those that the stage before doesn't have come first.
func findScenes(w stages.Workbook) ([][]scene, error) {
	var all [][]scene
	var before map[string][]byte
	for _, stage := range w.Stages {
		files, err := readScenes(stage)
		if err != nil {
			return nil, err
		}

		var added, kept []scene
		for _, file := range slices.Sorted(maps.Keys(files)) {
			name := strings.TrimSuffix(file, ".scene")
			s := scene{Name: name, Title: name}
			if match := title.FindSubmatch(files[file]); match != nil {
				s.Title = string(match[1])
			}

			if before[file] == nil {
				added = append(added, s)
			} else {
				kept = append(kept, s)
			}
		}
		all = append(all, append(added, kept...))
		before = files
	}
	return all, nil
}

func readScenes(stage stages.Stage) (map[string][]byte, error) {
	return stages.ReadTree(filepath.Join(stage.Dir, "scenes"))
}
