package referee

import "raftworkbook/common/check/core"

// ReadIndex checks the start of a linearizable read (§8, D§6.4).
func (n *node) ReadIndex() (round, index uint64, err error) {
	round, index, err = n.Core.(core.Reader).ReadIndex()

	n.observe()
	n.checkCall()

	knowsCommit := n.is.CommitIndex >= n.term.firstIndex
	isAlone := len(n.options.Nodes) == 1
	switch {
	case err != nil && n.is.Role == core.Leader && knowsCommit:
		n.fail(readAtIndex, "is the leader and has committed an entry in its own term, "+
			"but ReadIndex returns the error %q", err)
	case err != nil:
	case n.is.Role != core.Leader:
		n.fail(readAtIndex, "starts a read as a %s; ReadIndex must fail on any node but the leader", n.is.Role)
	case !knowsCommit && index+1 < n.term.firstIndex:
		n.fail(readAtIndex, "starts a read at index %d before it has committed an entry in its own term; "+
			"earlier leaders may have committed entries up to %d", index, n.term.firstIndex-1)
	case index < n.is.CommitIndex:
		n.fail(readAtIndex, "starts a read at index %d, but its commitIndex is %d", index, n.is.CommitIndex)
	case round <= n.term.sentRound && !isAlone:
		n.fail(confirmRead, "returns round %d from ReadIndex, but had sent round %d before the read began; "+
			"only a later round can prove that it's still the leader", round, n.term.sentRound)
	}
	return round, index, err
}

func (n *node) AckedRound() uint64 { return n.Core.(core.Reader).AckedRound() }

// checkAckedRound checks that a majority has received the round that AckedRound returns and has acknowledged it in this
// term.
func (n *node) checkAckedRound() {
	if !n.referee.demands.Rounds {
		return
	}

	acked := n.AckedRound()
	if acked <= n.term.ackedRound {
		return
	}
	n.term.ackedRound = acked

	hasAcked := func(id string) bool { return n.term.followers[id].round >= acked }
	if !n.hasQuorum(hasAcked) {
		n.fail(confirmRead, "returns %d from AckedRound, but only %s have received and acknowledged that "+
			"round of term %d", acked, n.tally(hasAcked), n.is.Term)
	}
}
