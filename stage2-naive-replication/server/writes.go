package server

import (
	"encoding/json"
	"time"

	"raftworkbook/stage2-naive-replication/api"
	"raftworkbook/stage2-naive-replication/kv"
	"raftworkbook/stage2-naive-replication/naive"
)

// writes are the requests that change the store. Each waits here until a majority has it.
type writes struct {
	store   *kv.Store
	members *membership
	logf    func(format string, args ...any)

	pending map[writeID]*pendingRequest
}

// A writeID is the number that the core gave a write.
type writeID = uint64

func newWrites(c Config, store *kv.Store, members *membership) *writes {
	return &writes{
		store:   store,
		members: members,
		logf:    c.Logf,
		pending: map[writeID]*pendingRequest{},
	}
}

func (w *writes) count() int { return len(w.pending) }

// encodeCommand returns a write as the nodes replicate it.
func encodeCommand(r api.Request) json.RawMessage {
	command, err := json.Marshal(r)
	if err != nil {
		panic(err) // it was decoded from JSON
	}
	return command
}

// start begins to replicate a write, if this node is the leader.
func (w *writes) start(core *naive.Naive, p *pendingRequest) {
	number, err := core.Propose(p.command)
	if err != nil {
		p.fail(w.members.notLeader(w.members.leader))
		return
	}
	w.pending[number] = p
}

// apply executes a replicated write, and answers the client if it waits at this node: the request leaves w.pending,
// and gets the store's response (respond).
//
// The command is a line for api.DecodeRequest. If it's invalid, or its Kind isn't api.Write, it's logged and ignored.
func (w *writes) apply(e naive.Entry) {
	r, err := api.DecodeRequest(e.Command)
	if err != nil || r.Kind() != api.Write {
		w.logf("ignored a command that isn't a write: %.100q", e.Command)
		return
	}
	resp := w.store.Do(r)

	if p, ok := w.pending[e.Number]; ok {
		delete(w.pending, e.Number)
		p.respond(resp)
	}
}

// expire abandons the writes whose deadline has passed.
// The core must Abandon them too, or it would wait for their majority forever.
func (w *writes) expire(core *naive.Naive, now time.Time) {
	for id, p := range w.pending {
		if now.After(p.deadline) {
			core.Abandon(id)
			w.abandon(id, "no majority of the cluster replied in time")
		}
	}
}

func (w *writes) abandonAll(why string) {
	for id := range w.pending {
		w.abandon(id, why)
	}
}

// abandon stops waiting for a write. Its outcome is unknown, because some nodes may have executed it.
func (w *writes) abandon(id writeID, why string) {
	p := w.pending[id]
	delete(w.pending, id)
	p.fail(api.Errorf(api.Timeout, "%s; the write may or may not be applied", why))
}
