package raft

// advanceCommit commits the last entry that a majority has, if it's from the current term (Figure 2, leaders, rule 4).
// An older entry can be on a majority and still be overwritten (Figure 8). It's committed together with the first entry
// of the current term that follows it (§5.4.2).
func (r *Raft) advanceCommit() {
	r.progress[r.options.ID].matchIndex = r.log.lastIndex() // these entries are saved before any of them is applied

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

// commitTo raises commitIndex. It never lowers it, because messages may arrive late.
func (r *Raft) commitTo(index Index) {
	if index > r.commitIndex {
		r.because("commitIndex rises from %d to %d", r.commitIndex, index)
		r.commitIndex = index
	}
}

// committedInTerm reports whether an entry of the current term is committed.
func (r *Raft) committedInTerm() bool {
	term, _ := r.log.term(r.commitIndex)
	return term == r.currentTerm
}
