package server

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"

	"raftworkbook/common/node/members"
	"raftworkbook/stage7-membership/raft"
)

// Raft takes two entries with the same index and term for the same entry (Log Matching, §5.3). That fails if the nodes'
// disks are restored from different moments, because a term can then be led twice, with different writes. The core
// can't notice, so the server compares the entries' contents before it passes on a leader's message.

// newWriteID returns a random ID for the request in a new entry. Two histories then differ at every write, even where
// their clients have made the same one, so it's enough to compare their last writes.
func newWriteID() uint64 { return 1e9 + rand.Uint64N(9e9) }

// A digest is a checksum of the leader's entries from First to the PrevLogIndex of the message that carries it.
type digest struct {
	First raft.Index `json:"first"`
	Sum   uint32     `json:"sum"`
}

// maxDigested limits the number of entries in a digest.
const maxDigested = 16

// digestFor returns the digest for an outgoing message, or nil if it has none. A no-op looks the same in every history,
// so the digest reaches back to the last write.
func (n *Node) digestFor(m raft.Message) *digest {
	if m.AppendEntries == nil {
		return nil
	}
	last := m.AppendEntries.PrevLogIndex
	if prev, _ := n.core.Entry(last); prev.Term != m.AppendEntries.PrevLogTerm {
		return nil // the entry is no longer in the log
	}

	first := last
	for last-first+1 < maxDigested {
		e, _ := n.core.Entry(first)
		_, hasEarlier := n.core.Entry(first - 1)
		if len(e.Command) > 0 || !hasEarlier {
			break
		}
		first--
	}

	sum, known := n.sumEntries(span{m.Term, first, last})
	if !known {
		return nil
	}
	return &digest{First: first, Sum: sum}
}

// checkLogMatching returns an error if m proves that the leader and this node have different entries under one index and
// term. Neither can know which history is the right one, so this node must stop before it acknowledges or applies
// anything more.
func (n *Node) checkLogMatching(m envelope) error {
	if m.AppendEntries == nil || m.Term < n.core.Status().Term {
		return nil // the core rejects a deposed leader's message anyway
	}
	index, differs := n.firstDifference(m)
	if !differs {
		return nil
	}

	leader := members.Name(m.From)
	n.reportViolation("%s and the leader, %s, have different entries with the same index and term, at or before index %d",
		n.ID, leader, index)
	return fmt.Errorf("stopped, because its log and %s's hold different histories", leader)
}

// firstDifference looks for an entry in m that the core would take for one of its own, although their contents differ.
// Entries that either node has compacted can't be compared.
func (n *Node) firstDifference(m envelope) (index raft.Index, differs bool) {
	a, d := m.AppendEntries, m.Digest
	if prev, ok := n.core.Entry(a.PrevLogIndex); ok && prev.Term == a.PrevLogTerm && d != nil {
		if sum, known := n.sumEntries(span{m.Term, d.First, prev.Index}); known && sum != d.Sum {
			return prev.Index, true
		}
	}

	for _, e := range a.Entries {
		own, ok := n.core.Entry(e.Index)
		if ok && own.Term == e.Term && addToSum(0, own) != addToSum(0, e) {
			return e.Index, true
		}
	}
	return 0, false
}

// A span names the entries from first to last in the log of one term's leader. They never change during that term.
type span struct {
	term        raft.Term
	first, last raft.Index
}

// sumEntries returns the checksum of the entries in s, or false if the log doesn't have them all. It remembers its last
// result, because every heartbeat asks for the same one until the next write.
func (n *Node) sumEntries(s span) (sum uint32, known bool) {
	if s == n.summed {
		return n.sum, true
	}

	for index := s.first; index <= s.last; index++ {
		e, ok := n.core.Entry(index)
		if !ok {
			return 0, false
		}
		sum = addToSum(sum, e)
	}

	n.summed = s
	n.sum = sum
	return sum, true
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// addToSum adds an entry's contents to a checksum. Nodes of different versions compare the results, so the calculation
// is part of the protocol.
func addToSum(sum uint32, e raft.Entry) uint32 {
	if e.Config != nil {
		for _, m := range e.Config.Members() {
			sum = crc32.Update(sum, castagnoli, []byte(m.ID+m.Peer+m.Client))
		}
	}
	return crc32.Update(sum, castagnoli, e.Command)
}
