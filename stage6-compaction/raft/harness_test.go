package raft_test

// The tests in package raft_test use only the exported API. Each file first tests rules that any correct core must
// follow, and then the choices that are specific to our design. This file holds their shared helpers: shorthand for
// logs and messages, a test node, a test cluster, and assertions.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage6-compaction/raft"
)

// Logs and messages.

// nodeIDs returns n1, n2 and so on.
func nodeIDs(n int) (ids []string) {
	for i := range n {
		ids = append(ids, fmt.Sprintf("n%d", i+1))
	}
	return ids
}

func command(text string) json.RawMessage { return json.RawMessage(`"` + text + `"`) }

// entriesAfter builds the entries that follow index prev from a list of their terms, such as "1 1 2". Each entry's
// command is its own position, such as "7@2".
func entriesAfter(prev raft.Index, row string) (entries []raft.Entry) {
	for i, field := range strings.Fields(row) {
		term, err := strconv.Atoi(field)
		if err != nil {
			panic(err)
		}

		e := raft.Entry{Index: prev + 1 + raft.Index(i), Term: raft.Term(term)}
		e.Command = command(e.String())
		entries = append(entries, e)
	}
	return entries
}

// logOf builds a log from a list of terms, such as "1 1 2".
func logOf(row string) []raft.Entry { return entriesAfter(0, row) }

// terms formats a log as a list of its entries' terms.
func terms(log []raft.Entry) string {
	if len(log) == 0 {
		return "(empty)"
	}

	var row []string
	for _, e := range log {
		row = append(row, fmt.Sprint(e.Term))
	}
	return strings.Join(row, " ")
}

// commands formats a log as a list of its commands, omitting no-ops.
func commands(log []raft.Entry) string {
	var row []string
	for _, e := range log {
		if len(e.Command) > 0 {
			row = append(row, strings.Trim(string(e.Command), `"`))
		}
	}
	return strings.Join(row, " ")
}

func lastEntry(log []raft.Entry) (last raft.Entry) {
	if len(log) > 0 {
		last = log[len(log)-1]
	}
	return last
}

func sameEntry(a, b raft.Entry) bool {
	return a.Index == b.Index && a.Term == b.Term && bytes.Equal(a.Command, b.Command)
}

// requireEntries checks that got and want have the same positions and the same commands.
func requireEntries(must rule.T, what string, want, got []raft.Entry) {
	must.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		must.Fatalf("%s is %v; it must be %v (index@term)", what, got, want)
	}
	rule.Equal(must, "the list of commands in "+what, commands(want), commands(got))
}

// A follower's possible answers to an AppendEntries message.
const (
	accepted = true
	rejected = false
)

// A voter's possible answers to a vote request.
const (
	grant  = true
	reject = false
)

// The following helpers build messages addressed to n1, the node under test.

func heartbeat(from string, term raft.Term) raft.Message {
	return sentBy(from, "t%d append prev=0@0 [] commit=0", term)
}

// sentBy formats its arguments like fmt.Sprintf and parses the result as a message in trace notation:
//
//	t4 append prev=2@2 [3@4 4@4] commit=3
//	t4 appended 4
//	t4 rejected prev=5, hint 3@1
//	t4 snapshot 5@2, 2 bytes from 8, the last
//
// t4 is the sender's term, and 3@4 is the entry at index 3 with term 4.
//
// Traces don't show rounds, so there is an extra form for a reply that acknowledges one: "t4 acknowledges round 7".
func sentBy(from, format string, args ...any) raft.Message {
	text := fmt.Sprintf(format, args...)
	m := raft.Message{From: from, To: "n1"}
	var kind string
	scan(text, "t%d %s", &m.Term, &kind)

	switch kind {
	case "append":
		head, rest, _ := strings.Cut(text, "[")
		positions, tail, _ := strings.Cut(rest, "]")
		a := &raft.AppendEntries{}
		scan(head, "t%d append prev=%d@%d", &m.Term, &a.PrevLogIndex, &a.PrevLogTerm)
		for position := range strings.FieldsSeq(positions) {
			e := raft.Entry{Command: command(position)}
			scan(position, "%d@%d", &e.Index, &e.Term)
			a.Entries = append(a.Entries, e)
		}
		scan(tail, " commit=%d", &a.LeaderCommit)
		m.AppendEntries = a
	case "appended":
		m.AppendEntriesReply = &raft.AppendEntriesReply{Success: true}
		scan(text, "t%d appended %d", &m.Term, &m.AppendEntriesReply.Index)
	case "rejected":
		reply := &raft.AppendEntriesReply{Round: math.MaxUint64} // the highest round, so it's never outdated
		scan(text, "t%d rejected prev=%d, hint %d@%d", &m.Term, &reply.Index, &reply.HintIndex, &reply.HintTerm)
		m.AppendEntriesReply = reply
	case "acknowledges":
		m.AppendEntriesReply = &raft.AppendEntriesReply{Success: true}
		scan(text, "t%d acknowledges round %d", &m.Term, &m.AppendEntriesReply.Round)
	case "snapshot":
		s := snapshotAt(0, 0)
		var size, offset int
		scan(text, "t%d snapshot %d@%d, %d bytes from %d",
			&m.Term, &s.LastIncludedIndex, &s.LastIncludedTerm, &size, &offset)
		m.InstallSnapshot = chunk(s, "t%d bytes %d to %d", m.Term, offset, offset+size).InstallSnapshot
	default:
		panic("no such message: " + text)
	}
	return m
}

// scan is like fmt.Sscanf, but panics on an error, which can only be a mistake in the test itself.
func scan(text, format string, values ...any) {
	if _, err := fmt.Sscanf(text, format, values...); err != nil {
		panic(fmt.Sprintf("%q doesn't have the form %q: %v", text, format, err))
	}
}

func appendReply(from string, term raft.Term, success bool) raft.Message {
	reply := raft.AppendEntriesReply{Success: success}
	return raft.Message{From: from, To: "n1", Term: term, AppendEntriesReply: &reply}
}

// requestVote returns a vote request from a candidate with the given log.
func requestVote(from string, term raft.Term, log string) raft.Message {
	last := lastEntry(logOf(log))
	request := raft.RequestVote{LastLogIndex: last.Index, LastLogTerm: last.Term}
	return raft.Message{From: from, To: "n1", Term: term, RequestVote: &request}
}

func voteReply(from string, term raft.Term, granted bool) raft.Message {
	return raft.Message{From: from, To: "n1", Term: term, RequestVoteReply: &raft.RequestVoteReply{Granted: granted}}
}

// sentTo returns the messages that are addressed to id.
func sentTo(id string, messages []raft.Message) []raft.Message {
	return slices.DeleteFunc(slices.Clone(messages), func(m raft.Message) bool { return m.To != id })
}

// appendsTo returns the AppendEntries messages that are addressed to id.
func appendsTo(id string, messages []raft.Message) (appends []*raft.AppendEntries) {
	for _, m := range messages {
		if m.To == id && m.AppendEntries != nil {
			appends = append(appends, m.AppendEntries)
		}
	}
	return appends
}

// roundsOf maps each recipient to the round of the last AppendEntries sent to it.
func roundsOf(messages []raft.Message) map[string]uint64 {
	rounds := map[string]uint64{}
	for _, m := range messages {
		rounds[m.To] = m.AppendEntries.Round
	}
	return rounds
}

// newerTermMessages lists every kind of message in term 6, and the leader that n1 knows after receiving it.
var newerTermMessages = []struct {
	name   string
	m      raft.Message
	leader string
}{
	{"append", heartbeat("n3", 6), "n3"},
	{"success", appendReply("n3", 6, accepted), raft.None},
	{"rejection", appendReply("n3", 6, rejected), raft.None},
	{"vote request", requestVote("n3", 6, ""), raft.None},
	{"vote", voteReply("n3", 6, grant), raft.None},
	{"refused vote", voteReply("n3", 6, reject), raft.None},
	{"snapshot", sentBy("n3", "t6 snapshot 5@2, 2 bytes from 0"), "n3"},
	{"snapshot reply", chunkReply("n3", 6, raft.InstallSnapshotReply{}), raft.None},
	{"last snapshot reply", chunkReply("n3", 6, raft.InstallSnapshotReply{Done: true}), raft.None},
}

// describe formats messages for a failure report.
func describe(messages []raft.Message) string {
	if len(messages) == 0 {
		return "nothing"
	}

	var list []string
	for _, m := range messages {
		list = append(list, fmt.Sprintf("%q from %q to %q", m, m.From, m.To))
	}
	return strings.Join(list, ", ")
}

// Helpers for testing a single node.

const heartbeatTicks = 5

// An election timeout lasts between electionTicks and twice that. earliest and latest allow one tick of slack, because
// implementations may count differently.
const (
	electionTicks = 30
	earliest      = electionTicks - 1
	latest        = 2*electionTicks + 1
)

var roles = []raft.Role{raft.Follower, raft.Candidate, raft.Leader}

// An option modifies a node's Options. The defaults are so generous that tests don't hit a limit or timeout by
// accident.
type option func(*raft.Options)

func maxBatch(bytes int) option { return func(o *raft.Options) { o.MaxBatch = bytes } }

func maxInflight(batches int) option { return func(o *raft.Options) { o.MaxInflight = batches } }

// entryOverhead is the number of bytes that our core adds to each command's length when it measures a batch.
const entryOverhead = 40

// timed is an option that makes the election timeout short enough to expire during a test.
func timed(o *raft.Options) { o.ElectionTicks = electionTicks }

// randomized returns an option that gives nodes random election timeouts.
func randomized(seed uint64) option {
	random := rand.New(rand.NewPCG(seed, 0))
	return func(o *raft.Options) { o.Random = random.IntN }
}

// delays returns an option that fixes the random part of each node's election timeout.
func delays(ticks map[string]int) option {
	return func(o *raft.Options) { o.Random = func(n int) int { return ticks[o.ID] % n } }
}

// A disk holds the state that a node has saved.
type disk struct {
	hard     raft.HardState
	log      []raft.Entry
	snapshot raft.Snapshot
}

// A node wraps a core with stand-ins for the server's disk and state machine.
type node struct {
	*raft.Raft
	t       testing.TB
	options raft.Options
	disk    disk
	files   *snapshotFiles
	applied []raft.Entry       // the entries applied since the last start
	onReady func(raft.Ready)   // if set, it's called with each Ready right after saving
	onSend  func(raft.Message) // if set, it's called with each message at the moment when it's sent
	rounds  map[string]uint64  // the round of the last message that handleReady sent to each node
}

// newNode starts a node from disk d, as a member of a cluster of the given size.
func newNode(t testing.TB, id string, size int, d disk, options ...option) *node {
	n := &node{t: t, disk: d, rounds: map[string]uint64{}}
	n.options = raft.Options{
		ID:             id,
		Nodes:          nodeIDs(size),
		HeartbeatTicks: heartbeatTicks,
		MaxBatch:       1 << 20,
		ElectionTicks:  1 << 20,
		Random:         func(int) int { return 0 },
	}
	for _, change := range options {
		change(&n.options)
	}

	n.start()
	return n
}

// start starts or restarts the node from its disk.
func (n *node) start() {
	n.Raft = raft.New(n.options, n.disk.hard, n.disk.snapshot, slices.Clone(n.disk.log))
	n.files = newSnapshotFiles(n.disk.snapshot)
	n.applied = nil
}

// newFollower returns n1 as a follower in a three-node cluster, with the given term and log.
func newFollower(t testing.TB, term raft.Term, log string, options ...option) *node {
	return newNode(t, "n1", 3, disk{hard: raft.HardState{Term: term}, log: logOf(log)}, options...)
}

// newInRole returns n1 of a three-node cluster, in term 4 and with the given role. No follower has acknowledged any
// entries yet.
func newInRole(t testing.TB, role raft.Role, log string, options ...option) *node {
	t.Helper()
	if role == raft.Follower {
		return newFollower(t, 4, log, options...)
	}

	must := rule.New(t,
		"Campaign starts an election in the next term, and the candidate wins once a majority has voted for it (§5.2)").
		Given("n1", "follower in term 3, one of three nodes").
		Given("then", "Campaign is called")
	n := newFollower(t, 3, log, options...)
	n.campaign()
	if role == raft.Leader {
		must = must.Given("then", "n2 grants its vote")
		n.step(voteReply("n2", 4, grant))
	}
	n.requireRole(must, role, 4)
	return n
}

// newLeader returns n1 just after it has won term 9 with the given log and cluster size. No follower has acknowledged
// any entries yet.
func newLeader(t testing.TB, size int, log string, options ...option) *node {
	n := newNode(t, "n1", size, disk{hard: raft.HardState{Term: 8}, log: logOf(log)}, options...)
	n.lead()
	return n
}

// handleReady stands in for the event loop. It saves and applies every pending Ready, and returns the messages to send.
func (n *node) handleReady() (sent []raft.Message) {
	n.t.Helper()
	const most = 1000

	var rd raft.Ready
	for range most {
		next, ok := n.Ready()
		if !ok {
			return sent
		}
		rd = next
		n.files.fillIn(n.Raft, &rd)

		sent = append(sent, n.send(rd.Appends)...)
		n.save(rd)
		if n.onReady != nil {
			n.onReady(rd)
		}
		sent = append(sent, n.send(rd.Messages)...)
		n.applied = append(n.applied, rd.Committed...)
	}

	rule.New(n.t, "Ready returns each piece of work once, and ok is false when none is left").
		Given("HardState", "%s", strings.TrimPrefix(fmt.Sprintf("%+v", rd.HardState), "&")).
		Given("Entries", "%v", rd.Entries).
		Given("Messages", "%s", describe(rd.Messages)).
		Given("Committed", "%v", rd.Committed).
		Fatalf("%s returned %d non-empty Readys in a row; the last one is shown above", n.options.ID, most)
	return nil
}

// ready saves and returns a single Ready, whereas handleReady continues until there's no work left.
// The returned Messages include the Appends.
func (n *node) ready() raft.Ready {
	rd, _ := n.Ready()
	n.files.fillIn(n.Raft, &rd)
	n.save(rd)
	rd.Messages = slices.Concat(rd.Appends, rd.Messages)
	return rd
}

func (n *node) save(rd raft.Ready) {
	for _, e := range rd.Entries {
		if e.Command != nil && len(e.Command) == 0 {
			rule.New(n.t, "an entry without a command has a nil Command, because an empty one isn't valid JSON").
				Fatalf("in %s's entry %d, Command is empty but not nil", n.options.ID, e.Index)
		}
	}

	if rd.HardState != nil {
		n.disk.hard = *rd.HardState
	}
	if rd.Snapshot != nil {
		n.disk.snapshot = *rd.Snapshot
		n.disk.log = nil
	}
	if len(rd.Entries) > 0 {
		isReplaced := func(e raft.Entry) bool { return e.Index >= rd.Entries[0].Index }
		kept := slices.DeleteFunc(slices.Clone(n.disk.log), isReplaced)
		n.disk.log = append(kept, rd.Entries...)
	}
}

// send passes each message to onSend, and returns copies for the receivers.
func (n *node) send(messages []raft.Message) (sent []raft.Message) {
	for _, m := range messages {
		if n.onSend != nil {
			n.onSend(m)
		}
		sent = append(sent, copyMessage(m))
		n.rounds[m.To] = m.Round()
	}
	return sent
}

// copyMessage copies a message, as a real network would, so that the sender and the receiver don't share it.
func copyMessage(m raft.Message) raft.Message {
	m.AppendEntries = copyOf(m.AppendEntries)
	m.AppendEntriesReply = copyOf(m.AppendEntriesReply)
	m.RequestVote = copyOf(m.RequestVote)
	m.RequestVoteReply = copyOf(m.RequestVoteReply)
	if a := m.AppendEntries; a != nil {
		a.Entries = slices.Clone(a.Entries)
	}
	return m
}

func copyOf[V any](p *V) *V {
	if p == nil {
		return nil
	}
	return new(*p)
}

// step delivers a message and returns the messages that the node sends in response.
func (n *node) step(m raft.Message) []raft.Message {
	n.t.Helper()
	before := n.Status().CommitIndex
	n.Step(copyMessage(m))

	if after := n.Status().CommitIndex; after < before { // catch this here, before it causes a confusing panic in Ready
		rule.New(n.t, "commitIndex never decreases, even if a message arrives late (Figure 2, state)").
			Given(n.options.ID+" gets", "%v", m).
			Fatalf("its commitIndex went from %d to %d; it must stay %[1]d", before, after)
	}
	return n.handleReady()
}

// tick advances the node's clock and returns the messages that it sends.
func (n *node) tick(ticks int) (sent []raft.Message) {
	n.t.Helper()
	for range ticks {
		n.Tick()
		sent = append(sent, n.handleReady()...)
	}
	return sent
}

// campaign starts an election and returns the messages that the node sends.
func (n *node) campaign() []raft.Message {
	n.t.Helper()
	n.Campaign()
	return n.handleReady()
}

// tickWithoutReady advances the node's clock without calling Ready, so any resulting work stays pending.
func (n *node) tickWithoutReady(ticks int) {
	for range ticks {
		n.Tick()
	}
}

// lead makes n1 the leader of its next term and returns the first messages that it sends as the leader.
func (n *node) lead() (sent []raft.Message) {
	n.t.Helper()
	n.campaign()
	for _, id := range n.options.Nodes[1:] {
		sent = append(sent, n.step(voteReply(id, n.Status().Term, grant))...)
	}
	return sent
}

// propose proposes a command, checks that the node accepts it, and returns an entry with the position that Propose
// reported.
func (n *node) propose(text string) raft.Entry {
	n.t.Helper()
	index, term, err := n.Propose(command(text))

	must := rule.New(n.t, "the leader accepts a proposed command and returns its position in the log (§5.3)").
		Given(n.options.ID, "%v", n)
	if err != nil {
		must.Fatalf("Propose returned the error %q; it must accept the command", err)
	}
	if index == 0 {
		must.Fatalf("Propose returned the index 0; it must return the new entry's index, which is at least 1")
	}
	return raft.Entry{Index: index, Term: term, Command: command(text)}
}

// ask delivers a request and returns the reply. It fails the test unless there is exactly one.
func (n *node) ask(must rule.T, request raft.Message) raft.Message {
	must.Helper()
	sent := n.step(request)

	kind := "an AppendEntriesReply"
	isReply := func(m raft.Message) bool { return m.AppendEntriesReply != nil }
	if request.InstallSnapshot != nil {
		kind = "an InstallSnapshotReply"
		isReply = func(m raft.Message) bool { return m.InstallSnapshotReply != nil }
	}
	if request.RequestVote != nil {
		kind = "a RequestVoteReply"
		isReply = func(m raft.Message) bool { return m.RequestVoteReply != nil }
	}

	replies := slices.DeleteFunc(slices.Clone(sent), func(m raft.Message) bool { return !isReply(m) })
	if len(replies) != 1 || replies[0].From != request.To || replies[0].To != request.From {
		must.Fatalf("%s sent %s; it must send %s from %q to %q, once",
			request.To, describe(sent), kind, request.To, request.From)
	}
	return replies[0]
}

// progressOf returns the leader's replication progress for a node.
func (n *node) progressOf(id string) raft.Progress {
	all := n.Inspect().Progress
	return all[slices.IndexFunc(all, func(p raft.Progress) bool { return p.Node == id })]
}

// String formats the node's log and status as one row of a failure report.
func (n *node) String() string {
	s := n.Status()
	return fmt.Sprintf("%s\t%v in term %d, commitIndex %d", terms(n.Entries(0)), s.Role, s.Term, s.CommitIndex)
}

func (n *node) requireRole(must rule.T, role raft.Role, term raft.Term) {
	must.Helper()
	if s := n.Status(); s.Role != role || s.Term != term {
		must.Fatalf("%s is a %v in term %d; it must be a %v in term %d", n.options.ID, s.Role, s.Term, role, term)
	}
}

// requireLeader checks which node n believes to be the leader.
func (n *node) requireLeader(must rule.T, want string) {
	must.Helper()
	rule.Equal(must, "the leader in "+n.options.ID+"'s Status", want, n.Status().Leader)
}

// Helpers for testing a cluster.

// A cluster runs several nodes in one goroutine. Each message is delivered instantly and exactly once, unless it's
// dropped or its receiver is down. After each wave of deliveries, checkSafety compares all nodes.
type cluster struct {
	t     testing.TB
	ids   []string
	nodes map[string]*node
	down  map[string]bool         // paused nodes, which keep their state but get no ticks or messages
	drop  func(raft.Message) bool // reports whether to drop a message; nil drops nothing

	sent []raft.Message // every message sent so far
	hops int            // the number of waves of messages that deliverAll has delivered
}

// emptyLogs returns the logs of a new cluster.
func emptyLogs(size int) []string { return make([]string, size) }

// newCluster starts one node per log, named n1, n2 and so on. They all start in the highest term that appears in any of
// the logs.
func newCluster(t testing.TB, logs []string, options ...option) *cluster {
	var hard raft.HardState
	for _, log := range logs {
		hard.Term = max(hard.Term, lastEntry(logOf(log)).Term)
	}

	c := &cluster{t: t, ids: nodeIDs(len(logs)), nodes: map[string]*node{}, down: map[string]bool{}}
	for i, id := range c.ids {
		c.nodes[id] = newNode(t, id, len(logs), disk{hard: hard, log: logOf(logs[i])}, options...)
	}
	return c
}

// newClusterWithLeader returns a new cluster and its leader, n1, after a few heartbeats.
func newClusterWithLeader(t testing.TB, size int, options ...option) (*cluster, *node) {
	t.Helper()
	c := newCluster(t, emptyLogs(size), options...)
	leader := c.makeLeader("n1")
	c.heartbeats(3)
	return c, leader
}

func (c *cluster) stop(ids ...string) {
	for _, id := range ids {
		c.down[id] = true
	}
}

func (c *cluster) resume(ids ...string) {
	for _, id := range ids {
		delete(c.down, id)
	}
}

func (c *cluster) running() (nodes []*node) {
	for _, id := range c.ids {
		if !c.down[id] {
			nodes = append(nodes, c.nodes[id])
		}
	}
	return nodes
}

// isolate returns a drop function that cuts one node off.
func isolate(id string) func(raft.Message) bool {
	return func(m raft.Message) bool { return m.From == id || m.To == id }
}

// deliverAll delivers messages, and the replies to them, until none is in flight.
func (c *cluster) deliverAll() {
	c.t.Helper()
	const most = 5000

	for before := len(c.sent); len(c.sent) < before+most; c.hops++ {
		var inFlight []raft.Message
		for _, n := range c.running() {
			inFlight = append(inFlight, n.handleReady()...)
		}
		c.checkSafety()
		if len(inFlight) == 0 {
			return
		}

		c.sent = append(c.sent, inFlight...)
		for _, m := range inFlight {
			if dropped := c.drop != nil && c.drop(m); !dropped {
				c.deliver(m)
			}
		}
	}

	must := c.given(rule.New(c.t, "without ticks, the nodes eventually stop sending messages"))
	for _, m := range c.sent[len(c.sent)-6:] {
		must = must.Given(m.From+" to "+m.To, "%v", m)
	}
	must.Fatalf("the nodes sent %d messages without a tick, ending with these; they seem to be stuck in a loop", most)
}

// deliver passes a message to its receiver, unless the receiver is down.
func (c *cluster) deliver(m raft.Message) {
	c.t.Helper()
	if c.nodes[m.From] == nil || c.nodes[m.To] == nil {
		rule.New(c.t, "a message names its sender and its receiver").
			Fatalf("a node sent %s; From and To must be among %v", describe([]raft.Message{m}), c.ids)
	}

	if !c.down[m.To] {
		c.nodes[m.To].Step(copyMessage(m))
	}
}

// deliverAgain delivers delayed copies of messages, bypassing c.drop.
func (c *cluster) deliverAgain(messages []raft.Message) {
	c.t.Helper()
	for _, m := range messages {
		c.deliver(m)
		c.deliverAll()
	}
}

// repliesOf returns the replies to AppendEntries that a node has sent so far.
func (c *cluster) repliesOf(id string) (replies []raft.Message) {
	for _, m := range c.sent {
		if m.From == id && m.AppendEntriesReply != nil {
			replies = append(replies, m)
		}
	}
	return replies
}

// tick advances the clocks of all running nodes, delivering all messages after each tick.
func (c *cluster) tick(ticks int) {
	c.t.Helper()
	for range ticks {
		for _, n := range c.running() {
			n.Tick()
		}
		c.deliverAll()
	}
}

// heartbeats lets n heartbeat intervals pass.
func (c *cluster) heartbeats(n int) {
	c.t.Helper()
	c.tick(n * heartbeatTicks)
}

// campaign has a node try to become the leader and reports whether it succeeded.
func (c *cluster) campaign(id string) bool {
	c.t.Helper()
	for range 3 { // a node that was down may need one attempt just to learn the current term
		c.nodes[id].Campaign()
		c.deliverAll()
		if c.nodes[id].Status().Role == raft.Leader {
			return true
		}
	}
	return false
}

// makeLeader makes a node the leader and returns it. It fails the test if the node doesn't end up leading.
func (c *cluster) makeLeader(id string) *node {
	c.t.Helper()
	if !c.campaign(id) {
		c.given(rule.New(c.t, "a candidate with no rival wins if it can reach a majority of nodes whose logs are "+
			"no more up-to-date than its own (§5.2)")).
			Fatalf("%s isn't the leader after three calls to Campaign; it must win", id)
	}
	return c.nodes[id]
}

// propose proposes a command on a node and delivers all resulting messages.
func (c *cluster) propose(id, text string) raft.Entry {
	c.t.Helper()
	e := c.nodes[id].propose(text)
	c.deliverAll()
	return e
}

// awaitApplied advances time until every running node has stored and applied exactly the given commands.
func (c *cluster) awaitApplied(must rule.T, want string) {
	must.Helper()
	const patience = 200 // in heartbeat intervals; enough for a leader that backs up one entry per heartbeat

	lags := func(n *node) bool { return commands(n.Entries(0)) != want || commands(n.applied) != want }
	for i := 0; i < patience && slices.ContainsFunc(c.running(), lags); i++ {
		c.heartbeats(1)
	}

	must = rule.Needs(must,
		"a leader keeps replicating its log until every reachable node has stored and applied it (§5.3)")
	c.requireApplied(must, want)
}

// requireApplied checks that every running node has stored and applied exactly the given commands.
func (c *cluster) requireApplied(must rule.T, want string) {
	must.Helper()
	must = c.given(must)
	for _, n := range c.running() {
		if got := commands(n.Entries(0)); got != want {
			must.Fatalf("in the end, %s's log has the commands [%s]; it must have [%s]", n.options.ID, got, want)
		}
	}
	for _, n := range c.running() {
		if got := commands(n.applied); got != want {
			must.Fatalf("in the end, %s has returned the commands [%s] in Ready.Committed; it must return [%s]",
				n.options.ID, got, want)
		}
	}
}

// given adds every node's log and status to the failure report.
func (c *cluster) given(must rule.T) rule.T {
	must = givenSize(must, len(c.ids))
	if limit := c.nodes[c.ids[0]].options.MaxBatch; 0 < limit && limit < len(command("1@1")) {
		must = must.Given("MaxBatch", "%d, so each batch holds one command", limit)
	}
	for _, id := range c.ids {
		if c.down[id] {
			must = must.Given(id, "%v, down", c.nodes[id])
		} else {
			must = must.Given(id, "%v", c.nodes[id])
		}
	}
	return must
}

// checkSafety checks Election Safety, Log Matching and State Machine Safety (Figure 3).
func (c *cluster) checkSafety() {
	c.t.Helper()
	broken := func(text string) rule.T { return c.given(rule.New(c.t, text)) }

	leaders := map[raft.Term]string{}
	logs := map[string][]raft.Entry{}
	for i, a := range c.ids {
		if s := c.nodes[a].Status(); s.Role == raft.Leader {
			if b := leaders[s.Term]; b != "" {
				broken("a term has at most one leader (§5.2)").Fatalf("%s and %s both lead term %d", b, a, s.Term)
			}
			leaders[s.Term] = a
		}

		applied := c.nodes[a].applied
		for before, e := range applied {
			if e.Index != raft.Index(before+1) {
				broken("Ready.Committed returns every entry, even no-ops, once and in order (Figure 2, all servers)").
					Fatalf("%s has returned %v and then %v; that must have index %d", a, applied[:before], e, before+1)
			}
		}

		logs[a] = c.nodes[a].Entries(0)
		for _, b := range c.ids[:i] {
			same := min(len(logs[a]), len(logs[b]))
			for same > 0 && logs[a][same-1].Term != logs[b][same-1].Term {
				same--
			}
			if !slices.EqualFunc(logs[a][:same], logs[b][:same], sameEntry) {
				broken("if two logs have the same term at an index, they are identical up to that index (§5.3)").
					Fatalf("up to index %d, %s has %v [%s], but %s has %v [%s]", same,
						a, logs[a][:same], commands(logs[a][:same]), b, logs[b][:same], commands(logs[b][:same]))
			}

			others := c.nodes[b].applied
			both := min(len(applied), len(others))
			if !slices.EqualFunc(applied[:both], others[:both], sameEntry) {
				broken("no two nodes apply different entries at the same index (§5.4.3)").
					Fatalf("%s has applied %v [%s], but %s has applied %v [%s]",
						a, applied, commands(applied), b, others, commands(others))
			}
		}
	}
}

// Assertions, and context for their failure reports.

// givenSize adds a hint to the failure report if the cluster has only one node, because code that always waits for a
// reply fails only in that case.
func givenSize(must rule.T, size int) rule.T {
	if size > 1 {
		return must
	}
	return must.Given("cluster of one", "n1 is a majority by itself, and never gets a reply")
}

// givenAppend adds a node's state and an incoming AppendEntries message to the failure report.
func givenAppend(must rule.T, n *node, m raft.Message) rule.T {
	a := m.AppendEntries
	s := n.Status()
	return must.
		Given(s.Role.String(), "%s   (term %d, commitIndex %d)", terms(n.Entries(0)), s.Term, s.CommitIndex).
		Given("message", "from %s, term %d, previous entry %d@%d, entries %v, LeaderCommit %d",
			m.From, m.Term, a.PrevLogIndex, a.PrevLogTerm, a.Entries, a.LeaderCommit)
}

// requireAppend delivers an AppendEntries message and checks that the node accepts or rejects it as expected.
func requireAppend(must rule.T, n *node, m raft.Message, want bool) {
	must.Helper()
	term := max(n.Status().Term, m.Term)
	reply := n.ask(must, m)
	rule.Equal(must, "the reply's Success", want, reply.AppendEntriesReply.Success)
	rule.Equal(rule.New(must, "a reply carries its sender's current term (§5.1)"), "the reply's term", term, reply.Term)

	if a := m.AppendEntries; want == accepted {
		must = rule.New(must,
			"a successful reply acknowledges exactly the last index that the AppendEntries covers (§5.3)")
		rule.Equal(must, "the reply's Index", a.PrevLogIndex+raft.Index(len(a.Entries)), reply.AppendEntriesReply.Index)
	}
}

// requireVote delivers a vote request and checks that the voter grants or rejects it as expected.
func requireVote(must rule.T, voter *node, request raft.Message, want bool) {
	must.Helper()
	term := max(voter.Status().Term, request.Term)
	reply := voter.ask(must, request)

	switch granted := reply.RequestVoteReply.Granted; {
	case granted && want == reject:
		must.Fatalf("the voter granted its vote; it must reject this candidate")
	case !granted && want == grant:
		must.Fatalf("the voter rejected this candidate; it must grant its vote")
	}
	rule.Equal(rule.New(must, "a reply carries its sender's current term (§5.1)"), "the reply's term", term, reply.Term)
}

// requireRequests checks that n1 has asked n2 and n3 for their votes in this term.
func requireRequests(must rule.T, sent []raft.Message, term raft.Term) {
	must.Helper()
	for _, id := range []string{"n2", "n3"} {
		asks := func(m raft.Message) bool {
			return m.RequestVote != nil && m.From == "n1" && m.To == id && m.Term == term
		}
		if !slices.ContainsFunc(sent, asks) {
			must.Fatalf("n1 sent %s; it must send a RequestVote of term %d from \"n1\" to %q", describe(sent), term, id)
		}
	}
}

// requireHeartbeats checks that n1 sends every follower an AppendEntries at least once per heartbeat interval.
func requireHeartbeats(must rule.T, c *cluster) {
	must.Helper()
	silence := map[string]int{}
	for range 5 * heartbeatTicks {
		c.sent = nil
		c.tick(1)

		for _, id := range c.ids[1:] {
			silence[id]++
			if len(appendsTo(id, c.sent)) > 0 {
				silence[id] = 0
			}
			if silence[id] == heartbeatTicks {
				must.Fatalf("n1 has sent %s no AppendEntries in %d ticks; it must send one", id, heartbeatTicks)
			}
		}
	}
}

// requireBatch checks that a batch holds either at most limit bytes of commands or a single command.
func requireBatch(must rule.T, entries []raft.Entry, limit int) {
	must.Helper()
	var sizes []int
	sum := 0
	for _, e := range entries {
		if len(e.Command) > 0 {
			sizes = append(sizes, len(e.Command))
			sum += len(e.Command)
		}
	}
	if sum > limit && len(sizes) > 1 {
		must.Fatalf("a message has commands of %v bytes, %d in all; it must have at most %d", sizes, sum, limit)
	}
}

// requireSaved checks that the node's current term and its whole log have been saved through Ready.
func requireSaved(must rule.T, n *node) {
	must.Helper()
	rule.Equal(must, "the term that "+n.options.ID+" has saved", n.Status().Term, n.disk.hard.Term)
	requireEntries(must, "the log that "+n.options.ID+" has saved", n.Entries(0), n.disk.log)
}

// requireCommitted checks that the leader, n1, has committed and applied an entry.
func requireCommitted(must rule.T, c *cluster, e raft.Entry) {
	must.Helper()
	must = c.given(must)
	leader := c.nodes["n1"]
	rule.Equal(must, "n1's commitIndex", e.Index, leader.Status().CommitIndex)
	rule.Equal(must, "the last entry in n1's Ready.Committed", e.String(), lastEntry(leader.applied).String())
}

// requireUncommitted checks that the leader, n1, has neither committed nor applied an entry.
func requireUncommitted(must rule.T, c *cluster, e raft.Entry) {
	must.Helper()
	must = c.given(must)
	leader := c.nodes["n1"]
	if commit := leader.Status().CommitIndex; commit >= e.Index {
		must.Fatalf("n1's commitIndex is %d; it must not commit %v", commit, e)
	}
	if last := lastEntry(leader.applied); last.Index >= e.Index {
		must.Fatalf("n1 returned %v in Ready.Committed; it must not apply %v, which isn't committed", last, e)
	}
}

// requireReadIndex checks that the leader accepts a read.
func requireReadIndex(must rule.T, n *node) (round uint64, index raft.Index) {
	must.Helper()
	round, index, err := n.ReadIndex()
	if err != nil {
		must.Fatalf("ReadIndex returned the error %q; it must accept the read", err)
	}
	return round, index
}

// The following assertions are only for tests of our design, because another correct core might send different messages
// or keep different state.

// requireSent checks that exactly the given messages were sent. want uses trace notation, such as "n2: t1 appended 5",
// and must be sorted by receiver.
func requireSent(must rule.T, sent []raft.Message, want ...string) {
	must.Helper()
	byReceiver := func(a, b raft.Message) int { return cmp.Compare(a.To, b.To) }
	list := func(lines []string) string { return cmp.Or(strings.Join(lines, "\n    "), "nothing") }

	var got []string
	for _, m := range slices.SortedStableFunc(slices.Values(sent), byReceiver) {
		got = append(got, fmt.Sprintf("%s: %v", m.To, m))
	}
	if !slices.Equal(want, got) {
		must.Fatalf("n1 sent\n    %s\nit must send\n    %s", list(got), list(want))
	}
}

// toBoth returns the arguments with which requireSent expects the same message to go to both n2 and n3.
func toBoth(text string) []string { return []string{"n2: " + text, "n3: " + text} }

// requireIgnored checks that a message has no effect at all.
func requireIgnored(must rule.T, n *node, m raft.Message) {
	must.Helper()
	n.handleReady()
	must = must.Given("n1", "%v", n).Given("message", "%s", describe([]raft.Message{m}))
	status := n.Status()
	inner := n.Inspect()
	elapsed, _ := n.ElectionTimer()

	n.Step(m)

	rule.Equal(must, "the internal state", inner, n.Inspect())
	requireTimerAt(must, n, elapsed/tickMillis)
	rd, ok := n.Ready()
	requireSent(must, slices.Concat(rd.Appends, rd.Messages))
	rule.Equal(must, "Status", status, n.Status())
	require.False(must, ok, "Ready returned %+v; there must be nothing to do", rd)
}

// tickMillis converts between ticks and the milliseconds that ElectionTimer returns.
const tickMillis = 10

// requireTimerAt checks how many ticks have elapsed on the election timer.
func requireTimerAt(must rule.T, n *node, want int) {
	must.Helper()
	switch elapsed, _ := n.ElectionTimer(); {
	case elapsed == want*tickMillis:
	case want == 0:
		must.Fatalf("n1's election timer is at tick %d; it must have been reset", elapsed/tickMillis)
	default:
		must.Fatalf("n1's election timer is at tick %d; it must keep running from tick %d", elapsed/tickMillis, want)
	}
}

// Helpers for snapshots.

const snapshotData = "abcdefghij"

func snapshotAt(index raft.Index, term raft.Term) raft.Snapshot {
	return raft.Snapshot{LastIncludedIndex: index, LastIncludedTerm: term, Data: []byte(snapshotData)}
}

// takeSnapshot compacts the log as the server does once it has written s to a file.
func (n *node) takeSnapshot(s raft.Snapshot, keep int) (tooSlow []string) {
	previous := n.Status().SnapshotIndex
	n.files.save(s)
	n.Compact(withoutData(s), len(s.Data), keep)
	return n.SlowFollowers(previous)
}

// positionOf returns the index and term of the last entry that a snapshot covers.
func positionOf(s raft.Snapshot) raft.Entry {
	return raft.Entry{Index: s.LastIncludedIndex, Term: s.LastIncludedTerm}
}

// chunk returns a message from n2 that carries part of a snapshot. For example, "t4 bytes 0 to 8" describes a message
// in term 4 with the first eight bytes.
func chunk(s raft.Snapshot, format string, args ...any) raft.Message {
	var term raft.Term
	var from, to int
	scan(fmt.Sprintf(format, args...), "t%d bytes %d to %d", &term, &from, &to)

	return raft.Message{From: "n2", To: "n1", Term: term, InstallSnapshot: &raft.InstallSnapshot{
		LastIncludedIndex: s.LastIncludedIndex,
		LastIncludedTerm:  s.LastIncludedTerm,
		Offset:            from,
		Length:            to - from,
		Data:              s.Data[from:to],
		Done:              to == len(s.Data),
	}}
}

func chunkReply(from string, term raft.Term, reply raft.InstallSnapshotReply) raft.Message {
	return raft.Message{From: from, To: "n1", Term: term, InstallSnapshotReply: &reply}
}

// replyBy builds a follower's reply to this leader's last message from a description such as "has 8 bytes of snapshot
// 4".
func (n *node) replyBy(from, format string, args ...any) raft.Message {
	reply := raft.InstallSnapshotReply{Round: n.rounds[from]}
	scan(fmt.Sprintf(format, args...), "has %d bytes of snapshot %d", &reply.Offset, &reply.LastIncludedIndex)
	return chunkReply(from, n.Status().Term, reply)
}

// newFollowerWithCommit returns n1 as a follower in term 4 that has applied the given log up to index commit.
func newFollowerWithCommit(t testing.TB, log string, commit raft.Index, options ...option) *node {
	n := newFollower(t, 4, log, options...)
	last := lastEntry(logOf(log))
	n.step(sentBy("n2", "t4 append prev=%v [] commit=%d", last, commit))
	return n
}

// requireCompacted checks the index up to which a node has compacted its log.
func requireCompacted(must rule.T, n *node, want raft.Index) {
	must.Helper()
	rule.Equal(must, "the last compacted index", want, n.Inspect().Compacted)
}
