package sim

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/check/core"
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
	states      map[string]string // of the processes, as recorded
}

// configuration matches an entry with members, which is described by their names alone.
var configuration = regexp.MustCompile(`(\d@\d+) (n\d)`)

type timedLine struct {
	at   time.Duration
	line string
}

// A pendingLine waits for its answer, which is "" until there is one.
type pendingLine struct {
	line     string
	deadline time.Duration
	answer   func() string
}

// NewCluster starts a cluster, and plays the first scene in it.
func NewCluster(a core.Algorithm) *Cluster {
	c := &Cluster{algorithm: a}
	c.Rewind(0)
	return c
}

// Rewind goes back to an earlier time, and forgets what the user did later.
func (c *Cluster) Rewind(to time.Duration) {
	r := rand.New(rand.NewPCG(2, 0)) // only one node starts an election in the first scene
	s := &simulation{algorithm: c.algorithm, rand: r, traced: true, conditions: conditions{
		Options: core.Options{Nodes: core.Names(clusterSize), HeartbeatTicks: 10, MaxBatch: 1 << 20, MaxInflight: 64, MaxUncommitted: 1 << 20, ElectionTicks: 40},
		Delay:   span{30 * time.Millisecond, 50 * time.Millisecond},
		Disk:    fast, SnapshotDisk: fast,
		InOrder: true,
		Inbox:   largeInbox,
	}}
	s.addNodes(core.Names(maxNodes), false) // no disk gets lost here, so names will do as IDs
	past := c.lines
	*c = Cluster{algorithm: c.algorithm, simulation: s, scene: firstScene, states: map[string]string{}, Recording: recording.New(recording.Cluster{
		Title: "Raft", Contact: 400, Commands: slices.Sorted(maps.Keys(userCommands))})}
	s.watch = c.recordMessage
	s.startCluster(s.nodes[:clusterSize])
	c.record()
	for _, l := range past {
		if l.at <= to {
			c.Advance(l.at)
			c.Run(l.line)
		}
	}
	c.Advance(to)
}

// Advance lets the time pass until then, or until maxTime.
func (c *Cluster) Advance(until time.Duration) {
	if until = min(until, maxTime); until == maxTime && c.now < maxTime {
		defer c.answer("# The simulation ends here. Go back in time to change something.", "")
	}
	for len(c.queue) > 0 && c.queue[len(c.queue)-1].at <= until {
		e := c.queue.pop()
		c.now = e.at
		e.do()
		c.record()
		c.pending = slices.DeleteFunc(c.pending, c.finish)
		c.playScene()
	}
	c.now = max(c.now, until)
	c.pending = slices.DeleteFunc(c.pending, c.finish) // nothing happens while all nodes are down
	c.AddAt(c.now, recording.Event{})
}

// Run runs a user's line. Its answer is in the recording, maybe later.
func (c *Cluster) Run(line string) {
	if len(c.lines) == 0 {
		c.scene = nil
		c.answer(takeOver, "")
	}
	c.lines = append(c.lines, timedLine{c.now, line})
	c.run(line)
}

func (c *Cluster) run(line string) {
	words := strings.Fields(line)
	if len(words) == 0 || strings.HasPrefix(line, "#") {
		c.answer(line, "")
		return
	}
	command, ok := userCommands[words[0]]
	if !ok {
		c.answer(line, "unknown command "+words[0]+"; there are "+strings.Join(slices.Sorted(maps.Keys(userCommands)), ", "))
		return
	}
	if args := len(words) - 1; args < command.min || args > command.max {
		c.answer(line, "expected: "+words[0]+" "+command.usage)
		return
	}
	answer, err := command.run(c, words[1:])
	c.record()
	switch {
	case err != nil:
		c.answer(line, err.Error())
	case answer == nil:
		c.answer(line, "ok")
	default:
		c.pending = append(c.pending, pendingLine{line, c.now + clientTimeout, answer})
	}
}

// finish records the answer to a line, and reports whether there's one.
func (c *Cluster) finish(p pendingLine) bool {
	answer := p.answer()
	if answer == "" && c.now >= p.deadline {
		answer = fmt.Sprintf("no response within %v; a write may or may not be applied", clientTimeout)
	}
	if answer != "" {
		c.answer(p.line, answer)
	}
	return answer != ""
}

func (c *Cluster) answer(line, answer string) {
	c.AddAt(c.now, recording.Event{Command: &recording.Command{Line: line, Answer: answer}})
}

// record records what nodes have done, and which of them are up.
func (c *Cluster) record() {
	for _, n := range c.nodes {
		state := map[bool]string{true: "running", false: "dead"}[n.core != nil]
		if n.paused {
			state = "paused"
		}
		if state != c.states[n.id] && (n.core != nil || c.states[n.id] != "") {
			c.states[n.id] = state
			c.AddAt(c.now, recording.Event{Process: &recording.Process{Node: n.id, State: state}})
		}
	}
	for _, e := range c.trace {
		if e.Before.Role == "" && e.After.Role != "" { // it has just started
			e.Persist = fmt.Sprint(c.checker.node(e.Node).disk...)
		}
		e.Persist = configuration.ReplaceAllString(e.Persist, "$1 members $2")
		if e.After.Role != "" && (e.Before != e.After || e.Persist != "" || len(e.Because) > 0) {
			c.AddAt(c.now, recording.Event{Step: e})
		}
	}
	c.trace = nil
}

// recordMessage records a message that arrives, or gets lost after half of its way.
func (c *Cluster) recordMessage(m *core.Message, sent time.Duration, lost bool) {
	text, _ := json.Marshal(m.Body)
	shown := recording.Parse(text)
	shown.From, shown.To = m.From, m.To
	c.showMessage(shown, sent, lost)
}

func (c *Cluster) showMessage(m recording.Message, sent time.Duration, lost bool) {
	m.Sent, m.Lost = float64(sent.Microseconds())/1000, lost
	if lost && sent == c.now {
		c.after(c.Delay.min/2, func() { c.AddAt(c.now, recording.Event{Message: &m}) })
		return
	}
	c.AddAt(c.now, recording.Event{Message: &m})
}

// leader returns the leader of the latest term, or nil.
func (c *Cluster) leader() (latest *node) {
	for _, n := range c.nodes {
		if n.core != nil && n.state.Role == core.Leader && (latest == nil || n.state.Term > latest.state.Term) {
			latest = n
		}
	}
	return latest
}
