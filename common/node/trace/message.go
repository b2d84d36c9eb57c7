package trace

// These are the message kinds, each annotated with the fields that it may set. Messages and fields from Figures 2 and
// 13 use the paper's names.
const (
	AppendEntries        = "AppendEntries"        // prevLogIndex prevLogTerm entries leaderCommit round
	AppendEntriesReply   = "AppendEntriesReply"   // success index hintIndex hintTerm round
	RequestVote          = "RequestVote"          // lastLogIndex lastLogTerm force
	RequestVoteReply     = "RequestVoteReply"     // voteGranted
	PreVote              = "PreVote"              // lastLogIndex lastLogTerm
	PreVoteReply         = "PreVoteReply"         // voteGranted
	InstallSnapshot      = "InstallSnapshot"      // lastIncludedIndex lastIncludedTerm offset bytes done round
	InstallSnapshotReply = "InstallSnapshotReply" // lastIncludedIndex offset done round
	TimeoutNow           = "TimeoutNow"

	// These kinds are exchanged between a client and a node, and also between nodes in stage 2. Their Text is short
	// enough to use as a label.
	ClientRequest  = "Request"  // op key value session seq within
	ClientResponse = "Response" // ok value notSwapped staleness
)

// A Message goes from one node to another, or between a client and a node.
type Message struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Kind is empty if the message isn't in the workbook's format.
	Kind   string `json:"kind,omitempty"`
	Term   uint64 `json:"term,omitempty"`
	Fields Fields `json:"fields,omitzero"`
	// Key is a hash of the content, so it's the same at the sender, in the network and at the receiver.
	Key  string `json:"key,omitempty"`
	Text string `json:"text,omitempty"`
	// Fate records anything unusual that the network is known to have done with the message, such as "LOST".
	Fate string `json:"fate,omitempty"`
}

// IsHeartbeat reports whether the message is an AppendEntries without entries.
func (m Message) IsHeartbeat() bool { return m.Kind == AppendEntries && len(m.Fields.Entries) == 0 }

// Fields is the union of the fields of all message kinds. See a stage's raft/message.go for their meanings.
type Fields struct {
	PrevLogIndex uint64 `json:"prevLogIndex,omitempty"`
	PrevLogTerm  uint64 `json:"prevLogTerm,omitempty"`
	Entries      []Run  `json:"entries,omitempty"`
	LeaderCommit uint64 `json:"leaderCommit,omitempty"`
	Success      bool   `json:"success,omitempty"`
	Index        uint64 `json:"index,omitempty"`
	HintIndex    uint64 `json:"hintIndex,omitempty"`
	HintTerm     uint64 `json:"hintTerm,omitempty"`
	Round        uint64 `json:"round,omitempty"`

	LastLogIndex uint64 `json:"lastLogIndex,omitempty"`
	LastLogTerm  uint64 `json:"lastLogTerm,omitempty"`
	Force        bool   `json:"force,omitempty"`
	VoteGranted  bool   `json:"voteGranted,omitempty"`

	LastIncludedIndex uint64 `json:"lastIncludedIndex,omitempty"`
	LastIncludedTerm  uint64 `json:"lastIncludedTerm,omitempty"`
	Offset            uint64 `json:"offset,omitempty"`
	Bytes             int    `json:"bytes,omitempty"`
	Done              bool   `json:"done,omitempty"`

	Op         string `json:"op,omitempty"`
	Key        string `json:"key,omitempty"`
	Value      string `json:"value,omitempty"` // the value written by a request or returned in a response
	Session    uint64 `json:"session,omitempty"`
	Seq        uint64 `json:"seq,omitempty"`
	OK         bool   `json:"ok,omitempty"`
	NotSwapped bool   `json:"notSwapped,omitempty"` // a cas found a different value

	Within    string `json:"within,omitempty"`    // the staleness that a read accepts, as in "1s"
	Staleness uint64 `json:"staleness,omitempty"` // how stale the value in a response may be, in milliseconds
}
