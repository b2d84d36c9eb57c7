package server

import (
	"fmt"

	jsonv2 "github.com/go-json-experiment/json" // several times faster than encoding/json for log entries
	"github.com/go-json-experiment/json/jsontext"

	"raftworkbook/stage6-compaction/raft"
)

// Protocol is the version of the protocol between nodes. It's the stage's number, so nodes of different stages reject
// each other. A node ignores fields that it doesn't know, so if you add a field that older nodes must not ignore,
// change the version to a number that no stage uses.
const Protocol = 6

// deliver decodes a message from another node and puts it into the inbox for the next turn. If it waited for the lock
// instead, each connection could deliver only one message per fsync.
func (n *Node) deliver(from string, line []byte) error {
	var m envelope
	err := jsonv2.Unmarshal(line, &m)
	misdirected := m.From != from || m.To != n.ID
	if err != nil || misdirected {
		return fmt.Errorf("invalid message from %s to %s: it is malformed, or names other nodes", from, n.ID)
	}

	select {
	case n.inbox <- m:
		n.askForTurn()
	case <-n.ctx.Done():
	}
	return nil
}

// sameBytes makes the encoder leave commands unchanged, so that all logs are equal byte for byte.
var sameBytes = jsonv2.JoinOptions(
	jsontext.PreserveRawStrings(true),
	jsontext.AllowInvalidUTF8(true),
	jsontext.AllowDuplicateNames(true),
)

// send hands the messages to the transport, and never blocks. A chunk of a snapshot has to be loaded from disk first.
func (n *Node) send(messages []raft.Message) {
	for _, m := range messages {
		e := n.staleness.wrap(m, n.now)
		if m.InstallSnapshot != nil {
			n.loadAndSend(e)
		} else {
			n.sendLine(e)
		}
	}
}

// sendLine encodes a message as a line of JSON and hands it to the transport.
func (n *Node) sendLine(e envelope) {
	line, err := jsonv2.Marshal(e, sameBytes)
	if err != nil {
		panic(err) // can't happen: the commands are already valid JSON
	}
	n.transport.Send(e.To, append(line, '\n'))
}
