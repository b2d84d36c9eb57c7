package golden

// A command defines one command of the script language.
type command struct {
	usage    string
	min, max int // the allowed number of arguments
	run      func(s *script, args []string)
}

// many is the maximum number of arguments for commands that take a list.
const many = 100

var commands = map[string]command{
	"nodes": {
		usage: "NUMBER, or NODE...: start nodes that know each other",
		min:   1, max: many, run: (*script).setNodes,
	},
	"init": {
		usage: "NODE...: start empty nodes; the first one bootstraps the cluster",
		min:   1, max: many, run: (*script).bootstrap,
	},
	"violates": {
		usage: "PROPERTY: the rest of the script must violate it",
		min:   1, max: many, run: (*script).declare,
	},
	"rule": {
		usage: "TEXT: the rule that the script demonstrates; go test -v prints it instead of the title",
		min:   1, max: many, run: (*script).setRule,
	},
	"highlight": {
		usage: `TEXT: go test -v illustrates the comment above with the next event that has TEXT in a line of its ` +
			`trace; "highlight nothing" shows no event`,
		min: 1, max: many, run: (*script).setHighlight,
	},
	"batch": {
		usage: "BYTES: the maximum size of a batch; each entry counts as 40 bytes plus its command",
		min:   1, max: 1, run: (*script).setBatch,
	},
	"inflight": {
		usage: "NUMBER: the maximum number of unacknowledged messages per follower",
		min:   1, max: 1, run: (*script).setInflight,
	},
	"show": {
		usage: `NODE...: trace only these nodes; also accepts "all" and "nothing"`,
		min:   1, max: many, run: (*script).show,
	},

	"start": {
		usage: "NODE [PEER...]: start a new node, or restart a stopped one with different peers",
		min:   1, max: many, run: (*script).start,
	},
	"restart": {
		usage: "NODE",
		min:   1, max: 1, run: (*script).restart,
	},
	"log": {
		usage: "NODE TERM...: restart the node with log entries from these terms",
		min:   1, max: many, run: (*script).setLog,
	},
	"crash": {
		usage: "NODE",
		min:   1, max: 1, run: (*script).crash,
	},
	"pause": {
		usage: "NODE: queue its inputs until it resumes",
		min:   1, max: 1, run: (*script).pause,
	},
	"resume": {
		usage: "NODE: handle its queued inputs as one batch",
		min:   1, max: 1, run: (*script).resume,
	},
	"snapshot": {
		usage: "NODE: take a snapshot and persist it",
		min:   1, max: 1, run: (*script).snapshot,
	},

	"tick": {
		usage: "NODE [TIMES]",
		min:   1, max: 2, run: (*script).tick,
	},
	"lead": {
		usage: "NODE [TERM]: lead a term after TERM, or start an election",
		min:   1, max: 2, run: (*script).lead,
	},
	"read": {
		usage: "NODE",
		min:   1, max: 1, run: (*script).read,
	},
	"propose": {
		usage: "NODE COMMAND...",
		min:   2, max: many, run: (*script).propose,
	},
	"change": {
		usage: "NODE VOTER...",
		min:   2, max: many, run: (*script).change,
	},
	"transfer": {
		usage: "NODE LEADER",
		min:   2, max: 2, run: (*script).transfer,
	},

	"deliver": {
		usage: "no arguments (all messages, until none is left), A B (all messages between two nodes), " +
			"or A>B [TIMES] (the oldest messages on one link)",
		min: 0, max: 2, run: (*script).deliver,
	},
	"drop": {
		usage: "the same arguments as deliver",
		min:   0, max: 2, run: (*script).drop,
	},
	"delay": {
		usage: "the same arguments as deliver: hold messages back",
		min:   0, max: 2, run: (*script).delay,
	},
	"duplicate": {
		usage: "A>B: hold a copy of the oldest message back",
		min:   1, max: 1, run: (*script).duplicate,
	},
	"late": {
		usage: "A>B: deliver the oldest message held back",
		min:   1, max: 1, run: (*script).late,
	},
	"forge": {
		usage: "MESSAGE, as JSON: deliver a message that no node sent",
		min:   1, max: many, run: (*script).forge,
	},
	"cut": {
		usage: "A>B, or A B for both directions: drop new messages",
		min:   1, max: 2, run: (*script).cutLinks,
	},
	"isolate": {
		usage: "NODE: cut all its links",
		min:   1, max: 1, run: (*script).isolate,
	},
	"heal": {
		usage: "no arguments: repair all links",
		min:   0, max: 0, run: (*script).heal,
	},

	"expect": {
		usage: "NODE leader t2 last=3@2...; or NODE log [after INDEX] TERM...; or NODE members NODE...; " +
			"or same, for all logs",
		min: 1, max: many, run: (*script).expect,
	},
}
