package recording

import "raftworkbook/common/node/trace"

// An Event is a single item in a recording. At most one field besides At is set, and an event with none only advances
// the clock. Events are in chronological order, with causes before their effects.
type Event struct {
	// At is the time of the event, in milliseconds since the recording began.
	At float64 `json:"at"`

	Cluster *Cluster `json:"cluster,omitempty"`
	Process *Process `json:"process,omitempty"`
	Message *Message `json:"message,omitempty"`
	Command *Command `json:"command,omitempty"`
	Timer   *Timer   `json:"timer,omitempty"`
	Store   *Store   `json:"store,omitempty"`

	// Step is an event from a node's trace, minus the timer and the store, which follow as separate events. A step with
	// no inputs, reasons or messages only reports the node's state. For an untraced node, only Node and After are set.
	Step *trace.Event `json:"step,omitempty"`

	// Scene is the title of a scene that is starting. An empty string ends the scene and clears its last caption.
	Scene *string `json:"scene,omitempty"`

	// Caption is a script's comment on the events from here to the next one. In a figure, it's the caption of a frame.
	// In a scene, it appears above the captions that the player generates.
	Caption string `json:"caption,omitempty"`

	// Faults lists all the link faults now in effect, replacing any earlier list.
	Faults []Fault `json:"faults,omitzero"`
}

// A Cluster describes the cluster being recorded. It's always the first event.
type Cluster struct {
	Title string `json:"title"`
	// Features lists what the nodes support: any of store, cluster, log, sessions, elections, snapshots and members.
	Features []string `json:"features"`
	// Commands lists the commands that the page can run.
	Commands []string `json:"commands,omitempty"`
	// Figure is true if a script controlled every step. The timestamps then only indicate order, so timers don't run
	// between events. Everything before the first caption is setup.
	Figure bool `json:"figure,omitempty"`
	// Violates lists the safety properties that the script violates on purpose.
	Violates []string `json:"violates,omitempty"`
}

// A Process reports the state of a node's process.
type Process struct {
	Node string `json:"node"`
	// State is "running", "paused", "dead" or "gone" (dead and no longer part of the cluster).
	State string `json:"state"`
	// Wiped is true if the node has just lost its disk, which invalidates all the state that it reported earlier.
	Wiped bool `json:"wiped,omitempty"`
}

// A Message records that a message was delivered or lost at the time of the event. The message also appears in the
// nodes' steps, with the same key, unless it's client traffic or has no effect. A message in a step may have no Message
// event if the link is busy, the receiver is dead or TLS is in use.
type Message struct {
	trace.Message
	// ID links a response to the client's request. Their order can't do that, because a request that has timed out may
	// get its response at any time, or never.
	ID uint64 `json:"id,omitempty"`
	// Sent is the time at which the message was sent, in milliseconds since the recording began.
	Sent float64 `json:"sent"`
	Lost bool    `json:"lost,omitempty"`
	// Quiet marks background traffic: heartbeats, repeated acknowledgments and messages of unknown kind.
	Quiet bool `json:"quiet,omitempty"`
}

// A Command is a line that a user or a scene runs. It's recorded when it begins, and again when it's done.
type Command struct {
	Line   string `json:"line"`
	Done   bool   `json:"done,omitempty"`
	Answer string `json:"answer,omitempty"`
}

// A Timer is a reading of a node's election timer, which keeps counting down while the node is running and isn't the
// leader. A Timeout of 0 means that the timer's state is unknown because the cluster is too busy to trace.
type Timer struct {
	Node string `json:"node"`
	trace.Timer
}

// A Store reports the current contents of a node's key-value store.
type Store struct {
	Node string `json:"node"`
	trace.Store
	// Absent lists keys that other nodes report and this one doesn't have. It's only needed if More is set.
	Absent []string `json:"absent,omitempty"`
}

// A Fault describes a network fault that affects one direction of a link.
type Fault struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Kind is cut, stall or delay. Delay is in milliseconds.
	Kind  string  `json:"kind"`
	Delay float64 `json:"delay,omitempty"`
}
