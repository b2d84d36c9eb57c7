// Package referee checks the rules of the Raft paper after each call to a core. It reports the first step that breaks a
// rule, whether or not that step goes on to cause any damage:
//
//	n1 commits 37@9, an entry from an earlier term, by counting replicas in term 12 (Figure 2, leaders, rule 4; §5.4.2)
//
// The referee sees only what the core's caller sees: the inputs, the status and each Ready. From the inputs, it works
// out what Figure 2 allows and what it requires, so it accepts any legal implementation. For example, a core may move
// nextIndex however it likes, may or may not pipeline, and may create its messages in Step or in Ready. Required
// actions, such as replying to a request, must be done by the time Ready has nothing more to do.
//
// The referee checks less if the members can change, as they can in stage 7. It then doesn't check that election timers
// expire on time, that a leader sends heartbeats and steps down when nobody replies, or that a candidate asks every
// voter and takes over once it has won. Those rules are left to the stage's unit tests.
//
// election.go checks terms, votes and timers; log.go checks entries and commits; messages.go checks outgoing messages;
// replies.go checks how a leader reacts to replies; and reads.go checks linearizable reads (§8). rules.go lists the
// rules that verdicts cite.
package referee

import (
	"fmt"
	"slices"

	"raftworkbook/common/check/core"
	"raftworkbook/common/node/trace"
)

// Demands selects the optional checks. A partly written core doesn't have to pass all of them yet.
type Demands struct {
	UpToDate bool // a voter rejects a candidate whose log is less up-to-date
	Saves    bool // the term and the vote are saved before they're sent
	Quorum   bool // a leader appends a no-op, and steps down if and only if it stops getting replies
	Rounds   bool // AckedRound returns only rounds that a majority has acknowledged
	AskAgain bool // a candidate repeats its requests

	// WholeLog checks a follower's entire log after each accepted AppendEntries, rather than just the last entry that
	// Status reports. This is slow.
	WholeLog bool
}

// A Referee judges the nodes of one cluster.
type Referee struct {
	algorithm core.Algorithm
	demands   Demands
	report    func(text string) // set to nil after the first wrong step
	stalled   func(text string) // nil until the faults have ended

	nodes map[string]*node // the most recently started instance of each node, by ID

	// rounds holds the latest round that each node has received from the leader of each term.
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

// EndFaults tells the referee that no more messages will be lost. From then on, it calls stalled if a leader keeps
// retrying without making progress.
func (r *Referee) EndFaults(stalled func(text string)) { r.stalled = stalled }

// A node wraps a core and checks every call to it. A restart creates a new node.
type node struct {
	core.Core
	referee *Referee
	options core.Options

	was, is trace.State // the state before and after the last call
	term    term        // what it has done and heard in is.Term
	log     log         // the log that the node is expected to have
	timer   timer
	saved   ballot

	// quorums lists the sets of voters that must each reach a majority. A call that changes the configuration may also
	// rely on earlierQuorums, the sets from before that call.
	quorums, earlierQuorums [][]string

	mayCommit, mustCommit uint64 // upper and lower bounds on a follower's commit index
	applied               uint64 // the last index that a Ready has handed out to be applied

	requests []request      // the requests received since Ready last had nothing to do
	led      map[uint64]log // the node's log in each term that it has led in the same period
	readies  int            // the number of consecutive Readies with nothing to apply
}

// A term records what a node has done and learned during one term.
type term struct {
	votedFor, leader string
	campaigned       bool
	votes            map[string]bool // for each node that has replied, whether it granted its vote
	askedAt          map[string]int  // the tick at which the candidate last asked each node

	// On a follower: how far its log is known to match the leader's, and the highest leaderCommit.
	matched, leaderCommit uint64

	// The remaining fields apply only to a leader.
	followers             map[string]progress
	sent                  []sentRequest // sent[i] is request number i+1
	electedAt             int           // the tick at which the node was elected
	firstIndex            uint64        // the index of the first entry of this term
	sentRound, ackedRound uint64
}

// A progress summarizes the messages exchanged between the leader and one follower.
type progress struct {
	acked, round uint64 // the highest index and round that the follower has acknowledged
	contacted    bool
	sentAt       int  // the tick at which the leader last sent it a request
	answered     int  // the number of the latest request to which it has replied
	gotSnapshot  bool // whether the leader has sent it a snapshot
	search       search
}

// A ballot is a term and the vote that a node cast in that term.
type ballot struct {
	term     uint64
	votedFor string
}

// Watch wraps a core that has just started, so that the referee checks every call. votedFor is the vote on the node's
// disk. The wrapper also implements [core.Reader]; for the other optional interfaces, use c directly.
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
		n.fail(alwaysReply, "starts as a %s; every node must start as a follower", n.is.Role)
	}
	if n.is.Node != o.ID {
		n.misuse("reports in Status that its ID is %q", n.is.Node)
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

// fail reports a step that breaks a rule of Raft. The message is prefixed with the node's name.
func (n *node) fail(broken rule, format string, args ...any) { n.report(broken.cite(format, args...)) }

// misuse reports a step that violates the core's interface rather than Raft itself, such as an inaccurate Status.
func (n *node) misuse(format string, args ...any) { n.report(fmt.Sprintf(format, args...)) }

func (n *node) report(text string) {
	if r := n.referee; r.report != nil {
		r.report(n.options.ID + " " + text)
		r.report = nil
	}
}

// hasFixedMembers reports whether the membership is fixed, in which case Figure 2 applies in full. Otherwise, a node
// may be a non-voter, hold a pre-vote before an election, or ignore candidates (§6, D§9.6).
func (n *node) hasFixedMembers() bool { return !n.referee.algorithm.ChangesMembers() }

func (n *node) Tick() {
	n.Core.Tick()
	n.timer.now++

	n.observe()
	n.checkTimeout()
	n.checkCall()
}

func (n *node) Lead(after uint64) {
	n.Core.Lead(after)

	n.observe()
	if !n.referee.algorithm.Elects { // the operator may promote a leader again, and each new term adds a no-op
		n.log = n.actualLog()
	}
	if n.was.Role != core.Leader && n.is.Term == n.was.Term && n.hasFixedMembers() {
		n.fail(campaign, "starts an election, but stays in term %d; a new candidate must increment currentTerm by one",
			n.is.Term)
	}
	n.checkCall()
}

func (n *node) Propose(command []byte) (index, term uint64, err error) {
	index, term, err = n.Core.Propose(command)

	n.observe()
	n.checkProposal(trace.Position{Index: index, Term: term}, err)
	n.checkCall()
	return index, term, err
}

func (n *node) Step(m core.Message) {
	if !n.hasFixedMembers() { // a membership change may have appended an entry since the last call
		n.observe()
		n.checkCall()
	}
	n.Core.Step(m)

	n.observe()
	if m.To == n.options.ID { // otherwise it's meant for an earlier node at the same address
		n.checkNewerTerm(m)
		n.receive(m)
	}
	n.checkCall()
}

// receive works out what the node may and must do in response to a message.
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

	n.observe()
	n.checkTimeout()
	n.checkCall()

	// Follow the caller's order: the Appends leave before the save, so they can't rely on it.
	for i := range rd.Appends {
		n.checkSent(&rd.Appends[i])
	}
	if rd.Save != nil && n.referee.demands.Saves {
		n.checkSave(rd.Save)
	}
	for i := range rd.Messages {
		n.checkSent(&rd.Messages[i])
	}
	n.checkReady(rd, ok)

	if !ok {
		n.checkDue()
	}
	return rd, ok
}

// maxReadies limits the number of consecutive Readies that apply nothing, to detect a core that never runs out of work.
// checkReady adds the length of the log, because a correct core may send one entry per Ready.
const maxReadies = 100

// checkReady checks that a Ready is consistent with ok and with Status, and that the core eventually runs out of work.
func (n *node) checkReady(rd core.Ready, ok bool) {
	hasWork := rd.Save != nil || len(rd.Appends)+len(rd.Messages)+len(rd.Committed) > 0
	if hasWork && !ok {
		n.misuse("returns a non-empty Ready with ok set to false, so the caller will ignore it")
	}

	n.readies++
	if !ok || len(rd.Committed) > 0 {
		n.readies = 0
	}
	if n.readies > maxReadies+len(n.log.terms) {
		n.misuse("never stops returning work from Ready; return each item only once, " +
			"and set ok to false when nothing is left")
	}

	if rd.Save != nil && rd.Save.Snapshot != nil {
		n.applied = rd.Save.Snapshot.Index
	}
	if len(rd.Committed) > 0 {
		n.applied = rd.Committed[len(rd.Committed)-1].Index
	}
	if n.is.AppliedIndex != n.applied {
		n.misuse("reports AppliedIndex %d in Status, but Ready.Committed has returned entries up to index %d",
			n.is.AppliedIndex, n.applied)
	}
}

// observe refreshes the referee's view of the node's state after a call.
func (n *node) observe() {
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

// checkDue runs when Ready has nothing more to do, and checks that the node has taken every required action.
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

// among returns the voters that agree. This node always counts as agreeing if it's a voter.
func (n *node) among(voters []string, agrees func(id string) bool) []string {
	return slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return id != n.options.ID && !agrees(id) })
}

// tally describes the voters that agree, as in "2 of 5 nodes [n1 n3]". In a joint configuration, it describes the old
// voters if they fall short of a majority, and the new voters otherwise.
func (n *node) tally(agrees func(id string) bool) string {
	voters := n.quorums[len(n.quorums)-1]
	if first := n.quorums[0]; 2*len(n.among(first, agrees)) <= len(first) {
		voters = first
	}

	who := n.among(voters, agrees)
	return fmt.Sprintf("%d of %d nodes %v", len(who), len(voters), who)
}

func last(s trace.State) trace.Position { return trace.Position{Index: s.LastIndex, Term: s.LastTerm} }
