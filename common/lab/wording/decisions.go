package wording

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftworkbook/common/node/trace"
)

// maxDecisions limits the number of decisions kept for "trace", and maxTraceLines limits the number of lines shown.
const (
	maxDecisions  = 1000
	maxTraceLines = 24
)

// A decision is an action that a node took, or the reason for an action.
type decision struct {
	node, text string
	at         time.Time
}

// Decisions collects the nodes' decisions for the "trace" command. It is safe for concurrent use.
type Decisions struct {
	mu         sync.Mutex
	since      time.Time
	list       []decision
	incomplete bool
	previous   map[string]trace.Event // the latest step of each node
}

// NewDecisions returns an empty collection.
func NewDecisions() *Decisions { return &Decisions{previous: map[string]trace.Event{}} }

// Begin discards all steps taken so far, including any that the nodes haven't written yet.
func (d *Decisions) Begin() {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.since = time.Now()
	d.list = nil
}

// Miss marks the collection as incomplete, because a node's trace has been turned off.
func (d *Decisions) Miss() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.incomplete = true
}

// Latest returns the given node's latest step, or the zero value if there is none.
func (d *Decisions) Latest(node string) trace.Event {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.previous[node]
}

// Add extracts the decisions from one of a node's steps.
func (d *Decisions) Add(node string, step trace.Event) {
	if step.After.Role == "" {
		return // this step only reports the timer
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	previous := d.previous[node]
	d.previous[node] = step
	if step.Clock.Before(d.since) {
		return
	}

	for _, text := range slices.Concat(lostEntries(previous, step), decisionsIn(step)) {
		text = OneLine(trace.Names(text))

		// Skip duplicates. A stalled cluster repeats the same decisions with every heartbeat, and they must not push
		// out the ones that led to the stall.
		if !slices.ContainsFunc(d.list, func(old decision) bool { return old.node == node && old.text == text }) {
			d.list = append(d.list, decision{node: node, text: text, at: step.Clock})
		}
	}
	if extra := len(d.list) - maxDecisions; extra > 0 {
		d.list = d.list[extra:]
		d.incomplete = true
	}
}

// Take formats the decisions of the given nodes and then clears the whole collection.
func (d *Decisions) Take(nodes []string) string {
	d.mu.Lock()
	defer d.mu.Unlock()

	lines := decisionLines(d.list, nodes)
	if extra := len(lines) - maxTraceLines; extra > 0 {
		const half = maxTraceLines / 2
		lines = slices.Replace(lines, half, half+extra+1, fmt.Sprintf("(%d more lines)", extra+1))
	}
	if d.incomplete {
		lines = append(lines, "(some decisions are missing because there were too many)")
	}

	d.list = nil
	d.incomplete = false
	return cmp.Or(strings.Join(lines, "\n"), "no new decisions")
}

// decisionLines returns one line for each distinct decision, listing the nodes that made it. The lines are ordered by
// first occurrence.
func decisionLines(list []decision, nodes []string) (lines []string) {
	slices.SortStableFunc(list, func(a, b decision) int { return a.at.Compare(b.at) })

	var texts []string
	deciders := map[string][]string{}
	for _, d := range list {
		if !slices.Contains(nodes, d.node) {
			continue
		}
		if deciders[d.text] == nil {
			texts = append(texts, d.text)
		}
		deciders[d.text] = append(deciders[d.text], d.node)
	}

	for _, text := range texts {
		slices.Sort(deciders[text])
		lines = append(lines, strings.Join(slices.Compact(deciders[text]), " ")+": "+text)
	}
	return lines
}

// decisionsIn describes a step. It first lists the reasons that cite the paper or explain a refusal, and then the
// node's actions.
func decisionsIn(step trace.Event) (texts []string) {
	// A leader that removes itself commits its removal before it steps down.
	if step.Before.Role == "leader" && step.After.Role != "leader" && step.Before.Term == step.After.Term {
		texts = append(texts, committed(step, step.After.CommitIndex))
	}

	for _, reason := range step.Because {
		repeats := func(e trace.Content) bool { return announces(reason, e) }
		switch {
		case reason.Rule == "refused":
			texts = append(texts, reason.String())
		case reason.Section != "" && !slices.ContainsFunc(step.Entries, repeats):
			texts = append(texts, fmt.Sprintf("%s (%s)", reason.Text, reason.Section))
		}
	}

	texts = append(texts, roleChange(step.Before, step.After))
	texts = append(texts, logChanges(step)...)
	for _, m := range step.Send {
		texts = append(texts, decisionSent(m))
	}
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" })
}

func roleChange(before, after trace.State) string {
	same := before.Role == after.Role && before.Term == after.Term
	switch {
	case same || before.Role == "":
		return ""
	case after.Role == "leader":
		return fmt.Sprintf("became the leader of term %d", after.Term)
	case after.Role != "follower":
		return fmt.Sprintf("became a %s in term %d", after.Role, after.Term)
	case before.Role == "leader":
		return fmt.Sprintf("stepped down as the leader of term %d", before.Term)
	}
	return ""
}

func logChanges(step trace.Event) (texts []string) {
	truncated := slices.ContainsFunc(step.Because, func(r trace.Reason) bool { return r.Rule == "3." })
	for _, e := range step.Entries {
		if truncated || e.Index > step.Before.LastIndex { // skip the old entries at the start of a trace
			texts = append(texts, commitBefore(step, e), fmt.Sprintf("appended %d@%d %s", e.Index, e.Term, e.Text))
		}
	}

	if step.After.Role == "leader" {
		texts = append(texts, committed(step, step.After.CommitIndex))
	}
	for _, index := range step.Retries {
		texts = append(texts, fmt.Sprintf("recognized entry %d as a retry", index))
	}
	return texts
}

// commitBefore describes what a leader had committed in this step by the time it appended e, if e is a configuration.
// One step can commit a configuration, append the next and commit that too, and only its reasons record the order.
func commitBefore(step trace.Event, e trace.Content) string {
	var from, to uint64
	for _, reason := range step.Because {
		fmt.Sscanf(reason.Text, "commitIndex rises from %d to %d", &from, &to) // other reasons leave the numbers alone
		if announces(reason, e) && step.After.Role == "leader" {
			return committed(step, to)
		}
	}
	return ""
}

// committed describes a commit up to index, or returns "" if that index was committed before the step.
func committed(step trace.Event, index uint64) string {
	if index <= step.Before.CommitIndex {
		return ""
	}
	return fmt.Sprintf("committed up to index %d", index)
}

// announces reports whether a reason marks the node's switch to the configuration in e.
func announces(reason trace.Reason, e trace.Content) bool {
	return e.Config != nil && trace.Names(e.Config.String()) == reason.Text
}

// decisionSent describes the decision that an outgoing message conveys, or returns "" if there is none.
func decisionSent(m trace.Message) string {
	verdict := "rejected"
	if m.Fields.VoteGranted {
		verdict = "granted"
	}

	switch {
	case m.Kind == trace.RequestVoteReply:
		return fmt.Sprintf("%s %s's request for a vote in term %d", verdict, m.To, m.Term)
	case m.Kind == trace.PreVoteReply:
		return fmt.Sprintf("%s %s's request for a pre-vote", verdict, m.To)
	case m.Kind == trace.InstallSnapshot && m.Fields.Done:
		return fmt.Sprintf("sent snapshot %d@%d to %s", m.Fields.LastIncludedIndex, m.Fields.LastIncludedTerm, m.To)
	case m.Kind == trace.TimeoutNow:
		return fmt.Sprintf("told %s to start an election", m.To)
	}
	return ""
}

// lostEntries names the followers whose matchIndex a leader has lowered since its previous step.
func lostEntries(previous, step trace.Event) (texts []string) {
	detailed := previous.Detail != nil && step.Detail != nil
	if !detailed || previous.After.Term != step.After.Term {
		return nil
	}

	for _, old := range previous.Detail.Progress {
		lowered := func(p trace.Progress) bool { return p.Node == old.Node && p.MatchIndex < old.MatchIndex }
		if slices.ContainsFunc(step.Detail.Progress, lowered) {
			texts = append(texts, fmt.Sprintf("%s had acknowledged entry %d but has lost it", old.Node, old.MatchIndex))
		}
	}
	return texts
}
