package raft

// A Ready says what the node's event loop must do: handle the fields in this order, and finish each before the next.
// If one fails, the node must stop. The slices are read-only.
//
// A change of role or leader isn't in here. To see it, compare Status after each Ready, even if ok was false.
type Ready struct {
	// HardState must be saved, with fsync. It's nil if unchanged.
	HardState *HardState
	// Entries must be saved, with fsync. They replace all saved entries from the first one's index on.
	Entries []Entry
	// Messages must be sent, but only after saving, because their receivers rely on that state surviving a crash.
	Messages []Message
	// Committed must be applied to the state machine. Each entry is returned once, and again after a restart.
	Committed []Entry
	// Because explains the decisions since the last Ready (Options.Explain). It may be set even if ok is false.
	Because []string
}

// empty reports whether there's nothing to do.
func (rd *Ready) empty() bool {
	return rd.HardState == nil &&
		len(rd.Entries) == 0 &&
		len(rd.Messages) == 0 &&
		len(rd.Committed) == 0
}

// Ready returns what must be done now, and whether there's anything. On the leader, it also advances commitIndex and
// creates the AppendEntries messages.
//
// Do it all before you call any other method, because the core already counts Committed as applied. Committed has only
// one batch, so call Ready again until ok is false. You may call Tick and Step before the next Ready.
// It's cheaper to call Step and Propose many times before one Ready, because they then share one fsync.
func (r *Raft) Ready() (rd Ready, ok bool) {
	if r.role == Leader {
		r.advanceCommit()
	}

	// What to save.
	rd.HardState = r.takeHardState()
	rd.Entries = r.log.takeUnstable()

	// What to send.
	if r.role == Leader {
		r.replicate()
	}
	rd.Messages = r.messages
	r.messages = nil

	// What to apply.
	rd.Committed = r.takeCommitted()

	// What to report.
	rd.Because = r.reasons
	r.reasons = nil

	return rd, !rd.empty()
}

// takeHardState returns the state that must be saved, or nil if it hasn't changed since the last call.
func (r *Raft) takeHardState() *HardState {
	hard := HardState{
		Term: r.currentTerm,
	}
	if hard == r.saved {
		return nil
	}

	r.saved = hard
	return new(hard)
}

// takeCommitted returns the next entries that must be applied, up to Options.MaxBatch bytes, and advances lastApplied
// past them (Figure 2, all servers, rule 1).
func (r *Raft) takeCommitted() []Entry {
	entries := r.log.slice(r.lastApplied+1, r.commitIndex, r.options.MaxBatch)
	if len(entries) > 0 {
		r.lastApplied = entries[len(entries)-1].Index
	}
	return entries
}
