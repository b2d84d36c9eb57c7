package grammar

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Report describes the effect of a successful call on nodes, members or links, such as "killed n1".
func (c Call) Report() string {
	nodes := strings.Join(c.Nodes, " ")
	added := strings.Join(c.Texts, " ")

	switch c.Name {
	case "kill", "restart":
		return c.Name + "ed " + nodes
	case "pause", "resume", "wipe", "remove":
		return c.Name + "d " + nodes
	case "add":
		return "added " + added
	case "replace":
		return "replaced " + nodes + " with " + added
	case "init":
		return "created a cluster of " + nodes

	case "isolate":
		return "isolated " + strings.Join(c.Groups[0], " ")
	case "partition":
		return "partitioned into " + strings.Join(JoinGroups(c.Groups), " and ")
	case "cut":
		return "dropping messages " + c.direction()
	case "stall":
		return "holding back messages " + c.direction()
	case "slow":
		return fmt.Sprintf("delaying messages %s by %v", c.direction(), c.Time)
	case "heal":
		if len(c.Links) == 0 {
			return "healed all links"
		}
		return "healed the link " + c.direction()
	}
	return "ok"
}

// direction describes the call's link as "from A to B" or "between A and B".
func (c Call) direction() string {
	link := c.Links[0]
	if len(c.Links) == 1 {
		return "from " + link.From + " to " + link.To
	}
	return "between " + link.From + " and " + link.To
}

// JoinGroups formats each group of nodes as one word, such as "n1,n2".
func JoinGroups(groups [][]string) (words []string) {
	for _, group := range groups {
		words = append(words, strings.Join(group, ","))
	}
	return words
}

// errorLine matches an error, which follows a node's name if the command was repeated on each node.
var errorLine = regexp.MustCompile(`(?m)^(\w+: )?error `)

// isOK reports whether an answer to this line matches the outcome "ok", even if the answer is more detailed.
func (l Line) isOK(answer string) bool {
	reports := func(c Command) bool { return c.Name == l.Words[0].Text && c.reports }
	if slices.ContainsFunc(commands, reports) {
		return !errorLine.MatchString(answer)
	}
	return answer == "ok" || strings.HasPrefix(answer, "ok (")
}
