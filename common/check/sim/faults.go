package sim

import "time"

var faultKinds = []string{
	"crash", "crash all", "pause", "cut link", "cut inbound", "cut outbound", "isolate", "partition",
}

// diskLoss is injected only if the algorithm supports membership changes, because otherwise the node couldn't be
// replaced.
const diskLoss = "lose disk"

// injectFault starts a random fault.
func (s *simulation) injectFault() {
	if len(s.Faults) == 0 {
		return
	}

	n := s.pickNode(2)
	until := s.now + span{1, s.Outage}.draw(s.rand)
	switch oneOf(s.rand, s.Faults...) {
	case "crash":
		s.crash(n)
	case "crash all":
		for _, n := range s.nodes {
			s.crash(n)
		}
	case "pause":
		s.pause(n)
	case "cut link":
		to := oneOf(s.rand, s.nodes...)
		s.note("net", "cut", "%s>%s", n.id, to.id)
		s.cutLink(n, to, until)
	case "cut inbound":
		s.cutInbound(n, until)
	case "cut outbound":
		s.cutOutbound(n, until)
	case diskLoss:
		if s.FatalLosses || s.checker.progressIsDue(n) {
			s.loseDisk(n)
		}
	case "isolate":
		s.partition(until, 1<<n.number)
	case "partition":
		s.partition(until, s.rand.IntN(1<<len(s.nodes)))
	}
}

// pickNode returns the leader with probability eighths/8, and a random node otherwise. It favors the leader because
// most bugs show up there.
func (s *simulation) pickNode(eighths int) *node {
	if s.operator.leader != nil && s.rand.IntN(8) < eighths {
		return s.operator.leader
	}
	return oneOf(s.rand, s.nodes...)
}

// cutLink cuts a link in one direction.
func (s *simulation) cutLink(from, to *node, until time.Duration) {
	if from != to {
		s.network.cut(from, to, until)
		s.cutOneWay = true
	}
}

// cutInbound cuts all links to a node, so that the node can send but not receive.
func (s *simulation) cutInbound(n *node, until time.Duration) {
	s.note("net", "cut", "all>%s", n.id)
	for _, other := range s.nodes {
		s.cutLink(other, n, until)
	}
}

// cutOutbound cuts all links from a node, so that the node can receive but not send.
func (s *simulation) cutOutbound(n *node, until time.Duration) {
	s.note("net", "cut", "%s>all", n.id)
	for _, other := range s.nodes {
		s.cutLink(n, other, until)
	}
}

// partition cuts all links between the nodes whose bits are set in side and the others.
func (s *simulation) partition(until time.Duration, side int) {
	s.note("net", "partition", "%0*b", len(s.nodes), side)

	inside := func(n *node) bool { return side&(1<<n.number) != 0 }
	for _, a := range s.nodes {
		for _, b := range s.nodes {
			if inside(a) && !inside(b) {
				s.network.cut(a, b, until)
				s.network.cut(b, a, until)
			}
		}
	}
}

// crash kills a node and schedules its restart.
func (s *simulation) crash(n *node) {
	if !n.isUp() {
		return
	}
	s.kill(n)

	outage := span{1, max(s.Outage, tick)}.draw(s.rand)
	s.afterOn(n, outage, func() { s.start(n) })
}

// kill stops a node if it's up. A Save in progress reaches the disk either completely or not at all.
func (s *simulation) kill(n *node) {
	if !n.isUp() {
		return
	}

	switch {
	case !n.more:
		s.checker.compareWithDisk(n)
	case !n.saving:
	case s.rand.IntN(2) == 0:
		n.save(&s.checker, n.current.Save)
	default:
		n.recorder.losesSave()
	}

	s.note(n.id, "crash", "")
	n.crash()
}

// pause suspends a node for a random time, during which its inputs queue up.
func (s *simulation) pause(n *node) {
	if !n.isUp() || n.paused {
		return
	}
	n.paused = true
	s.note(n.id, "pause", "")
	s.afterOn(n, span{1, s.Outage}.draw(s.rand), func() { s.resume(n) })
}

func (s *simulation) resume(n *node) {
	if !n.paused {
		return
	}
	n.paused = false
	s.note(n.id, "resume", "")
	s.work(n)
}

// heal permanently ends the faults, except for lost disks and an unreachable leader. From now on, failover is safe.
func (s *simulation) heal() {
	s.healed = true
	s.healedAt = s.now
	s.noteProgress()
	s.clients.lastFaulty = len(s.clients.requests)
	s.repair = newRepair(s.nodes)
	s.note("all", "heal", "")

	s.endFaults()
	s.checker.endFaults()
	s.network = network{}
	s.operator.unsafe = false

	if s.UnreachableLeader && s.operator.leader != nil {
		const forever = 1 << 62
		s.unreachable = s.operator.leader
		s.cutInbound(s.unreachable, forever)
	}

	for _, n := range s.nodes {
		s.resume(n)
		if !n.isUp() {
			s.start(n)
		}
	}
}

// healUnreachable restores the links to the unreachable node once the other nodes have committed a command, or if they
// can't form a majority without it.
func (s *simulation) healUnreachable() {
	if s.unreachable == nil {
		return
	}
	if s.clients.done || !s.checker.progressIsDue(s.unreachable) {
		s.note("all", "heal", "")
		s.unreachable = nil
		s.network = network{}
		s.healedAt = s.now
	}
}
