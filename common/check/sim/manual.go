package sim

import (
	"fmt"
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A Manual cluster has the simulator's nodes and checks, but no network, no clock and no chance. Its caller gives each
// input to a node, and carries the messages. Nothing takes time: a node does what its core wants at once.
type Manual struct {
	algorithm core.Algorithm
	driver    Driver
	checker   *checker
}

// A Driver gets the output of a Manual cluster.
type Driver interface {
	// Send takes a message, and returns its fate for the trace: "", or "LOST".
	Send(m core.Message) (fate string)
	// Record takes the next event of the trace.
	Record(e trace.Event)
}

// NewManual returns a cluster without nodes. If members can change, voters are the configuration of a log that has
// none. They may be nil.
func NewManual(a core.Algorithm, voters []string, d Driver) *Manual {
	c := &Manual{algorithm: a, driver: d, checker: new(newChecker(nil, false))}
	if a.ChangesMembers() {
		c.checker.configs[prefix{}] = core.Config{Voters: voters}
	}
	return c
}

// Violations returns the first violation of each property so far.
func (c *Manual) Violations() []Violation { return c.checker.violations }

// Add adds a node that's down, with an empty disk.
func (c *Manual) Add(id string) *ManualNode {
	n := &node{replica: replica{id: id, traced: true}}
	c.checker.nodes = append(c.checker.nodes, n)
	return &ManualNode{cluster: c, node: n}
}

// A ManualNode is a node of a Manual cluster. It must be up to take an input, to pause, to crash or to take a snapshot.
type ManualNode struct {
	cluster *Manual
	node    *node

	losesSave bool // it crashes when it next saves something
}

// ID returns the ID that the node was added with.
func (m *ManualNode) ID() string { return m.node.id }

// Core returns the node's core, only to look at it. It's nil while the node is down.
func (m *ManualNode) Core() core.Core { return m.node.core }

// Applied returns how many entries the state machine has applied, and a hash of them.
func (m *ManualNode) Applied() (index, hash uint64) { return m.node.machine.Index, m.node.machine.hash }

// SetDisk stops the node, and replaces all that's on its disk.
func (m *ManualNode) SetDisk(s core.Save) {
	*m.node = node{replica: replica{id: m.node.id, traced: true}}
	m.node.save(m.cluster.checker, &s)
}

// Start starts the node from its disk. It returns the event for that, and doesn't record it.
func (m *ManualNode) Start(o core.Options) trace.Event {
	e := m.node.start(m.cluster.algorithm, o, m.cluster.checker.referee)
	m.cluster.checker.started(m.node)
	return e
}

// Crash stops the node, which keeps only its disk.
func (m *ManualNode) Crash() {
	m.cluster.checker.compareWithDisk(m.node)
	m.node.crash()
	m.note("crash", "")
}

// Pause lets the node's inputs wait.
func (m *ManualNode) Pause() {
	m.node.paused = true
	m.note("pause", "")
}

// Resume lets the node take all its inputs at once.
func (m *ManualNode) Resume() {
	m.node.paused = false
	m.note("resume", "")
	m.work()
}

// Snapshot takes a snapshot, persists it, and compacts the log. The node must have applied an entry.
func (m *ManualNode) Snapshot() {
	snapshot := m.node.takeSnapshot(0)
	m.cluster.checker.tookSnapshot(m.node, snapshot)
	m.node.persistSnapshot(m.cluster.algorithm, snapshot)
	m.note("persist", snapshot.String())

	m.node.snapshotted = &snapshot
	m.compact()
}

// compact tells the core of the snapshot that has been saved.
func (m *ManualNode) compact() {
	rd, _, e := m.node.compact(*m.node.snapshotted)
	m.node.snapshotted = nil
	m.complete(rd, e)
	m.work()
}

// Tick gives the node one tick.
func (m *ManualNode) Tick() {
	m.input(m.node.replica.tick)
	m.cluster.driver.Record(m.node.timerEvent())
}

// Receive gives the node a message.
func (m *ManualNode) Receive(message core.Message) { m.input(func() { m.node.recv(&message) }) }

// Lead makes the node the leader of a term later than after, or starts an election if the algorithm elects.
func (m *ManualNode) Lead(after uint64) { m.input(func() { m.node.lead(after) }) }

// Propose gives the node commands, as one input.
func (m *ManualNode) Propose(commands []string) {
	m.input(func() {
		for _, command := range commands {
			m.node.propose([]byte(command))
		}
	})
}

// Read starts a read, which must reflect all that any node has applied by now.
func (m *ManualNode) Read() {
	atLeast := uint64(len(m.cluster.checker.applied))
	m.input(func() { m.node.read(atLeast) })
}

// Change asks the node to replace the voters.
func (m *ManualNode) Change(voters []string) { m.input(func() { m.node.change(voters) }) }

// Transfer asks the node to transfer its leadership.
func (m *ManualNode) Transfer(to string) { m.input(func() { m.node.transfer(to) }) }

// input gives the node an input, which waits if the node is paused.
func (m *ManualNode) input(call func()) {
	m.node.inbox = append(m.node.inbox, call)
	if !m.node.paused {
		m.work()
	}
}

// work lets the node take its inputs and do what its core wants, until there's nothing left.
func (m *ManualNode) work() {
	m.node.takeInputs(m.cluster.checker)
	for readies := 0; ; readies++ {
		m.node.checkReadies(readies)
		rd, more, e := m.node.ready()
		if m.losesSave && rd.Save != nil {
			m.crashWhileSaving(rd, e)
			return
		}

		m.complete(rd, e)
		if !more || m.cluster.checker.brokeRule() {
			break
		}
	}

	m.cluster.checker.compareEndWithDisk(m.node)
	m.node.serveReads(func(read pendingRead, applied uint64, lost bool) {
		if lost {
			m.note("serve", "no read: the leader was deposed")
			return
		}
		m.cluster.checker.serving(m.node, read, applied)
		m.note("serve", fmt.Sprintf("a read at index %d", applied))
	})
}

// complete does what a Ready says, and records its event if there is one.
func (m *ManualNode) complete(rd core.Ready, e *trace.Event) {
	c := m.cluster.checker
	c.stepped(m.node)
	c.sending(m.node, rd.Appends)
	if rd.Save != nil {
		m.node.save(c, rd.Save)
	}
	c.upToDate(m.node)
	c.sending(m.node, rd.Messages)
	m.node.apply(c, rd)
	m.send(slices.Concat(rd.Appends, rd.Messages), e)
}

// crashWhileSaving does only what a Ready wants done before it's saved.
func (m *ManualNode) crashWhileSaving(rd core.Ready, e *trace.Event) {
	m.cluster.checker.stepped(m.node)
	m.cluster.checker.sending(m.node, rd.Appends)
	m.send(rd.Appends, e)

	m.node.crash()
	m.note("crash", "")
}

// send sends the messages of a step, and records its event if there is one.
func (m *ManualNode) send(messages []core.Message, e *trace.Event) {
	for _, message := range messages {
		fate := m.cluster.driver.Send(message)
		if e != nil {
			e.Send = append(e.Send, message.Traced(fate))
		}
	}
	if e != nil {
		m.cluster.driver.Record(*e)
	}
}

// note records something that isn't a step of the core.
func (m *ManualNode) note(kind, text string) {
	m.cluster.driver.Record(trace.Event{Node: m.node.id, Inputs: []trace.Input{{Kind: kind, Text: text}}})
}
