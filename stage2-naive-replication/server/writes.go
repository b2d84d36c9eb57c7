package server

import (
	"bytes"
	"encoding/json"
	"time"

	"raftworkbook/stage2-naive-replication/api"
	"raftworkbook/stage2-naive-replication/naive"
)

// A pendingWrite waits until its entry is applied.
type pendingWrite struct {
	applied  bool
	response api.Response
}

// write replicates a request, and returns the store's response once a majority has it. If none has by the deadline, the
// outcome is unknown, because some followers may have applied it. Afterwards, the node and its core have forgotten it.
func (n *Node) write(r api.Request, deadline time.Time) api.Response {
	command := encodeCommand(r)

	n.mu.Lock()
	defer n.mu.Unlock()

	// 1. Propose it.
	number, err := n.core.Propose(command)
	if err != nil {
		return n.notLeader()
	}

	// 2. Let the event loop send it to the followers, and wait until it's applied.
	w := &pendingWrite{}
	n.writes[number] = w
	n.await(deadline, func() bool { return w.applied })
	delete(n.writes, number)

	// 3. Respond.
	if !w.applied {
		n.core.Abandon(number)
		return fail(api.Timeout, "no majority acknowledged it in time; the write may or may not be applied")
	}
	return w.response
}

// encodeCommand returns a write as the nodes replicate it.
func encodeCommand(r api.Request) json.RawMessage {
	r.Concurrent = false // it's about the connection, not about the store

	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false) // or each < would take six bytes
	if err := encoder.Encode(r); err != nil {
		panic(err) // it was decoded from JSON
	}
	return bytes.TrimSpace(line.Bytes())
}

// apply executes a replicated write on the store, and passes the response to its client if that waits at this node.
// Any other command is logged and ignored.
func (n *Node) apply(e naive.Entry) {
	r, isWrite := api.DecodeCommand(e.Command)
	if !isWrite {
		n.Logf("ignored a command that isn't a write: %.100q", e.Command)
		return
	}
	resp := n.store.Do(r)

	if w, ok := n.writes[e.Number]; ok {
		w.applied = true
		w.response = resp
	}
}
