package sim

import (
	"fmt"
	"slices"
	"strings"

	"raftworkbook/common/check/core"
)

// newID generates the ID for a node with a new disk, in the same format as the real server.
func (s *simulation) newID(name string) string { return fmt.Sprintf("%s#%016x", name, s.rand.Uint64()) }

func nameOf(id string) string {
	name, _, _ := strings.Cut(id, "#")
	return name
}

func (n *node) hasNameOf(id string) bool { return nameOf(n.id) == nameOf(id) }

// startCluster starts all nodes. If the algorithm supports membership changes, the first node bootstraps the cluster,
// as in the real server: it is the only node with the initial configuration, and it starts an election immediately.
func (s *simulation) startCluster() {
	nodes := s.nodes
	if s.algorithm.ChangesMembers() {
		s.bootstrap(nodes[0])
		nodes = nodes[1:]
	}
	for _, n := range nodes {
		s.start(n)
	}
}

func (s *simulation) bootstrap(first *node) {
	save := s.algorithm.Bootstrap(idsOf(s.nodes[:len(s.Options.Nodes)]))
	first.save(&s.checker, &save)

	s.start(first)
	s.input(first, func() { first.lead(0) })
	s.operator.leader = first
}

// loseDisk stops a node permanently. A successor starts with its name and address, an empty disk and a new ID.
func (s *simulation) loseDisk(n *node) {
	s.kill(n)
	n.lost = true
	n.incarnation++ // cancel any pending restart
	s.note(n.id, "lose", "its disk")
	if n.number == 0 && len(s.checker.committed) == 0 {
		s.lostBootstrapNode = true
	}

	successor := s.newNode(s.newID(nameOf(n.id)), n.number)
	successor.recorder = n.recorder.succeed(successor.id)
	s.nodes[n.number] = successor
	s.checker.nodes = append(s.checker.nodes, successor)
	if s.operator.leader == n {
		s.operator.leader = nil
	}
	s.start(successor)
}

// progressIsDue reports whether the nodes that still have their disks are required to make progress. That is the case
// if at least one of them knows the membership and they form a majority of every configuration that may still be in
// effect. If without isn't nil, that node is treated as lost.
func (c *checker) progressIsDue(without *node) bool {
	left := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.lost || n == without })
	membersKnown := slices.ContainsFunc(left, func(n *node) bool { return len(n.chain) > 0 })
	if !membersKnown {
		return len(left) == len(c.nodes) // the only copy of the initial configuration may have been lost
	}

	for _, config := range c.openConfigs() {
		for _, voters := range c.quorumsOf(config) {
			if !c.keepsMajority(voters, without) {
				return false
			}
		}
	}
	return true
}

// openConfigs returns the configurations that may still be in effect: the last committed one, and any that follow the
// committed entries on a surviving disk.
func (c *checker) openConfigs() (configs []core.Config) {
	committed := len(c.committed)
	if committed > 0 {
		configs = append(configs, c.configs[c.committed[committed-1].prefix])
	}

	for _, n := range c.nodes {
		if n.lost || n.matching < committed {
			continue
		}
		for _, p := range n.chain[committed:] {
			configs = append(configs, c.configs[p])
		}
	}
	return slices.CompactFunc(configs, core.Config.Equal)
}

// keepsMajority reports whether a majority of the voters survives. A voter is gone if it has lost its disk or is passed
// as without. A voter that never existed counts as surviving, because a correct leader never makes the cluster depend
// on such a node.
func (c *checker) keepsMajority(voters []string, without *node) bool {
	left := len(voters)
	for _, n := range c.nodes {
		gone := n.lost || n == without
		if gone && slices.Contains(voters, n.id) {
			left--
		}
	}
	return left > len(voters)/2
}
