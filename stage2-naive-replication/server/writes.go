package server

import (
	"bytes"
	"encoding/json"
	"time"

	"raftworkbook/stage2-naive-replication/api"
	"raftworkbook/stage2-naive-replication/naive"
)

// A pendingWrite is a client's write that is waiting for its entry to be applied.
type pendingWrite struct {
	applied  bool
	response api.Response
}

// write replicates a request and returns the store's response once a majority has acknowledged it. If that doesn't
// happen by the deadline, the outcome is unknown, because some followers may have applied the write. Either way,
// neither the node nor its core keeps track of the write afterwards.
func (n *Node) write(r api.Request, deadline time.Time) api.Response {
	command := encodeCommand(r)

	n.mu.Lock()
	defer n.mu.Unlock()

	// 1. Propose the write.
	number, err := n.core.Propose(command)
	if err != nil {
		return n.notLeader()
	}

	// 2. Wait while the event loop sends the entry to the followers and applies it.
	w := &pendingWrite{}
	n.writes[number] = w
	n.await(deadline, func() bool { return w.applied })
	delete(n.writes, number)

	// 3. Respond.
	if !w.applied {
		n.core.Abandon(number)
		return fail(api.Timeout, "no majority acknowledged the write in time; it may or may not be applied")
	}
	return w.response
}

// encodeCommand encodes a write as the command that the nodes replicate.
func encodeCommand(r api.Request) json.RawMessage {
	r.Concurrent = false // only matters to the client's connection

	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false) // otherwise each < would take six bytes
	if err := encoder.Encode(r); err != nil {
		panic(err) // can't happen: the request was decoded from JSON
	}
	return bytes.TrimSpace(line.Bytes())
}

// apply executes a replicated write on the store and hands the response to the client, if one is waiting on this node.
// Any other command is logged and ignored.
func (n *Node) apply(e naive.Entry) {
	r, isWrite := api.DecodeCommand(e.Command)
	if !isWrite {
		n.Logf("ignored a command that isn't a write")
		return
	}
	resp := n.store.Do(r)

	if w, ok := n.writes[e.Number]; ok {
		w.applied = true
		w.response = resp
	}
}
