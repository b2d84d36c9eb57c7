package raft

// Lead makes this node the leader of a new term. An operator calls it to perform a manual failover.
//
// Each term is assigned to one node, so two nodes never lead the same term. In a three-node cluster, for example, n1
// owns terms 1, 4, 7 and so on. However, nothing checks that this node has every committed entry, and any that it lacks
// are lost. To fail over safely, the operator must:
//
//   - make sure that the old leader is dead or has stepped down,
//   - kill any node that was told to lead and hasn't responded, because it may still execute the command,
//   - find a running majority, without counting any node that has lost its disk and so forgotten its entries,
//   - compare those nodes' logs and choose the most up-to-date one (by last term, then last index),
//   - repeat the command until the new term is higher than any term used by an earlier leader, dead or alive,
//   - keep the node isolated until then, because anything that it commits in a lower term can be lost.
func (r *Raft) Lead() {
	term := r.currentTerm + 1
	for r.config.owner(term) != r.options.ID {
		term++
	}
	r.because("manual failover: term %d is the next that belongs to %s", term, r.options.ID)

	r.currentTerm = term
	r.becomeLeader()
}

// owner returns the only node that may lead term t.
func (c config) owner(t Term) string { return c.nodes[(t-1)%Term(len(c.nodes))] }
