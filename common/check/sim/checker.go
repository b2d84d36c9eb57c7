package sim

import (
	"fmt"
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// needSafeFailover are the properties that no algorithm can keep if an operator does unsafe failovers.
var needSafeFailover = []core.Property{core.LeaderCompleteness, core.StateMachineSafety, core.Durability, core.WriteOutcome, core.Convergence, core.Liveness}

// A violation says how a property was violated, and at which event.
type violation struct {
	property core.Property
	event    int
	text     string
}

// fnvPrime is the prime of the FNV-1a hash.
const fnvPrime = 1099511628211

// A checker compares what the nodes do with the properties. It sees their disks, messages and states, and identifies a
// log by its prefixes: two logs are the same up to an index if they have the same prefix there.
type checker struct {
	nodes      []*node // also those whose disks are lost
	unsafe     bool    // failover is unsafe, at least until the faults end
	event      int     // the number of the current one
	violations []violation
	failed     bool // a property is violated that must hold

	seen      map[trace.Position]prefix // the log up to each position of any log
	committed []commit                  // by index
	decided   int                       // how far leaders have found the log committed
	applied   []core.Entry              // by any node
	configs   map[prefix]core.Config    // the latest configuration of each prefix that has one
	leaders   map[uint64]*node          // by term
	votes     map[ballot]string         // the candidate
}

// A ballot is one vote of a node.
type ballot struct {
	voter string
	term  uint64
}

// A prefix identifies a log up to an entry, by that entry's term and the hash of all entries.
type prefix struct{ term, hash uint64 }

// A commit is a committed prefix, and the term in which it was committed.
type commit struct {
	prefix
	in uint64
}

// A history is what the checker knows about a node.
type history struct {
	state trace.State // after the last call of its core

	// What's on its disk. Up to base, a snapshot replaces the log, and the first matching entries are committed.
	term     uint64
	chain    []prefix
	base     int
	matching int

	leads       uint64 // the term that it leads, or 0
	commitIndex int    // the last one that was checked
}

// last returns the whole log on a node's disk.
func (h *history) last() prefix { return h.prefix(len(h.chain)) }

// prefix returns the log on a node's disk up to an index.
func (h *history) prefix(index int) prefix {
	if index <= 0 || index > len(h.chain) {
		return prefix{}
	}
	return h.chain[index-1]
}

func newChecker(nodes []*node, unsafe bool) checker {
	return checker{nodes: slices.Clone(nodes), unsafe: unsafe,
		seen: map[trace.Position]prefix{}, configs: map[prefix]core.Config{}, leaders: map[uint64]*node{}, votes: map[ballot]string{}}
}

// violated notes the first violation of each property. The run goes on if no algorithm could have kept it.
func (c *checker) violated(p core.Property, format string, args ...any) {
	c.failed = c.failed || !c.unsafe || !slices.Contains(needSafeFailover, p)
	if !c.hasViolated(p) {
		c.violations = append(c.violations, violation{p, c.event, fmt.Sprintf(format, args...)})
	}
}

func (c *checker) hasViolated(p core.Property) bool {
	return slices.ContainsFunc(c.violations, func(v violation) bool { return v.property == p })
}

// started checks a node that has just started from its disk.
func (c *checker) started(n *node) {
	n.state, n.commitIndex = n.core.State(), 0
	if n.state.Term != n.term {
		c.violated(core.Persistence, "%s starts in term %d, but persisted term %d", n.id, n.state.Term, n.term)
	}
	if n.state.Role == core.Leader {
		c.violated(core.ElectionSafety, "%s is the leader of term %d as soon as it starts", n.id, n.state.Term)
	}
	if n.state.AppliedIndex != n.machine.Index {
		c.violated(core.ApplyOrder, "%s starts with applied index %d, but its %v", n.id, n.state.AppliedIndex, n.snapshot)
	}
	c.comparesToDisk(n)
	c.usesLatestConfig(n)
}

// comparesToDisk compares a node's whole log with its disk. That's slow, so it's only done now and then.
func (c *checker) comparesToDisk(n *node) {
	log := n.core.Log()
	if e, ok := n.onDisk(log); !ok {
		c.violated(core.Persistence, "%s has %v in its log, which differs from its disk", n.id, e.Position())
	} else if base := n.state.LastIndex - uint64(len(log)); base > n.snapshot.Index {
		c.violated(core.Persistence, "%s has dropped its log up to %d, but its %v", n.id, base, n.snapshot)
	}
	c.endsLikeDisk(n)
}

// onDisk reports whether consecutive entries are on a node's disk, and returns the first that isn't.
func (n *node) onDisk(log []core.Entry) (e core.Entry, ok bool) {
	for i, e := range log {
		if e.Index != log[0].Index+uint64(i) || int(e.Index) <= n.base || n.prefix(int(e.Index)) != n.prefix(int(e.Index)-1).extend(e) {
			return e, false
		}
	}
	return e, true
}

// endsLikeDisk compares only the ends of the logs in memory and on disk.
func (c *checker) endsLikeDisk(n *node) {
	memory, disk := trace.Position{Index: n.state.LastIndex, Term: n.state.LastTerm}, trace.Position{Index: uint64(len(n.chain)), Term: n.last().term}
	if memory != disk {
		c.violated(core.Persistence, "%s has a log that ends at %v, but the one on its disk ends at %v", n.id, memory, disk)
	}
}

// stepped checks a node after each call of its core.
func (c *checker) stepped(n *node) {
	before, after := n.state, n.core.State()
	n.state = after
	if after.Term < before.Term || after.CommitIndex < before.CommitIndex || after.AppliedIndex < before.AppliedIndex {
		c.violated(core.Monotonicity, "%s goes back from term %d, commit index %d and applied index %d to %d, %d and %d",
			n.id, before.Term, before.CommitIndex, before.AppliedIndex, after.Term, after.CommitIndex, after.AppliedIndex)
	}
	if before.Role == core.Leader && after.Term == before.Term && after.CommitIndex > before.CommitIndex {
		c.decides(n, int(after.CommitIndex))
	}
}

// decides checks that a majority of each quorum has what a leader finds committed.
func (c *checker) decides(n *node, index int) {
	c.decided = max(c.decided, index)
	for _, voters := range c.quorums(n) {
		have := 0
		for _, other := range c.nodes {
			if slices.Contains(voters, other.id) && other.prefix(index) == n.prefix(index) {
				have++
			}
		}
		if have <= len(voters)/2 {
			c.violated(core.Durability, "%s commits index %d in term %d, but only %d of %d nodes have persisted it", n.id, index, n.state.Term, have, len(voters))
		}
	}
}

// persisted checks what a node has just written to its disk.
func (c *checker) persisted(n *node, s *core.Save) {
	if s.Term != 0 && s.Term < n.term {
		c.violated(core.Monotonicity, "%s persists term %d after term %d", n.id, s.Term, n.term)
	}
	known := n.term
	if n.term = max(n.term, s.Term); n.term > n.leads { // it doesn't act as the leader any more
		n.leads = 0
	}
	if s.Compacted {
		c.compacted(n, s.Entries)
		return
	}
	if s.Snapshot != nil {
		c.installed(n, *s.Snapshot)
	}
	if len(s.Entries) > 0 {
		first := int(s.Entries[0].Index)
		if first <= n.base || first > len(n.chain)+1 {
			c.violated(core.Persistence, "%s persists %v, but not the entry before it", n.id, s.Entries[0].Position())
			return
		}
		if n.leads != 0 && n.state.Role == core.Leader && n.state.Term == n.leads && first <= len(n.chain) {
			c.violated(core.LeaderAppendOnly, "%s is the leader of term %d and overwrites its log with %v", n.id, n.leads, s.Entries[0].Position())
		}
		n.chain = n.chain[:first-1]
		for _, e := range s.Entries {
			c.appended(n, e)
		}
	}
	c.keepsCommitted(n, known)
}

// compacted checks the log that remains behind a snapshot.
func (c *checker) compacted(n *node, log []core.Entry) {
	if e, ok := n.onDisk(log); !ok {
		c.violated(core.Persistence, "%s persists %v in a compacted log, which differs from the log before", n.id, e.Position())
		return
	}
	if len(log) > 0 && int(log[len(log)-1].Index) < len(n.chain) {
		c.violated(core.Persistence, "%s drops the end of its log after %v as it compacts it", n.id, log[len(log)-1].Position())
	}
	if n.base = len(n.chain) - len(log); n.base > int(n.snapshot.Index) {
		c.violated(core.Durability, "%s drops its log up to %d, but its %v", n.id, n.base, n.snapshot)
	}
}

// installed notes a snapshot that replaces a node's log.
func (c *checker) installed(n *node, s core.Snapshot) {
	if int(s.Index) > len(c.committed) {
		c.violated(core.StateMachineSafety, "%s installs %v, but only %d entries are committed", n.id, s, len(c.committed))
		return
	}
	n.chain, n.base = nil, int(s.Index)
	for _, committed := range c.committed[:s.Index] {
		n.chain = append(n.chain, committed.prefix)
	}
}

// tookSnapshot checks a snapshot that a node took of its state machine.
func (c *checker) tookSnapshot(n *node, s core.Snapshot) {
	if s.Position() != n.machine.Position {
		c.violated(core.StateMachineSafety, "%s takes %v, but has applied %v", n.id, s, n.machine.Position)
	} else if want := c.configs[n.prefix(int(s.Index))]; !s.Config.Equal(want) {
		c.violated(core.LatestConfiguration, "%s takes %v with configuration %q, but there it was %q", n.id, s, s.Config, want)
	}
}

// restoring checks a snapshot that's about to replace a node's state machine.
func (c *checker) restoring(n *node, s core.Snapshot) {
	if s.Index <= n.machine.Index {
		c.violated(core.Monotonicity, "%s goes back to %v, but has applied %v", n.id, s, n.machine.Position)
	}
	m, ok := restore(s)
	if !ok || s.Index == 0 || int(s.Index) > len(c.committed) || c.committed[s.Index-1].prefix != (prefix{m.Term, m.hash}) {
		c.violated(core.StateMachineSafety, "%s restores %v, which isn't the result of the committed entries", n.id, s)
	}
}

// appended notes an entry that a node has persisted after the others.
func (c *checker) appended(n *node, e core.Entry) {
	last, length := n.last(), len(n.chain)
	if int(e.Index) != length+1 || e.Term < last.term || e.Term > n.term {
		c.violated(core.LogMatching, "%s persists %v in term %d, after %d@%d", n.id, e.Position(), n.term, length, last.term)
		return
	}
	p := last.extend(e)
	n.chain = append(n.chain, p)
	if c.configs[p] = c.configs[last]; e.Config != nil {
		c.configs[p] = *e.Config
	}
	if other, ok := c.seen[e.Position()]; ok && other != p {
		c.violated(core.LogMatching, "%s has %v like another node, but a different log up to there", n.id, e.Position())
	}
	c.seen[e.Position()] = p
}

// keepsCommitted updates how much of the committed log is on a node's disk. The node may drop what was committed in a
// term that it didn't know, because then its copy wasn't counted.
func (c *checker) keepsCommitted(n *node, known uint64) {
	before := n.matching
	for n.matching > 0 && n.prefix(n.matching) != c.committed[n.matching-1].prefix {
		n.matching--
	}
	if n.matching < before && c.committed[n.matching].in <= known {
		c.violated(core.Durability, "%s drops %d@%d, which is committed", n.id, n.matching+1, c.committed[n.matching].term)
	}
	for n.matching < min(len(n.chain), len(c.committed)) && n.prefix(n.matching+1) == c.committed[n.matching].prefix {
		n.matching++
	}
}

// upToDate checks a node whose disk has everything that the current Ready wants there.
func (c *checker) upToDate(n *node) {
	c.endsLikeDisk(n)
	c.usesLatestConfig(n)
	if n.state.Role != core.Leader {
		n.leads = 0
	} else if n.leads != n.state.Term {
		c.elected(n, n.state.Term)
	}
	c.commits(n, int(n.state.CommitIndex))
}

func (c *checker) usesLatestConfig(n *node) {
	if changer, ok := n.core.(core.Changer); ok {
		if config, _ := changer.Configs(); !config.Equal(c.latestConfig(n)) {
			c.violated(core.LatestConfiguration, "%s uses configuration %q, but the latest in its log is %q", n.id, config, c.latestConfig(n))
		}
	}
}

// elected checks a new leader.
func (c *checker) elected(n *node, term uint64) {
	n.leads = term
	if other := c.leaders[term]; other != nil {
		c.violated(core.ElectionSafety, "%s is the leader of term %d, but %s was already", n.id, term, other.id)
		return
	}
	c.leaders[term] = n
	for i := n.matching; i < len(c.committed); i++ {
		if committed := c.committed[i]; committed.in < term {
			c.violated(core.LeaderCompleteness, "%s is the leader of term %d without %d@%d, which was committed in term %d", n.id, term, i+1, committed.term, committed.in)
			return
		}
	}
}

// commits checks what a node knows to be committed.
func (c *checker) commits(n *node, index int) {
	if index > len(n.chain) {
		c.violated(core.StateMachineSafety, "%s has commit index %d, but only %d entries", n.id, index, len(n.chain))
		return
	}
	if n.commitIndex == index {
		return
	}
	n.commitIndex = index
	if known := min(index, len(c.committed)); known > 0 && n.prefix(known) != c.committed[known-1].prefix {
		c.violated(core.StateMachineSafety, "%s commits entries up to %d that differ from the committed ones", n.id, known)
		return
	}
	for i := len(c.committed) + 1; i <= index; i++ {
		c.committed = append(c.committed, commit{n.prefix(i), n.state.Term})
		c.newlyCommitted(n, i)
	}
}

// newlyCommitted checks an entry that no node had committed before.
func (c *checker) newlyCommitted(by *node, index int) {
	if index > c.decided {
		c.violated(core.Durability, "%s commits index %d, which no leader has found committed", by.id, index)
	}
	for _, n := range c.nodes {
		if c.keepsCommitted(n, n.term); n.leads > by.state.Term && n.matching < index {
			c.violated(core.LeaderCompleteness, "%s is the leader of term %d without %d@%d, which %s commits in term %d",
				n.id, n.leads, index, c.committed[index-1].term, by.id, by.state.Term)
		}
	}
}

// sending checks messages that leave a node.
func (c *checker) sending(n *node, messages []core.Message) {
	for _, m := range messages {
		if m.Term > n.term {
			c.violated(core.PersistBeforeSend, "%s sends %q to %s, but has persisted only term %d", n.id, m.Body, m.To, n.term)
		}
		if m.Vote != "" { // a vote is binding even after a restart
			ballot := ballot{n.id, m.Term}
			if vote, ok := c.votes[ballot]; ok && vote != m.Vote {
				c.violated(core.PersistBeforeSend, "%s votes for %s in term %d, but has already voted for %s", n.id, m.Vote, m.Term, vote)
			}
			c.votes[ballot] = m.Vote
		}
		if m.Term < n.term || m.Appended == 0 {
			continue // the leader of an old term can't use the acknowledgement
		}
		if int(m.Appended) > len(n.chain) {
			c.violated(core.PersistBeforeSend, "%s sends %q to %s, but has persisted only %d entries", n.id, m.Body, m.To, len(n.chain))
		} else if to := c.node(m.To); to != nil && to.leads == m.Term && int(m.Appended) <= len(to.chain) &&
			to.prefix(int(m.Appended)) != n.prefix(int(m.Appended)) {
			c.violated(core.PersistBeforeSend, "%s sends %q to %s, but has a different log up to there", n.id, m.Body, m.To)
		}
	}
}

// applying checks the entries that a node is about to apply.
func (c *checker) applying(n *node, entries []core.Entry) {
	for i, e := range entries {
		if before := n.machine.Index + uint64(i); e.Index != before+1 || e.Index > n.state.CommitIndex {
			c.violated(core.ApplyOrder, "%s applies %v after index %d, with commit index %d", n.id, e.Position(), before, n.state.CommitIndex)
			return
		}
		if n.prefix(int(e.Index)) != n.prefix(int(e.Index)-1).extend(e) {
			c.violated(core.StateMachineSafety, "%s applies %v, which differs from its log", n.id, e.Position())
		}
		if int(e.Index) > len(c.applied) {
			c.applied = append(c.applied, e)
		}
	}
}

// serving checks a read that a node is about to serve.
func (c *checker) serving(n *node, read pendingRead, applied uint64) {
	if applied < read.atLeast {
		c.violated(core.Linearizability, "%s serves a read at index %d, but index %d was known to a client before the read",
			n.id, applied, read.atLeast)
	}
}

// extend returns the prefix that ends with e, right after p.
func (p prefix) extend(e core.Entry) prefix { return prefix{e.Term, extendHash(p.hash, e)} }

// extendHash adds an entry to the hash of a log (FNV-1a).
func extendHash(hash uint64, e core.Entry) uint64 {
	hash = (hash ^ e.Term) * fnvPrime
	hash = (hash ^ uint64(len(e.Command))) * fnvPrime
	for _, b := range e.Command {
		hash = (hash ^ uint64(b)) * fnvPrime
	}
	if e.Config != nil {
		for _, b := range []byte(e.Config.String()) {
			hash = (hash ^ uint64(b)) * fnvPrime
		}
	}
	return hash
}
