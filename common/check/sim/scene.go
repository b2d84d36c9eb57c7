package sim

import (
	"strings"
	"time"
)

// A scenePart is played when its condition holds, this long after the part before. NODE stands for the node that
// the condition returns, which is nil until it holds.
type scenePart struct {
	after time.Duration
	when  func(c *Cluster) *node
	say   string
	run   string // a command; may be empty
}

// firstScene shows what a leader, a term and a committed entry are.
var firstScene = []scenePart{
	{
		when: candidate,
		say: "This is the workbook’s own Raft code, on five simulated nodes. They keep copies of the same data, " +
			"and need a leader. NODE asks for votes.",
	},
	{
		when: (*Cluster).leader,
		say: "A majority has voted for NODE, so it’s the leader of a new term. Its heartbeats keep the " +
			"others from starting another election.",
	},
	{
		after: 200 * time.Millisecond,
		when:  settled,
		say:   "A client sends a write to the leader.",
		run:   "put x 1",
	},
	{
		when: uncommitted,
		say: "NODE adds the write to its log, and sends it to the others. It isn’t committed yet, " +
			"so it could still get lost.",
	},
	{
		when: settled,
		say: "A majority has stored it, so it’s committed. Now the client gets its answer: the write " +
			"will survive any crash of two nodes.",
	},
	{
		after: 300 * time.Millisecond,
		when:  settled,
		say:   "Then the leader crashes.",
		run:   "kill leader",
	},
	{
		when: candidate,
		say:  "The others hear no heartbeats any more. NODE’s timer runs out first, so it tries to get elected.",
	},
	{
		when: (*Cluster).leader,
		say:  "NODE leads the next term, and has everything that was committed. That’s Raft.",
	},
	{
		after: 200 * time.Millisecond,
		when:  settled,
		say:   "Your turn! " + whatToTry,
	},
}

// The captions for a user who has ended the scene, and for one who has reset the cluster.
const (
	takeOver = "Now you decide what happens. " + whatToTry
	afresh   = "This is a new cluster. " + whatToTry

	whatToTry = "Select a node to kill or isolate it, or type a command, such as help. " +
		"Go back in time first, and you change the past."
)

func candidate(c *Cluster) *node {
	for _, n := range c.nodes {
		if n.isUp() && strings.HasSuffix(n.state.Role, "candidate") {
			return n
		}
	}
	return nil
}

// uncommitted returns a leader with entries that it hasn't committed.
func uncommitted(c *Cluster) *node {
	if n := c.leader(); n != nil && n.state.LastIndex > n.state.CommitIndex {
		return n
	}
	return nil
}

// settled returns a leader that has committed everything.
func settled(c *Cluster) *node {
	if n := c.leader(); n != nil && uncommitted(c) == nil {
		return n
	}
	return nil
}

// playScene runs the next part of the scene if it's time.
func (c *Cluster) playScene() {
	if len(c.scene) == 0 {
		return
	}

	part := c.scene[0]
	n := part.when(c)
	if n == nil || c.now < c.scenePartAt+part.after {
		return
	}

	c.scene = c.scene[1:]
	c.scenePartAt = c.now

	c.say(strings.ReplaceAll(part.say, "NODE", n.id))
	if part.run != "" {
		c.run(part.run)
	}
}
