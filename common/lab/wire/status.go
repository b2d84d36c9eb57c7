package wire

import (
	"fmt"

	"github.com/go-json-experiment/json"

	"raftworkbook/common/lab/grammar"
)

// A Status is a node's response to a status request. It combines the fields of every stage's api.NodeStatus, where they
// are documented.
type Status struct {
	Node    Optional[string] `json:"node"`
	Keys    Optional[int]    `json:"keys"`
	Clients Optional[int]    `json:"clients"`

	Role   Optional[string] `json:"role"`
	Leader Optional[string] `json:"leader"`
	Peers  Optional[int]    `json:"peers"`

	Term         Optional[uint64] `json:"term"`
	LastIndex    Optional[uint64] `json:"last_index"`
	CommitIndex  Optional[uint64] `json:"commit_index"`
	AppliedIndex Optional[uint64] `json:"applied_index"`
	StalenessMS  Optional[uint64] `json:"staleness_ms"`

	SnapshotIndex Optional[uint64] `json:"snapshot_index"`
	LogBytes      Optional[int64]  `json:"log_bytes"`

	ID       Optional[string] `json:"id"`
	Cluster  Optional[string] `json:"cluster"`
	MissedBy Optional[string] `json:"missed_by"`
}

// ReadStatus returns the status in a response. It ignores unknown fields, because a reader's node may report more.
func (r Response) ReadStatus() (Status, error) {
	var s Status
	if err := json.Unmarshal(r.Status, &s); err != nil {
		return Status{}, fmt.Errorf("%w; the status is %s", err, grammar.ShortenTo(string(r.Status), maxQuoted))
	}
	return s, nil
}

// An Optional is a field that a node may omit, as earlier stages and other implementations do. If the field is omitted,
// Value is zero.
type Optional[T any] struct {
	Value   T
	Present bool
}

// UnmarshalJSON treats null like an omitted field.
func (o *Optional[T]) UnmarshalJSON(text []byte) error {
	o.Present = string(text) != "null"
	return json.Unmarshal(text, &o.Value)
}
