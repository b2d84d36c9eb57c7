package trace

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
)

// An event has the last MaxLog entries of a log at most, and the first MaxKeys keys of a store.
const (
	MaxLog  = 64
	MaxKeys = 12
)

// A Detail is what a node knows after a step, besides its State. Only the player in the browser shows it. A stage
// leaves out what it doesn't have.
type Detail struct {
	// Log has the terms of the log's last entries, MaxLog at most. The entries up to Compacted are gone.
	Log       []Run  `json:"log,omitempty"`
	Compacted uint64 `json:"compacted,omitempty"`

	// Config says whose majority decides. It's from the entry at ConfigIndex, if members can change. A node that waits
	// to join has no voters.
	Config
	ConfigIndex uint64 `json:"config_index,omitempty"`
	// Cluster is the ID of the node's cluster, if it has one. Safety properties hold only within a cluster.
	Cluster string `json:"cluster,omitempty"`

	VotedFor string `json:"voted_for,omitempty"`
	// Votes are those that a candidate or a pre-candidate has got, or that a leader has won with.
	Votes []string `json:"votes,omitempty"`

	// Progress is what a leader knows about each node, also about itself.
	Progress []Progress `json:"progress,omitempty"`
	// Reads are the linearizable reads that wait at a leader.
	Reads Reads `json:"reads,omitzero"`

	// SnapshotIndex is the last index that the latest snapshot covers. SnapshotReceived is how many bytes the node has
	// of one that it's receiving.
	SnapshotIndex    uint64 `json:"snapshot_index,omitempty"`
	SnapshotReceived int    `json:"snapshot_received,omitempty"`
}

// SetDetail sets the event's Detail to d, and fills in its Log from log, the last positions of the node's log.
func (e *Event) SetDetail(d Detail, log []Position) {
	d.Log = Runs(last(log, MaxLog))
	e.Detail = &d
}

// A Config says whose majority decides: that of Voters, and if it's joint that of Next too. Next are the future voters,
// nil if no change is under way. Until it's joint, those that are only in Next are learners.
type Config struct {
	Voters []string `json:"voters,omitempty"`
	Next   []string `json:"next,omitempty"`
	Joint  bool     `json:"joint,omitempty"`
}

// String names the step of a change that a configuration stands for. "replace n3 n4" goes through these:
//
//	members n1 n2 n3, learners n4, leaving n3
//	joint: old members n1 n2 n3, new members n1 n2 n4
//	members n1 n2 n4
func (c Config) String() string {
	text := "members " + cmp.Or(strings.Join(c.Voters, " "), "none")
	if c.Joint {
		return "joint: old " + text + ", new members " + strings.Join(c.Next, " ")
	}
	if c.Next == nil {
		return text
	}

	if learners := without(c.Next, c.Voters); len(learners) > 0 {
		text += ", learners " + strings.Join(learners, " ")
	}
	if leaving := without(c.Voters, c.Next); len(leaving) > 0 {
		text += ", leaving " + strings.Join(leaving, " ")
	}
	return text
}

// without returns the IDs that aren't among the others.
func without(ids, others []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(others, id) })
}

// Equal reports whether two configurations are the same. The order of the voters matters.
func (c Config) Equal(d Config) bool {
	return slices.Equal(c.Voters, d.Voters) && slices.Equal(c.Next, d.Next) && c.Joint == d.Joint
}

// Progress is what a leader knows about one node.
type Progress struct {
	Node       string `json:"node"`
	MatchIndex uint64 `json:"match_index"`
	NextIndex  uint64 `json:"next_index"`
	// AckedRound is the latest round that the node has acknowledged.
	AckedRound uint64 `json:"acked_round,omitempty"`
	// The node has SnapshotOffset of the SnapshotSize bytes that the leader is sending.
	SnapshotOffset int `json:"snapshot_offset,omitempty"`
	SnapshotSize   int `json:"snapshot_size,omitempty"`
}

// Reads counts the reads that wait. The oldest waits until a majority has acknowledged Round, and the entry at Index is
// applied.
type Reads struct {
	Count int    `json:"count"`
	Round uint64 `json:"round"`
	Index uint64 `json:"index"`
}

// A Timer is an election timer, in milliseconds. A leader has the zero Timer.
type Timer struct {
	Elapsed int `json:"elapsed"`
	Timeout int `json:"timeout"`
}

// A Content says what an entry holds.
type Content struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Text is "put x 1", "no-op" or "members n1 n2", for example.
	Text   string  `json:"text"`
	Config *Config `json:"config,omitempty"`
	// Session and Seq identify a write, so all its retries have the same values.
	Session uint64 `json:"session,omitempty"`
	Seq     uint64 `json:"seq,omitempty"`
}

// A Store has a node's first keys, in their order. More says that there are others.
type Store struct {
	Pairs []Pair `json:"pairs"`
	More  bool   `json:"more,omitempty"`
}

// A Pair is a key and its value. Long ones are cut, and end with a checksum, so that different ones still differ.
type Pair struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// NewStore returns what's shown of a store that begins with these values. more says that it has others.
func NewStore(values map[string]string, more bool) Store {
	keys := slices.Sorted(maps.Keys(values))
	if len(keys) > MaxKeys {
		keys = keys[:MaxKeys]
		more = true
	}

	s := Store{Pairs: []Pair{}, More: more}
	for _, key := range keys {
		s.Pairs = append(s.Pairs, Pair{Key: abridge(key), Value: abridge(values[key])})
	}
	return s
}

// abridge returns a short, printable text as it is, and of any other the beginning and a checksum.
func abridge(s string) string {
	shown := bounded(s, MaxShown)
	if shown == s {
		return s
	}
	return fmt.Sprintf("%s (%08x)", shown, crc32.ChecksumIEEE([]byte(s)))
}
