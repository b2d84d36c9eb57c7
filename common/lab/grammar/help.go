package grammar

import (
	"fmt"
	"slices"
	"strings"
)

// ScreenWidth is the maximum width of a table, in characters.
const ScreenWidth = 80

const legend = `NODE is a name like n1, "leader" or "all". Add @n1 to send a request only to n1.
LINK is "n1 n2" for both directions, or "n1>n2" or "client<n1" for just one.
Type "help COMMAND" for a description and an example.`

// Help returns the command's usage, its description and an example.
func (c Command) Help() string {
	return fmt.Sprintf("%s\n  %s\n  Example: %s", c.usage(), c.help, c.example)
}

// Overview lists the usage of each of the stage's commands.
func Overview(stage int) string {
	const gap = "   "
	var lines []string
	heading := ""

	for _, c := range commands {
		if stage < c.first {
			continue
		}

		last := len(lines) - 1
		switch {
		case c.group != heading:
			heading = c.group
			lines = append(lines, fmt.Sprintf("%-9s%s", heading, c.usage()))
		case len(lines[last]+gap+c.usage()) > ScreenWidth:
			lines = append(lines, fmt.Sprintf("%-9s%s", "", c.usage()))
		default:
			lines[last] += gap + c.usage()
		}
	}
	return strings.Join(lines, "\n") + "\n\n" + legend
}

// usage returns the command's synopsis, such as "put KEY VALUE [@NODE]".
func (c Command) usage() string {
	usage := c.Name
	for _, a := range c.arguments {
		usage += " " + a.usage
	}
	return usage
}

// Candidates returns the possible completions of the next word, given the words before it. Depending on the position,
// they are commands, scenes or nodes.
func (c Cluster) Candidates(before []string) []string {
	if len(before) > 1 && before[0] == "after" {
		before = before[2:]
	}
	if len(before) == 0 {
		return Names(c.Stage)
	}

	switch before[len(before)-1] {
	case "wait", "help", "run":
		return Names(c.Stage)
	case "play":
		return c.Scenes
	}

	switch command, _ := Find(before[0], c.Stage); {
	case command.takesGone:
		return append(slices.Concat(c.Nodes, c.Gone), "leader", "all")
	case command.group == "links":
		return append(slices.Clone(c.Nodes), "leader", Client)
	case strings.HasSuffix(command.usage(), " "+node.usage) && !command.repeats:
		return append(slices.Clone(c.Nodes), "leader")
	}
	return append(slices.Clone(c.Nodes), "leader", "all")
}
