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
type scene struct {
	Name    string
	Opening string // the first sentences of its first caption
}

// Title returns the scene's name as words.
func (s scene) Title() string {
	return strings.ToUpper(s.Name[:1]) + strings.ReplaceAll(s.Name[1:], "-", " ")
}

var firstCaption = regexp.MustCompile(`(?m)^# (.*[.?])`)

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
			s := scene{Name: strings.TrimSuffix(file, ".scene")}
			if caption := firstCaption.FindSubmatch(files[file]); caption != nil {
				s.Opening = string(caption[1])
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
