package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/recording"
)

const (
	// clusterSize is how many nodes a Cluster starts with.
	clusterSize = 5

	// maxTime is when a Cluster ends.
	maxTime = 5 * time.Minute

	// clientTimeout is how long a client waits for a response, and retryPause how long it waits for a leader before it
	// looks again.
	clientTimeout = 2 * time.Second
	retryPause    = 50 * time.Millisecond

	forever = 1 << 62
)

// A Cluster is simulated, and controlled by a user. It's recorded. The user's lines, and the times when they ran,
// decide everything that happens. So one can go back and change the past.
type Cluster struct {
	*recording.Recording
	algorithm core.Algorithm
	*simulation
	lines       []timedLine   // that the user ran
	scene       []scenePart   // that is still to come, unless the user runs something
	scenePartAt time.Duration // when its last part began
	pending     []pendingLine
	states      map[string]string       // of the processes that the user sees, as recorded
	writes      map[string]grammar.Call // of the user, by their commands in the log
}

type timedLine struct {
	at   time.Duration
	line string
}

// A pendingLine waits for its answer.
type pendingLine struct {
	text     string
	line     grammar.Line
	deadline time.Duration
	answer   poll
}

// NewCluster starts a cluster, and plays the first scene in it.
func NewCluster(a core.Algorithm) *Cluster {
	c := &Cluster{algorithm: a}
	c.Rewind(0)
	return c
}

// Rewind goes back to an earlier time, and forgets what the user did later.
func (c *Cluster) Rewind(to time.Duration) {
	past := c.lines
	c.reset()

	for _, l := range past {
		if l.at <= to {
			c.Advance(l.at)
			c.Run(l.line)
		}
	}
	c.Advance(to)
}

// reset starts a new simulation and a new recording.
func (c *Cluster) reset() {
	s := &simulation{
		algorithm:  c.algorithm,
		rand:       rand.New(rand.NewPCG(2, 0)), // only one node starts an election in the first scene
		traced:     true,
		conditions: clusterConditions(),
		watch:      c.recordMessage,
	}
	s.addNodes(core.Names(maxNodes), false) // no disk gets lost here, so names will do as IDs
	for _, n := range s.nodes {
		n.brief = true
	}

	features := append(c.algorithm.Features(), "store")
	*c = Cluster{
		Recording:  recording.New(recording.Cluster{Title: "Raft", Features: features, Commands: offered()}),
		algorithm:  c.algorithm,
		simulation: s,
		scene:      firstScene,
		states:     map[string]string{},
		writes:     map[string]grammar.Call{},
	}

	s.startCluster(s.nodes[:clusterSize])
	c.record()
}

// clusterConditions have no faults, and messages that are slow enough to be seen.
func clusterConditions() conditions {
	return conditions{
		Options: core.Options{
			Nodes:          core.Names(clusterSize),
			HeartbeatTicks: 10,
			ElectionTicks:  40,
			MaxBatch:       1 << 20,
			MaxInflight:    64,
			MaxUncommitted: 1 << 20,
		},
		Delay:        span{min: 30 * time.Millisecond, max: 50 * time.Millisecond},
		Disk:         fast,
		SnapshotDisk: fast,
		InOrder:      true,
		Inbox:        largeInbox,
	}
}

// Advance lets the time pass until then, or until maxTime.
func (c *Cluster) Advance(until time.Duration) {
	until = min(until, maxTime)
	ends := until == maxTime && c.now < maxTime

	for len(c.queue) > 0 && c.queue[len(c.queue)-1].at <= until {
		e := c.queue.pop()
		c.now = e.at
		e.do()

		c.record()
		c.answerPending()
		c.playScene()
	}

	c.now = max(c.now, until)
	c.answerPending() // nothing happens while all nodes are down
	c.AddAt(c.now, recording.Event{})
	if ends {
		c.say("The simulation ends here. Go back in time to change something.")
	}
}

// Run runs a user's line. Its answer is in the recording, maybe later.
func (c *Cluster) Run(line string) {
	if len(c.lines) == 0 {
		c.scene = nil
		c.say(takeOver)
	}

	c.lines = append(c.lines, timedLine{at: c.now, line: line})
	c.run(line)
}

func (c *Cluster) run(text string) {
	c.AddAt(c.now, recording.Event{Command: &recording.Command{Line: text}})

	line, err := grammar.Parse(text)
	if err != nil {
		c.answer(text, err.Error())
		return
	}
	if len(line.Words) == 0 {
		c.answer(text, "")
		return
	}

	answer, err := c.begin(line)
	c.record()
	if err != nil {
		c.answer(text, err.Error())
		return
	}

	c.pending = append(c.pending, pendingLine{text: text, line: line, deadline: c.now + clientTimeout, answer: answer})
	c.answerPending()
}

// answerPending records the answers that have come, or are overdue.
func (c *Cluster) answerPending() {
	var waiting []pendingLine
	for _, p := range c.pending {
		answer := p.answer()
		if answer == "" && c.now < p.deadline {
			waiting = append(waiting, p)
			continue
		}

		if answer == "" {
			answer = fmt.Sprintf("no response within %v; a write may or may not be applied", clientTimeout)
		}
		if err := p.line.Check(userStage, answer); err != nil {
			answer = err.Error()
		}
		c.answer(p.text, answer)
	}
	c.pending = waiting
}

func (c *Cluster) answer(line, answer string) {
	c.AddAt(c.now, recording.Event{Command: &recording.Command{Line: line, Done: true, Answer: answer}})
}

func (c *Cluster) say(caption string) { c.AddAt(c.now, recording.Event{Caption: caption}) }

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
	n := c.checker.node(e.Node)
	return n != nil && n.event == e && n.saving
}

func (c *Cluster) recordProcess(n *node) {
	recorded, shown := c.states[n.id]
	if !shown && !n.isUp() {
		return
	}

	state := "dead"
	switch {
	case n.paused:
		state = "paused"
	case n.isUp():
		state = "running"
	}

	if state != recorded {
		c.states[n.id] = state
		c.AddAt(c.now, recording.Event{Process: &recording.Process{Node: n.id, State: state}})
	}
}

func (c *Cluster) recordStep(e trace.Event) {
	started := e.Before.Role == "" && e.After.Role != ""
	if started || e.After.AppliedIndex != e.Before.AppliedIndex {
		e.Store = new(trace.NewStore(c.values(e.After.AppliedIndex), false))
	}
	c.AddStep(*e.Uptime, e)
}

func (c *Cluster) recordMessage(m *core.Message, sent time.Duration, lost bool) {
	c.showMessage(m.Traced(""), sent, lost)
}

// showMessage records a message that arrives, or gets lost after half of its way.
func (c *Cluster) showMessage(m trace.Message, sent time.Duration, lost bool) {
	if lost && sent == c.now {
		c.after(c.Delay.min/2, func() { c.AddMessage(sent, c.now, m, lost) })
		return
	}
	c.AddMessage(sent, c.now, m, lost)
}
