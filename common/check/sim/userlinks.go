package sim

import (
	"raftworkbook/common/check/core"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wording"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/recording"
)

// runFault runs the commands that set and remove faults on links.
func (c *Cluster) runFault(call grammar.Call) (task, error) {
	links := call.Links
	if len(links) == 0 {
		links = allLinks()
	}

	for _, l := range links {
		switch link := c.link(l); call.Name {
		case "cut", "isolate", "partition":
			link.cutUntil = forever
		case "stall":
			link.stalled = true
		case "slow":
			link.slow = call.Time
		case "heal":
			link.heal()
		}
	}

	c.recordFaults()
	return answered(call.Report()), nil
}

// heal removes the faults of a link, and sends what it has held back.
func (l *linkState) heal() {
	held := l.held
	*l = linkState{lastArrival: l.lastArrival}
	for _, send := range held {
		send()
	}
}

// allLinks returns both directions of all links that there can be.
func allLinks() (links []grammar.Link) {
	ends := append([]string{grammar.Client}, core.Names(maxNodes)...)
	for _, from := range ends {
		for _, to := range ends {
			if from != to {
				links = append(links, grammar.Link{From: from, To: to})
			}
		}
	}
	return links
}

func (c *Cluster) link(l grammar.Link) *linkState {
	switch grammar.Client {
	case l.From:
		return &c.client.requests[c.node(l.To).number]
	case l.To:
		return &c.client.responses[c.node(l.From).number]
	}
	return &c.network[c.node(l.From).number][c.node(l.To).number]
}

// faults returns those that are set now.
func (c *Cluster) faults() (faults []wording.Fault) {
	for _, l := range allLinks() {
		link := c.link(l)
		if link.cutUntil == forever {
			faults = append(faults, wording.Fault{From: l.From, To: l.To, Kind: "cut"})
		}
		if link.slow > 0 {
			faults = append(faults, wording.Fault{From: l.From, To: l.To, Kind: "delay", Delay: link.slow})
		}
		if link.stalled {
			faults = append(faults, wording.Fault{From: l.From, To: l.To, Kind: "stall"})
		}
	}
	return faults
}

func (c *Cluster) recordFaults() {
	faults := []recording.Fault{} // not nil, because it's an event that there are none
	for _, f := range c.faults() {
		delay := recording.Milliseconds(f.Delay)
		faults = append(faults, recording.Fault{From: f.From, To: f.To, Kind: f.Kind, Delay: delay})
	}
	c.add(recording.Event{Faults: faults})
}

// carry takes a message from the user's client to a node, or back.
func (c *Cluster) carry(m trace.Message, arrive func()) {
	link := c.link(grammar.Link{From: m.From, To: m.To})
	sent := c.now

	switch {
	case link.cutUntil == forever:
		c.showMessage(m, sent, true)
	case link.stalled:
		link.hold(func() { c.carry(m, arrive) })
	default:
		c.after(c.Delay.min+link.slow, func() {
			receiver := c.node(m.To)
			c.showMessage(m, sent, receiver != nil && !receiver.isUp())
			arrive()
		})
	}
}
