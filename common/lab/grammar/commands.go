package grammar

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/node/typo"
)

// A Command describes a command that can be typed at the prompt, piped in, or used in a scene.
type Command struct {
	Name string

	arguments []argument
	group     string // its heading in the help
	first     int    // the first stage that has it
	help      string
	example   string
	reports   bool // whether it answers with a report such as "killed n1", which matches the outcome "ok"
	repeats   bool // whether its NODE or @NODE can be "all", which repeats the command on each node
	takesGone bool // whether it also accepts the names in [Cluster.Gone]
}

// Names returns the names of a stage's commands.
func Names(stage int) (names []string) {
	for _, c := range commands {
		if c.first <= stage {
			names = append(names, c.Name)
		}
	}
	return names
}

// Find returns the command with the given name. It fails if the command is unknown or requires a later stage.
func Find(name string, stage int) (Command, error) {
	if name == "quit" {
		name = "exit"
	}

	for _, c := range commands {
		if c.Name != name {
			continue
		}
		if stage < c.first {
			return Command{}, NotYet(name, c.first, stage)
		}
		return c, nil
	}
	hint := typo.Hint(name, Names(stage), `type "help" to list the commands`)
	return Command{}, fmt.Errorf("unknown command %s; %s", Quote(Shorten(name)), hint)
}

var shellLine = regexp.MustCompile(`^(\$ |\.*/|(make|go|git|cd|cat|echo|printf|nc|curl|export|dlv)( |$))`)

// Misplaced returns an error with advice if a line was meant for a shell or a server instead of the prompt.
func Misplaced(line string) error {
	switch line = withoutPrompt(line); {
	case shellLine.MatchString(line):
		return errors.New(`that is a shell command; leave this prompt with "exit" or Ctrl-D, or use another terminal`)
	case strings.HasPrefix(line, "{"):
		return errors.New(`to send a JSON request, type "send" in front of it`)
	}
	return nil
}

// Operation returns a command for an operation that a reader has added to the protocol. args lists the request fields
// that become its arguments, and optional lists the fields that may be omitted.
func Operation(name string, args, optional []string) Command {
	c := Command{Name: name, help: "Send this operation to the store.", example: name}
	for _, field := range args {
		usage := strings.ToUpper(field)
		if slices.Contains(optional, field) {
			usage = "[" + usage + "]"
		}

		read := func(r *reader) { r.setField(field, r.take().Text) }
		c.arguments = append(c.arguments, argument{usage: usage, read: read})
		c.example += " x"
	}
	c.arguments = append(c.arguments, atNode)
	return c
}

// commands lists the built-in commands in the order in which help shows them.
var commands = []Command{
	{
		Name:      "put",
		arguments: []argument{key, value, atNode},
		group:     "data",
		help:      "Set a key to a value.",
		example:   `put x "good morning"`,
	},
	{
		Name:      "get",
		arguments: []argument{key, within, atNode},
		group:     "data",
		repeats:   true,
		help:      `Print a key's value, or "absent". From stage 4 on, "within 1s" lets it be up to 1s out of date.`,
		example:   "get x @n2",
	},
	{
		Name:      "cas",
		arguments: []argument{key, oldValue, value.as("NEW"), atNode},
		group:     "data",
		help:      `Set a key to NEW only if its value is OLD. Use "absent" as OLD if the key must not exist yet.`,
		example:   "cas x absent 1",
	},
	{
		Name:      "append",
		arguments: []argument{key, value.as("MORE"), atNode},
		group:     "data",
		help:      "Append to a key's value and print the new length.",
		example:   "append x 1",
	},
	{
		Name:      "delete",
		arguments: []argument{key, atNode},
		group:     "data",
		help:      "Remove a key.",
		example:   "delete x",
	},
	{
		Name:      "list",
		arguments: []argument{prefix, atNode},
		group:     "data",
		repeats:   true,
		help:      "List the keys that start with PREFIX. With a DELIMITER, list only one level, like a directory.",
		example:   "list /app/ /",
	},
	{
		Name:    "retry",
		group:   "data",
		help:    "Send the last write again, as if there had been no response.",
		example: "retry",
	},
	{
		Name:      "send",
		arguments: []argument{texts.as("LINE..."), atNode},
		group:     "data",
		help:      "Send raw protocol lines to a node and print its responses. This bypasses link faults.",
		example:   `send {"id":1,"op":"get","key":"x"}`,
	},
	{
		Name:      "run",
		arguments: []argument{program},
		group:     "data",
		first:     FirstClient,
		help:      `Run the stage's own client, which bypasses link faults. Its syntax differs: see "run get -h".`,
		example:   "run cas -absent x 1 -timeout 10s",
	},
	{
		Name:    "status",
		group:   "nodes",
		help:    "Show the state of every node and any active link faults.",
		example: "status",
	},
	{
		Name:      "log",
		arguments: []argument{nodeAndCount},
		group:     "nodes",
		first:     FirstDurable,
		repeats:   true,
		help:      "Compare the terms in all logs, or show the last entries of one log.",
		example:   "log n1 5",
	},
	{
		Name:      "kill",
		arguments: []argument{nodes},
		group:     "nodes",
		reports:   true,
		help:      "Simulate a node crash.",
		example:   "kill leader",
	},
	{
		Name:      "restart",
		arguments: []argument{nodes, among},
		group:     "nodes",
		reports:   true,
		takesGone: true,
		help:      `Restart a node, keeping any data on disk. In stages 2-6, "among n1,n2,n3" sets its -cluster flag.`,
		example:   "restart all",
	},
	{
		Name:      "pause",
		arguments: []argument{nodes},
		group:     "nodes",
		reports:   true,
		help:      "Freeze a node until you resume it (SIGSTOP).",
		example:   "pause n1 n2",
	},
	{
		Name:      "resume",
		arguments: []argument{nodes},
		group:     "nodes",
		reports:   true,
		help:      "Let a paused node continue.",
		example:   "resume all",
	},
	{
		Name:      "wipe",
		arguments: []argument{nodes},
		group:     "nodes",
		first:     FirstDurable,
		reports:   true,
		takesGone: true,
		help:      "Delete a dead node's data.",
		example:   "wipe n3",
	},
	{
		Name:      "lead",
		arguments: []argument{node},
		group:     "nodes",
		first:     FirstDurable,
		reports:   true,
		help:      "Make a node the leader. From stage 5 on, the node starts an election, which it may lose.",
		example:   "lead n2",
	},
	{
		Name:      "trace",
		arguments: []argument{onOrOff, nodes.as("[NODE...]")},
		group:     "nodes",
		first:     FirstDurable,
		help:      `Show the nodes' decisions since the last trace. "trace on" prints every step as it happens.`,
		example:   "trace n1 n2",
	},
	{
		Name:      "snapshot",
		arguments: []argument{node},
		group:     "nodes",
		first:     FirstSnapshot,
		reports:   true,
		repeats:   true,
		help:      "Make a node take a snapshot and compact its log.",
		example:   "snapshot n1",
	},
	{
		Name:      "members",
		arguments: []argument{atNode},
		group:     "members",
		first:     FirstMembers,
		repeats:   true,
		help:      "List the cluster's members according to the leader, or according to the given node.",
		example:   "members @n2",
	},
	{
		Name:      "add",
		arguments: []argument{texts.as("NAME...")},
		group:     "members",
		first:     FirstMembers,
		reports:   true,
		help:      "Start new nodes and add them to the cluster.",
		example:   "add n6 n7",
	},
	{
		Name:      "remove",
		arguments: []argument{nodes},
		group:     "members",
		first:     FirstMembers,
		reports:   true,
		help:      "Remove nodes from the cluster. They keep running until you kill them.",
		example:   "remove n2",
	},
	{
		Name:      "init",
		arguments: []argument{nodes},
		group:     "members",
		first:     FirstMembers,
		reports:   true,
		help:      "Create a new cluster from empty nodes.",
		example:   "init n1 n2 n3",
	},
	{
		Name:      "replace",
		arguments: []argument{oldNodes, text.as("NEW")},
		group:     "members",
		first:     FirstMembers,
		reports:   true,
		help:      "Replace a node with a new one in a single change. The new node may have the same name.",
		example:   "replace n2 n6",
	},
	{
		Name:      "transfer",
		arguments: []argument{node},
		group:     "members",
		first:     FirstMembers,
		reports:   true,
		help:      "Transfer leadership to a node.",
		example:   "transfer n2",
	},
	{
		Name:      "cut",
		arguments: []argument{link},
		group:     "links",
		reports:   true,
		help:      "Drop all messages on a link.",
		example:   "cut client<n1",
	},
	{
		Name:      "stall",
		arguments: []argument{link},
		group:     "links",
		reports:   true,
		help:      "Hold back all messages on a link until it is healed. Nodes drop the connection after 10s.",
		example:   "stall n1 n2",
	},
	{
		Name:      "slow",
		arguments: []argument{linkAndTime},
		group:     "links",
		reports:   true,
		help:      "Delay all messages on a link.",
		example:   "slow n1>n2 200ms",
	},
	{
		Name:      "isolate",
		arguments: []argument{group},
		group:     "links",
		first:     FirstCluster,
		reports:   true,
		help:      "Cut one or more nodes off from the rest of the cluster, but not from each other or from clients.",
		example:   "isolate n5",
	},
	{
		Name:      "partition",
		arguments: []argument{groups},
		group:     "links",
		first:     FirstCluster,
		reports:   true,
		help:      "Split the nodes into groups and cut all links between the groups.",
		example:   "partition n1,n2 n3,n4,n5",
	},
	{
		Name:      "heal",
		arguments: []argument{link.as("[LINK]")},
		group:     "links",
		reports:   true,
		help:      "Remove the faults from one link, or from all links if you don't name one.",
		example:   "heal n1 n2",
	},
	{
		Name:      "timeout",
		arguments: []argument{duration},
		group:     "session",
		help:      "Set how long to wait for a response. At the default of 2s, a leader gives up on a write after 1s.",
		example:   "timeout 300ms",
	},
	{
		Name:      "wait",
		arguments: []argument{otherCommand.as("COMMAND => OUTCOME")},
		group:     "session",
		help:      "Repeat a command until it gives the expected answer, for up to 5s.",
		example:   "wait get x => 1",
	},
	{
		Name:      "after",
		arguments: []argument{otherCommand.as("TIME COMMAND")},
		group:     "session",
		help:      "Run a command in the background after a delay.",
		example:   "after 1s kill leader",
	},
	{
		Name:      "sleep",
		arguments: []argument{duration},
		group:     "session",
		help:      "Wait for the given time.",
		example:   "sleep 3s",
	},
	{
		Name:      "reset",
		arguments: []argument{size, flags},
		group:     "session",
		help:      "Start over with a new, empty cluster, passing the flags to each node. Data in -dir is left alone.",
		example:   "reset 3 -election 1h",
	},
	{
		Name:      "play",
		arguments: []argument{text.as("[SCENE]")},
		group:     "session",
		help:      "Reset the cluster and play one of this stage's scenes. Without SCENE, list the scenes.",
		example:   "play server-killed",
	},
	{
		Name:      "help",
		arguments: []argument{text.as("[COMMAND]")},
		group:     "session",
		help:      "List the commands, or explain one of them.",
		example:   "help kill",
	},
	{
		Name:    "exit",
		group:   "session",
		help:    "Stop the cluster and exit. Ctrl-D does the same.",
		example: "exit",
	},
}
