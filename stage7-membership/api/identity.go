package api

import (
	"strings"
	"time"
)

// RedialTime is long enough for a running cluster to dial a member that it misses.
const RedialTime = 1200 * time.Millisecond

// Name returns the part of a node's ID that people and certificates use: n1 for n1#5f0c9a17e2b4d638. The rest is
// random, and was made with the node's data directory.
func Name(id string) string {
	name, _, _ := strings.Cut(id, "#")
	return name
}
