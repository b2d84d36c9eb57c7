package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"raftworkbook/common/check/core"
)

// stablePeriod is the time for which a healed cluster must keep the same leader. It applies only to algorithms with
// membership changes.
const stablePeriod = time.Second

// watchRecovery sets recovered once the cluster is healthy again: something new is committed, and all voters are up to
// date. If members can change, the leader must also keep its term for a while after the last late message.
func (s *simulation) watchRecovery() {
	if s.stableSince > 0 {
		s.watchStableLeader()
		return
	}
	if s.level == Elections {
		s.recovered = s.healed && s.agreeOnLeader()
		return
	}
	if !s.clients.done || s.owesRead() {
		return
	}
	if s.unreachable != nil || s.laggard() != "" {
		return
	}

	if !s.algorithm.ChangesMembers() {
		s.recovered = true
		return
	}
	lastLateMessage := s.healedAt + s.LateDelay.max
	if s.now > lastLateMessage+stablePeriod {
		s.stableSince = s.now
		s.stableTerm = s.operator.leader.state.Term
	}
}

// agreeOnLeader reports whether all nodes recognize the same leader.
func (s *simulation) agreeOnLeader() bool {
	leader := s.leader()
	return leader != nil && !slices.ContainsFunc(s.nodes, func(n *node) bool {
		return n.state.Leader != leader.id || n.state.Term != leader.state.Term
	})
}

// A repair records what the nodes have done since the faults ended. It is used to detect progress and to explain a
// stall.
type repair struct {
	backlog uint64            // the length of the longest log when the faults ended
	tried   map[attempt]bool  // attempts made within the backlog; the limit keeps the set finite
	before  map[*node]history // each node's state when the faults ended
	sent    map[channel]*traffic
}

// An attempt identifies an AppendEntries by its recipient and its prevLogIndex.
type attempt struct {
	to   string
	prev uint64
}

// A channel carries one kind of message from one node to another.
type channel struct {
	from, to string
	kind     core.Kind
}

// traffic summarizes the messages sent through one channel.
type traffic struct {
	count int
	last  *core.Message
	at    time.Duration
}

func newRepair(nodes []*node) repair {
	r := repair{tried: map[attempt]bool{}, before: map[*node]history{}, sent: map[channel]*traffic{}}
	for _, n := range nodes {
		r.backlog = max(r.backlog, uint64(len(n.chain)))
		r.before[n] = n.history
	}
	return r
}

// noteRepair records a message sent after the cluster was healed. A leader may move nextIndex by as little as one entry
// per heartbeat, so every new index that it tries counts as progress.
func (s *simulation) noteRepair(m *core.Message) {
	try := attempt{to: m.To, prev: m.RPC.Index}
	if m.RPC.Kind == core.AppendEntries && try.prev <= s.repair.backlog && !s.repair.tried[try] {
		s.repair.tried[try] = true
		s.noteProgress()
	}

	if s.traced {
		c := channel{from: m.From, to: m.To, kind: m.RPC.Kind}
		before := cmp.Or(s.repair.sent[c], &traffic{})
		s.repair.sent[c] = &traffic{count: before.count + 1, last: m, at: s.now}
	}
}

// watchStableLeader checks that the leader stays in office, and sets recovered once stablePeriod has passed.
func (s *simulation) watchStableLeader() {
	n := s.operator.leader
	if n.state.Role != core.Leader || n.state.Term != s.stableTerm {
		s.checker.violated(core.StableLeadership, "%s is %s in term %d, but all voters were up to date in term %d",
			n.id, n.state.Role, n.state.Term, s.stableTerm)
	}
	// Check for a lagging node again, because the leader may have just abandoned a membership change.
	if s.now > s.stableSince+stablePeriod && s.laggard() == "" {
		s.recovered = true
	}
}

// laggard returns the ID of a surviving voter that hasn't yet persisted, committed and applied the leader's whole log,
// or "" if there is none. It returns the leader's ID if that node has stepped down, isn't a voter, or is in the middle
// of a membership change that can still complete.
func (s *simulation) laggard() string {
	leader := s.operator.leader
	voters := s.checker.quorums(leader)[0]
	changing := s.checker.keepsMajority(s.checker.latestConfig(leader).Next, nil)
	leadsAsVoter := leader.state.Role == core.Leader && slices.Contains(voters, leader.id)
	if changing || !leadsAsVoter {
		return leader.id
	}

	for _, id := range voters {
		n := s.checker.node(id)
		if n == nil {
			return id
		}
		if !n.lost && !n.hasCaughtUp(leader) {
			return id
		}
	}
	return ""
}

// hasCaughtUp reports whether a node has persisted, committed and applied the leader's whole log.
func (n *node) hasCaughtUp(leader *node) bool {
	if !n.isUp() || n.last() != leader.last() {
		return false
	}
	last := uint64(len(leader.chain))
	return n.state.CommitIndex == last && n.machine.Index == last
}

// checkEnd runs the final checks on the cluster's progress, the nodes' disks and the outcomes that clients saw.
func (s *simulation) checkEnd() {
	c := &s.checker
	leader := s.operator.leader
	due := c.progressIsDue(nil)
	if due {
		s.checkProgress()
	}
	for _, n := range s.nodes {
		if !n.more {
			c.compareWithDisk(n)
		}
	}

	leaderHasFinalLog := due && leader != nil && !c.failed
	if !leaderHasFinalLog {
		s.checkOutcomes(c.applied)
		return
	}
	log := leader.core.Log()
	base := leader.state.LastIndex - uint64(len(log)) // a snapshot replaces the log up to here
	s.checkOutcomes(slices.Concat(c.applied[:base], log))
}

// checkProgress checks that the cluster has served its clients again, and that all voters are up to date.
func (s *simulation) checkProgress() {
	c := &s.checker
	leader := s.operator.leader
	waited := (s.now - s.progressAt).Round(100 * time.Millisecond)
	switch {
	case s.recovered:
	case s.isFlooded():
		c.violated(core.Liveness, "after the last fault, the nodes flood the network with messages instead of "+
			"catching up")
	case s.level == Elections:
		c.violated(core.Liveness, "the nodes still don't agree on a leader %v after the last fault", waited)
	case !s.clients.done && s.unreachable != nil:
		c.violated(core.Liveness, "nothing new is committed for %v while %s can send but not receive",
			waited, s.unreachable.id)
	case !s.clients.done:
		c.violated(core.Liveness, "nothing new is committed %v after the last fault", waited)
	case s.owesRead():
		c.violated(core.Liveness, "no read is served %v after the last fault", waited)
	case s.laggard() != "":
		leads := leader.id + " leads"
		if config := c.latestConfig(leader); config.Voters != nil {
			leads += fmt.Sprintf(" configuration %q", config)
		}
		c.violated(core.Convergence, "%s isn't up to date %v after the last fault; %s",
			s.laggard(), waited, leads)
	}
}

// checkOutcomes compares what clients were told with the final log.
func (s *simulation) checkOutcomes(log []core.Entry) {
	c := &s.checker
	requests := s.clients.requests
	count := make([]int, len(requests))
	latest := 0 // the most recently sent command among the entries so far
	latestSent := 0
	for _, e := range log {
		if len(e.Command) == 0 {
			continue
		}
		i, err := strconv.Atoi(string(e.Command))
		proposed := err == nil && 0 <= i && i < len(requests)
		if !proposed {
			c.violated(core.WriteOutcome, "the log has %q at %v, which no client proposed", e.Command, e.Position())
			continue
		}
		count[i]++

		if requests[i].outcome == acknowledged && requests[i].answered < latestSent {
			c.violated(core.WriteOutcome,
				"command %d was acknowledged before command %d was sent, but comes later in the log",
				i, latest)
		}
		if requests[i].sent > latestSent {
			latest = i
			latestSent = requests[i].sent
		}
	}

	s.checkCounts(count)
}

// checkCounts compares what clients were told with how often each command is in the final log.
func (s *simulation) checkCounts(count []int) {
	c := &s.checker
	for i, r := range s.clients.requests {
		switch {
		case r.outcome == acknowledged && count[i] == 0:
			c.violated(core.WriteOutcome, "command %d was acknowledged, but isn't in the log", i)
		case r.outcome == rejected && count[i] > 0:
			c.violated(core.WriteOutcome, "command %d is in the log, but its client was told that it isn't", i)
		case count[i] > 1:
			c.violated(core.WriteOutcome, "command %d was sent once, but is in the log %d times", i, count[i])
		}
	}
}
