package trace

import (
	"regexp"
	"strings"
)

// randomPart is what follows the name in a node's ID, from stage 7 on.
var randomPart = regexp.MustCompile(`#[0-9a-f]{16}`)

// Names replaces the IDs of nodes in a text by their names: n1#5f0c9a17e2b4d638 becomes n1. Events have IDs, because
// two nodes can have the same name. People see names.
func Names(text string) string {
	if !strings.Contains(text, "#") {
		return text
	}
	return randomPart.ReplaceAllString(text, "")
}
