// Package core is how the simulator, the golden scripts and the model checker see a consensus algorithm. It also names
// the properties that they check. Each stage adapts its package raft to it in raft/adapter_test.go.
package core

import (
	"encoding/json"
	"strconv"

	"raftworkbook/common/node/trace"
)

// An Algorithm adapts a consensus algorithm to the checkers, which know terms, logs, leaders and messages, but not
// how a message or a disk is encoded.
type Algorithm struct {
	// Start returns the core of a node that restarts with these records on its disk, oldest first.
	Start func(o Options, disk []any) Core
	// Record returns the record of a node that has persisted this term and log.
	Record func(term uint64, entries []Entry) any
	// Message parses a message as nodes write it on the wire.
	Message func(text string) (Message, error)
	// Refereed says that it's Raft: messages have their RPC, and the simulator's referee judges each call.
	Refereed bool
	// Elects says that nodes elect their leader. An operator can start an election on any node at any time, and every
	// property must hold. The cores are Readers.
	Elects bool
	// Snapshot returns the record of a snapshot. It's nil if the algorithm has none, else the cores are Snapshotters.
	Snapshot func(s Snapshot) any
	// Bootstrap returns what the founder of a cluster has on its disk. The other members start empty. It's nil if
	// members never change, else the cores are Changers and Options.Nodes is empty.
	Bootstrap func(members []string) Save
	// Remote says that the cores are in another process, where a round trip costs more than a call.
	Remote bool
}

// ChangesMembers reports whether the members of a cluster can change.
func (a Algorithm) ChangesMembers() bool { return a.Bootstrap != nil }

// Features names what the algorithm has, for the page.
func (a Algorithm) Features() []string {
	features := []string{"cluster", "log"}
	if a.Elects {
		features = append(features, "elections")
	}
	if a.Snapshot != nil {
		features = append(features, "snapshots")
	}
	if a.ChangesMembers() {
		features = append(features, "members")
	}
	return features
}

// Options configure one node.
type Options struct {
	ID    string
	Nodes []string
	// These mean the same as in the core. One that doesn't pipeline ignores MaxInflight.
	HeartbeatTicks, MaxBatch, MaxInflight int
	// NoRounds makes each rejection count as one of the latest round. The model checker doesn't tell messages apart by
	// their rounds, so it would miss the runs in which the leader believes one.
	NoRounds bool
	// Explain asks the core for reasons.
	Explain bool
	// ElectionTicks and Random are for algorithms that elect.
	ElectionTicks int
	Random        func(n int) int
	// KeepBytes is how much of the log to keep behind a snapshot.
	KeepBytes int
	// These let a remote core save round trips, and may be nil. ReadyFollows reports whether the Tick, Step or Ready
	// that's being called will be followed by Ready, until that has nothing to do. TakeTurns lets other runs go on, so
	// that their calls can travel together.
	ReadyFollows func() bool
	TakeTurns    func()
}

// A Core is the algorithm on one node. The caller completes each Ready before it calls the core again.
type Core interface {
	Tick()
	Step(m Message)
	// Propose appends a command and returns its position. An error means that nothing was appended.
	Propose(command []byte) (index, term uint64, err error)
	// Lead makes the node the leader of a term later than after, or starts an election if the algorithm elects.
	Lead(after uint64)
	Ready() (rd Ready, ok bool)
	State() trace.State
	// Log is the log without its compacted part.
	Log() []Entry
}

// The roles in a State.
const (
	Follower  = "follower"
	Candidate = "candidate"
	Leader    = "leader"
)

// A Reader is a Core with linearizable reads. A read may be served once the entry at index is applied and AckedRound
// has reached round in the same term.
type Reader interface {
	ReadIndex() (round, index uint64, err error)
	AckedRound() uint64
}

// A Snapshotter is a Core that compacts its log.
type Snapshotter interface {
	// Applied is the position of the last entry handed out to be applied.
	Applied() (index, term uint64)
	// Compact drops the log that a persisted snapshot replaces. It returns the remaining log to persist, with Compacted
	// set, or nil if a newer snapshot exists. Every earlier Ready is complete.
	Compact(s Snapshot) *Save
}

// A Changer is a Core whose cluster can change its members.
type Changer interface {
	// ChangeMembers starts to replace the voters. An error means that nothing has happened.
	ChangeMembers(voters []string) error
	// TransferLeadership hands leadership over to another node.
	TransferLeadership(to string) error
	// Configs returns the latest configuration, and the one in force at the last entry handed out to be applied.
	Configs() (latest, applied Config)
}

// An Inspector is a Core that tells the page more than its State.
type Inspector interface {
	Detail() trace.Detail
}

// A Timed Core has an election timer.
type Timed interface {
	ElectionTimer() (elapsed, timeout int)
}

// A Config says whose majority decides.
type Config = trace.Config

// A Snapshot is the state machine after all entries up to Index.
type Snapshot struct {
	Index, Term uint64
	Data        []byte
	Config      Config // for Changers
}

// Position is that of the last entry that the snapshot covers.
func (s Snapshot) Position() trace.Position { return trace.Position{Index: s.Index, Term: s.Term} }

func (s Snapshot) String() string { return "snapshot " + s.Position().String() }

// A Ready is what the core wants done, in this order.
type Ready struct {
	Appends   []Message // send at once
	Save      *Save     // persist; nil if there's nothing
	Messages  []Message // send after that
	Committed []Entry   // apply
	Because   []string
}

// A Save is written to disk atomically.
type Save struct {
	// Record is passed to Start after a crash. It prints as a trace shows it.
	Record any
	// Term is the new current term, 0 if unchanged. Entries replace the log from their first index on.
	Term    uint64
	Entries []Entry
	// VotedFor is the vote in Term, unless that's 0.
	VotedFor string
	// Snapshot replaces the state machine, and everything in the log before Entries.
	Snapshot *Snapshot
	// Compacted says that Entries are all that remains of the log.
	Compacted bool
}

// An Entry is one entry of the log.
type Entry struct {
	Index, Term uint64
	Command     []byte
	// Config takes effect with this entry; nil if it doesn't change.
	Config *Config
}

// Position is the entry's index and term.
func (e Entry) Position() trace.Position { return trace.Position{Index: e.Index, Term: e.Term} }

// Content returns the entry as a trace has it. A command that's a string is shown without its quotes.
func (e Entry) Content() trace.Content {
	c := trace.Entry{Position: e.Position(), Config: e.Config}.Content()
	if len(e.Command) == 0 {
		return c
	}

	if err := json.Unmarshal(e.Command, &c.Text); err != nil {
		c.Text = string(e.Command)
	}
	return c
}

// A Message goes from one node to another.
type Message struct {
	From string
	To   string `modelcheck:"-"`
	// Body is passed to Step. It prints as a trace shows it.
	Body any
	// Term is the sender's current term.
	Term uint64
	// Appended, if not 0, acknowledges to the leader of Term that the sender has persisted the leader's log up to here.
	Appended uint64
	// Vote, if not empty, is the node that gets the sender's vote in Term.
	Vote string
	RPC  RPC `modelcheck:"-"`
	// Request is the referee's number for a leader's AppendEntries, which it gives the reply too. It's 0 if there's none.
	Request int `modelcheck:"-"`
}

// An RPC is what's in a message, in the terms of Figure 2.
type RPC struct {
	Kind Kind
	// Index and Term are the position of a candidate's last entry, of a snapshot's, or of the one before Entries.
	Index, Term  uint64
	Entries      []Entry
	LeaderCommit uint64
	// Success says that a vote is granted, or that entries are accepted.
	Success bool
	Round   uint64
}

// A Kind of message is the name of its body, or "" if it has none.
type Kind string

// The kinds of messages. Other is one that isn't in the paper, such as a pre-vote.
const (
	RequestVote          Kind = "RequestVote"
	RequestVoteReply     Kind = "RequestVoteReply"
	AppendEntries        Kind = "AppendEntries"
	AppendEntriesReply   Kind = "AppendEntriesReply"
	InstallSnapshot      Kind = "InstallSnapshot"
	InstallSnapshotReply Kind = "InstallSnapshotReply"
	Other                Kind = "other"
)

// Traced returns the message as a trace has it. Its fate is "" unless it's an unusual one, such as "LOST".
func (m Message) Traced(fate string) trace.Message {
	traced := trace.Describe(m.From, m.To, m.Body)
	traced.Fate = fate
	return traced
}

// Positions describes entries as a trace does: "1..2@1 3@2".
func Positions(entries []Entry) string {
	var all []trace.Position
	for _, e := range entries {
		all = append(all, e.Position())
	}
	return trace.Positions(all)
}

// Names returns the names of a cluster's nodes: n1, n2 and so on.
func Names(count int) []string {
	var names []string
	for i := range count {
		names = append(names, "n"+strconv.Itoa(i+1))
	}
	return names
}
