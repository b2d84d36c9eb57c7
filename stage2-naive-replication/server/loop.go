package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"

	"raftworkbook/stage2-naive-replication/naive"
)

// protocol is the version of the messages between nodes.
const protocol = 1

// tick is the interval of the event loop's timer. Deadlines are checked at least that often.
const tick = 10 * time.Millisecond

// run is the event loop. It does one iteration, called a turn, whenever the core has new input, and with each tick.
func (n *Node) run() {
	ticks := time.Tick(tick)
	for !n.stopped() {
		select {
		case <-n.turnWanted:
		case <-ticks:
		case <-n.ctx.Done():
			return
		}

		n.mu.Lock()
		n.handleReady()
		n.wake()
		n.mu.Unlock()
	}
}

// askForTurn makes the event loop take a turn soon.
func (n *Node) askForTurn() {
	select {
	case n.turnWanted <- struct{}{}:
	default: // a turn has been asked for already
	}
}

// deliver passes a message from another node to the core.
func (n *Node) deliver(from string, line []byte) error {
	var m naive.Message
	err := json.Unmarshal(line, &m)
	misdirected := m.From != from || m.To != n.ID
	if err != nil || misdirected {
		return fmt.Errorf("not a message from %s to %s: %.100q", from, n.ID, line)
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.core.Step(m)
	n.askForTurn()
	return nil
}

// handleReady applies the entries and sends the messages that the core has ready.
func (n *Node) handleReady() {
	rd, ok := n.core.Ready()
	if !ok {
		return
	}

	for _, e := range rd.Committed {
		n.apply(e)
	}
	n.send(rd.Messages)
}

// send passes messages to the transport, which never blocks.
func (n *Node) send(messages []naive.Message) {
	for _, m := range messages {
		var line bytes.Buffer
		encoder := json.NewEncoder(&line)
		encoder.SetEscapeHTML(false) // passes the commands on as they are
		if err := encoder.Encode(m); err != nil {
			panic(err) // its commands are JSON already
		}
		n.transport.Send(m.To, line.Bytes())
	}
}
