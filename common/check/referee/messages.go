package referee

import (
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// A request records an RPC that a node has received, together with the reply that Figure 2 requires.
type request struct {
	from   string
	reply  core.Kind
	number int // see [core.Message.Request]; 0 if the request's term is old

	term    uint64
	success bool
	index   uint64 // the last index that a successful AppendEntries covers
	why     reason

	// committed is the node's commitIndex if the request may start inside the node's snapshot, and 0 otherwise. In the
	// first case, a successful reply may acknowledge any index up to committed, as etcd does.
	committed uint64

	optional bool // the node may also reject or ignore it
	answered bool
}

// fits reports whether m is a correct reply to r. A rejection promises nothing, so it may carry a later term.
func (r request) fits(m *core.Message) bool {
	if !m.RPC.Success {
		return m.Term >= r.term && (!r.success || r.optional)
	}
	isRight := m.Appended == r.index || r.committed > 0 && m.Appended <= r.committed
	return r.success && m.Term == r.term && isRight
}

// numberIn returns the request's number if it belongs to the given term, and 0 otherwise. Requests are numbered
// separately in each term.
func (r request) numberIn(term uint64) int {
	if term != r.term {
		return 0
	}
	return r.number
}

// checkSent checks an outgoing message in a Ready. The node may have created the message in an earlier term.
func (n *node) checkSent(m *core.Message) {
	isPeer := m.To != n.options.ID && (slices.Contains(n.options.Nodes, m.To) || !n.hasFixedMembers())
	switch {
	case m.RPC.Kind == "":
		n.misuse("sends a message without a body; exactly one of its pointers must be set")
	case m.From != n.options.ID || !isPeer:
		n.misuse("sends %q with From %q and To %q; From must be this node, and To must be another node in the cluster",
			m.Body, m.From, m.To)
	case m.Term > n.is.Term || m.Term == 0 && n.hasFixedMembers():
		n.fail(adoptTerm, "sends %q in term %d; every message must carry the sender's currentTerm", m.Body, n.is.Term)
	}

	switch m.RPC.Kind {
	case core.RequestVote:
		n.checkVoteRequest(m)
	case core.AppendEntries:
		n.checkEntries(m)
		n.noteContact(m)
	case core.InstallSnapshot:
		n.noteContact(m)
	case core.RequestVoteReply, core.AppendEntriesReply:
		n.checkReply(m)
	}

	isSaved := n.saved.term > m.Term || n.saved == ballot{term: m.Term, votedFor: m.Vote}
	switch {
	case !n.referee.demands.Saves:
	case m.Term > n.saved.term:
		n.fail(saveFirst, "sends %q, but has saved only term %d; a restart would forget the term", m.Body, n.saved.term)
	case m.Vote != "" && !isSaved:
		n.fail(saveFirst, "votes for %s in term %d, but has saved term %d and VotedFor %q; "+
			"a restart would forget the vote", m.Vote, m.Term, n.saved.term, n.saved.votedFor)
	}
}

// checkVoteRequest checks the arguments of RequestVote.
func (n *node) checkVoteRequest(m *core.Message) {
	if m.Term != n.is.Term {
		return // the node's log may have changed since it created the request
	}
	n.term.askedAt[m.To] = n.timer.now

	claimed := trace.Position{Index: m.RPC.Index, Term: m.RPC.Term}
	switch {
	case !n.term.campaigned:
		n.fail(campaign, "asks for votes in term %d without being a candidate in that term", m.Term)
	case n.is.Role == core.Candidate && claimed != last(n.is):
		n.fail(campaign, "claims in RequestVote that its last entry is %v, but its log ends at %v", claimed, last(n.is))
	}
}

// checkEntries checks the arguments of AppendEntries.
func (n *node) checkEntries(m *core.Message) {
	log, led := n.led[m.Term]
	prev := trace.Position{Index: m.RPC.Index, Term: m.RPC.Term}
	switch {
	case !led:
		n.fail(sendEntries, "sends %q as a %s in term %d; only the leader of a term sends AppendEntries",
			m.Body, n.is.Role, n.is.Term)
	case !log.has(prev):
		n.fail(sendEntries, "sends %q, but its log has no entry %v", m.Body, prev)
	case m.RPC.LeaderCommit > n.is.CommitIndex:
		n.fail(sendEntries, "sends %q, but its commitIndex is %d", m.Body, n.is.CommitIndex)
	}

	for i, e := range m.RPC.Entries {
		index := prev.Index + 1 + uint64(i)
		switch {
		case e.Index != index:
			n.fail(sendEntries, "sends %q; the entries must start right after PrevLogIndex and have no gaps", m.Body)
		case !log.has(e.Position()):
			n.misuse("sends %q, but its log in that term had %v; has a later change overwritten the message's slice?",
				m.Body, log.at(index))
		}
	}
}

// noteContact records a message that the leader sends to a follower and assigns it a request number.
func (n *node) noteContact(m *core.Message) {
	if m.Term != n.is.Term {
		return
	}

	f := n.term.followers[m.To]
	f.contacted = true
	f.sentAt = n.timer.now
	f.gotSnapshot = f.gotSnapshot || m.RPC.Kind == core.InstallSnapshot
	n.term.followers[m.To] = f
	n.term.sentRound = max(n.term.sentRound, m.RPC.Round)

	prev := trace.Position{Index: m.RPC.Index, Term: m.RPC.Term}
	n.term.sent = append(n.term.sent, sentRequest{madeAt: n.timer.idleAt, prev: prev})
	m.Request = len(n.term.sent)
}

// checkReply checks that a reply is correct for at least one pending request. A single reply counts as the answer to
// all pending requests of that kind from the same node.
func (n *node) checkReply(m *core.Message) {
	var latest *request
	var fitting []int // the numbers of the requests for which m is a correct reply
	for i := range n.requests {
		if r := &n.requests[i]; r.from == m.To && r.reply == m.RPC.Kind {
			r.answered = true
			latest = r
			if r.fits(m) {
				fitting = append(fitting, r.numberIn(m.Term))
			}
		}
	}

	switch {
	case len(fitting) > 0:
		m.Request = slices.Min(fitting) // assume the oldest request, which is most lenient to the leader
	case latest == nil:
		n.fail(alwaysReply, "sends %s the reply %q, but there is no matching request to reply to", m.To, m.Body)
	case m.RPC.Success && !latest.success:
		n.fail(latest.why.rule, "replies %q to %s, but must reject the request, because %s", m.Body, m.To, latest.why)
	case !m.RPC.Success && latest.success:
		n.fail(latest.why.rule, "replies %q to %s, but must accept the request, because %s", m.Body, m.To, latest.why)
	case m.Term != latest.term:
		n.fail(alwaysReply, "replies %q to %s; the reply must carry its currentTerm, %d", m.Body, m.To, latest.term)
	default:
		n.fail(appendMissing, "replies %q to %s, but the request covered the log up to %d: PrevLogIndex plus the "+
			"number of entries", m.Body, m.To, latest.index)
	}
}

// checkReplied checks that the node has replied to every request that requires a reply.
func (n *node) checkReplied() {
	for _, r := range n.requests {
		switch {
		case r.answered || r.optional:
		case r.success:
			n.fail(alwaysReply, "doesn't send %s the required %s; it must accept the request, because %s",
				r.from, r.reply, r.why)
		default:
			n.fail(alwaysReply, "doesn't send %s the required %s; it must reply with a rejection, because %s",
				r.from, r.reply, r.why)
		}
	}
	n.requests = n.requests[:0]
}
