package recording

import "raftworkbook/common/node/trace"

// An Event is one thing that happened. Besides the time it has one other field, or none if only time has passed.
// Events are in the order of time, and a cause comes before its effect. Texts are for people: nothing parses them.
type Event struct {
	// At is when it happened, in milliseconds since the recording began.
	At float64 `json:"at"`

	Cluster *Cluster `json:"cluster,omitempty"`
	Process *Process `json:"process,omitempty"`
	Message *Message `json:"message,omitempty"`
	Command *Command `json:"command,omitempty"`
	Timer   *Timer   `json:"timer,omitempty"`
	Store   *Store   `json:"store,omitempty"`

	// Step is an event of a node's trace, without the timer and the store, which follow it. One without inputs, reasons
	// and messages only reports the node's state. Of a node that doesn't trace, it has only Node and After.
	Step *trace.Event `json:"step,omitempty"`

	// Scene is the title of the scene that begins. It's empty if the scene is over, and with it its last caption.
	Scene *string `json:"scene,omitempty"`

	// Caption explains the events from here to the next caption.
	Caption string `json:"caption,omitempty"`

	// Faults are all faults on links from now on.
	Faults []Fault `json:"faults,omitzero"`
}

// A Cluster says what is recorded. It's the first event.
type Cluster struct {
	Title string `json:"title"`
	// Features are what the nodes have, of: store, cluster, log, sessions, elections, snapshots, members.
	Features []string `json:"features"`
	// Commands are those that the page can run.
	Commands []string `json:"commands,omitempty"`
	// Figure says that a script has decided every step. Its times only give the order, so timers stand still between
	// their events. What comes before the first caption is preparation.
	Figure bool `json:"figure,omitempty"`
	// Violates are the properties that the script violates on purpose.
	Violates []string `json:"violates,omitempty"`
}

// A Process is a node's process.
type Process struct {
	Node string `json:"node"`
	// State is running, paused, dead, or gone if it's dead and doesn't belong to the cluster.
	State string `json:"state"`
	// Wiped says that the node loses its disk at this moment. Nothing that it has reported holds any more.
	Wiped bool `json:"wiped,omitempty"`
}

// A Message has arrived or got lost, at the event's time. Steps have it too, with the same key, unless it's a client's
// or changes nothing. Some that steps have are missing here: on busy links, to dead processes, and with TLS.
type Message struct {
	trace.Message
	// Sent is when it left, in milliseconds since the recording began.
	Sent float64 `json:"sent"`
	Lost bool    `json:"lost,omitempty"`
	// Quiet marks a heartbeat, a reply that acknowledges the same as the one before it, and a message without a kind.
	Quiet bool `json:"quiet,omitempty"`
}

// A Command is a line that a user or a scene runs. It's recorded when it begins, and again when it's done.
type Command struct {
	Line   string `json:"line"`
	Done   bool   `json:"done,omitempty"`
	Answer string `json:"answer,omitempty"`
}

// A Timer is a node's election timer. It runs down from here, while the node runs and isn't the leader. A Timeout of 0
// says that it's unknown, because the cluster is too busy to be traced.
type Timer struct {
	Node string `json:"node"`
	trace.Timer
}

// A Store is what a node stores from now on.
type Store struct {
	Node string `json:"node"`
	trace.Store
}

// A Fault is on one direction of a link.
type Fault struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Kind is cut, stall or delay. Delay is in milliseconds.
	Kind  string  `json:"kind"`
	Delay float64 `json:"delay,omitempty"`
}
