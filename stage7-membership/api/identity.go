package api

import "strings"

// Name returns the part of a node's ID that people and certificates use: n1 for n1#5f0c9a17e2b4d638. The rest is
// random, and was made with the node's data directory.
func Name(id string) string {
	name, _, _ := strings.Cut(id, "#")
	return name
}
