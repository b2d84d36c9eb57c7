package raft

import "errors"

// ErrNotVoter is returned by TransferLeadership if the target isn't a voter.
var ErrNotVoter = errors.New("not a voter")

// ErrTransferring is returned by Propose and ChangeMembers during a leadership transfer.
var ErrTransferring = errors.New("leadership is being transferred")

// TimeoutNow tells a node to start an election immediately (D§3.10).
type TimeoutNow struct{}

// TransferLeadership starts handing leadership over to another voter (D§3.10). The leader rejects proposals during the
// transfer, so that the target can catch up and win the election. If the transfer takes longer than an election
// timeout, the leader gives up and resumes normal operation.
//
// Naming the leader itself as the target cancels a pending transfer, but can't take back a TimeoutNow that has already
// been sent. The possible errors are ErrNotLeader and ErrNotVoter.
func (r *Raft) TransferLeadership(to string) error {
	if r.role != Leader {
		return ErrNotLeader
	}
	if !r.config.isVoter(to) {
		return ErrNotVoter
	}

	switch to {
	case r.options.ID:
		r.transferee = None
	case r.transferee:
		// A repeated call doesn't restart the timeout.
	default:
		r.transferee = to
		r.transferElapsed = 0
		r.timeoutNowSent = false
	}
	return nil
}

// sendTimeoutNow sends a single TimeoutNow to the transferee as soon as it has acknowledged the whole log (D§3.10).
// r.transferee stays set so that the leader keeps rejecting writes, because a new entry could leave the transferee's
// log out of date and cost it the election.
func (r *Raft) sendTimeoutNow() {
	if r.transferee == None || r.timeoutNowSent {
		return
	}

	if r.progress[r.transferee].matchIndex == r.log.lastIndex() {
		r.handOver(r.transferee)
		r.timeoutNowSent = true
	}
}

// handOver tells a node to start an election. A heartbeat goes first, because a node that has just restarted doesn't
// know who the leader is, and would ignore the request. That heartbeat is created before Ready begins a new round, so
// it carries the previous round's number.
func (r *Raft) handOver(to string) {
	r.sendAppend(to, r.progress[to].matchIndex, nil)
	r.send(to, Message{TimeoutNow: &TimeoutNow{}})
}

// handleTimeoutNow starts an election, provided that the request comes from this node's current leader.
func (r *Raft) handleTimeoutNow(m Message) {
	if m.Term == r.currentTerm && m.From == r.leader {
		r.Campaign()
	}
}

// tickTransfer aborts a transfer after an election timeout, so that an unreachable target can't block writes forever.
func (r *Raft) tickTransfer() {
	r.transferElapsed++
	if r.transferElapsed >= r.options.ElectionTicks {
		r.transferee = None
	}
}

// successor returns the member that has acknowledged the most of this leader's log.
func (r *Raft) successor() string {
	best := None
	for _, id := range r.config.nodes {
		if best == None || r.progress[id].matchIndex > r.progress[best].matchIndex {
			best = id
		}
	}
	return best
}
