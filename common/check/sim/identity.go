package sim

import (
	"fmt"
	"slices"
	"strings"

	"raftworkbook/common/check/core"
)

// newID returns the ID of a node with a new disk, as the program makes it.
func (s *simulation) newID(name string) string { return fmt.Sprintf("%s#%016x", name, s.rand.Uint64()) }

func nameOf(id string) string {
	name, _, _ := strings.Cut(id, "#")
	return name
}

func (n *node) hasNameOf(id string) bool { return nameOf(n.id) == nameOf(id) }

// startCluster starts nodes as the program does. If members can change, the first node founds the cluster: it alone has
// the configuration, and starts an election at once.
func (s *simulation) startCluster() {
	nodes := s.nodes
	if s.algorithm.ChangesMembers() {
		s.found(nodes[0])
		nodes = nodes[1:]
	}
	for _, n := range nodes {
		s.start(n)
	}
}

func (s *simulation) found(founder *node) {
	save := s.algorithm.Bootstrap(idsOf(s.nodes[:len(s.Options.Nodes)]))
	founder.save(&s.checker, &save)

	s.start(founder)
	s.input(founder, func() { founder.lead(0) })
	s.operator.leader = founder
}

// loseDisk stops a node for good. A successor starts with its name and address, an empty disk and a new ID.
func (s *simulation) loseDisk(n *node) {
	s.kill(n)
	n.lost = true
	n.incarnation++ // if it was down already, it mustn't restart
	s.note(n.id, "lose", "its disk")
	if n.number == 0 && len(s.checker.committed) == 0 {
		s.lostFounder = true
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

// progressIsDue reports whether the nodes that still have their disks must be able to commit. If without isn't nil,
// that node doesn't count. They must if one of them knows the members, and they're a majority of each configuration
// that may still count.
func (c *checker) progressIsDue(without *node) bool {
	left := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.lost || n == without })
	membersKnown := slices.ContainsFunc(left, func(n *node) bool { return len(n.chain) > 0 })
	if !membersKnown {
		return len(left) == len(c.nodes) // after a lost disk, the first configuration may be gone with the founder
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

// openConfigs returns the configurations that may still count: the last committed one, and those that follow the
// committed entries on any disk that's left.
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

// keepsMajority reports whether a majority of the voters is left, apart from those that have lost their disks and the
// node without. A voter that never existed counts as left, because a correct leader doesn't let the cluster depend on
// one.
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
