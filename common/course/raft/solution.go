package raft

// This is one possible solution to the project. It follows the order of Figure 2: the state, the two RPCs, and the
// rules for servers. Reads and snapshots come last. Where Raft leaves a choice, this solution deliberately differs from
// the stages' core, so the two are worth comparing.

import (
	"encoding/json"
	"maps"
	"slices"
)

// window is the number of unacknowledged entries at which the leader stops sending a follower more. Further entries
// wait for a reply and are then sent together.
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
	// log[0] is a placeholder for the snapshot's last entry (or 0@0), so every real entry has a predecessor.
	log []Entry

	// Volatile state on all servers.
	commitIndex Index
	lastApplied Index
	role        Role
	leader      string

	// Volatile state on followers and candidates. All timers count down in ticks.
	electionTimer int
	votes         map[string]bool

	// Volatile state on leaders, reinitialized after an election. The maps are keyed by peer ID.
	nextIndex      map[string]Index
	matchIndex     map[string]Index
	ackedRound     map[string]uint64
	replied        map[string]bool // the peers that have replied since the last quorum check
	heartbeatTimer int
	quorumTimer    int

	round     uint64 // the number of broadcasts so far; not reset between terms
	sentRound uint64 // the value of round at the last Ready

	// Bookkeeping for the next Ready.
	savedState HardState
	savedIndex Index     // the log is saved up to this index
	installed  *Snapshot // a snapshot from the leader that Ready hasn't returned yet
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

// Entries returns a copy of the log entries after the given index.
func (r *Raft) Entries(after Index) []Entry {
	after = max(after, r.snapshot.LastIncludedIndex)
	if after >= r.last().Index {
		return nil
	}
	return slices.Clone(r.log[r.offset(after+1):])
}

// offset converts a log index to an offset in r.log. The index must be at least the snapshot's LastIncludedIndex.
func (r *Raft) offset(index Index) int { return int(index - r.snapshot.LastIncludedIndex) }

func (r *Raft) entry(index Index) Entry { return r.log[r.offset(index)] }

func (r *Raft) last() Entry { return r.log[len(r.log)-1] }

// has reports whether the log contains the leader's entry with the given index and term. Entries covered by the
// snapshot are committed, so they always match the leader's (§5.4.3).
func (r *Raft) has(index Index, term Term) bool {
	if index < r.snapshot.LastIncludedIndex {
		return true
	}
	return index <= r.last().Index && r.entry(index).Term == term
}

// AppendEntries RPC.

// handleAppendEntries implements the receiver's five rules.
func (r *Raft) handleAppendEntries(m Message, a AppendEntries) AppendEntriesReply {
	// 1. Reject a request from an older term (§5.1). The reply is empty because the sender may lead this term by now.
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

// retryIndex returns the nextIndex that the leader should try after a mismatch at index. If this log is too short, the
// leader can skip back to its end. Otherwise it can skip all uncommitted entries of the conflicting term (see the end
// of §5.3).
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
	// 1. Reject a request from an older term (§5.1).
	if m.Term < r.currentTerm {
		return RequestVoteReply{}
	}

	// 2. Vote for at most one candidate per term (§5.2), and only if its log is at least as up-to-date (§5.4.1).
	votedForAnother := r.votedFor != None && r.votedFor != m.From
	if votedForAnother || !r.isUpToDate(v) {
		return RequestVoteReply{}
	}

	// Restart the timer only for a new vote. Otherwise a candidate that can't receive replies could keep asking and
	// stop everyone else from timing out.
	if r.votedFor == None {
		r.votedFor = m.From
		r.resetElectionTimer()
	}
	return RequestVoteReply{Granted: true}
}

// isUpToDate reports whether the candidate's log is at least as up-to-date as this node's. The higher last term wins,
// and if the terms are equal, the longer log wins (§5.4.1).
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
		// Ignore replies from earlier terms. They refer to an old election, or to a log that may have changed since.
	case m.RequestVoteReply != nil && r.role == Candidate:
		r.handleRequestVoteReply(m.From, *m.RequestVoteReply)
	case m.AppendEntriesReply != nil && r.role == Leader:
		r.handleAppendEntriesReply(m.From, *m.AppendEntriesReply)
	case m.InstallSnapshotReply != nil && r.role == Leader:
		r.handleInstallSnapshotReply(m.From, *m.InstallSnapshotReply)
	}
}

// stepDown makes this node a follower with no known leader. If it is already a follower, its timer keeps running, so
// that a candidate that can't win doesn't delay the election of one that can (Figure 2, followers, rule 2).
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

// Ready returns the work that has accumulated since the last call: what to save, send and apply.
func (r *Raft) Ready() (rd Ready, ok bool) {
	if hard := (HardState{Term: r.currentTerm, VotedFor: r.votedFor}); hard != r.savedState {
		rd.HardState = &hard
		r.savedState = hard
	}

	rd.Snapshot = r.installed // always accompanied by a reply, so ok doesn't need to check for it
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

// resetElectionTimer picks a new random timeout each time, so that a split vote is unlikely to repeat.
func (r *Raft) resetElectionTimer() {
	r.electionTimer = r.options.ElectionTicks + r.options.Random(r.options.ElectionTicks)
}

func (r *Raft) tickElection() {
	r.electionTimer--
	switch {
	case r.electionTimer == 0:
		r.Campaign()
	case r.role == Candidate && r.electionTimer%r.options.HeartbeatTicks == 0:
		r.requestVotes() // ask again, because requests and replies can get lost (§5.1)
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
	r.countVote(r.options.ID) // in a single-node cluster, this vote is already a majority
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

// countVote records a vote and makes this node the leader if it now has a majority. The votes form a set, so a
// duplicated reply isn't counted twice.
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

// Propose appends a command to the leader's log and returns the new entry's position.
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
	r.advanceCommitIndex() // in a single-node cluster, there are no replies to trigger this
}

// broadcast starts a new round by sending each follower its next entries, or otherwise a heartbeat.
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

// sendAppendEntries sends a follower its next message. It advances nextIndex past the entries without waiting for the
// reply (pipelining, D§10.2.2). If they are lost, the follower rejects the next message and nextIndex moves back.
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

// batch returns as many entries as fit in one message, starting at index first, but always at least one. It copies them
// because a newer leader may overwrite the log while the message is waiting for Ready.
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

// handleAppendEntriesReply handles a reply from the current term. Replies can be late or duplicated, so a success must
// never lower nextIndex or matchIndex, and a rejection must never raise them.
func (r *Raft) handleAppendEntriesReply(from string, reply AppendEntriesReply) {
	r.replied[from] = true
	r.ackedRound[from] = max(r.ackedRound[from], reply.Round)

	if !reply.Success {
		hasHint := reply.HintIndex > 0 // the rejection of a request from an earlier term carries no hint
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

// advanceCommitIndex commits up to the highest entry that a majority has stored, provided that the entry is from the
// current term. An entry from an older term can reach a majority and still be overwritten (§5.4.2, Figure 8). The
// leader can count its own unsaved entries, because the event loop saves before it sends or applies anything.
func (r *Raft) advanceCommitIndex() {
	n := reachedByMajority(r.last().Index, r.peers, r.matchIndex)
	if n > r.commitIndex && r.entry(n).Term == r.currentTerm {
		r.commitIndex = n
	}
}

// reachedByMajority returns the highest value that a majority of the nodes has reached. own is the leader's value.
func reachedByMajority[N Index | uint64](own N, peers []string, reached map[string]N) N {
	all := []N{own}
	for _, id := range peers {
		all = append(all, reached[id])
	}

	slices.Sort(all)
	return all[(len(all)-1)/2]
}

// Reads (§8, D§6.4).

// ReadIndex starts a linearizable read. If a majority acknowledges a round that was sent after this call, then no newer
// leader can have committed anything before the call.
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

// Compact deletes the entries covered by a snapshot that this node has taken. It does nothing if a newer snapshot
// arrived from the leader while s was being saved.
func (r *Raft) Compact(s Snapshot) {
	if s.LastIncludedIndex <= r.snapshot.LastIncludedIndex {
		return
	}

	r.log = logAfter(s, r.Entries(s.LastIncludedIndex))
	r.snapshot = s
}

// logAfter builds a log from a placeholder for the snapshot and the entries that follow it.
func logAfter(s Snapshot, entries []Entry) []Entry {
	return append([]Entry{{Index: s.LastIncludedIndex, Term: s.LastIncludedTerm}}, entries...)
}

// sendSnapshot sends the snapshot and advances nextIndex past it, as sendAppendEntries does for entries. The snapshot
// is therefore resent only if the follower rejects a later message, rather than with every heartbeat.
func (r *Raft) sendSnapshot(to string) {
	r.send(to, Message{InstallSnapshot: &InstallSnapshot{Snapshot: r.snapshot, Round: r.round}})
	r.nextIndex[to] = r.snapshot.LastIncludedIndex + 1
}

// handleInstallSnapshot implements the receiver's rules in Figure 13, except for the rules about chunks. There is one
// other difference. If the log contains the snapshot's last entry, the figure stops after rule 6, whereas install also
// resets the state machine (rule 8).
func (r *Raft) handleInstallSnapshot(m Message, request InstallSnapshot) InstallSnapshotReply {
	// 1. Reject a request from an older term.
	if m.Term < r.currentTerm {
		return InstallSnapshotReply{}
	}

	r.role = Follower
	r.leader = m.From
	r.resetElectionTimer()

	// A late or duplicated snapshot must not roll back the state machine.
	s := request.Snapshot
	if s.LastIncludedIndex > r.commitIndex {
		r.install(s)
	}
	return InstallSnapshotReply{Index: s.LastIncludedIndex, Round: request.Round}
}

func (r *Raft) install(s Snapshot) {
	// 6. If the log contains the snapshot's last entry, keep the entries after it, which the leader may have counted.
	// 7. Otherwise, discard the whole log.
	var kept []Entry
	if r.has(s.LastIncludedIndex, s.LastIncludedTerm) {
		kept = r.Entries(s.LastIncludedIndex)
	}
	r.log = logAfter(s, kept)
	r.snapshot = s

	// 8. Reset the state machine. The snapshot also replaces the log on disk, so the kept entries are saved again.
	// Figure 13 skips this rule if rule 6 applied, but it's safe even then, as the snapshot ends beyond commitIndex.
	r.installed = &s
	r.commitIndex = s.LastIncludedIndex
	r.lastApplied = s.LastIncludedIndex
	r.savedIndex = s.LastIncludedIndex
}

// handleInstallSnapshotReply handles a reply from the current term by treating it as a successful AppendEntriesReply.
func (r *Raft) handleInstallSnapshotReply(from string, reply InstallSnapshotReply) {
	r.handleAppendEntriesReply(from, AppendEntriesReply{Success: true, Index: reply.Index, Round: reply.Round})
}

// Show reports the votes and the followers' progress for the lab's live view.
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
