package book

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"regexp"

	"raftworkbook/common/internal/stages"
)

// DiagramDir has a picture of each block ```mermaid, for the site. They're committed, because it takes a browser to
// draw them.
const DiagramDir = "common/site/book/diagrams"

// DiagramFile returns the path of a diagram's picture. It changes with the source, so an old picture is never shown.
func DiagramFile(source string) string {
	sum := sha256.Sum256([]byte(source))
	return fmt.Sprintf("%s/%x.svg", DiagramDir, sum[:6])
}

var diagram = regexp.MustCompile("(?ms)^```mermaid\n(.*?)^```$")

// Diagrams returns the sources of the diagrams on all pages, by the paths of their pictures.
func Diagrams(w stages.Workbook) (map[string]string, error) {
	pages, err := Pages(w)
	if err != nil {
		return nil, err
	}

	sources := map[string]string{}
	for _, path := range pages {
		text, err := stages.ReadFile(filepath.Join(w.Root, path))
		if err != nil {
			return nil, err
		}
		for _, match := range diagram.FindAllStringSubmatch(string(text), -1) {
			sources[DiagramFile(match[1])] = match[1]
		}
	}
	return sources, nil
}
