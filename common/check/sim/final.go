package sim

import (
	"slices"
	"strconv"
	"time"

	"raftworkbook/common/check/core"
)

// stablePeriod is how long a leader has to stay in a healthy cluster whose members can change.
const stablePeriod = time.Second

// recovered reports whether the cluster is healthy again: something new is committed, and all voters are up to date. If
// members can change, the leader must also keep its term for a while after the last late message.
func (s *simulation) recovered() bool {
	n := s.operator.leader
	switch {
	case s.stableSince > 0:
		if n.state.Role != core.Leader || n.state.Term != s.stableTerm {
			s.checker.violated(core.StableLeadership, "%s is %s in term %d, but all voters were up to date in term %d", n.id, n.state.Role, n.state.Term, s.stableTerm)
		}
		return s.now > s.stableSince+stablePeriod && s.laggard() == "" // the leader may just have abandoned a change
	case !s.clients.done || s.owesRead():
		return false
	case s.deaf != nil || s.laggard() != "":
		return false
	case s.algorithm.Bootstrap != nil && s.now > s.healedAt+s.LateDelay.max+stablePeriod:
		s.stableSince, s.stableTerm = s.now, n.state.Term
	}
	return s.algorithm.Bootstrap == nil
}

// laggard returns a voter that has its disk but lacks some of the leader's log, or hasn't committed and applied it. It
// returns the leader itself while that isn't a voter, or a membership change is under way that can complete.
func (s *simulation) laggard() string {
	best := s.operator.leader
	voters, last := s.checker.quorums(best)[0], uint64(len(best.chain))
	changing := s.checker.keepsMajority(s.checker.latestConfig(best).Next, nil)
	if changing || best.state.Role != core.Leader || !slices.Contains(voters, best.id) {
		return best.id
	}
	for _, id := range voters {
		n := s.checker.node(id)
		if n != nil && n.lost {
			continue
		}
		if n == nil || n.core == nil || n.last() != best.last() || n.state.CommitIndex != last || n.machine.Index != last {
			return id
		}
	}
	return ""
}

// checkEnd checks what must be true some time after all faults have ended.
func (s *simulation) checkEnd() {
	c, best := &s.checker, s.operator.leader
	due := c.progressIsDue(nil)
	if due {
		s.checkProgress()
	}
	for _, n := range s.nodes {
		if !n.saving {
			c.comparesToDisk(n)
		}
	}

	if !due || best == nil || c.failed { // no leader has the final log
		s.checkOutcomes(c.applied)
		return
	}
	log := best.core.Log()
	base := best.state.LastIndex - uint64(len(log)) // a snapshot replaces the log up to here
	s.checkOutcomes(slices.Concat(c.applied[:base], log))
}

// checkProgress checks that the cluster has served its clients again, and that all voters are up to date.
func (s *simulation) checkProgress() {
	c, best := &s.checker, s.operator.leader
	switch {
	case !s.clients.done && s.deaf != nil:
		c.violated(core.Liveness, "nothing new is committed for %v while %s can send but not receive",
			s.recoveryTime(), s.deaf.id)
	case !s.clients.done:
		c.violated(core.Liveness, "nothing new is committed %v after the last fault", s.recoveryTime())
	case s.owesRead():
		c.violated(core.Liveness, "no read is served %v after the last fault", s.recoveryTime())
	case s.laggard() != "":
		c.violated(core.Convergence, "%s isn't up to date %v after the last fault; %s leads configuration %q",
			s.laggard(), s.recoveryTime(), best.id, c.latestConfig(best))
	}
}

// checkOutcomes compares what clients were told with the final log.
func (s *simulation) checkOutcomes(log []core.Entry) {
	c, requests := &s.checker, s.clients.requests
	count := make([]int, len(requests))
	latest, latestSent := 0, 0 // of the commands so far, the one that was sent last
	for _, e := range log {
		if len(e.Command) == 0 {
			continue
		}
		i, err := strconv.Atoi(string(e.Command))
		if err != nil || i < 0 || i >= len(requests) {
			c.violated(core.WriteOutcome, "the log has %q at %v, which no client proposed", e.Command, e.Position())
			continue
		}
		count[i]++
		if requests[i].outcome == acknowledged && requests[i].answered < latestSent {
			c.violated(core.WriteOutcome, "command %d was acknowledged before command %d was sent, but comes later in the log", i, latest)
		}
		if requests[i].sent > latestSent {
			latest, latestSent = i, requests[i].sent
		}
	}
	for i, r := range requests {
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
