package raft

// This is one solution of the project, in the order of Figure 2: the state, the two RPCs, and the rules for servers.
// Reads and snapshots come last. Wherever Raft leaves a choice, it chooses differently from the stages' core, so
// compare the two.

import (
	"encoding/json"
	"maps"
	"slices"
)

// window is how many entries a follower may have left unacknowledged, and still be sent more. Later entries wait for a
// reply, and then share one message.
const window = 4

// State.

// A Raft is the consensus state of one node.
type Raft struct {
	options Options
	peers   []string // all nodes but this one

	// Persistent state on all servers.
	currentTerm Term
	votedFor    string
	snapshot    Snapshot
	log         []Entry // log[0] is the snapshot's last position, or 0@0, so that every entry has one before it

	// Volatile state on all servers.
	commitIndex Index
	lastApplied Index
	role        Role
	leader      string

	// Volatile state on followers and candidates. All timers count the ticks that are left.
	electionTimer int
	votes         map[string]bool

	// Volatile state on leaders, reinitialized after an election. The maps are about the peers.
	nextIndex      map[string]Index
	matchIndex     map[string]Index
	ackedRound     map[string]uint64
	replied        map[string]bool // since the last quorum check
	heartbeatTimer int
	quorumTimer    int

	round     uint64 // counts the broadcasts of all terms
	sentRound uint64 // round, as of the last Ready

	// For the next Ready.
	savedState HardState
	savedIndex Index     // the disk has the log up to here
	installed  *Snapshot // from a leader
	messages   []Message
}

// New starts a node as a follower, with the state, snapshot and log from its disk.
func New(o Options, hard HardState, entries []Entry) *Raft {
	s := o.Snapshot
	r := &Raft{
		options:     o.WithDefaults(),
		peers:       slices.DeleteFunc(slices.Clone(o.Nodes), func(id string) bool { return id == o.ID }),
		currentTerm: hard.Term,
		votedFor:    hard.VotedFor,
		snapshot:    s,
		log:         logAfter(s, entries),
		commitIndex: s.LastIncludedIndex,
		lastApplied: s.LastIncludedIndex,
		savedState:  hard,
		savedIndex:  s.LastIncludedIndex + Index(len(entries)),
	}
	r.resetElectionTimer()
	return r
}

// Status describes the node.
func (r *Raft) Status() Status {
	return Status{
		ID:     r.options.ID,
		Role:   r.role,
		Term:   r.currentTerm,
		Leader: r.leader,

		LastIndex:    r.last().Index,
		LastTerm:     r.last().Term,
		CommitIndex:  r.commitIndex,
		CommitTerm:   r.entry(r.commitIndex).Term,
		AppliedIndex: r.lastApplied,

		SnapshotIndex: r.snapshot.LastIncludedIndex,
	}
}

// Entries returns a copy of the log's entries after an index.
func (r *Raft) Entries(after Index) []Entry {
	after = max(after, r.snapshot.LastIncludedIndex)
	if after >= r.last().Index {
		return nil
	}
	return slices.Clone(r.log[r.offset(after+1):])
}

// offset returns where an index is in r.log. It mustn't be before the snapshot's last one.
func (r *Raft) offset(index Index) int { return int(index - r.snapshot.LastIncludedIndex) }

func (r *Raft) entry(index Index) Entry { return r.log[r.offset(index)] }

func (r *Raft) last() Entry { return r.log[len(r.log)-1] }

// has reports whether the log has a leader's entry with this index and term. Those inside the snapshot are committed,
// so they're the same as the leader's (§5.4.3).
func (r *Raft) has(index Index, term Term) bool {
	if index < r.snapshot.LastIncludedIndex {
		return true
	}
	return index <= r.last().Index && r.entry(index).Term == term
}

// AppendEntries RPC.

// handleAppendEntries implements the receiver's five rules.
func (r *Raft) handleAppendEntries(m Message, a AppendEntries) AppendEntriesReply {
	// 1. Reject a leader of an older term (§5.1). It may lead this term by now, so the reply says nothing else.
	if m.Term < r.currentTerm {
		return AppendEntriesReply{}
	}

	// The sender has won this term, so a candidate gives up (§5.2).
	r.role = Follower
	r.leader = m.From
	r.resetElectionTimer()

	// 2. Reject the message if the log has no entry at prevLogIndex with prevLogTerm (§5.3).
	if !r.has(a.PrevLogIndex, a.PrevLogTerm) {
		return AppendEntriesReply{Index: a.PrevLogIndex, HintIndex: r.retryIndex(a.PrevLogIndex), Round: a.Round}
	}

	// 3. If an entry conflicts with a new one, delete it and all that follow it.
	// 4. Append the entries that are missing.
	// Without a conflict nothing is deleted, because this message may be older than the end of the log.
	for _, e := range a.Entries {
		if !r.has(e.Index, e.Term) {
			r.log = append(r.log[:r.offset(e.Index)], e)
			r.savedIndex = min(r.savedIndex, e.Index-1)
		}
	}

	// 5. Advance commitIndex, but only over entries that this message has shown to be the leader's.
	lastNew := a.PrevLogIndex + Index(len(a.Entries))
	r.commitIndex = max(r.commitIndex, min(a.LeaderCommit, lastNew))

	return AppendEntriesReply{Success: true, Index: lastNew, Round: a.Round}
}

// retryIndex returns the nextIndex that the leader should try after a mismatch at index. It skips all that this log
// lacks, or else the uncommitted entries of the conflicting term (the end of §5.3).
func (r *Raft) retryIndex(index Index) Index {
	if index > r.last().Index {
		return r.last().Index + 1
	}

	for index-1 > r.commitIndex && r.entry(index-1).Term == r.entry(index).Term {
		index--
	}
	return index
}

// RequestVote RPC.

// handleRequestVote implements the receiver's two rules.
func (r *Raft) handleRequestVote(m Message, v RequestVote) RequestVoteReply {
	// 1. Reject a candidate of an older term (§5.1).
	if m.Term < r.currentTerm {
		return RequestVoteReply{}
	}

	// 2. Vote for one candidate in a term (§5.2), whose log must be at least as up-to-date as this one (§5.4.1).
	votedForAnother := r.votedFor != None && r.votedFor != m.From
	if votedForAnother || !r.isUpToDate(v) {
		return RequestVoteReply{}
	}

	// A repeated vote doesn't restart the timer, or a candidate that hears no replies could block all elections.
	if r.votedFor == None {
		r.votedFor = m.From
		r.resetElectionTimer()
	}
	return RequestVoteReply{Granted: true}
}

// isUpToDate compares a candidate's log with this one. The later last term wins, then the longer log (§5.4.1).
func (r *Raft) isUpToDate(v RequestVote) bool {
	if v.LastLogTerm != r.last().Term {
		return v.LastLogTerm > r.last().Term
	}
	return v.LastLogIndex >= r.last().Index
}

// Rules for all servers.

// Step handles a message from another node.
func (r *Raft) Step(m Message) {
	if m.Term > r.currentTerm { // §5.1
		r.currentTerm = m.Term
		r.votedFor = None
		r.stepDown()
	}

	switch {
	case m.AppendEntries != nil:
		reply := r.handleAppendEntries(m, *m.AppendEntries)
		r.send(m.From, Message{AppendEntriesReply: &reply})
	case m.RequestVote != nil:
		reply := r.handleRequestVote(m, *m.RequestVote)
		r.send(m.From, Message{RequestVoteReply: &reply})
	case m.InstallSnapshot != nil:
		reply := r.handleInstallSnapshot(m, *m.InstallSnapshot)
		r.send(m.From, Message{InstallSnapshotReply: &reply})
	case m.Term < r.currentTerm:
		// A reply from an earlier term is about another election, or about a log that may have changed since.
	case m.RequestVoteReply != nil && r.role == Candidate:
		r.handleRequestVoteReply(m.From, *m.RequestVoteReply)
	case m.AppendEntriesReply != nil && r.role == Leader:
		r.handleAppendEntriesReply(m.From, *m.AppendEntriesReply)
	case m.InstallSnapshotReply != nil && r.role == Leader:
		r.handleInstallSnapshotReply(m.From, *m.InstallSnapshotReply)
	}
}

// stepDown makes this node a follower without a known leader. A follower's timer keeps running, or a candidate that
// can't win could put off the election of one that can (§5.2).
func (r *Raft) stepDown() {
	if r.role != Follower {
		r.resetElectionTimer()
	}

	r.role = Follower
	r.leader = None
}

// Tick advances the timers of the node's role.
func (r *Raft) Tick() {
	if r.role == Leader {
		r.tickLeader()
	} else {
		r.tickElection()
	}
}

// Ready returns what must be saved, sent and applied, each thing once.
func (r *Raft) Ready() (rd Ready, ok bool) {
	if hard := (HardState{Term: r.currentTerm, VotedFor: r.votedFor}); hard != r.savedState {
		rd.HardState = &hard
		r.savedState = hard
	}

	rd.Snapshot = r.installed // a reply always goes with it, so ok is true
	r.installed = nil

	rd.Entries = r.log[r.offset(r.savedIndex+1):]
	r.savedIndex = r.last().Index

	rd.Messages = r.messages
	r.messages = nil
	r.sentRound = r.round

	rd.Committed = r.log[r.offset(r.lastApplied+1):r.offset(r.commitIndex+1)]
	r.lastApplied = r.commitIndex

	return rd, rd.HardState != nil || len(rd.Entries) > 0 || len(rd.Messages) > 0 || len(rd.Committed) > 0
}

func (r *Raft) send(to string, m Message) {
	m.From = r.options.ID
	m.To = to
	m.Term = r.currentTerm
	r.messages = append(r.messages, m)
}

func (r *Raft) isMajority(nodes int) bool { return nodes > len(r.options.Nodes)/2 }

// Rules for followers and candidates (§5.2).

// resetElectionTimer draws a new timeout each time, so that a split vote is unlikely to happen again.
func (r *Raft) resetElectionTimer() {
	r.electionTimer = r.options.ElectionTicks + r.options.Random(r.options.ElectionTicks)
}

func (r *Raft) tickElection() {
	r.electionTimer--
	switch {
	case r.electionTimer == 0:
		r.Campaign()
	case r.role == Candidate && r.electionTimer%r.options.HeartbeatTicks == 0:
		r.requestVotes() // again, because requests and replies can get lost (§5.1)
	}
}

// Campaign starts an election in the next term.
func (r *Raft) Campaign() {
	if r.role == Leader {
		return
	}

	r.currentTerm++
	r.votedFor = r.options.ID
	r.role = Candidate
	r.leader = None
	r.votes = map[string]bool{}
	r.resetElectionTimer()

	r.requestVotes()
	r.countVote(r.options.ID) // in a cluster of one, that's a majority
}

func (r *Raft) requestVotes() {
	for _, id := range r.peers {
		r.send(id, Message{RequestVote: &RequestVote{LastLogIndex: r.last().Index, LastLogTerm: r.last().Term}})
	}
}

func (r *Raft) handleRequestVoteReply(from string, reply RequestVoteReply) {
	if reply.Granted {
		r.countVote(from)
	}
}

// countVote keeps the voters in a set, because a reply may arrive twice.
func (r *Raft) countVote(voter string) {
	r.votes[voter] = true
	if r.isMajority(len(r.votes)) {
		r.becomeLeader()
	}
}

// Rules for leaders.

func (r *Raft) becomeLeader() {
	r.role = Leader
	r.leader = r.options.ID

	r.nextIndex = map[string]Index{}
	for _, id := range r.peers {
		r.nextIndex[id] = r.last().Index + 1
	}
	r.matchIndex = map[string]Index{}
	r.ackedRound = map[string]uint64{}
	r.replied = map[string]bool{}
	r.quorumTimer = r.options.ElectionTicks

	r.appendCommand(nil) // the no-op, which commits the entries of earlier terms without waiting for a client (§8)
	r.broadcast()
}

func (r *Raft) tickLeader() {
	r.heartbeatTimer--
	if r.heartbeatTimer == 0 {
		r.broadcast()
	}

	r.quorumTimer--
	if r.quorumTimer == 0 {
		r.checkQuorum()
	}
}

// checkQuorum makes the leader step down if no majority has replied for an election timeout (D§6.2).
func (r *Raft) checkQuorum() {
	if !r.isMajority(1 + len(r.replied)) {
		r.stepDown()
		return
	}

	clear(r.replied)
	r.quorumTimer = r.options.ElectionTicks
}

// Propose appends a command to the leader's log, and returns its position.
func (r *Raft) Propose(command json.RawMessage) (Index, Term, error) {
	if r.role != Leader {
		return 0, 0, ErrNotLeader
	}

	r.appendCommand(command)
	for _, id := range r.peers {
		if r.hasEntriesFor(id) {
			r.sendAppendEntries(id)
		}
	}
	return r.last().Index, r.currentTerm, nil
}

func (r *Raft) appendCommand(command json.RawMessage) {
	r.log = append(r.log, Entry{Index: r.last().Index + 1, Term: r.currentTerm, Command: command})
	r.advanceCommitIndex() // in a cluster of one, no reply will do it
}

// broadcast begins a round. It sends each follower a heartbeat, or entries if some are due.
func (r *Raft) broadcast() {
	r.round++
	r.heartbeatTimer = r.options.HeartbeatTicks

	for _, id := range r.peers {
		r.sendAppendEntries(id)
	}
}

// hasEntriesFor reports whether there are entries to send to a follower, and room for them in its window.
func (r *Raft) hasEntriesFor(id string) bool {
	return r.nextIndex[id] <= r.last().Index && r.nextIndex[id] <= r.matchIndex[id]+window
}

// sendAppendEntries moves nextIndex past the entries that it sends, without waiting for the reply (D§10.2.2). If they
// get lost, the follower rejects the next message, and nextIndex moves back.
func (r *Raft) sendAppendEntries(to string) {
	if r.nextIndex[to] <= r.snapshot.LastIncludedIndex {
		r.sendSnapshot(to)
		return
	}

	prev := r.entry(r.nextIndex[to] - 1)
	a := AppendEntries{PrevLogIndex: prev.Index, PrevLogTerm: prev.Term, LeaderCommit: r.commitIndex, Round: r.round}
	if r.hasEntriesFor(to) {
		a.Entries = r.batch(r.nextIndex[to])
		r.nextIndex[to] += Index(len(a.Entries))
	}
	r.send(to, Message{AppendEntries: &a})
}

// batch returns the entries from first on that fit into a message, and at least one. It copies them, because a newer
// leader may overwrite the log while the message waits for Ready.
func (r *Raft) batch(first Index) []Entry {
	var entries []Entry
	size := 0
	for _, e := range r.log[r.offset(first):] {
		size += len(e.Command)
		if size > r.options.MaxBatch && len(entries) > 0 {
			break
		}
		entries = append(entries, e)
	}
	return entries
}

// handleAppendEntriesReply takes a reply of the current term. It may be late or a duplicate, so a success never lowers
// an index, and a rejection never raises one.
func (r *Raft) handleAppendEntriesReply(from string, reply AppendEntriesReply) {
	r.replied[from] = true
	r.ackedRound[from] = max(r.ackedRound[from], reply.Round)

	if !reply.Success {
		hasHint := reply.HintIndex > 0 // the reply to a request of an earlier term has none
		if hasHint && reply.HintIndex < r.nextIndex[from] {
			r.nextIndex[from] = reply.HintIndex
			r.sendAppendEntries(from)
		}
		return
	}

	r.matchIndex[from] = max(r.matchIndex[from], reply.Index)
	r.nextIndex[from] = max(r.nextIndex[from], reply.Index+1)
	r.advanceCommitIndex()
	if r.hasEntriesFor(from) {
		r.sendAppendEntries(from)
	}
}

// advanceCommitIndex commits what a majority has, if its last entry is of the current term. An older one can be on a
// majority and still be overwritten (§5.4.2, Figure 8). The leader's own entries count before they're saved, because
// the event loop saves before it sends or applies anything.
func (r *Raft) advanceCommitIndex() {
	n := reachedByMajority(r.last().Index, r.peers, r.matchIndex)
	if n > r.commitIndex && r.entry(n).Term == r.currentTerm {
		r.commitIndex = n
	}
}

// reachedByMajority returns the highest number that a majority has reached, of the leader and its peers.
func reachedByMajority[N Index | uint64](own N, peers []string, reached map[string]N) N {
	all := []N{own}
	for _, id := range peers {
		all = append(all, reached[id])
	}

	slices.Sort(all)
	return all[(len(all)-1)/2]
}

// Reads (§8, D§6.4).

// ReadIndex starts a linearizable read. A majority that acknowledges a round sent after this call proves that no newer
// leader had committed anything by now.
func (r *Raft) ReadIndex() (round uint64, index Index, err error) {
	if r.role != Leader {
		return 0, 0, ErrNotLeader
	}
	if r.entry(r.commitIndex).Term != r.currentTerm {
		return 0, 0, ErrNotReady
	}

	if r.round == r.sentRound { // otherwise a round is still waiting for Ready, and this read shares it
		r.broadcast()
	}
	return r.round, r.commitIndex, nil
}

// AckedRound returns the latest round that a majority has acknowledged to this leader.
func (r *Raft) AckedRound() uint64 {
	if r.role != Leader {
		return 0
	}
	return reachedByMajority(r.round, r.peers, r.ackedRound)
}

// Snapshots (§7).

// Compact deletes the entries that a snapshot of this node covers. A leader's may have overtaken it while it was saved.
func (r *Raft) Compact(s Snapshot) {
	if s.LastIncludedIndex <= r.snapshot.LastIncludedIndex {
		return
	}

	r.log = logAfter(s, r.Entries(s.LastIncludedIndex))
	r.snapshot = s
}

// logAfter returns the log of the entries that follow a snapshot.
func logAfter(s Snapshot, entries []Entry) []Entry {
	return append([]Entry{{Index: s.LastIncludedIndex, Term: s.LastIncludedTerm}}, entries...)
}

// sendSnapshot moves nextIndex past the snapshot, as sendAppendEntries does with entries. So it's sent again only if
// the follower rejects a later message, and not with each heartbeat.
func (r *Raft) sendSnapshot(to string) {
	r.send(to, Message{InstallSnapshot: &InstallSnapshot{Snapshot: r.snapshot, Round: r.round}})
	r.nextIndex[to] = r.snapshot.LastIncludedIndex + 1
}

// handleInstallSnapshot implements the receiver's rules in Figure 13, without those for chunks.
func (r *Raft) handleInstallSnapshot(m Message, request InstallSnapshot) InstallSnapshotReply {
	// 1. Reject a leader of an older term.
	if m.Term < r.currentTerm {
		return InstallSnapshotReply{}
	}

	r.role = Follower
	r.leader = m.From
	r.resetElectionTimer()

	// A snapshot may be late or a duplicate, and mustn't take the state machine back.
	s := request.Snapshot
	if s.LastIncludedIndex > r.commitIndex {
		r.install(s)
	}
	return InstallSnapshotReply{Index: s.LastIncludedIndex, Round: request.Round}
}

func (r *Raft) install(s Snapshot) {
	// 6. If the log has the snapshot's last entry, keep those after it. The leader may have counted them.
	// 7. Otherwise discard the whole log.
	var kept []Entry
	if r.has(s.LastIncludedIndex, s.LastIncludedTerm) {
		kept = r.Entries(s.LastIncludedIndex)
	}
	r.log = logAfter(s, kept)
	r.snapshot = s

	// 8. Reset the state machine. The snapshot also replaces the log on disk, so the kept entries are saved again.
	r.installed = &s
	r.commitIndex = s.LastIncludedIndex
	r.lastApplied = s.LastIncludedIndex
	r.savedIndex = s.LastIncludedIndex
}

// handleInstallSnapshotReply takes a reply of the current term, which says the same as a successful AppendEntries.
func (r *Raft) handleInstallSnapshotReply(from string, reply InstallSnapshotReply) {
	r.handleAppendEntriesReply(from, AppendEntriesReply{Success: true, Index: reply.Index, Round: reply.Round})
}

// Show tells the lab's picture about votes and followers.
func (r *Raft) Show() Inspection {
	i := Inspection{Voters: r.options.Nodes, VotedFor: r.votedFor}
	switch r.role {
	case Candidate:
		i.Votes = slices.Sorted(maps.Keys(r.votes))
	case Leader:
		own := Progress{Node: r.options.ID, MatchIndex: r.last().Index, AckedRound: r.round}
		i.Progress = append(i.Progress, own)
		for _, id := range r.peers {
			i.Progress = append(i.Progress, Progress{
				Node:       id,
				NextIndex:  r.nextIndex[id],
				MatchIndex: r.matchIndex[id],
				AckedRound: r.ackedRound[id],
			})
		}
	}
	return i
}
