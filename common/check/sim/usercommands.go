package sim

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/web/recording"
)

// userStage is the stage whose grammar a Cluster has.
const userStage = grammar.FirstMembers

// A userCommand starts to run a command of the grammar.
type userCommand func(*Cluster, grammar.Call) (poll, error)

// A poll returns the answer to a command, or "" while there is none.
type poll func() string

// answered is the poll of a command that has its answer at once.
func answered(answer string) poll { return func() string { return answer } }

// userCommands are those that a simulation can run, besides help. The others need real processes.
var userCommands = map[string]userCommand{
	"put":    (*Cluster).runRequest,
	"get":    (*Cluster).runRequest,
	"delete": (*Cluster).runRequest,

	"kill":     forNodes((*Cluster).kill),
	"restart":  forNodes((*Cluster).restart),
	"pause":    forNodes(func(_ *Cluster, n *node) { n.paused = n.isUp() }),
	"resume":   forNodes((*Cluster).resume),
	"lead":     (*Cluster).runLead,
	"snapshot": (*Cluster).runSnapshot,

	"add":      (*Cluster).runAdd,
	"remove":   (*Cluster).runRemove,
	"transfer": (*Cluster).runTransfer,

	"cut":       (*Cluster).runFault,
	"slow":      (*Cluster).runFault,
	"isolate":   (*Cluster).runFault,
	"partition": (*Cluster).runFault,
	"heal":      (*Cluster).runFault,
}

// offered returns the names of the commands that a simulation can run.
func offered() []string { return append(slices.Sorted(maps.Keys(userCommands)), "help") }

func needsProcesses(what string) error {
	return fmt.Errorf("%s needs real processes, and this cluster is simulated; start a real one with: make run", what)
}

// begin starts the command of a line.
func (c *Cluster) begin(line grammar.Line) (poll, error) {
	command, err := grammar.Find(line.Words[0].Text, userStage)
	switch {
	case err != nil:
		return nil, err
	case line.Wait:
		return nil, needsProcesses("wait")
	case line.After > 0:
		return nil, needsProcesses("after")
	case !slices.Contains(offered(), command.Name):
		return nil, needsProcesses(command.Name)
	}

	call, err := command.Read(line.Words[1:], grammar.Cluster{Stage: userStage, Nodes: c.shown(), Leader: c.leaderName})
	if err != nil {
		return nil, err
	}

	if call.Name == "help" {
		help, err := grammar.Help(call, userStage, offered())
		return answered(help), err
	}
	return userCommands[call.Name](c, call)
}

// shown returns the names of the nodes that the user sees.
func (c *Cluster) shown() []string { return slices.Sorted(maps.Keys(c.states)) }

func (c *Cluster) leaderName() string {
	if n := c.leader(); n != nil {
		return n.id
	}
	return ""
}

// Nodes.

func forNodes(do func(*Cluster, *node)) userCommand {
	return func(c *Cluster, call grammar.Call) (poll, error) {
		for _, name := range call.Nodes {
			do(c, c.checker.node(name))
		}
		return answered("ok"), nil
	}
}

func (c *Cluster) restart(n *node) {
	if !n.isUp() {
		c.start(n)
	}
}

func (c *Cluster) runLead(call grammar.Call) (poll, error) {
	n := c.checker.node(call.Node)
	c.input(n, func() { n.lead(0) })
	return answered("ok"), nil
}

func (c *Cluster) runSnapshot(call grammar.Call) (poll, error) {
	n := c.checker.node(call.Node)
	free := n.isUp() && !n.snapshotting
	if free && n.machine.Index > n.snapshot.Index {
		c.takeSnapshot(n)
	}
	return answered("ok"), nil
}

// Links.

// runFault runs the commands that set and remove faults on links.
func (c *Cluster) runFault(call grammar.Call) (poll, error) {
	for _, l := range call.Links {
		if l.From == grammar.Client || l.To == grammar.Client {
			return nil, needsProcesses("a link of the client")
		}
	}

	if call.Name == "heal" && len(call.Links) == 0 {
		c.network = network{}
	}
	for _, l := range call.Links {
		switch link := c.link(l.From, l.To); call.Name {
		case "cut", "isolate", "partition":
			link.cutUntil = forever
		case "slow":
			link.slow = call.Time
		case "heal":
			*link = linkState{}
		}
	}

	c.recordFaults()
	return answered("ok"), nil
}

func (c *Cluster) link(from, to string) *linkState {
	return &c.network[c.checker.node(from).number][c.checker.node(to).number]
}

func (c *Cluster) recordFaults() {
	faults := []recording.Fault{} // not nil, because it's an event that there are none
	for _, from := range c.shown() {
		for _, to := range c.shown() {
			link := c.link(from, to)
			if link.cutUntil == forever {
				faults = append(faults, recording.Fault{From: from, To: to, Kind: "cut"})
			}
			if link.slow > 0 {
				delay := recording.Milliseconds(link.slow)
				faults = append(faults, recording.Fault{From: from, To: to, Kind: "delay", Delay: delay})
			}
		}
	}

	c.AddAt(c.now, recording.Event{Faults: faults})
}

// Members.

func (c *Cluster) runAdd(call grammar.Call) (poll, error) {
	for _, name := range call.Texts {
		if c.checker.node(name) == nil {
			return nil, fmt.Errorf("there can be at most %d nodes: n1 to n%d", maxNodes, maxNodes)
		}
	}

	changed, err := c.change(call.Texts, nil)
	if err != nil {
		return nil, err
	}

	for _, name := range call.Texts {
		c.restart(c.checker.node(name))
	}
	return changed, nil
}

func (c *Cluster) runRemove(call grammar.Call) (poll, error) {
	changed, err := c.change(nil, call.Nodes)
	if err != nil {
		return nil, err
	}

	return func() string {
		answer := changed()
		if answer == "ok" {
			c.hide(call.Nodes)
		}
		return answer
	}, nil
}

// hide stops nodes that aren't needed any more, and takes them out of the picture.
func (c *Cluster) hide(names []string) {
	for _, name := range names {
		c.kill(c.checker.node(name))
		delete(c.states, name)
		c.AddAt(c.now, recording.Event{Process: &recording.Process{Node: name, State: "gone"}})
	}
}

// change asks the leader for other voters. The answer comes when they are in force.
func (c *Cluster) change(add, remove []string) (poll, error) {
	var wanted core.Config

	propose := func(leader core.Changer) error {
		now, _ := leader.Configs()
		for _, id := range slices.Concat(now.Voters, add) {
			if !slices.Contains(remove, id) && !slices.Contains(wanted.Voters, id) {
				wanted.Voters = append(wanted.Voters, id)
			}
		}
		slices.Sort(wanted.Voters)
		return leader.ChangeMembers(wanted.Voters)
	}

	inForce := func(leader core.Changer) bool {
		_, applied := leader.Configs()
		return applied.Equal(wanted)
	}
	return c.order(propose, inForce)
}

func (c *Cluster) runTransfer(call grammar.Call) (poll, error) {
	transfer := func(leader core.Changer) error { return leader.TransferLeadership(call.Node) }
	leads := func(core.Changer) bool { return c.leaderName() == call.Node }
	return c.order(transfer, leads)
}

// order tells the leader to do something, and answers when it's done.
func (c *Cluster) order(do func(leader core.Changer) error, done func(leader core.Changer) bool) (poll, error) {
	n := c.leader()
	if n == nil {
		return nil, errors.New("there is no leader; try again later")
	}

	var refusal error
	arrived := false
	c.input(n, func() {
		refusal = do(n.core.(core.Changer))
		arrived = true
	})

	return func() string {
		leader := c.leader()
		switch {
		case refusal != nil:
			return refusal.Error()
		case !arrived || leader == nil:
			return ""
		case done(leader.core.(core.Changer)):
			return "ok"
		default:
			return ""
		}
	}, nil
}
