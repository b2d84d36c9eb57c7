package raft

import "slices"

// separateAppends moves a leader's entries, snapshot chunks and heartbeats from Messages to Appends. They don't claim
// that anything is on the leader's disk, so it can save while its followers do (D§10.2.1).
func (rd *Ready) separateAppends() {
	if rd.HardState != nil {
		return // the term must be saved first, or after a crash this node could lead it again, with other entries
	}

	isAppend := func(m Message) bool { return m.AppendEntries != nil || m.InstallSnapshot != nil }
	for _, m := range rd.Messages {
		if isAppend(m) {
			rd.Appends = append(rd.Appends, m)
		}
	}
	rd.Messages = slices.DeleteFunc(rd.Messages, isAppend)
}

// window returns how many batches may be in flight to a follower (D§10.2.2). While probing it's one, because a follower
// that rejects a batch rejects all that come after it too.
func (r *Raft) window(p *progress) int {
	if p.probing {
		return 1
	}
	return r.options.MaxInflight
}

// canSendBatch reports whether there are entries to send to a follower, and room for them in its window.
func (r *Raft) canSendBatch(p *progress) bool {
	return r.log.lastIndex() > p.sentIndex && len(p.inflight) < r.window(p)
}

// sendBatches sends one batch after the other, without waiting for replies.
func (r *Raft) sendBatches(to string, p *progress) {
	for r.canSendBatch(p) {
		entries := r.log.slice(p.sentIndex+1, r.log.lastIndex(), r.options.MaxBatch)
		r.sendAppend(to, p.sentIndex, entries)
		p.sentIndex = entries[len(entries)-1].Index
		p.inflight = append(p.inflight, p.sentIndex)
	}
}

// freeWindow is called when matchIndex has risen. It ends probing, and drops the batches up to there from inflight. A
// late success mustn't do that, or each one between two late rejections would send a whole window again.
func (p *progress) freeWindow() {
	p.probing = false
	for len(p.inflight) > 0 && p.inflight[0] <= p.matchIndex {
		p.inflight = p.inflight[1:]
	}
}

// startProbing is called after a rejection, with the leader's current round. It gives up on all batches in flight.
func (p *progress) startProbing(round uint64) {
	p.probing = true
	p.inflight = nil
	p.movedRound = round
}

// isOutdated reports whether to ignore a rejection, because the leader has learned more since it sent the rejected
// message. round is that message's round, and index is the last at which the rejection says that the logs may match.
func (p *progress) isOutdated(round uint64, index Index) bool {
	if round == 0 {
		return true // the message was from an earlier term
	}
	if round > p.movedRound {
		return false
	}

	// All messages behind a lost batch are rejected, and only the first rejection may start a retry.
	alreadyWentBack := p.probing && p.nextIndex <= index+1
	// Going back behind matchIndex could reach compacted entries, and then the follower would get a needless snapshot.
	alreadyMatched := index < p.matchIndex
	return alreadyWentBack || alreadyMatched
}
