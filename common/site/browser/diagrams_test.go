package browser

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/book"
	"raftworkbook/common/internal/stages"
)

var update = flag.Bool("update", false, "draw the diagrams and the stills again")

// This file sorts before stills_test.go, so -update draws the diagrams first. The site can't be built without them.
func TestStatic_DiagramsAreCurrent(t *testing.T) {
	w, err := stages.Open(inRoot.Dir)
	require.NoError(t, err)
	sources, err := book.Diagrams(w)
	require.NoError(t, err)

	if *update {
		drawDiagrams(t, w, sources)
	}

	files, err := stages.List(filepath.Join(w.Root, book.DiagramDir), ".svg")
	require.NoError(t, err)
	var drawn []string
	for _, file := range files {
		drawn = append(drawn, path.Join(book.DiagramDir, filepath.Base(file)))
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys(sources)), drawn, `run "make browser UPDATE=1"`)
}

// drawnName matches the names that [book.DiagramFile] returns. Any other file in their directory isn't ours to delete.
var drawnName = regexp.MustCompile(`^[0-9a-f]{12}\.svg$`)

// drawDiagrams regenerates all the SVG files. If any diagram fails to render, the old files are kept.
func drawDiagrams(t *testing.T, w stages.Workbook, sources map[string]string) {
	p := open(t, "about:blank")
	p.load(readScript(t, ".ci/node_modules/mermaid/dist/mermaid.min.js"))
	p.load(readScript(t, "common/site/browser/testdata/draw.js"))

	pictures := map[string][]byte{}
	for file, source := range sources {
		pictures[file] = []byte(eval[string](p, fmt.Sprintf("draw(%q)", source)) + "\n")
	}

	old, err := stages.List(filepath.Join(w.Root, book.DiagramDir), ".svg")
	require.NoError(t, err)
	for _, file := range old {
		if drawnName.MatchString(filepath.Base(file)) {
			require.NoError(t, os.Remove(file))
		}
	}
	require.NoError(t, stages.WriteTree(w.Root, pictures))
}
