package main

import (
	"encoding/binary"
	"slices"
	"time"

	"go.etcd.io/raft/v3"

	"raftworkbook/stage5-election/api"
)

// reads are the requests that don't change the store. The core's ReadIndex tells when the store is fresh enough for
// them. A node asks again and again, so one time says it all: every write that was acknowledged before freshAt is in
// the store. A linearizable read needs a freshAt after its arrival, and a stale read one that's not much older.
// Followers can ask too, because the core forwards the question to the leader.
type reads struct {
	waiting []request
	applied uint64 // index of the last entry in the store
	freshAt time.Time

	askedAt time.Time // of the last ReadIndex
	index   uint64    // what the store must have applied to be as fresh as at askedAt; 0 until the core has answered
}

// confirm takes the core's answer to ReadIndex, unless it's to an earlier one.
func (r *reads) confirm(answer raft.ReadState) {
	if slices.Equal(answer.RequestCtx, r.name()) {
		r.index = answer.Index
	}
}

// name identifies the last ReadIndex.
func (r *reads) name() []byte {
	return binary.LittleEndian.AppendUint64(nil, uint64(r.askedAt.UnixNano()))
}

// isFresh reports whether the store is fresh enough for a read.
func (r *reads) isFresh(read request) bool {
	return r.freshAt.After(read.arrived.Add(-staleness(read.Request)))
}

// answerReads answers the reads that may run. If the store isn't fresh enough for others, it asks the core, one
// question at a time: reads that arrive meanwhile share the next.
func (n *etcdRaft) answerReads() {
	r := &n.reads
	if r.index > 0 && r.applied >= r.index {
		r.freshAt = r.askedAt
		r.index = 0
	}

	tooStale := false
	waiting := r.waiting[:0]
	for _, read := range r.waiting {
		switch {
		case !r.isFresh(read):
			tooStale = true
			waiting = append(waiting, read)
		case r.applied < read.MinIndex:
			waiting = append(waiting, read)
		default:
			read.reply(n.read(read))
		}
	}
	r.waiting = waiting

	age := time.Since(r.askedAt)
	answered := r.freshAt.Equal(r.askedAt)
	due := tooStale || age > n.heartbeat
	lost := r.index == 0 && age > n.election // questions get lost when the leader changes
	if (answered && due) || lost {
		r.askedAt = time.Now()
		r.index = 0 // an answer says nothing about a later time
		n.core.ReadIndex(r.name())
	}
}

// staleness is how old the data may be that a read returns.
func staleness(r api.Request) time.Duration {
	if r.MaxStalenessMS == nil {
		return 0
	}
	millis := min(*r.MaxStalenessMS, 1<<32) // much more would overflow
	return time.Duration(millis) * time.Millisecond
}

// read executes a read. Like isFresh, it measures staleness from the read's arrival.
func (n *etcdRaft) read(r request) api.Response {
	resp := n.store.Do(r.Request)
	if r.MaxStalenessMS != nil {
		roundedUp := max(r.arrived.Sub(n.reads.freshAt), 0) + time.Millisecond - 1
		resp.StalenessMS = new(uint64(roundedUp.Milliseconds()))
	}
	return resp
}
