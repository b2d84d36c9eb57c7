// Package trace is the format in which a node explains what it does: what it received, its state before and after, the
// reasons for its decisions, and what it persists, sends and commits. The simulator's reports, the golden traces and
// the output of a running node all use it.
//
// An [Event] can be printed as text for people, or as one line of JSON for programs. It may hold data from
// unauthenticated peers, so both forms escape what can't be printed and bound the length of everything.
//
// A running node collects each event in a [Turn]. The wording is here, so a stage only converts its own types.
package trace

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"
)

// An Event is one step of a node: it takes its inputs, then does what they require. Empty fields are left out.
type Event struct {
	// Uptime is when it happened, since the start of the node or the simulation. A script has no time.
	Uptime *time.Duration `json:"uptime,omitempty"`
	// Clock is when a running node had taken its inputs, and not yet sent anything. On one machine, it puts the steps
	// of all nodes in the order of cause and effect.
	Clock time.Time `json:"clock,omitzero"`
	Node  string    `json:"node"`
	// Inputs arrived since the previous event. There may be none: one step can leave work for the next.
	Inputs []Input `json:"inputs,omitempty"`
	// Before and After are the node's state before and after the step.
	Before  State     `json:"before,omitzero"`
	After   State     `json:"after,omitzero"`
	Because []Reason  `json:"because,omitempty"`
	Send    []Message `json:"send,omitempty"`

	// These are only for people: what the node saves, the positions that it applies, and those at the end of its log.
	Persist string `json:"persist,omitempty"`
	Commit  string `json:"commit,omitempty"`
	Log     string `json:"log,omitempty"`

	// String leaves out the fields from here on. For a Minor event, it returns nothing at all.
	Minor  bool    `json:"minor,omitempty"`
	Detail *Detail `json:"detail,omitempty"`
	// Entries are those that the node saves. When a trace begins, they're those that it has. MaxLog at most.
	Entries []Content `json:"entries,omitempty"`
	// Retries are the indexes of entries applied in this step, to which their session already had a response.
	Retries []uint64 `json:"retries,omitempty"`
	// Store is set if the node's store may have changed.
	Store *Store `json:"store,omitempty"`
	// Timer is the election timer. If nothing else has changed, the event reports only this.
	Timer Timer `json:"timer,omitzero"`
}

// An Input is one thing that a node received.
type Input struct {
	// Kind is recv, request or lead. The simulator also has start, tick, continue, propose, read, serve, change,
	// transfer and compact, and its faults.
	Kind string `json:"kind"`
	Text string `json:"text,omitempty"`
	// Message is set if Kind is recv or drop.
	Message *Message `json:"message,omitempty"`
}

// Received returns the input of a node that receives a message.
func Received(m Message) Input { return Input{Kind: "recv", Message: &m} }

// A State is a node's status.
type State struct {
	Node         string `json:"node"`
	Role         string `json:"role"`
	Term         uint64 `json:"term"`
	Leader       string `json:"leader,omitempty"`
	LastIndex    uint64 `json:"last_index"`
	LastTerm     uint64 `json:"last_term"`
	CommitIndex  uint64 `json:"commit_index"`
	AppliedIndex uint64 `json:"applied_index"`
}

// A Position is an entry's index and term. It prints as 7@2: index 7, term 2.
type Position struct {
	Index, Term uint64
}

func (p Position) String() string { return fmt.Sprintf("%d@%d", p.Index, p.Term) }

// Positions formats positions in rising order. Consecutive ones of the same term become a range: 1..3@1 4@2.
func Positions(all []Position) string {
	var parts []string
	for _, run := range Runs(all) {
		if run.First == run.Last {
			parts = append(parts, fmt.Sprintf("%d@%d", run.Last, run.Term))
		} else {
			parts = append(parts, fmt.Sprintf("%d..%d@%d", run.First, run.Last, run.Term))
		}
	}
	return strings.Join(parts, " ")
}

// A Run is the entries from First to Last, which have the same term.
type Run struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
	Term  uint64 `json:"term"`
}

// Runs joins the positions that are consecutive and of one term.
func Runs(all []Position) []Run {
	var runs []Run
	for i, p := range all {
		continues := i > 0 && all[i-1] == Position{Index: p.Index - 1, Term: p.Term}
		if !continues {
			runs = append(runs, Run{First: p.Index, Term: p.Term})
		}
		runs[len(runs)-1].Last = p.Index
	}
	return runs
}

// Line is the event as one line of JSON, with its newline.
func (e Event) Line() []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false) // keeps n1>n2 readable

	if err := encoder.Encode(e.Clean()); err != nil {
		panic(err) // impossible: it has only strings and numbers
	}
	return b.Bytes()
}
