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
	if call.Name == "heal" && len(call.Links) == 0 {
		l.forwarder.HealAll()
		return call.Report(), nil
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
		case "heal":
			l.forwarder.Heal(link.From, link.To)
		}
	}
	return call.Report(), nil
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
