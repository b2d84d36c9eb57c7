package raft_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/raft"
)

// The receiver's steps in the AppendEntries box of Figure 2.

// givenAppend adds a node and the AppendEntries message that it gets to the situation.
func givenAppend(must rule.T, n *node, m raft.Message) rule.T {
	a := m.AppendEntries
	s := n.Status()
	return must.
		Given(s.Role.String(), "%s   (term %d, commitIndex %d)", terms(n.Entries(0)), s.Term, s.CommitIndex).
		Given("message", "from %s, term %d, previous entry %d@%d, entries %v, LeaderCommit %d",
			m.From, m.Term, a.PrevLogIndex, a.PrevLogTerm, a.Entries, a.LeaderCommit)
}

// What a follower must do with an AppendEntries message.
const (
	accepted = true
	rejected = false
)

// requireAppend delivers an AppendEntries message, and requires this decision.
func requireAppend(must rule.T, n *node, m raft.Message, want bool) {
	must.Helper()
	term := max(n.Status().Term, m.Term)
	reply := n.ask(must, m)
	rule.Equal(must, "the reply's Success", want, reply.AppendEntriesReply.Success)
	rule.Equal(rule.New(must, "a reply has its sender's current term (§5.1)"), "the reply's term", term, reply.Term)

	if a := m.AppendEntries; want == accepted {
		must = rule.New(must, "a success confirms the last index that the message covers, and no more (§5.3)")
		rule.Equal(must, "the reply's Index", a.PrevLogIndex+raft.Index(len(a.Entries)), reply.AppendEntriesReply.Index)
	}
}

// An appendCase is a message to a follower in term 4, whose first entry is committed.
type appendCase struct {
	name    string
	rule    string
	log     string
	m       raft.Message
	success bool
	want    string // the log afterwards
	commit  raft.Index
}

func (tt appendCase) run(t *testing.T) {
	n := newFollower(t, 4, tt.log)
	if tt.log != "" {
		heartbeat := appendEntries("n2", 4, 1, 1, "", 1)
		must := givenAppend(rule.New(t, "a message may be late, so it deletes no entries beyond it (step 3, §5.3)"),
			n, heartbeat)
		n.step(heartbeat)
		requireEntries(must, "the follower's log", logOf(tt.log), n.Entries(0))
	}
	must := givenAppend(rule.New(t, tt.rule), n, tt.m)
	if tt.log != "" && n.Status().CommitIndex != 1 {
		must = must.Given("before", "a heartbeat with the previous entry 1@1 and LeaderCommit 1, which must commit 1@1")
	}

	requireAppend(must, n, tt.m, tt.success)
	requireEntries(must, "the follower's log", logOf(tt.want), n.Entries(0))
	rule.Equal(must, "commitIndex", tt.commit, n.Status().CommitIndex)

	must = rule.New(must, "each committed entry is applied once, in order (Figure 2, all servers, rule 1)")
	requireEntries(must, "all of Ready.Committed", logOf(tt.want)[:tt.commit], n.applied)
}

// All that can happen while one leader stays: the follower's log is a prefix of the leader's.
func TestAppendEntries_ReceiverSteps(t *testing.T) {
	const (
		check     = "a follower rejects a message unless it has the previous entry (step 2, §5.3)"
		heartbeat = "a heartbeat goes through the consistency check too (step 2, §5.3)"
		missing   = "a follower appends only the entries that it lacks (step 4, §5.3)"
		late      = "a message may be late, so it neither deletes nor confirms the entries beyond it (step 3, §5.3)"
		commit    = "a follower learns the commit index from each message that it accepts (step 5, §5.3)"
		covered   = "a follower commits nothing beyond the last entry that the message covers (step 5, §5.3)"
		monotonic = "commitIndex never decreases (step 5, §5.3)"
		behind    = "a message that ends before commitIndex neither lowers nor raises it (step 5, §5.3)"
	)
	for _, tt := range []appendCase{
		{"first entries", missing, "", appendEntries("n2", 7, 0, 0, "1 7", 1), accepted, "1 7", 1},
		{"empty log", check, "", appendEntries("n2", 7, 3, 1, "7", 0), rejected, "", 0},

		{"5 commit by heartbeat", commit, "1 2 4", appendEntries("n2", 4, 3, 4, "", 3), accepted, "1 2 4", 3},
		{"5 commit", commit, "1 2", appendEntries("n2", 4, 2, 2, "4 4", 3), accepted, "1 2 4 4", 3},
		{"5 no commit beyond log", covered, "1 2", appendEntries("n2", 4, 2, 2, "4", 9), accepted, "1 2 4", 3},
		{"5 commit index never decreases", monotonic, "1 2", appendEntries("n2", 4, 2, 2, "", 0), accepted, "1 2", 1},
		{"5 message ends before commit index", behind, "1 2", appendEntries("n2", 4, 0, 0, "", 2), accepted, "1 2", 1},

		{"2 gap", check, "1 1", appendEntries("n2", 4, 5, 1, "4", 6), rejected, "1 1", 1},
		{"2 heartbeat after gap", heartbeat, "1 1", appendEntries("n2", 4, 3, 1, "", 3), rejected, "1 1", 1},

		{"4 new entries", missing, "1", appendEntries("n2", 4, 1, 1, "4 4", 1), accepted, "1 4 4", 1},
		{"4 no new entries", missing, "1 2 2", appendEntries("n2", 4, 1, 1, "2 2", 1), accepted, "1 2 2", 1},
		{"4 some new entries", missing, "1 2 2", appendEntries("n2", 4, 0, 0, "1 2 2 4", 1), accepted, "1 2 2 4", 1},
		{"4 entries beyond message stay", late, "1 2 2 4", appendEntries("n2", 4, 1, 1, "2", 1),
			accepted, "1 2 2 4", 1},
		{"4 entries beyond heartbeat stay", late, "1 2 2 4", appendEntries("n2", 4, 1, 1, "", 1),
			accepted, "1 2 2 4", 1},
	} {
		t.Run(tt.name, tt.run)
	}
}

// What can happen once leaders change: the follower has entries that the leader lacks.
func TestAppendEntries_AfterLeaderChange(t *testing.T) {
	const (
		older     = "a message of an older term is rejected, and changes nothing (step 1, §5.1)"
		check     = "a follower rejects a message unless it has the previous entry, with that term (step 2, §5.3)"
		heartbeat = "a heartbeat goes through the consistency check too (step 2, §5.3)"
		conflict  = "new entries replace the first conflicting entry and all that follow it (step 3, §5.3)"
		covered   = "a follower commits nothing beyond the last entry that the message covers (step 5, §5.3)"
	)
	for _, tt := range []appendCase{
		{"1 older term", older, "1 1", appendEntries("n3", 3, 2, 1, "3", 2), rejected, "1 1", 1},
		{"1 heartbeat of older term", older, "1 1", appendEntries("n3", 3, 2, 1, "", 2), rejected, "1 1", 1},

		{"2 other term", check, "1 2 2", appendEntries("n2", 4, 3, 3, "4", 4), rejected, "1 2 2", 1},
		{"2 newer term", check, "1 1 3 3", appendEntries("n2", 4, 4, 2, "", 4), rejected, "1 1 3 3", 1},
		{"2 heartbeat after other term", heartbeat, "1 2 2", appendEntries("n2", 4, 3, 3, "", 3), rejected, "1 2 2", 1},

		{"3 conflict deletes the rest", conflict, "1 2 2 2 2", appendEntries("n2", 4, 1, 1, "3", 1),
			accepted, "1 3", 1},
		{"3 older entry replaces newer", conflict, "1 3 3", appendEntries("n2", 4, 1, 1, "2", 1), accepted, "1 2", 1},
		{"3 entries before conflict stay", conflict, "1 2 2 3 3", appendEntries("n2", 4, 1, 1, "2 2 4 4 4", 1),
			accepted, "1 2 2 4 4 4", 1},

		{"5 no commit beyond heartbeat", covered, "1 2 3 3", appendEntries("n2", 4, 2, 2, "", 4),
			accepted, "1 2 3 3", 2},
		{"5 no commit beyond message", covered, "1 2 3 3", appendEntries("n2", 4, 1, 1, "2", 4),
			accepted, "1 2 3 3", 2},
	} {
		t.Run(tt.name, tt.run)
	}
}

func TestAppendEntries_FollowerLearnsLeader(t *testing.T) {
	for _, role := range roles {
		if role == raft.Leader {
			continue
		}

		for _, m := range []raft.Message{appendEntries("n2", 4, 1, 1, "", 0), appendEntries("n2", 4, 2, 1, "", 0)} {
			n := newInRole(t, role, "1")
			must := rule.New(t, "a node follows a sender of its own term, whether or not their logs match (§5.2)")
			must = givenAppend(must, n, m)

			n.step(m)
			n.requireRole(must, raft.Follower, 4)
			n.requireLeader(must, "n2")
		}
	}
}

// Messages arrive in every possible order, some of them twice. The follower's log is always a prefix of the leader's,
// and never loses an acknowledged entry.
func TestAppendEntries_AnyOrder(t *testing.T) {
	log := logOf("1 1 1 1 1")
	messages := []raft.Message{
		appendEntries("n2", 1, 0, 0, "1", 0),
		appendEntries("n2", 1, 1, 1, "1 1", 1),
		appendEntries("n2", 1, 1, 1, "1 1 1 1", 2),
		appendEntries("n2", 1, 3, 1, "1 1", 3),
		appendEntries("n2", 1, 5, 1, "", 5),
	}
	for _, order := range permutations(messages) {
		n := newFollower(t, 1, "")
		var acked raft.Index
		for _, m := range slices.Concat(order, order[:2], messages) {
			must := givenAppend(rule.New(t, "late and repeated messages take nothing back (§5.3)"), n, m)
			before := n.Status()

			if reply := n.ask(must, m).AppendEntriesReply; reply.Success {
				acked = max(acked, reply.Index)
			}

			got := n.Entries(0)
			if commit := n.Status().CommitIndex; commit < before.CommitIndex {
				must.Fatalf("commitIndex fell to %d; it must never decrease", commit)
			}
			if raft.Index(len(got)) < acked {
				must.Fatalf("the log ends at %d; it must keep the acknowledged entry %d", len(got), acked)
			}
			requireEntries(must, "the follower's log", log[:min(len(got), len(log))], got)
		}

		must := rule.New(t, "each committed entry is applied once, in order (§5.3)").
			Given("follower", "gets five entries, and commit indices up to 5, in any order and more than once")
		requireEntries(must, "all of Ready.Committed", log, n.applied)
	}
}

func permutations(messages []raft.Message) (all [][]raft.Message) {
	if len(messages) == 0 {
		return [][]raft.Message{nil}
	}

	for i, last := range messages {
		for _, others := range permutations(slices.Concat(messages[:i], messages[i+1:])) {
			all = append(all, append(others, last))
		}
	}
	return all
}

// Heartbeats.

func TestHeartbeat_AcceptedByFollower(t *testing.T) {
	for _, term := range []raft.Term{4, 5} {
		must := rule.New(t, "a follower accepts the heartbeat of its leader, and replies (§5.2)").
			Given("n1", "follower in term 4").
			Given("from n2", "a heartbeat of term %d", term)
		n := newFollower(t, 4, "")

		requireAppend(must, n, heartbeat("n2", term), accepted)
		n.requireLeader(must, "n2")
	}
}

func TestHeartbeat_OfOlderTermIsRejected(t *testing.T) {
	for _, role := range roles {
		must := rule.New(t, "any node rejects a leader of an older term, and tells it the newer one (step 1, §5.1)").
			Given("n1", "%v in term 4", role).
			Given("from n2", "a heartbeat of term 2")
		n := newInRole(t, role, "")
		leader := n.Status().Leader

		requireAppend(must, n, heartbeat("n2", 2), rejected)
		n.requireRole(must, role, 4)
		n.requireLeader(must, leader)
	}
}

func TestHeartbeat_SentAtOnceByNewLeader(t *testing.T) {
	must := rule.New(t, "a new leader sends AppendEntries to all other nodes at once (Figure 2, leaders, rule 1)").
		Given("n1", "has just become the leader of three nodes, and no tick has passed")
	c := newCluster(t, emptyLogs(3))
	c.makeLeader("n1")

	for _, id := range c.ids[1:] {
		if len(appendsTo(id, c.sent)) == 0 {
			must.Fatalf("%s has got no AppendEntries; it must get one before the first tick", id)
		}
	}
}

func TestHeartbeat_SentWhenIdle(t *testing.T) {
	must := rule.New(t, "an idle leader sends each follower a heartbeat per interval (Figure 2, leaders, rule 1)").
		Given("HeartbeatTicks", "%d", heartbeatTicks)
	c, _ := newClusterWithLeader(t, 3)
	requireHeartbeats(must, c)
}

// requireHeartbeats requires that no follower of n1 waits for longer than an interval.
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

// appendsTo returns the AppendEntries among the messages to a node.
func appendsTo(id string, messages []raft.Message) (appends []*raft.AppendEntries) {
	for _, m := range messages {
		if m.To == id && m.AppendEntries != nil {
			appends = append(appends, m.AppendEntries)
		}
	}
	return appends
}

func TestLeader_StepsDownAfterReplyOfNewerTerm(t *testing.T) {
	must := rule.New(t, "a deposed leader learns the newer term from the replies to its heartbeats (§5.1)").
		Given("n1", "leads term 1, and is away while n2 becomes the leader of term 2").
		Given("then", "n2 stops, and n1 is back for a heartbeat interval")
	c, old := newClusterWithLeader(t, 3)
	c.stop("n1")
	c.makeLeader("n2")
	c.stop("n2")
	c.resume("n1")

	c.heartbeats(1)
	old.requireRole(must, raft.Follower, 2)
}

// All calls between two Readys count together, so a message may be made in one term and leave in the next.
func TestLeader_SendsNothingInNextLeadersTerm(t *testing.T) {
	must := rule.New(t, "only the leader of a term sends AppendEntries in that term (§5.2)").
		Given("n1", "leader in term 4, gets a command and %d ticks", heartbeatTicks).
		Given("then", "before the next Ready, it gets a heartbeat of term 5")
	n := newInRole(t, raft.Leader, "")
	n.propose("a")
	for range heartbeatTicks {
		n.Tick()
	}

	for _, m := range n.step(heartbeat("n2", 5)) {
		if m.AppendEntries != nil && m.Term != 4 {
			must.Fatalf("n1 sent %q to %s; it doesn't lead that term", m, m.To)
		}
	}
}

// What a leader sends.

func TestReplicate_StartsAtEndOfLog(t *testing.T) {
	const log = "1 1 1 1 1 1 1 1"
	must := rule.New(t, "a new leader guesses that the other logs are equal to its own (Figure 2, state on leaders)").
		Given("all logs", log).
		Given("then", "n1 becomes the leader")
	c := newCluster(t, []string{log, log, log})
	c.makeLeader("n1")
	c.heartbeats(2)

	for _, a := range appendsTo("n2", c.sent) {
		if len(a.Entries) > 0 && a.PrevLogIndex == 0 {
			must.Fatalf("n1 sent n2 the entries %v; nextIndex must start at the end of the log", a.Entries)
		}
	}
}

func TestReplicate_EntriesDoNotWaitForHeartbeat(t *testing.T) {
	const texts = "a b c d e f g h i j" // so many that some must wait for replies
	must := rule.New(t, "entries leave at once, or with the reply to those before them, but never wait for a tick").
		Given("MaxBatch", "holds one command").
		Given("n1", "gets the commands %s, and then all messages arrive, but no tick passes", texts)
	c, leader := newClusterWithLeader(t, 3, maxBatch(len(command("a"))))
	for text := range strings.FieldsSeq(texts) {
		leader.propose(text)
	}

	c.deliverAll()
	for _, n := range c.running() {
		rule.Equal(c.given(must), "the row of commands on "+n.options.ID, texts, commands(n.Entries(0)))
	}
}

func TestReplicate_RespectsMaxBatch(t *testing.T) {
	must := rule.New(t, "a message has at most MaxBatch bytes of commands, but a longer command goes alone").
		Given("MaxBatch", "10; quotes count, and é has two bytes")
	c, leader := newClusterWithLeader(t, 2, maxBatch(10))
	c.stop("n2")
	for _, text := range []string{"1234", "12", "1", "much-too-long", "1", "2", "éé", "éé", "éé"} {
		leader.propose(text)
	}
	c.deliverAll()
	c.resume("n2")

	c.awaitApplied(must, "1234 12 1 much-too-long 1 2 éé éé éé")
	for _, a := range appendsTo("n2", c.sent) {
		requireBatch(must, a.Entries, 10)
	}
}

// requireBatch requires that the entries of a message have at most limit bytes of commands, or only one command.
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

// What a leader commits (Figure 2, leaders, rule 4).

// requireCommitted requires that the leader, n1, has committed and applied an entry.
func requireCommitted(must rule.T, c *cluster, e raft.Entry) {
	must.Helper()
	must = c.given(must)
	leader := c.nodes["n1"]
	rule.Equal(must, "n1's commitIndex", e.Index, leader.Status().CommitIndex)
	rule.Equal(must, "the last entry in n1's Ready.Committed", e.String(), lastEntry(leader.applied).String())
}

// requireUncommitted requires that the leader, n1, has neither committed nor applied an entry.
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

func TestCommit_NeedsMajority(t *testing.T) {
	for size := 1; size <= 7; size++ {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			must := rule.New(t, "an entry is committed once more than half of all nodes have it (§5.3)").
				Given("replies", "arrive twice")
			c, _ := newClusterWithLeader(t, size)
			c.stop(c.ids[1:]...)
			e := c.propose("n1", "a")

			for i, id := range c.ids {
				c.resume(id)
				c.heartbeats(4)
				c.deliverAgain(c.repliesOf(id))
				c.tick(1)

				if copies := i + 1; copies > size/2 {
					requireCommitted(must, c, e)
				} else {
					requireUncommitted(must, c, e)
				}
			}
		})
	}
}

func TestCommit_CountsOnlyWhatReplyCovers(t *testing.T) {
	must := rule.New(t, "a success confirms what its message had, and not what the leader has by now (§5.3)").
		Given("n2", "gets the command a, but its replies are slow").
		Given("then", "n1 gets the command b, which reaches no follower, and n2's replies arrive")
	c, _ := newClusterWithLeader(t, 3)
	c.stop("n3")
	c.drop = func(m raft.Message) bool { return m.From == "n2" }
	c.propose("n1", "a")
	c.heartbeats(1)

	c.stop("n2")
	b := c.propose("n1", "b")
	c.heartbeats(1)
	c.deliverAgain(c.repliesOf("n2"))
	c.tick(1)
	requireUncommitted(must, c, b)
}

func TestCommit_LateReplyTakesNothingBack(t *testing.T) {
	must := rule.New(t, "a late success doesn't lower matchIndex (Figure 2, state on leaders)").
		Given("n2", "acknowledges the commands a and b, and stops").
		Given("then", "a copy of its reply to a arrives, and n3 gets both commands")
	c, _ := newClusterWithLeader(t, 5)
	c.stop("n3", "n4", "n5")
	c.propose("n1", "a")
	c.heartbeats(2)
	old := c.repliesOf("n2")
	b := c.propose("n1", "b")
	c.heartbeats(2)

	c.stop("n2")
	c.deliverAgain(old)
	c.resume("n3")
	c.heartbeats(10)
	requireCommitted(must, c, b)
}

func TestCommit_CountsNothingFromEarlierTerm(t *testing.T) {
	must := rule.New(t, "a leader starts each term without knowing what its followers have (Figure 2, state)").
		Given("term 1", "n1 leads, and only n2 acknowledges its entries").
		Given("then", "n3 leads, and replaces them on n1").
		Given("then", "n1 leads again, and only n3 gets its new entry")
	c, _ := newClusterWithLeader(t, 5)
	c.stop("n3", "n4", "n5")
	for range 6 {
		c.propose("n1", "lost")
		c.heartbeats(1)
	}

	c.stop("n1", "n2")
	c.resume("n3", "n4", "n5")
	c.makeLeader("n3")
	c.propose("n3", "a")
	c.resume("n1")
	c.awaitApplied(rule.New(t, "a leader replaces the entries that conflict with its own (§5.3)"), "a")

	c.makeLeader("n1")
	c.stop("n4", "n5")
	b := c.propose("n1", "b")
	c.heartbeats(4)
	requireUncommitted(must, c, b)

	must = rule.New(must, "a reply counts only in the term of its request (§5.1)").
		Given("then", "copies of n2's replies of term 1 arrive")
	for _, m := range c.repliesOf("n2") {
		c.deliverAgain([]raft.Message{m})
		c.tick(1)
		requireUncommitted(must.Given("the last", "%v", m), c, b)
	}
}
