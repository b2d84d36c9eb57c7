package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wording"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/recording"
)

const (
	// clusterSize is how many nodes a Cluster starts with, unless the user says otherwise.
	clusterSize = 5

	// maxTime is when a Cluster ends. Like maxLines and maxLine, it bounds the memory.
	maxTime = 10 * time.Minute

	forever = 1 << 62
)

// startAgain is the way out of a simulation that has ended.
const startAgain = "Go back in time and run another command, or start afresh with reset."

// A Cluster is simulated, and controlled by a user. It's recorded. The user's lines, and the times when they ran,
// decide everything that happens. So one can go back to a [Checkpoint], and change the past.
type Cluster struct {
	*simulation
	recording *recording.Recording
	stage     int
	ended     bool // at maxTime, or by a panic

	scene       []scenePart   // that is still to come, unless the user runs something
	scenePartAt time.Duration // when its last part began

	lines     int // how many the user has run
	pending   []*pendingLine
	client    userClient
	stores    stores
	decisions *wording.Decisions

	members []string          // their names, as far as the user knows
	states  map[string]string // of the processes that the user sees, as recorded
}

// NewCluster starts a cluster with the algorithm of a stage, and plays the first scene in it.
func NewCluster(a core.Algorithm, stage int) *Cluster {
	c := &Cluster{}
	c.found(a, stage, clusterOptions(clusterSize))
	c.scene = firstScene
	c.playScene()
	c.Advance(0) // until n1 has saved its vote
	return c
}

// found starts a new simulation and a new recording. As in the lab, n1 starts the first election.
func (c *Cluster) found(a core.Algorithm, stage int, o core.Options) {
	s := &simulation{
		algorithm:  a,
		rand:       rand.New(rand.NewPCG(2, 0)), // only one node starts an election in the first scene
		traced:     true,
		conditions: clusterConditions(o),
		watch:      c.recordMessage,
	}
	s.addNodes(core.Names(maxNodes), false) // names will do as IDs, until a disk is wiped
	for _, n := range s.nodes {
		c.follow(n)
	}

	*c = Cluster{
		simulation: s,
		recording: recording.New(recording.Cluster{
			Title:    fmt.Sprintf("Stage %d", stage),
			Features: append(a.Features(), "store"),
			Commands: offered(stage),
		}),
		stage:     stage,
		client:    newUserClient(),
		stores:    newStores(),
		decisions: wording.NewDecisions(),
		members:   o.Nodes,
		states:    map[string]string{},
	}

	s.startCluster(s.nodes[:len(o.Nodes)])
	if !a.ChangesMembers() {
		c.campaign(s.nodes[0])
	}
	c.record()
}

// follow prepares a new node for the recording.
func (c *Cluster) follow(n *node) {
	n.brief = true
	n.watchApply = c.noteApplied
}

func clusterOptions(size int) core.Options {
	return core.Options{
		Nodes:          core.Names(size),
		HeartbeatTicks: 10,
		ElectionTicks:  40,
		MaxBatch:       1 << 20,
		MaxInflight:    64,
	}
}

// clusterConditions have no faults, and messages that are slow enough to be seen. Disks take no time, so a command
// never finds a node in the middle of a step.
func clusterConditions(o core.Options) conditions {
	return conditions{
		Options: o,
		Delay:   span{min: 30 * time.Millisecond, max: 50 * time.Millisecond},
		InOrder: true,
		Inbox:   largeInbox,
	}
}

// Events returns the events that it hasn't returned yet, as a JSON array. After a reset they begin again at time 0.
func (c *Cluster) Events() []byte { return c.recording.Take() }

// Advance lets the time pass until then, or until the simulation ends.
func (c *Cluster) Advance(until time.Duration) {
	if c.ended {
		return
	}
	defer c.survivePanic()

	until = min(until, maxTime)
	for len(c.queue) > 0 && c.queue[len(c.queue)-1].at <= until {
		c.step()
	}

	c.now = max(c.now, until)
	c.add(recording.Event{})
	if c.now == maxTime {
		c.end(fmt.Sprintf("The simulation ends here, after %.0f minutes.", maxTime.Minutes()))
	}
}

// step runs the next event. There must be one.
func (c *Cluster) step() {
	e := c.queue.pop()
	c.now = e.at
	e.do()

	c.record()
	c.answerPending()
	c.playScene()
}

// survivePanic ends the simulation if the caller panics. The checkpoints before that still work.
func (c *Cluster) survivePanic() {
	if p := recover(); p != nil {
		c.end(fmt.Sprintf("The simulation has failed here, with a panic: %v.", p))
	}
}

func (c *Cluster) end(why string) {
	c.ended = true
	for _, p := range c.pending {
		c.answer(p.text, why)
	}
	c.pending = nil
	c.say(why + " " + startAgain)
}

// node returns the node that has a name now, or nil.
func (c *Cluster) node(name string) *node {
	for _, n := range c.nodes {
		if n.hasNameOf(name) {
			return n
		}
	}
	return nil
}

func (n *node) name() string { return nameOf(n.id) }

// process returns the state of a node's process.
func (n *node) process() string {
	switch {
	case !n.isUp():
		return wording.Dead
	case n.paused:
		return wording.Paused
	default:
		return wording.Running
	}
}

func (n *node) isRunning() bool { return n.process() == wording.Running }

// shown returns the names of the nodes that the user sees.
func (c *Cluster) shown() (names []string) {
	for _, n := range c.nodes {
		if c.isShown(n) {
			names = append(names, n.name())
		}
	}
	return names
}

// isShown is true for the members, dead or alive, and for other nodes until they're killed.
func (c *Cluster) isShown(n *node) bool { return n.isUp() || slices.Contains(c.members, n.name()) }

func (c *Cluster) add(e recording.Event) { c.recording.AddAt(c.now, e) }

func (c *Cluster) say(caption string) { c.add(recording.Event{Caption: caption}) }

// record records what nodes have done, and which of them are up.
func (c *Cluster) record() {
	for _, n := range c.nodes {
		c.recordProcess(n)
	}

	// A step is complete when its node has saved and sent. The ones after it wait, to stay in order.
	for len(c.trace) > 0 && !c.isSaving(c.trace[0]) {
		c.recordStep(*c.trace[0])
		c.trace = c.trace[1:]
	}
}

func (c *Cluster) isSaving(e *trace.Event) bool {
	n := c.node(e.Node)
	return n != nil && n.event == e && n.saving
}

func (c *Cluster) recordProcess(n *node) {
	recorded, wasShown := c.states[n.name()]
	state := n.process()
	if !c.isShown(n) {
		state = "gone"
	}

	neverSeen := !wasShown && state == "gone"
	if state != recorded && !neverSeen {
		c.states[n.name()] = state
		c.add(recording.Event{Process: &recording.Process{Node: n.name(), State: state}})
	}
}

func (c *Cluster) recordStep(e trace.Event) {
	started := e.Before.Role == "" && e.After.Role != ""
	if started || e.After.AppliedIndex != e.Before.AppliedIndex {
		values := c.stores.at(c.node(e.Node).machine, e.After.AppliedIndex)
		e.Store = new(trace.NewStore(values, false))
	}

	c.recording.AddStep(*e.Uptime, e)
	if !started { // or its old entries would count as new
		c.decisions.Add(nameOf(e.Node), e)
	}
}

func (c *Cluster) recordMessage(m *core.Message, sent time.Duration, lost bool) {
	c.showMessage(m.Traced(""), sent, lost)
}

// showMessage records a message that arrives, or gets lost after half of its way.
func (c *Cluster) showMessage(m trace.Message, sent time.Duration, lost bool) {
	if lost && sent == c.now {
		c.after(c.Delay.min/2, func() { c.recording.AddMessage(sent, c.now, m, lost) })
		return
	}
	c.recording.AddMessage(sent, c.now, m, lost)
}

// references is what the arguments of a command can refer to now.
func (c *Cluster) references() grammar.Cluster {
	leader := func() string {
		if n := c.runningLeader(); n != nil {
			return n.name()
		}
		return ""
	}
	return grammar.Cluster{Stage: c.stage, Nodes: c.shown(), Leader: leader}
}

// runningLeader returns the leader of the latest term among the nodes that aren't paused, or nil.
func (c *Cluster) runningLeader() *node {
	return leaderAmong(slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.paused }))
}
