package referee

import (
	"fmt"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A timer records the times that a node's timeouts depend on, measured in that node's ticks.
type timer struct {
	now int
	// restarted is the last time the node was required to restart its election timer, and reason names the event that
	// required it. The paper leaves the choice open for some other events, so mayHaveRestarted is the last time a
	// restart was either required or allowed.
	restarted, mayHaveRestarted int
	reason                      string
	// lastReply is the time of the leader's election, or of the latest reply that it has received in its term.
	lastReply int
	// idleAt is the last time Ready had nothing to do. A message in a later Ready can't be older than that.
	idleAt int
}

func (t *timer) restart(reason string) {
	t.restarted = t.now
	t.mayHaveRestarted = t.now
	t.reason = reason
}

// checkNewerTerm checks the term and role after a message (Figure 2, all servers, rule 2).
func (n *node) checkNewerTerm(m core.Message) {
	mayIgnoreOrCampaign := m.RPC.Kind == core.RequestVote || m.RPC.Kind == core.Other
	if mayIgnoreOrCampaign && !n.hasFixedMembers() {
		return
	}

	if want := max(m.Term, n.was.Term); n.is.Term != want {
		n.fail(adoptTerm, "was in term %d and receives a message from term %d, so it must be in term %d, "+
			"but it's in term %d", n.was.Term, m.Term, want, n.is.Term)
	}
	if m.Term > n.was.Term && n.is.Role != core.Follower {
		n.fail(adoptTerm, "learns of the newer term %d but is still a %s; it must become a follower", m.Term, n.is.Role)
	}
	// Vote replies are left to checkElected, which catches a candidate that wins by counting old votes.
	if m.Term < n.was.Term && n.is.Role != n.was.Role && m.RPC.Kind != core.RequestVoteReply {
		n.fail(adoptTerm, "becomes a %s because of a message from the old term %d; "+
			"such a message must not change its role", n.is.Role, m.Term)
	}
}

// receiveVoteRequest works out how the node must reply to a vote request (Figure 2, RequestVote).
func (n *node) receiveVoteRequest(m core.Message) {
	theirs := trace.Position{Index: m.RPC.Index, Term: m.RPC.Term}
	ours := last(n.was)
	upToDate := theirs.Term > ours.Term || theirs.Term == ours.Term && theirs.Index >= ours.Index
	votedFor := n.term.votedFor

	r := request{from: m.From, reply: core.RequestVoteReply, term: n.is.Term, optional: !n.hasFixedMembers()}
	switch {
	case m.Term < n.is.Term:
		r.why = because(rejectOldCandidate, "the request is from the old term %d", m.Term)
	case votedFor != "" && votedFor != m.From:
		r.why = because(voteOnce, "it has already voted for %s in term %d", votedFor, m.Term)
	case !upToDate && votedFor == m.From: // the log has grown since the vote, so repeating it changes nothing
		r.success = true
		r.optional = true
		r.why = because(voteOnce, "it has already voted for %s in term %d", votedFor, m.Term)
		n.timer.mayHaveRestarted = n.timer.now
	case !upToDate && !n.referee.demands.UpToDate:
		r.success = true
		r.optional = true
		r.why = because(voteOnce, "it hasn't voted for anyone else in term %d", m.Term)
	case !upToDate && n.term.leader != m.From: // a vote for a candidate that has already won changes nothing
		r.why = because(voteUpToDate, "the candidate's log, which ends at %v, is less up-to-date than its own, "+
			"which ends at %v", theirs, ours)
	case n.term.leader != "": // the term already has a leader, so the vote doesn't matter (etcd refuses it)
		r.success = true
		r.optional = true
		r.why = because(voteOnce, "it hasn't voted for anyone else in term %d", m.Term)
		n.timer.mayHaveRestarted = n.timer.now
	default:
		r.success = true
		r.why = because(voteOnce, "it hasn't voted for anyone else in term %d, and the candidate's log, "+
			"which ends at %v, is at least as up-to-date as its own, which ends at %v", m.Term, theirs, ours)
	}
	n.requests = append(n.requests, r)

	if r.success && !r.optional {
		if votedFor == "" {
			n.timer.restart("granted a vote")
		}
		n.timer.mayHaveRestarted = n.timer.now
		n.term.votedFor = m.From
	}
}

// A reason explains why a request must be accepted or rejected. It is formatted only if a verdict needs it.
type reason struct {
	rule   rule
	format string
	args   []any
}

func because(r rule, format string, args ...any) reason { return reason{r, format, args} }

func (r reason) String() string { return fmt.Sprintf(r.format, r.args...) }

func (n *node) receiveVote(m core.Message) {
	if m.Term == n.is.Term {
		n.term.votes[m.From] = n.term.votes[m.From] || m.RPC.Success
	}
}

// checkTimeout checks that a node which entered a new term on its own was allowed to start an election.
func (n *node) checkTimeout() {
	if n.is.Term == n.was.Term || !n.hasFixedMembers() {
		return
	}

	elapsed := n.timer.now - n.timer.restarted
	switch {
	case n.is.Role == core.Follower:
		n.fail(adoptTerm, "goes from term %d to %d as a follower, without having received a message from that term",
			n.was.Term, n.is.Term)
	case n.was.Role == core.Leader:
		n.fail(timeOut, "starts an election although it's the leader; only followers and candidates time out")
	case elapsed < n.options.ElectionTicks-1:
		n.fail(timeOut, "times out too early, on tick %d after it %s; that event must restart the election timer, "+
			"and ElectionTicks is %d", elapsed, n.timer.reason, n.options.ElectionTicks)
	}
}

// checkRole checks the transition if the last call changed the node's role or term.
func (n *node) checkRole() {
	newTerm := n.is.Term != n.was.Term
	if n.is.Role == n.was.Role && !newTerm {
		return
	}
	if n.was.Role != core.Follower {
		n.timer.mayHaveRestarted = n.timer.now
	}
	if n.was.Role == core.Leader {
		// A leader doesn't have to maintain its election timer, so it may time out right after stepping down.
		n.timer.restarted = min(n.timer.restarted, n.timer.now-n.options.ElectionTicks)
	}
	if n.was.Role == core.Leader && !newTerm {
		n.checkSteppedDown()
	}

	campaigns := n.is.Role == core.Candidate || n.is.Role == core.Leader && newTerm
	if campaigns {
		n.checkCampaign()
	}
	if n.is.Role == core.Leader {
		n.checkElected()
	}
}

// checkCampaign checks a new candidate (Figure 2, candidates, rule 1).
func (n *node) checkCampaign() {
	if n.referee.algorithm.Elects && n.is.Term != n.was.Term+1 {
		n.fail(campaign, "was in term %d and is a candidate in term %d; "+
			"a new candidate must increment currentTerm by one", n.was.Term, n.is.Term)
	}

	n.term.campaigned = true
	n.term.votedFor = n.options.ID
	n.timer.restart("started an election")
}

// checkElected checks a new leader (Figure 2, candidates, rule 2).
func (n *node) checkElected() {
	switch {
	case !n.referee.algorithm.Elects:
	case !n.term.campaigned:
		n.fail(winMajority, "becomes the leader of term %d without having been a candidate in that term", n.is.Term)
	case !n.hasQuorum(n.hasVoted):
		n.fail(winMajority, "leads term %d, but only %s have voted for it in that term", n.is.Term, n.tally(n.hasVoted))
	case n.term.leader != "":
		n.fail(winMajority, "becomes the leader of term %d a second time; only a candidate counts votes", n.is.Term)
	}

	n.term.leader = n.options.ID
	n.term.electedAt = n.timer.now
	n.term.firstIndex = n.log.firstOf(n.is.Term)
	n.timer.lastReply = n.timer.now
}

func (n *node) hasVoted(id string) bool { return n.term.votes[id] }

// follow records a message from the leader of the node's term and checks that the node now follows that leader.
func (n *node) follow(m core.Message) {
	n.term.leader = m.From
	n.timer.restart("heard from the leader")
	key := nodeInTerm{id: n.options.ID, term: m.Term}
	n.referee.rounds[key] = max(n.referee.rounds[key], m.RPC.Round)

	if n.is.Role != core.Follower {
		n.fail(followWinner, "hears from %s, the leader of its term, but is still a %s; it must become a follower",
			m.From, n.is.Role)
	}
	if n.is.Leader != m.From {
		n.misuse("hears from %s, the leader of its term, but Status reports the leader as %q", m.From, n.is.Leader)
	}
}

// checkKnownLeader checks the leader that Status reports. The server relies on it to redirect clients.
func (n *node) checkKnownLeader() {
	leads := n.is.Role == core.Leader
	namesItself := n.is.Leader == n.options.ID
	switch {
	case leads != namesItself:
		n.misuse("is a %s, but Status reports the leader as %q", n.is.Role, n.is.Leader)
	case n.is.Leader != "" && n.is.Leader != n.term.leader:
		n.misuse("reports %s as the leader in Status, but hasn't received an AppendEntries from it in term %d",
			n.is.Leader, n.is.Term)
	}
}

// checkSave checks the term and vote that the node is about to persist.
func (n *node) checkSave(s *core.Save) {
	changesVote := s.Term == n.saved.term && n.saved.votedFor != "" && s.VotedFor != n.saved.votedFor
	if changesVote {
		n.fail(voteOnce, "has voted for %s in term %d, but now saves VotedFor as %q; "+
			"a vote must not change within a term", n.saved.votedFor, s.Term, s.VotedFor)
	}
	if s.Term != 0 {
		n.saved = ballot{term: s.Term, votedFor: s.VotedFor}
	}

	if last := len(s.Entries) - 1; last >= 0 && s.Entries[last].Term > n.saved.term {
		n.fail(saveFirst, "saves the entry %v, but has saved only term %d; currentTerm must be saved too",
			s.Entries[last].Position(), n.saved.term)
	}
}

// checkElectionDue checks that a follower or candidate hasn't missed its election timeout, and that a candidate
// requests votes and becomes the leader once it has a majority.
func (n *node) checkElectionDue() {
	if n.is.Role == core.Leader || !n.referee.algorithm.Elects || !n.hasFixedMembers() {
		return
	}

	if elapsed := n.timer.now - n.timer.mayHaveRestarted; elapsed > 2*n.options.ElectionTicks+1 {
		overdue := timeOut
		if n.is.Role == core.Candidate {
			overdue = campaignAgain
		}
		n.fail(overdue, "hasn't started a new election for %d ticks, more than twice ElectionTicks; "+
			"only a message from the current leader, a granted vote, a new election or stepping down may restart "+
			"the timer", elapsed)
	}
	if n.is.Role != core.Candidate {
		return
	}

	if n.hasQuorum(n.hasVoted) {
		n.fail(winMajority, "is still a candidate, although %s have voted for it in term %d",
			n.tally(n.hasVoted), n.is.Term)
	}
	n.checkAsked()
}

// checkAsked checks that a candidate has asked every other node for its vote, and keeps asking those that haven't
// replied.
func (n *node) checkAsked() {
	for _, id := range n.options.Nodes {
		askedAt, asked := n.term.askedAt[id]
		_, replied := n.term.votes[id]
		silence := n.timer.now - askedAt
		switch {
		case id == n.options.ID:
		case !asked:
			n.fail(campaign, "is a candidate in term %d, but hasn't asked %s for its vote", n.is.Term, id)
		case !replied && n.referee.demands.AskAgain && silence > 2*n.options.HeartbeatTicks:
			n.fail(campaign, "has had no reply from %s in term %d, but hasn't asked it again for %d ticks; "+
				"HeartbeatTicks is %d", id, n.is.Term, silence, n.options.HeartbeatTicks)
		}
	}
}

// checkHeartbeats checks that the leader keeps its followers from timing out (Figure 2, leaders, rule 1).
func (n *node) checkHeartbeats() {
	for _, id := range n.options.Nodes {
		f := n.term.followers[id]
		silence := n.timer.now - f.sentAt
		switch {
		case id == n.options.ID:
		case !f.contacted:
			n.fail(sendHeartbeats, "has become the leader, but hasn't sent %s an AppendEntries; "+
				"a new leader must send heartbeats immediately", id)
		case silence > 2*n.options.HeartbeatTicks:
			n.fail(sendHeartbeats, "is the leader, but has sent %s nothing for %d ticks; HeartbeatTicks is %d",
				id, silence, n.options.HeartbeatTicks)
		}
	}
}

// checkLeadership checks that a leader has appended an entry in its own term, and that it steps down if it stops
// receiving replies.
func (n *node) checkLeadership() {
	if !n.referee.demands.Quorum {
		return
	}

	if n.is.LastTerm != n.is.Term {
		n.fail(appendNoOp, "leads term %d, but has no entry from that term; a new leader must append a no-op",
			n.is.Term)
	}

	needsReplies := n.referee.algorithm.Elects && len(n.options.Nodes) > 1
	if silence := n.timer.now - n.timer.lastReply; needsReplies && silence > 2*n.options.ElectionTicks+1 {
		n.fail(stepDown, "is still the leader after %d ticks without a reply to AppendEntries, "+
			"more than twice ElectionTicks; it must step down", silence)
	}
}
