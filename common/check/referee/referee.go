// Package referee checks the rules of the Raft paper after each call of a core, and names the first wrong step, whether
// or not a disaster follows:
//
//	n1 commits 37@9 by counting, in term 12 (Figure 2, leaders, rule 4; §5.4.2)
//
// It sees only what the core's caller sees: the inputs, the status and each Ready. From the inputs it works out what
// Figure 2 allows and what it demands. So it accepts every legal choice: any way of moving nextIndex, with or without
// pipelining, and messages made in Step or in Ready. What a core owes is due when Ready has nothing more to do.
//
// election.go has the rules for terms, votes and timers, log.go those for entries and commits, messages.go those for
// what a node sends, replies.go those for what a leader makes of replies, and reads.go those of §8. rules.go lists the
// names by which verdicts cite them.
package referee

import (
	"fmt"
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// Demands are the checks that can be left out, because a core that's being written needn't pass them yet.
type Demands struct {
	UpToDate bool // a voter compares logs
	Saves    bool // the term and the vote are saved before they're sent
	Quorum   bool // a new leader appends a no-op, and steps down if it gets no replies, and only then
	Rounds   bool // AckedRound is true
	AskAgain bool // a candidate repeats its requests

	// WholeLog compares a follower's whole log after each message, and not only the end that Status shows. That's slow.
	WholeLog bool
}

// A Referee judges the nodes of one cluster.
type Referee struct {
	algorithm core.Algorithm
	demands   Demands
	report    func(text string) // nil after the first wrong step
	stalled   func(text string) // nil until the faults have ended

	nodes map[string]*node // by ID, as each has last started

	// rounds has the latest round that each node has received from the leader of each term.
	rounds map[nodeInTerm]uint64
}

type nodeInTerm struct {
	id   string
	term uint64
}

// New returns a referee that calls report once, at the first wrong step.
func New(a core.Algorithm, d Demands, report func(text string)) *Referee {
	return &Referee{algorithm: a, demands: d, report: report, nodes: map[string]*node{}, rounds: map[nodeInTerm]uint64{}}
}

// EndFaults says that no message gets lost from now on. The referee calls stalled if a leader's retries lead nowhere.
func (r *Referee) EndFaults(stalled func(text string)) { r.stalled = stalled }

// A node is a core whose calls are judged, from its start until it crashes.
type node struct {
	core.Core
	referee *Referee
	options core.Options

	was, is trace.State // before and after the last call
	term    term        // what it has done and heard in is.Term
	log     log         // what it must have
	timer   timer
	saved   ballot

	// quorums are the groups that each need a majority. If members can change, one call may use the earlier ones too.
	quorums, earlierQuorums [][]string

	mayCommit, mustCommit uint64 // as a follower
	applied               uint64 // by the Readies so far

	requests []request      // since Ready last had nothing to do
	led      map[uint64]log // its log in each term that it has led since then
	readies  int            // in a row, without anything to apply
}

// A term is what a node knows about one.
type term struct {
	votedFor, leader string
	campaigned       bool
	votes            map[string]bool // has each node that has replied, and whether it has granted its vote
	askedAt          map[string]int  // in the candidate's ticks

	// On a follower: how far its log is known to match the leader's, and the highest leaderCommit.
	matched, leaderCommit uint64

	// On the leader.
	followers             map[string]progress
	sent                  []sentRequest // sent[i] has the number i+1
	electedAt             int           // in its ticks
	firstIndex            uint64        // of its own entries
	sentRound, ackedRound uint64
}

// A progress is what has passed between the leader and one follower.
type progress struct {
	acked, round uint64 // the highest that it has acknowledged
	contacted    bool
	sentAt       int  // in the leader's ticks
	answered     int  // the number of the latest request to which it has replied
	gotSnapshot  bool // the leader has sent it one
	search       search
}

// A ballot is a term, and the vote in it.
type ballot struct {
	term     uint64
	votedFor string
}

// Watch returns a core that has just started, with a referee at each call. votedFor is the vote on its disk. The result
// is a [core.Reader] too. Other calls go to c itself.
func (r *Referee) Watch(c core.Core, o core.Options, votedFor string) core.Core {
	n := &node{Core: c, referee: r, options: o, is: c.State(), led: map[uint64]log{}}
	n.saved = ballot{term: n.is.Term, votedFor: votedFor}
	n.term = newTerm(votedFor)
	n.log = n.actualLog()
	n.applied = n.is.AppliedIndex
	n.timer.restart("started")
	n.findQuorums()
	r.nodes[o.ID] = n

	if n.is.Role != core.Follower {
		n.fail(alwaysReply, "starts as a %s; each node starts as a follower", n.is.Role)
	}
	if n.is.Node != o.ID {
		n.misuse("says in Status that its ID is %q", n.is.Node)
	}
	return n
}

func newTerm(votedFor string) term {
	return term{
		votedFor:  votedFor,
		votes:     map[string]bool{},
		askedAt:   map[string]int{},
		followers: map[string]progress{},
	}
}

// fail reports a step that breaks a rule of Raft. The text follows the node's name.
func (n *node) fail(broken rule, format string, args ...any) { n.report(broken.cite(format, args...)) }

// misuse reports a step that's wrong only by our interface, such as a status that isn't true.
func (n *node) misuse(format string, args ...any) { n.report(fmt.Sprintf(format, args...)) }

func (n *node) report(text string) {
	if r := n.referee; r.report != nil {
		r.report(n.options.ID + " " + text)
		r.report = nil
	}
}

// hasFixedMembers reports whether all of Figure 2 holds. If members can change, a node may be no voter, start with a
// pre-vote, and ignore candidates (§6, D§9.6).
func (n *node) hasFixedMembers() bool { return !n.referee.algorithm.ChangesMembers() }

func (n *node) Tick() {
	n.Core.Tick()
	n.timer.now++

	n.look()
	n.checkTimeout()
	n.checkCall()
}

func (n *node) Lead(after uint64) {
	n.Core.Lead(after)

	n.look()
	if !n.referee.algorithm.Elects { // the operator may repeat the command, and each term has its no-op
		n.log = n.actualLog()
	}
	if n.was.Role != core.Leader && n.is.Term == n.was.Term && n.hasFixedMembers() {
		n.fail(campaign, "starts an election, but stays in term %d; a candidate increments currentTerm", n.is.Term)
	}
	n.checkCall()
}

func (n *node) Propose(command []byte) (index, term uint64, err error) {
	index, term, err = n.Core.Propose(command)

	n.look()
	n.checkProposal(trace.Position{Index: index, Term: term}, err)
	n.checkCall()
	return index, term, err
}

func (n *node) Step(m core.Message) {
	if !n.hasFixedMembers() { // a membership change may have appended an entry since the last call
		n.look()
		n.checkCall()
	}
	n.Core.Step(m)

	n.look()
	if m.To == n.options.ID { // or else it's for a node that had this address before
		n.checkNewerTerm(m)
		n.receive(m)
	}
	n.checkCall()
}

// receive works out what a message allows and demands.
func (n *node) receive(m core.Message) {
	switch m.RPC.Kind {
	case core.RequestVote:
		n.receiveVoteRequest(m)
	case core.RequestVoteReply:
		n.receiveVote(m)
	case core.AppendEntries:
		n.receiveEntries(m)
	case core.InstallSnapshot:
		n.receiveSnapshot(m)
	case core.AppendEntriesReply, core.InstallSnapshotReply:
		n.receiveAcknowledgement(m)
	}
}

func (n *node) Ready() (core.Ready, bool) {
	rd, ok := n.Core.Ready()

	n.look()
	n.checkTimeout()
	n.checkCall()

	if rd.Save != nil && n.referee.demands.Saves {
		n.checkSave(rd.Save)
	}
	for _, messages := range [][]core.Message{rd.Appends, rd.Messages} {
		for i := range messages {
			n.checkSent(&messages[i])
		}
	}
	n.checkReady(rd, ok)

	if !ok {
		n.checkDue()
	}
	return rd, ok
}

// maxReadies is how many Readies in a row no correct core has, unless it has entries to apply, or sends one in each.
const maxReadies = 100

// checkReady checks that a Ready says the truth about itself.
func (n *node) checkReady(rd core.Ready, ok bool) {
	hasWork := rd.Save != nil || len(rd.Appends)+len(rd.Messages)+len(rd.Committed) > 0
	if hasWork && !ok {
		n.misuse("returns a Ready with something to do, but ok is false, so it's never done")
	}

	n.readies++
	if !ok || len(rd.Committed) > 0 {
		n.readies = 0
	}
	if n.readies > maxReadies+len(n.log.terms) {
		n.misuse("has a Ready without end; each thing to do is returned once, and then ok is false")
	}

	if rd.Save != nil && rd.Save.Snapshot != nil {
		n.applied = rd.Save.Snapshot.Index
	}
	if len(rd.Committed) > 0 {
		n.applied = rd.Committed[len(rd.Committed)-1].Index
	}
	if n.is.AppliedIndex != n.applied {
		n.misuse("says in Status that it has applied %d, but Ready.Committed has had the entries up to %d",
			n.is.AppliedIndex, n.applied)
	}
}

// look reads the state after a call.
func (n *node) look() {
	n.was = n.is
	n.is = n.Core.State()

	if n.is.Term != n.was.Term {
		n.term = newTerm("")
	}

	n.earlierQuorums = n.quorums
	if !n.hasFixedMembers() && last(n.is) != last(n.was) {
		n.findQuorums()
	}
}

// checkCall checks what must hold after any call.
func (n *node) checkCall() {
	n.checkRole()
	n.checkKnownLeader()
	n.checkLog()
	n.checkCommit()
}

// checkDue checks that the node has done all that it owes.
func (n *node) checkDue() {
	n.checkReplied()
	n.checkApplied()
	n.checkElectionDue()

	n.timer.idleAt = n.timer.now
	clear(n.led)
	if n.is.Role == core.Leader {
		n.led[n.is.Term] = n.log
		n.checkHeartbeats()
		n.checkLeadership()
		n.checkAckedRound()
	}
}

func (n *node) findQuorums() {
	if n.hasFixedMembers() {
		n.quorums = [][]string{n.options.Nodes}
		return
	}

	config, _ := n.Core.(core.Changer).Configs()
	n.quorums = [][]string{config.Voters}
	if config.Joint {
		n.quorums = append(n.quorums, config.Next)
	}
}

// hasQuorum reports whether this node and the others that agree are a majority.
func (n *node) hasQuorum(agrees func(id string) bool) bool {
	return n.isMajority(n.quorums, agrees) || n.isMajority(n.earlierQuorums, agrees)
}

func (n *node) isMajority(quorums [][]string, agrees func(id string) bool) bool {
	for _, voters := range quorums {
		if 2*len(n.among(voters, agrees)) <= len(voters) {
			return false
		}
	}
	return true
}

// among returns this node if it's a voter, and the other voters that agree.
func (n *node) among(voters []string, agrees func(id string) bool) []string {
	return slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return id != n.options.ID && !agrees(id) })
}

// tally describes who agrees: "2 of 5 nodes [n1 n3]". Of a joint configuration it takes the half that's worse off.
func (n *node) tally(agrees func(id string) bool) string {
	voters := n.quorums[len(n.quorums)-1]
	if first := n.quorums[0]; 2*len(n.among(first, agrees)) <= len(first) {
		voters = first
	}

	who := n.among(voters, agrees)
	return fmt.Sprintf("%d of %d nodes %v", len(who), len(voters), who)
}

func last(s trace.State) trace.Position { return trace.Position{Index: s.LastIndex, Term: s.LastTerm} }
