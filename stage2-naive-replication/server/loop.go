package server

import (
	"encoding/json"
	"fmt"
	"time"

	"raftworkbook/stage2-naive-replication/naive"
)

// protocol is the version of the messages between nodes.
const protocol = 1

// tick is how often the event loop looks at the time.
const tick = 10 * time.Millisecond

// run is the event loop. Each turn takes in what has arrived, does what the core then wants, and answers clients.
func (n *Node) run() {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()

	for {
		select {
		case p := <-n.requests:
			n.startRequest(p)
		case m := <-n.inbox:
			n.core.Step(m)
		case now := <-ticker.C:
			n.expireRequests(now)
		case <-n.ctx.Done():
			return
		}

		n.handleReady()
	}
}

// deliver passes a message from another node to the event loop.
func (n *Node) deliver(from string, line []byte) error {
	var m naive.Message
	err := json.Unmarshal(line, &m)
	misdirected := m.From != from || m.To != n.ID
	if err != nil || misdirected {
		return fmt.Errorf("not a message from %s to %s: %.100q", from, n.ID, line)
	}

	select {
	case n.inbox <- m:
	case <-n.ctx.Done():
	}
	return nil
}

// startRequest passes a request to the place where it waits.
func (n *Node) startRequest(p *pendingRequest) {
	waiting := n.writes.count()

	switch {
	case waiting >= maxWaiting:
		p.fail(errBusy)
	default:
		n.writes.start(n.core, p)
	}
}

// handleReady does what the core wants.
func (n *Node) handleReady() {
	rd, ok := n.core.Ready()
	if !ok {
		return
	}

	for _, e := range rd.Committed {
		n.writes.apply(e)
	}
	n.send(rd.Messages)
}

// send passes messages to the transport, which never blocks.
func (n *Node) send(messages []naive.Message) {
	for _, m := range messages {
		line, err := json.Marshal(m)
		if err != nil {
			panic(err) // its commands are JSON already
		}
		n.transport.Send(m.To, append(line, '\n'))
	}
}

// expireRequests answers the requests whose deadline has passed.
func (n *Node) expireRequests(now time.Time) {
	n.writes.expire(n.core, now)
}

// cleanUp runs when the event loop has ended. It answers every request that still waits.
func (n *Node) cleanUp() {
	reason := shuttingDown(n.ID)
	n.writes.abandonAll(reason.Message)
}
