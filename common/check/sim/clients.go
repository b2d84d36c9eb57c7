package sim

import (
	"strconv"
	"time"

	"raftworkbook/common/check/core"
)

// clients holds the state of all simulated clients. The command that a request proposes is simply the request's number.
type clients struct {
	requests []request
	// lastFaulty is the number of requests sent before the faults ended.
	lastFaulty int
	// Once the faults have ended, the clients send new commands until one is acknowledged (done), and then send reads
	// until one is served (served).
	done, served bool
	retryAt      time.Duration // when to try another command
	extra        int           // the number of extra commands sent in place of no-ops
	// seen is the highest commit index that any client knows.
	seen uint64
}

// A request records what a client knows about its command. The times sent and answered are event numbers.
type request struct {
	outcome  outcome
	sent     int
	answered int
}

// An outcome is the result of a command, as far as its client knows.
type outcome int

const (
	unknown  outcome = iota
	rejected         // it wasn't accepted, or another entry was committed at its position
	acknowledged
)

// A waiter is a client waiting for its entry to be applied.
type waiter struct {
	request int
	term    uint64
}

// sendRequest sends a read or some commands, usually to the leader.
func (s *simulation) sendRequest() {
	if s.healed || !s.level.has(OneLeader) {
		return
	}

	n := s.pickNode(6)
	if s.hasReads() && s.rand.IntN(2) == 0 {
		s.sendRead(n)
		return
	}
	s.sendCommands(n, 1+s.rand.IntN(s.Batch))
}

// sendLastRequest sends the next of the requests that a healed cluster must serve: first a command and then a read.
func (s *simulation) sendLastRequest() {
	leader := s.operator.leader
	if leader == nil || !s.level.has(OneLeader) {
		return
	}

	// Without a no-op, a leader needs a command of its own term to commit the rest of its log (§5.4.2). The
	// operator's leader may have been deposed, in which case it would only use up the extra commands.
	stillLeads := leader.state.Role == core.Leader
	needsCommand := !s.level.has(Quorum) && stillLeads && leader.state.LastTerm != leader.state.Term
	switch {
	case s.now < s.clients.retryAt:
	case !s.clients.done:
		s.clients.retryAt = s.now + 100*time.Millisecond
		s.sendCommands(leader, 1)
	case needsCommand && s.clients.extra < maxExtra:
		s.clients.extra++
		s.sendCommands(leader, 1)
	case s.owesRead():
		s.sendRead(leader)
	}
}

// maxExtra bounds the commands that stand in for no-ops. Each counts as progress, so without a bound, a run with
// endless elections would never end.
const maxExtra = 20

func (s *simulation) hasReads() bool { return s.algorithm.Elects && s.level.has(Reads) }

// owesRead reports whether the cluster has yet to serve the final read. Without that read, a core could pass every
// check by never serving reads at all.
func (s *simulation) owesRead() bool { return s.hasReads() && !s.clients.served }

func (s *simulation) sendRead(n *node) {
	atLeast := s.clients.seen
	s.input(n, func() { n.read(atLeast) })
}

// sendCommands sends new commands. They count as rejected until the node has accepted them.
func (s *simulation) sendCommands(n *node, count int) {
	first := len(s.clients.requests)
	for range count {
		s.clients.requests = append(s.clients.requests, request{outcome: rejected, sent: s.events})
	}

	s.input(n, func() {
		for number := first; number < first+count; number++ {
			command := strconv.AppendInt(nil, int64(number), 10)
			index, term, err := n.propose(command)
			if err != nil {
				continue
			}
			s.clients.requests[number].outcome = unknown
			n.waiting[index] = waiter{request: number, term: term}
		}
	})
}

// reply reports the outcome to the client waiting on this entry's index, if there is one.
func (s *simulation) reply(n *node, e core.Entry) {
	w, ok := n.waiting[e.Index]
	if !ok {
		return
	}
	delete(n.waiting, e.Index)

	r := &s.clients.requests[w.request]
	if w.term != e.Term {
		r.outcome = rejected
		return
	}

	r.outcome = acknowledged
	r.answered = s.events
	s.clients.seen = max(s.clients.seen, e.Index)
	if s.healed && w.request >= s.clients.lastFaulty {
		s.clients.done = true
	}
}

// serveReads answers and checks the reads that are ready to be served.
func (s *simulation) serveReads(n *node) {
	n.serveReads(func(read pendingRead, applied uint64, lost bool) {
		if lost {
			return
		}
		s.note(n.id, "serve", "a read at index %d", applied)
		s.checker.serving(n, read, applied)

		s.clients.served = s.clients.done
		s.clients.seen = max(s.clients.seen, applied)
	})
}
