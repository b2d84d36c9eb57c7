package server

import (
	"math/rand/v2"
	"time"

	"raftworkbook/stage7-membership/raft"
)

const (
	// maxRounds limits the number of heartbeat rounds whose send times a leader remembers.
	maxRounds = 1024
	// maxAge is the largest Age that a node accepts in an envelope. Larger values are ignored.
	maxAge = 24 * time.Hour
)

// An envelope wraps a Raft message with the timing information that the receiver needs to bound its staleness. Nodes
// never compare their clocks: each sends a timestamp from its own clock and echoes the last one that it received.
type envelope struct {
	raft.Message
	// Stamp is the sender's clock in microseconds. Echo is the last Stamp that the sender got from the receiver.
	Stamp uint64 `json:"stamp"`
	Echo  uint64 `json:"echo,omitzero"`
	// Age is the sender's staleness in microseconds, at least 1; 0 if it's unknown.
	Age uint64 `json:"age,omitzero"`
	// Digest lets a follower check that its log really matches the leader's; nil if it's unknown.
	Digest *digest `json:"digest,omitzero"`
}

// staleness tracks a bound on how stale the store is: every write acknowledged before freshAt is in the store. Once
// that is true it stays true, so freshAt only moves forward. freshAt is measured on this node's own clock. The nodes'
// clocks don't have to be synchronized, but they must run at the same rate.
type staleness struct {
	freshAt    time.Time // zero if unknown
	started    time.Time
	firstStamp uint64 // the Stamp at startup; random, so that echoes from before a restart are invalid

	sent  []sentRound       // on a leader: the newest acknowledged round, if any, and all later rounds
	heard map[string]uint64 // the last Stamp from each node
	next  *bound            // on a follower: a pending bound whose entry hasn't been applied yet, or nil
}

type sentRound struct {
	number uint64
	at     time.Time
}

// A bound guarantees that once the entry at index commit is applied, the store contains every write acknowledged before
// freshAt.
type bound struct {
	commit  raft.Index
	freshAt time.Time
}

func newStaleness() staleness {
	return staleness{
		started:    time.Now(),
		firstStamp: rand.Uint64N(1 << 62),
		heard:      map[string]uint64{},
	}
}

// wrap puts an outgoing message into an envelope stamped with the given time.
func (s *staleness) wrap(m raft.Message, now time.Time) envelope {
	e := envelope{
		Message: m,
		Stamp:   s.firstStamp + micros(now.Sub(s.started)),
		Echo:    s.heard[m.To],
	}
	if m.Round() == 0 {
		return e // not part of a leader's round
	}

	s.rememberRound(m.Round(), now)
	if !s.freshAt.IsZero() {
		e.Age = micros(now.Sub(s.freshAt)) + 1 // rounded up
	}
	return e
}

// rememberRound notes when the first message of a round was sent.
func (s *staleness) rememberRound(number uint64, now time.Time) {
	if len(s.sent) > 0 {
		newest := s.sent[len(s.sent)-1].number
		if newest == number {
			return
		}
		if newest > number {
			s.sent = nil // the numbers have restarted, so these rounds are from an earlier term
		}
	}

	s.sent = append(s.sent, sentRound{number: number, at: now})
	if len(s.sent) > maxRounds {
		s.sent = s.sent[1:]
	}
}

func micros(d time.Duration) uint64 { return uint64(d.Microseconds()) }

// unwrap derives a pending staleness bound from an incoming envelope.
//
// The sender had already received the stamp that it echoes, so it sent this message after that moment on our clock.
// Every write acknowledged at least Age before that moment is in the sender's store, and will be in ours once we've
// applied LeaderCommit. A delayed message can make the store look staler than it is, but never fresher.
//
// A pending bound is never replaced, because a follower that always lags behind would then never reach one.
func (s *staleness) unwrap(e envelope, now time.Time) {
	s.heard[e.From] = e.Stamp

	if e.AppendEntries == nil || e.Age == 0 {
		return // the message carries no bound
	}
	if s.next != nil {
		return // the store hasn't reached the pending bound yet
	}

	echoed, valid := s.echoTime(e, now)
	tooOld := e.Age > micros(maxAge)
	if !valid || tooOld {
		return
	}

	freshAt := echoed.Add(-time.Duration(e.Age) * time.Microsecond)
	if freshAt.After(s.freshAt) { // don't let a useless bound occupy s.next and block a better one
		s.next = &bound{commit: e.AppendEntries.LeaderCommit, freshAt: freshAt}
	}
}

// echoTime returns the time at which this node sent the Stamp that e echoes. A stamp from before a restart is invalid.
func (s *staleness) echoTime(e envelope, now time.Time) (at time.Time, valid bool) {
	echo := e.Echo - s.firstStamp // microseconds since startup; a stamp from before a restart yields a huge number
	if echo > micros(now.Sub(s.started)) {
		return time.Time{}, false
	}
	return s.started.Add(time.Duration(echo) * time.Microsecond), true
}

// update advances freshAt and returns it. A leader relies on its own rounds. A follower advances freshAt to the pending
// bound once that bound's entry has been applied.
func (s *staleness) update(node *state, acked uint64, now time.Time) (freshAt time.Time) {
	if node.Role == raft.Leader {
		s.updateLeader(node, acked, now)
	} else {
		s.sent = nil
	}

	if s.next != nil && node.AppliedIndex >= s.next.commit {
		s.advance(s.next.freshAt)
		s.next = nil
	}
	return s.freshAt
}

// updateLeader advances freshAt as far as this leader can prove to be safe (D§6.4). acked is the latest round of its
// term that a majority has acknowledged, or 0 if there is none.
func (s *staleness) updateLeader(node *state, acked uint64, now time.Time) {
	for len(s.sent) > 0 && s.sent[0].number < acked {
		s.sent = s.sent[1:]
	}
	if whyUnreadable(node) != "" {
		return // the store may lack writes that earlier leaders acknowledged
	}

	// No newer leader had committed anything when round acked was sent, so the store has every write that had been
	// acknowledged by then. The replies prove nothing about any later time.
	switch {
	case len(s.sent) == 0 && acked > 0: // a single-node cluster sends no messages
		s.advance(now)
	case len(s.sent) > 0 && s.sent[0].number == acked:
		s.advance(s.sent[0].at)
	}
}

func (s *staleness) advance(freshAt time.Time) {
	if freshAt.After(s.freshAt) {
		s.freshAt = freshAt
	}
}

// keepOnly forgets the nodes that aren't members.
func (s *staleness) keepOnly(isMember func(id string) bool) {
	for id := range s.heard {
		if !isMember(id) {
			delete(s.heard, id)
		}
	}
}
