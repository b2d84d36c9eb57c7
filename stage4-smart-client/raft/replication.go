package raft

// progress tracks how much of the leader's log one node has. The leader also keeps a progress for itself, which is only
// used to count majorities.
//
// For each follower, matchIndex < nextIndex <= sentIndex+1, and sentIndex is at most the leader's last index.
type progress struct {
	// nextIndex is the leader's guess at the first entry that the follower lacks. It only changes when a reply arrives,
	// because entries that have been sent may still get lost.
	nextIndex Index
	// matchIndex is the highest index up to which the follower has confirmed that its log matches the leader's. Commits
	// are based on it, so it's never a guess. Unlike in Figure 2, a rejection can lower it, because the follower's disk
	// may have lost entries.
	matchIndex Index
	// sentIndex is the index of the last entry in flight (sent but not yet acknowledged), or nextIndex-1 if there is
	// none.
	sentIndex Index
	// ackedRound is the latest round that the node has acknowledged. It never decreases, and never exceeds Raft.round.
	ackedRound uint64
}

// tickHeartbeat schedules heartbeats for the next Ready once every HeartbeatTicks (Figure 2, leaders, rule 1).
func (r *Raft) tickHeartbeat() {
	r.heartbeatElapsed++
	if r.heartbeatElapsed >= r.options.HeartbeatTicks {
		r.heartbeatElapsed = 0
		r.heartbeatDue = true
	}
}

// replicate sends each follower the entries that it lacks, without waiting for a heartbeat (Figure 2, leaders, rule 3).
// Only one batch per follower is in flight at a time, so entries proposed in the meantime are sent together afterwards.
//
// A heartbeat carries no entries, and its PrevLogIndex is the last entry sent. If that entry was lost, the follower
// rejects the heartbeat, which makes the leader retry. Repeating the batch in every heartbeat would flood a slow link.
func (r *Raft) replicate() {
	r.beginRound() // every Ready starts a round, even if it sends nothing

	for _, id := range r.config.nodes {
		if id == r.options.ID {
			continue
		}

		p := r.progress[id]
		lacksEntries := r.log.lastIndex() >= p.nextIndex
		batchInFlight := p.sentIndex >= p.nextIndex
		switch {
		case lacksEntries && !batchInFlight:
			entries := r.log.slice(p.nextIndex, r.log.lastIndex(), r.options.MaxBatch)
			r.sendAppend(id, p.nextIndex-1, entries)
			p.sentIndex = entries[len(entries)-1].Index
		case r.heartbeatDue:
			r.sendAppend(id, p.sentIndex, nil)
		}
	}

	r.heartbeatDue = false
}

// sendAppend sends one AppendEntries message. prev is the index just before the given entries.
func (r *Raft) sendAppend(to string, prev Index, entries []Entry) {
	prevTerm, _ := r.log.term(prev)
	a := AppendEntries{
		PrevLogIndex: prev,
		PrevLogTerm:  prevTerm,
		Entries:      entries,
		LeaderCommit: r.commitIndex,
		Round:        r.round,
	}
	r.send(to, Message{AppendEntries: &a})
}

// handleAppendEntries implements the receiver's rules in the AppendEntries box of Figure 2.
func (r *Raft) handleAppendEntries(m Message, a AppendEntries) {
	// 1. Reject a message from an older term, because its sender has been deposed (§5.1). The newer term in the reply
	// makes the sender step down. The reply is otherwise empty: by the time it arrives, the sender may be leading the
	// newer term, and would mistake it for the answer to a current request.
	if m.Term < r.currentTerm {
		r.because("1. (§5.1) term %d is older than %d", m.Term, r.currentTerm)
		r.send(m.From, Message{AppendEntriesReply: &AppendEntriesReply{}})
		return
	}
	if r.role == Leader {
		// A term has only one leader, so this can't happen unless a rule has been broken. Following the sender could
		// overwrite entries that this node has committed.
		r.because("ignored: term %d already has a leader, this node", m.Term)
		return
	}
	r.becomeFollower(m.Term, m.From)

	// 2. Reject the message unless the log contains an entry at prevLogIndex with prevLogTerm (§5.3). Every earlier
	// append passed this consistency check too, so if that entry matches the leader's, all the entries before it do.
	if !r.log.has(a.PrevLogIndex, a.PrevLogTerm) {
		reply := AppendEntriesReply{Index: a.PrevLogIndex, Round: a.Round}
		reply.HintIndex, reply.HintTerm = r.log.findConflictByTerm(a.PrevLogIndex, a.PrevLogTerm)
		r.because("2. (§5.3) no entry %d@%d; the logs can match up to %d@%d",
			a.PrevLogIndex, a.PrevLogTerm, reply.HintIndex, reply.HintTerm)
		r.send(m.From, Message{AppendEntriesReply: &reply})
		return
	}

	// 3. If an existing entry conflicts with a new one, delete it and everything after it.
	// 4. Append the entries that are missing.
	// Only a conflict justifies deleting entries. This message may have been delayed, and cutting the log off where the
	// message ends could drop entries that this node has already acknowledged.
	for i, e := range a.Entries {
		if r.log.has(e.Index, e.Term) {
			continue
		}
		if e.Index <= r.commitIndex {
			// A leader must have every committed entry (§5.4), so this takes an unsafe failover or a lost disk. The
			// entry may already be applied, which can't be undone, so keep it and acknowledge nothing.
			r.because("refused: %v would replace a committed entry, which the leader lacks", e)
			return
		}
		if e.Index <= r.log.lastIndex() {
			r.because("3. (§5.3) conflict with %v: delete the entries from %d on", e, e.Index)
			r.log.truncate(e.Index)
		}
		r.log.append(a.Entries[i:]...)
		break
	}

	// 5. Advance commitIndex to leaderCommit, but not past the last entry that this message covers. Any later entries
	// haven't been checked against the leader's log, and may be left over from a deposed leader.
	r.commitTo(min(a.LeaderCommit, a.last()))

	reply := AppendEntriesReply{Success: true, Index: a.last(), Round: a.Round}
	r.send(m.From, Message{AppendEntriesReply: &reply})
}

// handleAppendEntriesReply updates nextIndex and matchIndex (Figure 2, leaders, rule 3).
func (r *Raft) handleAppendEntriesReply(m Message, reply AppendEntriesReply) {
	if !r.expectsReply(m) {
		r.because("ignored: not a reply to the leader of term %d", r.currentTerm)
		return
	}
	if reply.Index > r.log.lastIndex() { // no correct follower sends this, since a leader's log never shrinks
		r.because("ignored: the log has no index %d", reply.Index)
		return
	}

	p := r.progress[m.From]
	r.ackRound(p, reply.Round)
	if reply.Success {
		r.updateMatch(m.From, p, reply.Index)
	} else {
		r.handleRejection(m.From, p, reply)
	}
}

// expectsReply reports whether this node is the leader of the reply's term. A reply from an earlier term can't be
// trusted even if this node led that term too, because either node's log may have been overwritten since.
func (r *Raft) expectsReply(m Message) bool {
	return r.role == Leader && m.Term == r.currentTerm
}

// updateMatch records that a follower's log matches the leader's up to index (Figure 2, leaders, rule 3). Replies can
// be delayed or duplicated, so it never moves the follower's progress backwards.
func (r *Raft) updateMatch(from string, p *progress, index Index) {
	if index > p.matchIndex {
		r.because("%s's log matches up to %d", from, index)
		p.matchIndex = index
	}
	p.nextIndex = max(p.nextIndex, index+1)
	p.sentIndex = max(p.sentIndex, index)
}

// handleRejection moves nextIndex back to where the logs could match, and gives up on the entries in flight. Figure 2
// backs up by one entry per rejection, whereas here both sides can skip many entries that can't match (a variant of
// §5.3).
//
// The leader accepts a rejection even for an entry that the follower has already acknowledged, so that a follower whose
// disk has lost entries gets them back. The price is that a delayed rejection causes a harmless resend, so a lost batch
// is resent once for each heartbeat that was in flight behind it.
func (r *Raft) handleRejection(from string, p *progress, reply AppendEntriesReply) {
	rejectsBatch := reply.Index == p.nextIndex-1
	rejectsHeartbeat := reply.Index == p.sentIndex
	if !rejectsBatch && !rejectsHeartbeat {
		r.because("ignored: this rejection is outdated")
		return
	}

	index, _ := r.log.findConflictByTerm(reply.HintIndex, reply.HintTerm)
	p.nextIndex = min(p.nextIndex, index+1) // never move forward, or the search for a match might not end
	p.sentIndex = p.nextIndex - 1
	p.matchIndex = min(p.matchIndex, index) // entries that the follower has lost must not count towards a majority
	r.because("§5.3: nextIndex of %s is now %d", from, p.nextIndex)
}
