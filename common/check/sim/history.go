package sim

import (
	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// fnvPrime is the prime of the FNV-1a hash.
const fnvPrime = 1099511628211

// A prefix identifies a log up to an entry, by that entry's term and the hash of all entries.
type prefix struct{ term, hash uint64 }

// extend returns the prefix that ends with e, right after p.
func (p prefix) extend(e core.Entry) prefix { return prefix{term: e.Term, hash: extendHash(p.hash, e)} }

// extendHash adds an entry to the hash of a log (FNV-1a).
func extendHash(hash uint64, e core.Entry) uint64 {
	hash = (hash ^ e.Term) * fnvPrime
	hash = (hash ^ uint64(len(e.Command))) * fnvPrime
	for _, b := range e.Command {
		hash = (hash ^ uint64(b)) * fnvPrime
	}
	if e.Config != nil {
		for _, b := range []byte(e.Config.String()) {
			hash = (hash ^ uint64(b)) * fnvPrime
		}
	}
	return hash
}

// A history is what the checker knows about a node.
type history struct {
	state trace.State // after the last call of its core

	// These describe its disk.
	term     uint64
	chain    []prefix // the log up to each index, also where a snapshot has replaced it
	base     int      // the last index that a snapshot has replaced
	matching int      // how many entries at the start are those of the committed log

	leads       uint64 // the term that it leads, or 0
	resigned    int    // how often it has stopped leading within a term
	commitIndex int    // its commit index when that was last checked
}

// last returns the whole log on a node's disk.
func (h *history) last() prefix { return h.prefix(len(h.chain)) }

// prefix returns the log on a node's disk up to an index.
func (h *history) prefix(index int) prefix {
	if index <= 0 || index > len(h.chain) {
		return prefix{}
	}
	return h.chain[index-1]
}

// has reports whether the log on a node's disk has this entry, perhaps in a snapshot.
func (h *history) has(e core.Entry) bool {
	index := int(e.Index)
	return h.prefix(index) == h.prefix(index-1).extend(e)
}

// onDisk reports whether consecutive entries are on a node's disk, and returns the first that isn't.
func (n *node) onDisk(log []core.Entry) (core.Entry, bool) {
	for i, e := range log {
		consecutive := e.Index == log[0].Index+uint64(i)
		compacted := int(e.Index) <= n.base
		if !consecutive || compacted || !n.has(e) {
			return e, false
		}
	}
	return core.Entry{}, true
}
