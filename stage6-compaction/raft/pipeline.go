package raft

import "slices"

// separateAppends moves the leader's entries, snapshot chunks and heartbeats from Messages to Appends. These messages
// promise nothing about the leader's own disk, so they can be sent first, which lets the leader and its followers save
// in parallel (D§10.2.1).
func (rd *Ready) separateAppends() {
	if rd.HardState != nil {
		// The term must be saved first. Otherwise this node could crash, lead the same term again, and create different
		// entries with the same index and term.
		return
	}

	isAppend := func(m Message) bool { return m.AppendEntries != nil || m.InstallSnapshot != nil }
	for _, m := range rd.Messages {
		if isAppend(m) {
			rd.Appends = append(rd.Appends, m)
		}
	}
	rd.Messages = slices.DeleteFunc(rd.Messages, isAppend)
}

// window returns the maximum number of batches that may be in flight to a follower (D§10.2.2). While probing, the limit
// is one, because a follower that rejects a batch would reject all the following batches too.
func (r *Raft) window(p *progress) int {
	if !p.pipelining {
		return 1
	}
	return r.options.MaxInflight
}

// canSendBatch reports whether there are entries to send to a follower, and room for them in its window.
func (r *Raft) canSendBatch(p *progress) bool {
	return r.log.lastIndex() > p.sentIndex && len(p.inflight) < r.window(p)
}

// sendBatches sends as many batches as the follower's window allows, without waiting for replies.
func (r *Raft) sendBatches(to string, p *progress) {
	for r.canSendBatch(p) {
		entries := r.log.slice(p.sentIndex+1, r.log.lastIndex(), r.options.MaxBatch)
		r.sendAppend(to, p.sentIndex, entries)
		p.sentIndex = entries[len(entries)-1].Index
		p.inflight = append(p.inflight, p.sentIndex)
	}
}

// freeWindow ends probing and removes the acknowledged batches from inflight. It must only be called when matchIndex
// has advanced. If a stale success could end probing, then alternating stale rejections and successes would make the
// leader resend a whole window each time. round is the leader's current round.
func (p *progress) freeWindow(round uint64) {
	p.pipelining = true
	p.movedRound = round
	for len(p.inflight) > 0 && p.inflight[0] <= p.matchIndex {
		p.inflight = p.inflight[1:]
	}
}

// startProbing gives up on all batches in flight after a rejection. round is the leader's current round.
func (p *progress) startProbing(round uint64) {
	p.pipelining = false
	p.inflight = nil
	p.movedRound = round
}

// isOutdated reports whether a rejection should be ignored because the leader has learned more since it sent the
// rejected message. round is that message's round, and index is the point beyond which the logs can't match, according
// to the rejection.
func (p *progress) isOutdated(round uint64, index Index) bool {
	if round == 0 {
		return true // the message was from an earlier term
	}
	if round > p.movedRound {
		return false
	}

	// When a batch is lost, every message sent after it is rejected. Only the first rejection should trigger a retry.
	alreadyWentBack := !p.pipelining && p.nextIndex <= index+1
	// Backing up past matchIndex could reach compacted entries and trigger a snapshot that the follower doesn't need.
	alreadyMatched := index < p.matchIndex
	return alreadyWentBack || alreadyMatched
}
