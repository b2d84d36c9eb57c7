package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wording"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/recording"
)

// A userCommand begins a command of the grammar.
type userCommand func(*Cluster, grammar.Call) (task, error)

// userCommands are those that a simulation can run, besides help. The others need real processes.
var userCommands = map[string]userCommand{
	"put":    (*Cluster).runRequest,
	"get":    (*Cluster).runRequest,
	"cas":    (*Cluster).runRequest,
	"append": (*Cluster).runRequest,
	"delete": (*Cluster).runRequest,
	"list":   (*Cluster).runRequest,

	"status":   (*Cluster).runStatus,
	"log":      (*Cluster).runLog,
	"kill":     onNodes((*Cluster).kill, wording.Running, wording.Paused),
	"restart":  onNodes((*Cluster).restart, wording.Running, wording.Paused, wording.Dead),
	"pause":    onNodes(func(_ *Cluster, n *node) { n.paused = true }, wording.Running, wording.Paused),
	"resume":   onNodes((*Cluster).resume, wording.Running, wording.Paused),
	"wipe":     onNodes((*Cluster).wipe, wording.Dead),
	"lead":     (*Cluster).runLead,
	"trace":    (*Cluster).runTrace,
	"snapshot": (*Cluster).runSnapshot,

	"members":  (*Cluster).runMembers,
	"add":      (*Cluster).runChange,
	"remove":   (*Cluster).runChange,
	"replace":  (*Cluster).runChange,
	"transfer": (*Cluster).runTransfer,

	"cut":       (*Cluster).runFault,
	"stall":     (*Cluster).runFault,
	"slow":      (*Cluster).runFault,
	"isolate":   (*Cluster).runFault,
	"partition": (*Cluster).runFault,
	"heal":      (*Cluster).runFault,

	"timeout": (*Cluster).runTimeout,
	"sleep":   (*Cluster).runSleep,

	// Cluster.run takes care of these wherever they make sense.
	"wait":  misplaced,
	"after": misplaced,
	"reset": misplaced,
}

// offered returns the names of a stage's commands that a simulation can run.
func offered(stage int) []string {
	return slices.DeleteFunc(grammar.Names(stage), func(name string) bool {
		return userCommands[name] == nil && name != "help"
	})
}

func (c *Cluster) needsProcesses(what string) error {
	const format = "%s needs real processes, and this cluster is simulated; start a real one with: make run STAGE=%d"
	return fmt.Errorf(format, what, c.stage)
}

// read reads the command of a line, with its arguments.
func (c *Cluster) read(line grammar.Line) (grammar.Call, error) {
	command, err := grammar.Find(line.Words[0].Text, c.stage)
	if err != nil {
		return grammar.Call{}, err
	}
	if !slices.Contains(offered(c.stage), command.Name) {
		return grammar.Call{}, c.needsProcesses(command.Name)
	}
	return command.Read(line.Words[1:], c.references())
}

// begin begins the command of a line.
func (c *Cluster) begin(line grammar.Line) (task, error) {
	call, err := c.read(line)
	switch {
	case err != nil:
		return nil, err
	case call.Name == "help":
		help, err := grammar.Help(call, c.stage, offered(c.stage))
		return answered(help), err
	case call.Among != nil:
		return nil, c.needsProcesses("among")
	}
	return userCommands[call.Name](c, call)
}

func misplaced(_ *Cluster, call grammar.Call) (task, error) {
	return nil, errors.New(call.Name + " doesn't work with after; type it at the prompt")
}

func (c *Cluster) runTimeout(call grammar.Call) (task, error) {
	c.client.timeout = call.Time
	return answered("ok"), nil
}

func (c *Cluster) runSleep(call grammar.Call) (task, error) {
	end := c.alarm(call.Time)
	return pollFunc(func() string {
		if c.now < end {
			return ""
		}
		return "ok"
	}), nil
}

// onNodes returns a command that does something to several nodes. It skips those that aren't in one of the states.
func onNodes(do func(*Cluster, *node), states ...string) userCommand {
	return func(c *Cluster, call grammar.Call) (task, error) {
		call.Nodes = slices.DeleteFunc(call.Nodes, func(name string) bool {
			return !slices.Contains(states, c.node(name).process())
		})
		if len(call.Nodes) == 0 {
			return nil, wording.NothingToDo(states)
		}

		for _, name := range call.Nodes {
			do(c, c.node(name))
		}
		return answered(call.Report()), nil
	}
}

// restart starts a node, after killing it if it's up.
func (c *Cluster) restart(n *node) {
	c.kill(n)
	c.record()
	c.start(n)
}

// wipe gives a dead node an empty disk. If members can change, that makes it another node.
func (c *Cluster) wipe(n *node) {
	id := n.id
	if c.algorithm.ChangesMembers() {
		id = c.newID(n.name())
	}

	c.follow(c.succeed(n, id))
	c.add(recording.Event{Process: &recording.Process{Node: n.name(), State: wording.Dead, Wiped: true}})
}

// notSent is the answer to an operator's request for a node that doesn't run.
func notSent(n *node) string {
	return fmt.Sprintf("error unavailable: not sent: %s is %s", n.name(), n.process())
}

// electionTime bounds the wait for the end of an election.
const electionTime = time.Second

func (c *Cluster) runLead(call grammar.Call) (task, error) {
	n := c.node(call.Node)
	term := int(n.state.Term) + 1
	deadline := c.alarm(electionTime)
	if n.isRunning() {
		c.campaign(n)
	}

	return pollFunc(func() string {
		timeIsUp := c.now >= deadline
		switch {
		case !n.isRunning():
			return notSent(n)
		case n.isLeader() && (n.hasCommittedAll() || timeIsUp):
			return c.introduce(n)
		case !n.isLeader() && wording.ElectionIsOver(c.status(n), term):
			return wording.Lost(n.name(), term)
		case timeIsUp:
			return wording.NoMajority(n.name(), term, c.decisions.Votes(n.name()))
		}
		return ""
	}), nil
}

func (c *Cluster) campaign(n *node) { c.input(n, func() { n.lead(0) }) }

func (n *node) hasCommittedAll() bool { return n.state.CommitIndex == n.state.LastIndex }

// introduce tells the user that a node is the leader.
func (c *Cluster) introduce(n *node) string {
	c.client.announced = n.name()
	return wording.Leads(n.name(), int(n.state.Term))
}

func (c *Cluster) runSnapshot(call grammar.Call) (task, error) {
	n := c.node(call.Node)
	if !n.isRunning() {
		return answered(notSent(n)), nil
	}
	if !n.snapshotting && n.machine.Index > n.snapshot.Index {
		c.takeSnapshot(n)
	}

	return pollFunc(func() string {
		if n.snapshotting {
			return ""
		}
		return wording.HasSnapshot(n.name(), int(n.snapshot.Index))
	}), nil
}

// Commands that only look.

func (c *Cluster) runStatus(grammar.Call) (task, error) {
	return answered(wording.Status(c.stage, c.rows(), c.faults())), nil
}

// usualEntries is how many entries "log" shows of one node, unless the user says otherwise.
const usualEntries = 20

func (c *Cluster) runLog(call grammar.Call) (task, error) {
	if call.Node == "" {
		return answered(wording.LogTable(c.rows())), nil
	}

	n := c.node(call.Node)
	if !n.isRunning() {
		return answered(notSent(n)), nil
	}
	if call.Count > 0 {
		return answered(wording.Lines(lastEntries(n.core, call.Count))), nil
	}

	lines := lastEntries(n.core, usualEntries)
	if n.snapshot.Index > 0 {
		lines = slices.Insert(lines, 0, wording.Compacted(int(n.snapshot.Index)))
	}
	return answered(wording.Lines(lines)), nil
}

func (c *Cluster) runTrace(call grammar.Call) (task, error) {
	if call.Value != "" {
		return nil, c.needsProcesses("trace " + call.Value)
	}
	if len(call.Nodes) == 0 {
		call.Nodes = c.shown()
	}
	return answered(c.decisions.Take(call.Nodes)), nil
}

// rows has what real nodes would report. Those that don't run report nothing.
func (c *Cluster) rows() (rows []wording.Row) {
	for _, name := range c.shown() {
		n := c.node(name)
		row := wording.Row{Node: name, State: n.process()}
		if n.isRunning() {
			row.Status = c.status(n)
			row.Log = lastEntries(n.core, grammar.ScreenWidth)
		}
		rows = append(rows, row)
	}
	return rows
}

func (c *Cluster) status(n *node) map[string]any {
	status := map[string]any{
		"role":         n.state.Role,
		"term":         n.state.Term,
		"leader":       trace.Names(n.state.Leader),
		"last_index":   n.state.LastIndex,
		"commit_index": n.state.CommitIndex,
	}
	if c.algorithm.Snapshot != nil {
		status["snapshot_index"] = n.snapshot.Index
	}
	return status
}

// lastEntries returns the end of a log, as INDEX@TERM COMMAND.
func lastEntries(of core.Core, count int) (lines []string) {
	log := of.Log()
	for _, e := range log[max(0, len(log)-count):] {
		lines = append(lines, fmt.Sprintf("%v %s", e.Position(), trace.Names(e.Content().Text)))
	}
	return lines
}
