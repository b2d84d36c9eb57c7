package sim

import (
	"cmp"
	"slices"
	"time"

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
	// nextElection is the earliest time for another election, at the level OneLeader.
	nextElection time.Duration
}

// checkCluster lets the operator look at the cluster, and act.
func (s *simulation) checkCluster() {
	if s.healed {
		s.healUnreachable()
		s.sendLastRequest()
	}

	switch {
	case s.level == OneLeader:
		s.findLeader()
		s.electFirstNode()
	case s.algorithm.Elects:
		s.findLeader()
		s.disturb()
	case s.operator.unsafe:
		s.failOverUnsafely()
	default:
		s.failOverSafely()
	}
}

// failOverUnsafely makes any node the leader.
func (s *simulation) failOverUnsafely() {
	n := oneOf(s.rand, s.nodes...)
	if n.isUp() {
		s.makeLeader(n)
	}
}

// failOverSafely replaces a leader that's dead or deposed. Sometimes it kills one that works, and replaces that.
func (s *simulation) failOverSafely() {
	old := s.operator.leader
	if old != nil && old.isLeader() {
		if !s.Failover.happens(s.rand) {
			return
		}
		s.crash(old)
	}

	if n := s.mostUpToDate(); n != nil {
		s.makeLeader(n)
	}
}

// findLeader lets the operator look for the elected leader. While there's none, they remember the last one.
func (s *simulation) findLeader() {
	if n := s.leader(); n != nil {
		s.operator.leader = n
	}
}

// leader returns the leader of the latest term, or nil.
func (s *simulation) leader() *node {
	var latest *node
	for _, n := range s.nodes {
		if !n.isUp() || n.state.Role != core.Leader {
			continue
		}
		if latest == nil || n.state.Term > latest.state.Term {
			latest = n
		}
	}
	return latest
}

// disturb may start an election, change the members or transfer leadership for no reason.
func (s *simulation) disturb() {
	if s.Failover.happens(s.rand) {
		n := oneOf(s.rand, s.nodes...)
		s.input(n, func() { n.lead(0) })
	}

	if !s.algorithm.ChangesMembers() {
		return
	}
	if s.NewMembers.happens(s.rand) {
		n := s.pickNode(7)
		voters := s.drawVoters()
		s.input(n, func() { n.change(voters) })
	}
	if s.Transfer.happens(s.rand) {
		n := s.pickNode(7)
		to := oneOf(s.rand, s.nodes...)
		s.input(n, func() { n.transfer(to.id) })
	}
}

// isLeader reports whether a node leads, or will because it was told to.
func (n *node) isLeader() bool { return n.isUp() && (n.ordered || n.state.Role == core.Leader) }

// makeLeader tells a node to lead.
func (s *simulation) makeLeader(n *node) {
	after := s.operator.term
	if s.operator.unsafe {
		after = 0
	}
	s.operator.leader = n
	s.operator.term += uint64(len(s.nodes)) // the nodes take turns at terms, so its new one is at most this far ahead

	n.ordered = len(n.inbox) < s.Inbox // or else the order is lost
	s.input(n, func() {
		n.ordered = false
		n.lead(after)
	})
}

// mostUpToDate returns the node with the most up-to-date log (§5.4.1), or nil if no majority is alive.
func (s *simulation) mostUpToDate() *node {
	live := slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return !n.isUp() || n.paused })
	if len(live) <= len(s.nodes)/2 {
		return nil
	}

	s.rand.Shuffle(len(live), func(i, j int) { live[i], live[j] = live[j], live[i] })
	return slices.MaxFunc(live, func(a, b *node) int {
		if a.state.LastTerm != b.state.LastTerm {
			return cmp.Compare(a.state.LastTerm, b.state.LastTerm)
		}
		return cmp.Compare(a.state.LastIndex, b.state.LastIndex)
	})
}
