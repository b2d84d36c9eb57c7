package server

import (
	"encoding/json"
	"math/rand/v2"
	"time"

	"raftworkbook/stage6-compaction/api"
	"raftworkbook/stage6-compaction/kv"
	"raftworkbook/stage6-compaction/raft"
)

// writes are the requests that change the store. Each waits here until a majority has it.
type writes struct {
	store   *kv.Store
	members *membership
	logf    func(format string, args ...any)

	pending map[writeID]*pendingRequest
}

// A writeID is the index of a write's entry.
type writeID = raft.Index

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
	if r.Op == api.Register { // random, so that a client of another cluster doesn't have the same
		r.Session = 1 + rand.Uint64N(1<<53)
	}

	command, err := json.Marshal(r)
	if err != nil {
		panic(err) // it was decoded from JSON
	}
	return command
}

// start begins to replicate a write, if this node is the leader.
func (w *writes) start(core *raft.Raft, p *pendingRequest) {
	index, term, err := core.Propose(p.command)
	switch err {
	case nil:
		p.term = term
		w.pending[index] = p
	case raft.ErrNotLeader:
		p.fail(w.members.notLeader(core.Status().Leader))
	default:
		p.fail(errBusy)
	}
}

// apply executes a replicated write, and answers the client if it waits at this node.
func (w *writes) apply(e raft.Entry) {
	if len(e.Command) == 0 {
		return // not a write, such as the empty entry that starts a term
	}

	r, err := api.DecodeRequest(e.Command)
	if err != nil || r.Kind() != api.Write {
		w.logf("ignored a command that isn't a write: %.100q", e.Command)
		return
	}
	resp := w.store.Apply(uint64(e.Index), r)

	// The term counts too, because another leader may have put a different entry at the same index.
	if p, ok := w.pending[e.Index]; ok && p.term == e.Term {
		delete(w.pending, e.Index)
		p.respond(resp)
	}
}

// expire abandons the writes whose deadline has passed.
func (w *writes) expire(now time.Time) {
	for id, p := range w.pending {
		if now.After(p.deadline) {
			w.abandon(id, "no majority of the cluster replied in time")
		}
	}
}

func (w *writes) abandonAll(why string) {
	for id := range w.pending {
		w.abandon(id, why)
	}
}

// abandon stops waiting for a write. Its outcome is unknown, because a leader may still commit it.
func (w *writes) abandon(id writeID, why string) {
	p := w.pending[id]
	delete(w.pending, id)
	p.fail(api.Errorf(api.Timeout, "%s; the write may or may not be applied", why))
}
