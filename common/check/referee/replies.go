package referee

import (
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A sentRequest records a request that the leader has sent.
type sentRequest struct {
	madeAt int // the earliest tick at which the leader can have created it
	prev   trace.Position
}

// checkSteppedDown checks that a leader which stepped down without seeing a newer term had a reason to (D§6.2). The
// leader is allowed to ignore replies to old requests, and its tick count may be off by one.
func (n *node) checkSteppedDown() {
	isRemoved := !slices.Contains(n.quorums[0], n.options.ID)
	if !n.referee.demands.Quorum || !n.referee.algorithm.Elects || isRemoved {
		return
	}

	isRecent := func(tick int) bool { return n.timer.now-tick < n.options.ElectionTicks-1 }
	answers := func(id string) bool {
		number := n.term.followers[id].answered
		return number > 0 && isRecent(n.term.sent[number-1].madeAt)
	}
	// Some cores acknowledge their own round only in Ready, so the leader might not count itself unless Ready has run
	// recently.
	countsItself := isRecent(n.timer.idleAt)
	switch {
	case isRecent(n.term.electedAt):
		n.fail(stepDown, "steps down at tick %d after its election, without seeing a newer term; "+
			"it must give its followers ElectionTicks (%d) to reply",
			n.timer.now-n.term.electedAt, n.options.ElectionTicks)
	case countsItself && n.isMajority(n.quorums, answers):
		n.fail(stepDown, "steps down without seeing a newer term, although %s have replied to messages that it sent "+
			"in the last %d ticks; the leader itself counts, and so do rejections",
			n.tally(answers), n.options.ElectionTicks)
	}
}

// A search tracks the leader's attempts to find the point where a follower's log matches its own. It starts over
// whenever the follower's log changes.
type search struct {
	end      trace.Position // the last entry in the follower's log
	rejected map[trace.Position]bool
	repeats  map[trace.Position]repeat // reset whenever the follower rejects a new position
}

// A repeat counts the round trips in which a follower has rejected the same position. Requests that were in flight
// together count once: only those numbered above known were sent after the leader saw the last counted rejection.
type repeat struct{ times, known int }

// maxRepeats is the number of times the same position may be rejected before the leader must try another.
const maxRepeats = 5

// checkRetry checks that the leader makes progress after rejections, once messages are no longer lost (Figure 2,
// leaders, rule 3). It skips leaders chosen by an operator, which may lack committed entries, and leaders that may be
// waiting to resend a snapshot.
func (n *node) checkRetry(reply core.Message, f *progress) {
	isDue := n.referee.stalled != nil && n.referee.algorithm.Elects && n.is.Role == core.Leader && !f.gotSnapshot
	if reply.RPC.Success || !isDue {
		return
	}

	s := &f.search
	if end := last(n.referee.nodes[reply.From].is); s.rejected == nil || s.end != end {
		*s = search{end: end, rejected: map[trace.Position]bool{}}
	}
	prev := n.term.sent[reply.Request-1].prev
	if !s.rejected[prev] {
		s.rejected[prev] = true
		s.repeats = map[trace.Position]repeat{}
	}

	if r := s.repeats[prev]; reply.Request > r.known {
		s.repeats[prev] = repeat{times: r.times + 1, known: len(n.term.sent)}
	}
	if times := s.repeats[prev].times; times > maxRepeats {
		n.referee.stalled(sendEntries.cite("%s keeps sending prev=%v although %s has rejected it %d times in a row; "+
			"a rejection must move nextIndex back", n.options.ID, prev, reply.From, times))
	}
}
