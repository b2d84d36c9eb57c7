package trace

import (
	"regexp"
	"strings"
)

// randomPart matches the random suffix that node IDs have in stage 7.
var randomPart = regexp.MustCompile(`#[0-9a-f]{16}`)

// nodeID matches that suffix together with the name before it.
var nodeID = regexp.MustCompile(`[\w.-]*` + randomPart.String())

// Names replaces each node ID in text with the node's name: n1#5f0c9a17e2b4d638 becomes n1. Events store full IDs
// because two nodes can have the same name, but human-readable output shows only names. If text mentions two such
// nodes, they keep the start of their suffixes, as in n1#5f0, which is how the live view tells them apart too.
func Names(text string) string {
	if !strings.Contains(text, "#") {
		return text
	}

	suffixes := map[string]string{}
	shared := map[string]bool{}
	for _, id := range nodeID.FindAllString(text, -1) {
		name, suffix, _ := strings.Cut(id, "#")
		if other, ok := suffixes[name]; ok && other != suffix {
			shared[name] = true
		}
		suffixes[name] = suffix
	}

	return nodeID.ReplaceAllStringFunc(text, func(id string) string {
		name, suffix, _ := strings.Cut(id, "#")
		if shared[name] {
			return name + "#" + suffix[:3]
		}
		return name
	})
}
