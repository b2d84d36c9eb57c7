package raft

// advanceCommit commits the last entry that is stored on a majority, provided that it's from the current term (Figure
// 2, leaders, rule 4).
//
// An entry from an earlier term can be on a majority and still be overwritten, because a node whose log ends in a later
// term could become the leader without it (Figure 8). Such an entry is committed indirectly, together with the first
// entry of the current term (§5.4.2).
func (r *Raft) advanceCommit() {
	// The leader counts its own copy of an entry even before that copy is on its disk. That would be unsafe if anyone
	// could act on the commit first, but the event loop saves the entries before it sends or applies anything.
	r.progress[r.options.ID].matchIndex = r.log.lastIndex()

	index := r.config.quorumIndex(func(id string) Index { return r.progress[id].matchIndex })
	if index <= r.commitIndex {
		return
	}
	if term, _ := r.log.term(index); term != r.currentTerm {
		r.because("§5.4.2: a majority has %d@%d, but that's not from term %d", index, term, r.currentTerm)
		return
	}

	r.commitTo(index)
}

// commitTo raises commitIndex to index. A delayed message may carry a lower index, which is ignored because a committed
// entry stays committed.
func (r *Raft) commitTo(index Index) {
	if index > r.commitIndex {
		r.because("commitIndex rises from %d to %d", r.commitIndex, index)
		r.commitIndex = index
	}
}

// committedInTerm reports whether an entry of the current term is committed. Until one is, a new leader's commitIndex
// may lag behind what earlier leaders committed (§8).
func (r *Raft) committedInTerm() bool {
	term, _ := r.log.term(r.commitIndex)
	return term == r.currentTerm
}
