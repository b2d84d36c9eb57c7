package raft

import "errors"

// ErrNotVoter is returned by TransferLeadership if the new leader would not be a voter.
var ErrNotVoter = errors.New("not a voter")

// ErrTransferring is returned by Propose and ChangeMembers during a leadership transfer.
var ErrTransferring = errors.New("leadership is being transferred")

// TimeoutNow tells a node to start an election at once (D§3.10).
type TimeoutNow struct{}

// TransferLeadership starts to make another voter the leader (D§3.10). This node accepts no proposals until the other
// one has all entries and is elected. After an election timeout it gives up, and continues as the leader. A transfer
// to this node itself cancels a pending one, but can't take back a TimeoutNow that has been sent.
// Returns ErrNotLeader or ErrNotVoter.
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

// sendTimeoutNow tells the transferee to start its election, once, when it has acknowledged all entries (D§3.10).
// The transferee stays set, because the leader mustn't accept writes during the election.
func (r *Raft) sendTimeoutNow() {
	if r.transferee == None || r.timeoutNowSent {
		return
	}

	if r.progress[r.transferee].matchIndex == r.log.lastIndex() {
		r.send(r.transferee, Message{TimeoutNow: &TimeoutNow{}})
		r.timeoutNowSent = true
	}
}

// handleTimeoutNow starts an election, if this node's current leader wants one.
func (r *Raft) handleTimeoutNow(m Message) {
	if m.Term == r.currentTerm && m.From == r.leader {
		r.Campaign()
	}
}

// tickTransfer gives up a transfer that has taken an election timeout.
func (r *Raft) tickTransfer() {
	r.transferElapsed++
	if r.transferElapsed >= r.options.ElectionTicks {
		r.transferee = None
	}
}

// successor returns the member that has the most entries of this leader's log.
func (r *Raft) successor() string {
	best := None
	for _, id := range r.config.nodes {
		if best == None || r.progress[id].matchIndex > r.progress[best].matchIndex {
			best = id
		}
	}
	return best
}
