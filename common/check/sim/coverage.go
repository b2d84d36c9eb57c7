package sim

import "slices"

// Coverage counts the runs in which each situation of interest occurred. Tests check these counts, because passing runs
// prove nothing about a case that never came up.
type Coverage struct {
	OneWayLinks int // a link was cut in one direction
	LostDisk    int
	// LostBootstrapNode counts the runs in which the bootstrap node lost its disk before anything was committed.
	LostBootstrapNode int
	// ReusedName counts the runs in which two nodes with the same name were voters in committed configurations.
	ReusedName int
	// ProgressDue counts the runs in which enough disks survived that the cluster was required to recover. DueAfterLoss
	// counts the subset of those runs in which a voter lost its disk.
	ProgressDue, DueAfterLoss int
}

func (c *Coverage) add(s *simulation) {
	count := func(runs *int, happened bool) {
		if happened {
			*runs++
		}
	}

	voters := s.checker.everVoters()
	due := s.checker.progressIsDue(nil)
	names := map[string]bool{}
	for _, n := range voters {
		names[nameOf(n.id)] = true
	}

	count(&c.OneWayLinks, s.cutOneWay)
	count(&c.LostDisk, len(s.checker.nodes) > len(s.nodes))
	count(&c.LostBootstrapNode, s.lostBootstrapNode)
	count(&c.ReusedName, len(names) < len(voters))
	count(&c.ProgressDue, due)
	count(&c.DueAfterLoss, due && slices.ContainsFunc(voters, func(n *node) bool { return n.lost }))
}

// everVoters returns the nodes that are voters in any committed configuration.
func (c *checker) everVoters() []*node {
	voters := map[string]bool{}
	for _, e := range c.applied {
		if e.Config != nil {
			for _, id := range e.Config.Voters {
				voters[id] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !voters[n.id] })
}
