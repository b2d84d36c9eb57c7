package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"raftworkbook/common/node/host"
	"raftworkbook/stage5-election/api"
)

// run is the event loop. Each turn feeds the available inputs to the core and then handles the core's output.
func (n *etcdRaft) run() {
	defer n.disk.Close()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()

	for {
		select {
		case r := <-n.requests:
			n.startRequest(r)
		case m := <-n.inbox:
			n.step(m)
		case f := <-n.calls:
			f()
		case now := <-ticker.C:
			n.core.Tick()
			n.expire(now)
		case <-n.ctx.Done():
			return
		}

		runtime.Gosched() // let other goroutines queue their input, so that it shares this turn's fsync
		for range len(n.inbox) {
			n.step(<-n.inbox)
		}
		for range len(n.requests) {
			n.startRequest(<-n.requests)
		}

		if err := n.handleReady(); err != nil { // fatal: the node must not act on unsaved state, or skip an entry
			n.stop(err)
		}
	}
}

// stop reports why the node can't go on, and ends the process.
func (n *etcdRaft) stop(reason error) {
	fmt.Fprintln(os.Stderr, host.Stamp(fmt.Sprintf("%s stops: %v", n.id, reason)))
	os.Exit(1)
}

func (n *etcdRaft) step(m *raftpb.Message) {
	if err := n.checkForLoss(m); err != nil {
		n.stop(err)
	}

	n.tracer.received(n, m)
	n.core.Step(m) // an error means that the core ignores the message
}

// startRequest proposes a write or queues a read. A node that isn't the leader accepts only reads that allow stale
// data.
func (n *etcdRaft) startRequest(r request) {
	s := n.core.BasicStatus()
	switch {
	case r.MaxStalenessMS == nil && s.Lead != n.number(n.id):
		r.fail(n.notLeader(s.Lead))
	case r.Kind() == api.Read:
		n.reads.waiting = append(n.reads.waiting, r)
	case s.LeadTransferee != raft.None:
		target := n.name(s.LeadTransferee)
		r.fail(api.Errorf(api.Unavailable, "%s is transferring its leadership to %s; retry", n.id, target))
	default:
		number := rand.Uint64()
		if err := n.core.Propose(encodeCommand(number, r.Request)); err != nil {
			r.fail(errBusy) // the write would exceed maxUncommitted
			return
		}
		n.pending[number] = r
	}
}

// notLeader returns an error that redirects the client to the leader, or Unavailable if no leader is known.
func (n *etcdRaft) notLeader(leader uint64) *api.Error {
	if leader == raft.None {
		return api.Errorf(api.Unavailable,
			"%s is not the leader and doesn't know who is; retry, or ask another node", n.id)
	}

	e := api.Errorf(api.NotLeader, "%s is not the leader; ask %s", n.id, n.name(leader))
	e.Leader = n.member(n.name(leader)).Client
	return e
}

// handleReady processes the core's Ready batches until there are none left.
func (n *etcdRaft) handleReady() error {
	n.answerReads()
	for n.core.HasReady() {
		rd := n.core.Ready()
		leads := n.core.BasicStatus().RaftState == raft.StateLeader
		if leads { // a leader's messages acknowledge nothing, so they can be sent before saving (D§10.2.1)
			n.send(rd.Messages)
		}

		if err := n.save(rd); err != nil {
			return err
		}
		if !leads {
			n.send(rd.Messages)
		}

		for _, e := range rd.CommittedEntries {
			if err := n.apply(e); err != nil {
				return err
			}
		}
		for _, confirmed := range rd.ReadStates {
			n.reads.confirm(confirmed)
		}

		n.tracer.ready(n, rd)
		n.core.Advance(rd)
		n.answerReads()
	}

	n.tracer.emit(n)
	return nil
}

// apply applies a committed entry and responds to the client, if one is waiting on this node. As in stage 5, a command
// that this version doesn't understand is an error.
func (n *etcdRaft) apply(e *raftpb.Entry) error {
	n.reads.applied = e.GetIndex()
	if len(e.Data) == 0 { // the empty entry that starts a term
		// The last ReadIndex may have gone to the old leader, so stop waiting for it.
		n.reads.index = 0
		n.reads.askedAt = n.reads.freshAt
		return nil
	}

	number, r, ok := decodeCommand(e.Data)
	if !ok {
		return fmt.Errorf("can't apply the committed entry %d@%d, which a newer version may have written; "+
			"upgrade this node, and start it with the same data", e.GetIndex(), e.GetTerm())
	}

	resp := n.store.Apply(e.GetIndex(), r)
	if waiting, ok := n.pending[number]; ok {
		delete(n.pending, number)
		waiting.reply(resp)
	}
	return nil
}

// expire answers the requests whose deadline has passed.
func (n *etcdRaft) expire(now time.Time) {
	for number, r := range n.pending {
		if now.After(r.deadline) {
			delete(n.pending, number)
			r.fail(api.Errorf(api.Timeout,
				"no majority acknowledged the write in time; it may or may not be applied"))
		}
	}

	waiting := n.reads.waiting[:0]
	for _, r := range n.reads.waiting {
		switch {
		case !now.After(r.deadline):
			waiting = append(waiting, r)
		case r.MaxStalenessMS != nil:
			r.fail(api.Errorf(api.Stale,
				"%s is too stale for this read; retry, ask another node, or allow more staleness", n.id))
		default:
			r.fail(api.Errorf(api.Unavailable, "%s couldn't confirm in time that it's still the leader; retry", n.id))
		}
	}
	n.reads.waiting = waiting
}
