package sim

import (
	"cmp"
	"slices"

	"raftworkbook/common/check/core"
)

// An operator does manual failover in algorithms without elections: they make a node the leader.
//
// Safe failover waits until the old leader is dead or deposed. It picks the node with the most up-to-date log among a
// live majority, and a term later than all before, because a leader may have died before its term reached another node.
// Unsafe failover picks any live node at any time.
type operator struct {
	unsafe bool
	// leader is the node that the operator made leader last or, with elections, saw leading; nil if none.
	leader *node
	// term is higher than that of any node.
	term uint64
}

// checkCluster lets the operator look at the cluster, and act.
func (s *simulation) checkCluster() {
	if s.healed {
		s.healDeafNode()
		s.sendLastRequest()
	}
	old := s.operator.leader
	switch {
	case s.algorithm.Elects:
		s.disturb()
	case s.operator.unsafe:
		if n := oneOf(s.rand, s.nodes...); n.core != nil {
			s.makeLeader(n)
		}
	case old != nil && old.isLeader() && !s.Failover.happens(s.rand):
	default:
		if old != nil && old.isLeader() {
			s.crash(old)
		}
		if n := s.mostUpToDate(); n != nil {
			s.makeLeader(n)
		}
	}
}

// disturb finds the elected leader, and may start an election, change the members or transfer leadership for no reason.
func (s *simulation) disturb() {
	last := uint64(0)
	for _, n := range s.nodes {
		if n.core != nil && n.state.Role == core.Leader && n.state.Term > last {
			s.operator.leader, last = n, n.state.Term
		}
	}
	if s.Failover.happens(s.rand) {
		n := oneOf(s.rand, s.nodes...)
		s.input(n, func() { n.lead(0) })
	}
	canChange := s.algorithm.Bootstrap != nil
	if canChange && s.NewMembers.happens(s.rand) {
		n, voters := s.pickNode(7), s.drawVoters()
		s.input(n, func() { n.change(voters) })
	}
	if canChange && s.Transfer.happens(s.rand) {
		n, to := s.pickNode(7), oneOf(s.rand, s.nodes...).id
		s.input(n, func() { n.transfer(to) })
	}
}

// isLeader reports whether a node leads, or will because it was told to.
func (n *node) isLeader() bool { return n.core != nil && (n.ordered || n.state.Role == core.Leader) }

// makeLeader tells a node to lead.
func (s *simulation) makeLeader(n *node) {
	o, after := &s.operator, s.operator.term
	if o.unsafe {
		after = 0
	}
	o.leader, o.term = n, o.term+uint64(len(s.nodes)) // one of these terms is the node's
	n.ordered = len(n.inbox) < s.Inbox
	s.input(n, func() {
		n.ordered = false
		n.lead(after)
	})
}

// mostUpToDate returns the node with the most up-to-date log (§5.4.1), or nil if no majority is alive.
func (s *simulation) mostUpToDate() *node {
	live := slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return n.core == nil || n.paused })
	if len(live) <= len(s.nodes)/2 {
		return nil
	}
	s.rand.Shuffle(len(live), func(i, j int) { live[i], live[j] = live[j], live[i] })
	return slices.MaxFunc(live, func(a, b *node) int {
		return cmp.Or(cmp.Compare(a.state.LastTerm, b.state.LastTerm), cmp.Compare(a.state.LastIndex, b.state.LastIndex))
	})
}
