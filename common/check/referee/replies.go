package referee

import (
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A sentRequest is what the referee remembers of a leader's message.
type sentRequest struct {
	madeAt int // in the leader's ticks, at the earliest
	prev   trace.Position
}

// checkSteppedDown checks a leader that has stepped down in its own term (D§6.2). It may ignore the replies to old
// requests, and may count its ticks differently by one.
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
	countsItself := isRecent(n.timer.idleAt) // a core may acknowledge its own round only in Ready
	switch {
	case isRecent(n.term.electedAt):
		n.fail(stepDown, "steps down in its own term, at tick %d after its election; "+
			"its followers have ElectionTicks to reply, which is %d",
			n.timer.now-n.term.electedAt, n.options.ElectionTicks)
	case countsItself && n.isMajority(n.quorums, answers):
		n.fail(stepDown, "steps down in its own term, although %s have replied to what it sent in the last %d ticks; "+
			"it counts itself, and rejections too", n.tally(answers), n.options.ElectionTicks)
	}
}

// A search is the leader's search for the place where a follower's log matches, while that log stays as it is.
type search struct {
	end      trace.Position // of the follower's log
	rejected map[trace.Position]bool
	repeats  map[trace.Position]repeat // since the follower last rejected a new place
}

// A repeat counts the round trips in which a follower has rejected one place. Requests that were on their way together
// count once, so only one with a number above known was sent in spite of the last rejection.
type repeat struct{ times, known int }

// maxRepeats is how often a leader may get the same place rejected without trying a new one.
const maxRepeats = 5

// checkRetry checks that rejections lead somewhere once no message gets lost (Figure 2, leaders, rule 3). They needn't
// if a leader can lack committed entries because an operator has chosen it, or while it waits to repeat a snapshot.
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
		n.referee.stalled(sendEntries.cite("%s gets prev=%v rejected by %s %d times in a row, and tries no new place; "+
			"a rejection moves nextIndex back", n.options.ID, prev, reply.From, times))
	}
}
