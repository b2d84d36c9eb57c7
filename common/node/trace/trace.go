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
)

// An Event is one step of a node: it takes its inputs, then does what they require. Empty fields are left out.
type Event struct {
	// Time is when it happened, by the clock of the program that recorded it.
	Time string `json:"time,omitempty"`
	Node string `json:"node"`
	// Inputs arrived since the previous event. There may be none: one step can leave work for the next.
	Inputs []Input `json:"inputs,omitempty"`
	// Before and After are the node's state before and after the step.
	Before State `json:"before,omitzero"`
	After  State `json:"after,omitzero"`
	// Because lists the reasons.
	Because []string  `json:"because,omitempty"`
	Persist string    `json:"persist,omitempty"`
	Send    []Message `json:"send,omitempty"`
	// Commit and Log are positions in the log, formatted by Positions.
	Commit string `json:"commit,omitempty"`
	Log    string `json:"log,omitempty"`
}

// An Input is one thing that a node received, for example {"recv", "n1", "t1 append ..."} or {"tick", "", ""}.
type Input struct {
	Kind string `json:"kind"`
	From string `json:"from,omitempty"`
	Text string `json:"text,omitempty"`
}

// A Message is one that a node sends.
type Message struct {
	From string `json:"from"`
	To   string `json:"to"`
	Text string `json:"text"`
	// Fate is what the network does with it, if that's known and unusual: LOST.
	Fate string `json:"fate,omitempty"`
}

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
	for len(all) > 0 {
		n := runLength(all)
		if n == 1 {
			parts = append(parts, all[0].String())
		} else {
			parts = append(parts, fmt.Sprintf("%d..%v", all[0].Index, all[n-1]))
		}
		all = all[n:]
	}
	return strings.Join(parts, " ")
}

// runLength returns how many positions at the start are consecutive and of one term.
func runLength(all []Position) int {
	for i, p := range all {
		if p.Term != all[0].Term || p.Index != all[0].Index+uint64(i) {
			return i
		}
	}
	return len(all)
}

// Line is the event as one line of JSON, with its newline.
func (e Event) Line() []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false) // keeps n1>n2 readable

	if err := encoder.Encode(e.clean(id)); err != nil {
		panic(err) // impossible: it has only strings and numbers
	}
	return b.Bytes()
}
