package raft

// Lead makes this node the leader of a new term. It's a manual failover: an operator chooses the leader.
//
// Term t belongs to one node, so two nodes never lead the same term: of three nodes, n1 leads terms 1, 4, 7 and so on.
// But nothing checks that this node has all committed entries. If it doesn't, they are lost. So the operator must
//
//   - make sure that the old leader is dead or has stepped down,
//   - kill every node that hasn't responded to this command, because it may still execute it,
//   - choose the node with the most up-to-date log (last term, then last index) of a running majority,
//   - repeat the command until the new term is higher than any earlier leader's, even a dead one's,
//   - keep the node isolated until then, because what it commits in a lower term can be lost.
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
