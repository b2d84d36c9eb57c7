package naive

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

// The naive leader waits for a majority.

func TestPropose_SendsWriteToAllFollowers(t *testing.T) {
	must := rule.New(t, "the leader numbers its writes from 1, sends each to all followers, and waits for a majority")
	n := newLeader(3)

	for _, e := range []*Entry{{1, command("a")}, {2, command("b")}} {
		must = must.Given("leader", "n1, in a cluster of 3, proposes %s", e.Command)
		number, err := n.Propose(e.Command)
		require.True(must, err == nil, "Propose returned the error %q; the leader must accept the write", err)
		rule.Equal(must, "the number that Propose returns", e.Number, number)

		requireReady(must, Ready{Messages: []Message{
			{From: "n1", To: "n2", Write: e},
			{From: "n1", To: "n3", Write: e},
		}}, n)
		require.NotNil(must, n.pending[number], "entry %d isn't in n.pending; it must wait there", number)
	}
}

func TestStep_LeaderNeedsMajorityOfAllNodes(t *testing.T) {
	rule.Is(t, "the leader commits an entry exactly once, as soon as it knows that more than half of all nodes have it")

	for _, tt := range []struct{ size, majority int }{{3, 2}, {5, 3}, {4, 3}, {1, 1}, {2, 2}, {6, 4}, {7, 4}} {
		t.Run(fmt.Sprint(tt.size), func(t *testing.T) {
			must := rule.New(t, "the leader commits an entry when it knows that more than half of all nodes have it, "+
				"counting itself")
			n := newLeader(tt.size)
			ids := nodeIDs(tt.size)

			must = propose(must, n, "a")
			for _, id := range ids[1:tt.majority] {
				requireReady(must, Ready{}, n)
				must = step(must, n, done(id, 1))
			}
			requireReady(must, Ready{Committed: []Entry{{1, command("a")}}}, n)

			must = rule.New(must, "an entry is committed only once").Given("commits", "entry 1")
			require.True(must, len(n.pending) == 0, "the entry is still in n.pending; it must be removed")
			for _, id := range ids[tt.majority:] {
				must = step(must, n, done(id, 1))
				requireReady(must, Ready{}, n)
			}
		})
	}
}

func TestStep_LeaderCountsEachFollowerOnce(t *testing.T) {
	must := rule.Tell(t, "each node, including the leader, counts only once towards a majority, no matter how often "+
		"it sends Done")
	n := newLeader(5)
	must = propose(must, n, "a")

	for _, id := range []string{"n2", "n2", "n1", "n2"} {
		must = step(must, n, done(id, 1))
		requireReady(must, Ready{}, n)
	}

	must = step(must, n, done("n4", 1)) // now three of the five nodes have the entry
	requireReady(must, Ready{Committed: []Entry{{1, command("a")}}}, n)
}

func TestStep_LeaderIgnoresUnknownNodes(t *testing.T) {
	must := rule.New(t, "only members of the cluster count towards a majority")
	n := newLeader(3)
	must = propose(must, n, "a")

	must = step(must, n, done("stranger", 1))
	requireReady(must, Ready{}, n)
}

func TestAbandon_IgnoresLateReplies(t *testing.T) {
	must := rule.New(t, "the leader ignores replies for an entry that it has abandoned")
	n := newLeader(3)
	must = propose(must, n, "a")
	n.Abandon(1)

	must = step(must.Given("abandons", "entry 1"), n, done("n2", 1))
	requireReady(must, Ready{}, n)
	rule.Equal(must, "the number of pending entries", 0, len(n.pending))
}

// A naive follower does what its leader says.

func TestStep_FollowerAppliesAtOnce(t *testing.T) {
	must := rule.New(t, "a naive follower applies each write immediately, in any order, and replies with the write's "+
		"number").
		Given("follower", "n2, whose leader is n1")
	n := newFollower()

	must = step(must, n, Message{From: "n1", To: "n2", Write: &Entry{7, command("a")}})
	must = step(must, n, Message{From: "n1", To: "n2", Write: &Entry{3, command("b")}})

	requireReady(must, Ready{
		Committed: []Entry{{7, command("a")}, {3, command("b")}},
		Messages:  []Message{done("n2", 7), done("n2", 3)},
	}, n)
}

func TestStep_FollowerAppliesDuplicateAgain(t *testing.T) {
	must := rule.New(t, "a naive follower doesn't detect a duplicate write, so it applies the write again").
		Given("follower", "n2, whose leader is n1")
	n := newFollower()
	write := Entry{3, command("b")}

	for range 2 {
		must = step(must, n, Message{From: "n1", To: "n2", Write: &write})
		requireReady(must, Ready{Committed: []Entry{write}, Messages: []Message{done("n2", 3)}}, n)
	}
}

func TestPropose_FollowerReturnsErrNotLeader(t *testing.T) {
	must := rule.New(t, "only the leader accepts writes (§5.1)").Given("follower", `n2 is asked to propose "a"`)
	n := newFollower()

	_, err := n.Propose(command("a"))

	require.True(must, errors.Is(err, ErrNotLeader), "Propose returned the error %v; it must return ErrNotLeader", err)
	requireReady(must, Ready{}, n)
}

func TestStep_FollowerIgnoresOtherNodes(t *testing.T) {
	must := rule.New(t, "a follower ignores everything except writes from its leader").
		Given("follower", "n2, whose leader is n1")

	for _, m := range []Message{
		{From: "n3", To: "n2", Write: &Entry{1, command("a")}},
		{From: "n1", To: "n2", Done: 1},
	} {
		n := newFollower()
		requireReady(step(must, n, m), Ready{}, n)
	}
}

// Naive replication doesn't keep writes in order.

func TestStep_LeaderCommitsOutOfOrder(t *testing.T) {
	must := rule.New(t, "a naive leader commits each entry as soon as a majority acknowledges it, even out of order")
	n := newLeader(3)
	must = propose(must, n, "a")
	must = propose(must, n, "b")

	must = step(must, n, done("n2", 2))
	must = step(must, n, done("n3", 1))
	requireReady(must, Ready{Committed: []Entry{{2, command("b")}, {1, command("a")}}}, n)
}

// This is the stage's main flaw: two followers that receive the same writes in a different order diverge, and nothing
// repairs them.
func TestFollowers_DivergeWhenWritesAreReordered(t *testing.T) {
	must := rule.Tell(t, "a naive follower applies writes in the order in which they arrive, so the copies can differ")
	first := Entry{1, command("x=1")}
	second := Entry{2, command("x=2")}

	last := func(id string, order ...Entry) string {
		n := New(id, "n1", nodeIDs(3))
		for _, e := range order {
			step(must, n, Message{From: "n1", To: id, Write: &e})
		}

		rd, _ := n.Ready()
		for _, e := range rd.Committed {
			rule.Say(must, "%s applies\t%s", id, e.Command)
		}
		return string(rd.Committed[len(rd.Committed)-1].Command)
	}

	require.Equal(t, `"x=2"`, last("n2", first, second))
	require.Equal(t, `"x=1"`, last("n3", second, first))
}

func command(text string) json.RawMessage { return json.RawMessage(`"` + text + `"`) }

// newLeader returns n1, the leader of a cluster of n nodes.
func newLeader(n int) *Naive { return New("n1", "n1", nodeIDs(n)) }

// newFollower returns n2, a follower of n1 in a three-node cluster.
func newFollower() *Naive { return New("n2", "n1", nodeIDs(3)) }

func nodeIDs(n int) (ids []string) {
	for i := range n {
		ids = append(ids, fmt.Sprintf("n%d", i+1))
	}
	return ids
}

// requireReady checks that the node's next Ready equals want and that the one after it is empty. Messages to different
// nodes may be in any order.
func requireReady(t testing.TB, want Ready, n *Naive) {
	t.Helper()
	rd, ok := n.Ready()
	slices.SortStableFunc(rd.Messages, func(a, b Message) int { return strings.Compare(a.To, b.To) })
	require.True(t, actions(rd) == actions(want), "%s wants to\n%sbut it must\n%s", n.id, actions(rd), actions(want))
	rule.Say(t, "%s wants to\t%s", n.id, strings.ReplaceAll(strings.TrimSpace(actions(rd)), "\n  ", ", "))
	rule.Equal(t, "Ready's ok", len(want.Committed)+len(want.Messages) > 0, ok)

	rd, _ = n.Ready()
	rule.Equal(t, "the next Ready", Ready{}, rd)
}

// actions describes the work in a Ready, with one indented line for each entry and message.
func actions(rd Ready) string {
	var text strings.Builder
	for _, e := range rd.Committed {
		fmt.Fprintf(&text, "  commit entry %d %s\n", e.Number, e.Command)
	}
	for _, m := range rd.Messages {
		fmt.Fprintf(&text, "  send %s\n", describe(m))
	}
	return cmp.Or(text.String(), "  do nothing\n")
}

func describe(m Message) string {
	text := fmt.Sprintf("%s → %s:", cmp.Or(m.From, "(no From)"), cmp.Or(m.To, "(no To)"))
	if m.Write != nil {
		text += fmt.Sprintf(" Write %d %s", m.Write.Number, m.Write.Command)
	}
	if m.Done != 0 || m.Write == nil {
		text += fmt.Sprintf(" Done %d", m.Done)
	}
	return text
}

// step delivers a message and records it for the test's failure report.
func step(must rule.T, n *Naive, m Message) rule.T {
	must.Helper()
	must = must.Given(n.id+" receives", "%s", describe(m))
	require.NotPanics(must, func() { n.Step(m) }, "%s must survive this message", n.id)
	return must
}

// propose proposes a command and records it for the test's failure report. It discards the outgoing messages.
func propose(must rule.T, n *Naive, text string) rule.T {
	n.Propose(command(text))
	n.ready.Messages = nil
	return must.Given("leader", "n1, in a cluster of %d, proposes %q", len(n.cluster), text)
}

// done returns the message with which a node acknowledges an entry to the leader.
func done(from string, number uint64) Message { return Message{From: from, To: "n1", Done: number} }
