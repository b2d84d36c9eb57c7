package lab

import (
	"context"
	"errors"
	"slices"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/netfault"
)

// runFault runs the commands that set and remove faults on links.
func (l *Lab) runFault(ctx context.Context, call grammar.Call) (string, error) {
	if l.forwarder == nil {
		return "", errors.New("this lab runs without the forwarder, so it can't inject link faults")
	}
	if call.Name == "heal" {
		return l.heal(call), nil
	}

	l.connectClient(ctx, call.Links)
	for _, link := range call.Links {
		switch call.Name {
		case "cut", "isolate", "partition":
			l.forwarder.Cut(link.From, link.To)
		case "stall":
			l.forwarder.Stall(link.From, link.To)
		case "slow":
			l.forwarder.Delay(link.From, link.To, call.Time)
		}
	}

	if slices.ContainsFunc(l.faults(), func(f netfault.Fault) bool { return overrides(f, call) }) {
		return call.Report() + ` (but an earlier fault still blocks messages; type "status" to see it)`, nil
	}
	return call.Report(), nil
}

// overrides reports whether a fault blocks a link that the user would expect to deliver messages after the call.
func overrides(f netfault.Fault, call grammar.Call) bool {
	named := slices.Contains(call.Links, grammar.Link{From: f.From, To: f.To})
	within := func(group []string) bool { return slices.Contains(group, f.From) && slices.Contains(group, f.To) }

	switch call.Name {
	case "stall":
		return named && f.Kind == "cut"
	case "slow":
		return named && f.Kind != "delay"
	case "partition":
		return slices.ContainsFunc(call.Groups, within) && f.Kind != "delay"
	}
	return false
}

// heal removes the faults from the call's links, or from all links if it names none, and returns the answer.
func (l *Lab) heal(call grammar.Call) string {
	before := len(l.faults())
	if len(call.Links) == 0 {
		l.forwarder.HealAll()
	}
	for _, link := range call.Links {
		l.forwarder.Heal(link.From, link.To)
	}

	switch before {
	case 0:
		return "nothing to heal: no link has a fault"
	case len(l.faults()):
		return `nothing to heal on this link; type "status" to see the faults`
	}
	return call.Report()
}

// connectClient opens the client's connections before a fault is applied to their links. Connecting is impossible once
// either direction is cut, and the user wants to see requests and responses get lost, rather than a failure to connect.
func (l *Lab) connectClient(ctx context.Context, links []grammar.Link) {
	for _, n := range l.running() {
		requests := grammar.Link{From: grammar.Client, To: n.ID}
		responses := grammar.Link{From: n.ID, To: grammar.Client}
		if slices.Contains(links, requests) || slices.Contains(links, responses) {
			l.connect(ctx, n, nil) // ignore errors, since a failed connection acts like a cut link
		}
	}
}

// faults returns the active link faults.
func (l *Lab) faults() []netfault.Fault {
	if l.forwarder == nil {
		return nil
	}
	return l.forwarder.Faults()
}

// faultNotes returns a warning if a command has added nodes while links between other nodes have faults, and otherwise
// nil. Faults belong to links, so a new node can reach even an isolated one. The parameter before lists the nodes that
// the lab had before the command ran.
//
// Known limit: a removed node that returns with a fault of its own gets no warning about those set in its absence.
func (l *Lab) faultNotes(command string, before []*node) []string {
	var affected []string
	for _, f := range l.faults() {
		if f.From != grammar.Client && f.To != grammar.Client {
			affected = append(affected, f.From, f.To)
		}
	}
	added := slices.DeleteFunc(l.nodes(), func(n *node) bool {
		return slices.Contains(before, n) || slices.Contains(affected, n.ID) // a node that returns keeps its old faults
	})

	// If a node appears during any other command, it was started by a command that "after" had scheduled.
	startsNodes := command == "add" || command == "replace" || command == "restart"
	if !startsNodes || len(affected) == 0 || len(added) == 0 {
		return nil
	}
	return []string{"the existing link faults don't apply to " + names(added)}
}
