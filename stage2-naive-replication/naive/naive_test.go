package naive

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"
)

func command(text string) json.RawMessage { return json.RawMessage(`"` + text + `"`) }

// newLeader returns n1, the leader of n nodes.
func newLeader(n int) *Naive { return New("n1", "n1", nodeIDs(n)) }

// newFollower returns n2 of three nodes. n1 is the leader.
func newFollower() *Naive { return New("n2", "n1", nodeIDs(3)) }

func nodeIDs(n int) (ids []string) {
	for i := range n {
		ids = append(ids, fmt.Sprintf("n%d", i+1))
	}
	return ids
}

// requireReady requires this Ready, and no more. Messages may be sent to the nodes in any order.
func requireReady(t *testing.T, want Ready, n *Naive) {
	t.Helper()
	rd, ok := n.Ready()
	require.True(t, ok)
	slices.SortStableFunc(rd.Messages, func(a, b Message) int { return strings.Compare(a.To, b.To) })
	require.Empty(t, cmp.Diff(want, rd))
	rd, ok = n.Ready()
	require.False(t, ok)
	require.Empty(t, cmp.Diff(Ready{}, rd))
}

func TestPropose_SendsWriteToAllFollowers(t *testing.T) {
	n := newLeader(3)
	number, err := n.Propose(command("a"))
	require.NoError(t, err)
	require.EqualValues(t, 1, number)
	e := &Entry{1, command("a")}
	requireReady(t, Ready{Messages: []Message{
		{From: "n1", To: "n2", Write: e},
		{From: "n1", To: "n3", Write: e},
	}}, n)
}

func TestStep_FollowerAppliesAtOnce(t *testing.T) {
	n := newFollower()
	n.Step(Message{From: "n1", To: "n2", Write: &Entry{7, command("a")}})
	n.Step(Message{From: "n1", To: "n2", Write: &Entry{3, command("b")}}) // the order doesn't matter
	requireReady(t, Ready{
		Committed: []Entry{{7, command("a")}, {3, command("b")}},
		Messages:  []Message{{From: "n2", To: "n1", Done: 7}, {From: "n2", To: "n1", Done: 3}},
	}, n)
}

func TestPropose_FollowerReturnsErrNotLeader(t *testing.T) {
	n := newFollower()
	_, err := n.Propose(command("a"))
	require.ErrorIs(t, err, ErrNotLeader)
	_, ok := n.Ready()
	require.False(t, ok)
}

func TestStep_FollowerIgnoresOtherNodes(t *testing.T) {
	n := newFollower()
	n.Step(Message{From: "n3", To: "n2", Write: &Entry{1, command("a")}})
	n.Step(Message{From: "n1", To: "n2", Done: 1})
	_, ok := n.Ready()
	require.False(t, ok)
}

func TestStep_LeaderNeedsMajorityOfAllNodes(t *testing.T) {
	for _, tt := range []struct{ size, followers int }{{1, 0}, {2, 1}, {3, 1}, {4, 2}, {5, 2}, {6, 3}, {7, 3}} {
		t.Run(fmt.Sprint(tt.size), func(t *testing.T) {
			n := newLeader(tt.size)
			number, err := n.Propose(command("a"))
			require.NoError(t, err)
			committed := 0
			for done, id := range nodeIDs(tt.size) { // the first is the leader, which has the entry already
				if done > 0 {
					n.Step(Message{From: id, To: "n1", Done: number})
				}
				rd, _ := n.Ready()
				committed += len(rd.Committed)
				require.Equal(t, done >= tt.followers, committed == 1, "with %d followers", done)
			}
			require.Equal(t, 1, committed, "once")
		})
	}
}

func TestStep_LeaderCountsEachFollowerOnce(t *testing.T) {
	n := newLeader(5)
	number, err := n.Propose(command("a"))
	require.NoError(t, err)
	n.Ready()
	for range 3 {
		n.Step(Message{From: "n2", To: "n1", Done: number})
		n.Step(Message{From: "n1", To: "n1", Done: number})
	}
	_, ok := n.Ready()
	require.False(t, ok)
	n.Step(Message{From: "n4", To: "n1", Done: number})
	requireReady(t, Ready{Committed: []Entry{{number, command("a")}}}, n)
}

func TestStep_LeaderIgnoresUnknownNodes(t *testing.T) {
	n := newLeader(3)
	number, err := n.Propose(command("a"))
	require.NoError(t, err)
	n.Ready()
	n.Step(Message{From: "n4", To: "n1", Done: number})
	_, ok := n.Ready()
	require.False(t, ok)
}

func TestStep_LeaderCommitsOutOfOrder(t *testing.T) {
	n := newLeader(3)
	for _, text := range []string{"a", "b"} {
		_, err := n.Propose(command(text))
		require.NoError(t, err)
	}
	n.Ready()
	n.Step(Message{From: "n2", To: "n1", Done: 2})
	n.Step(Message{From: "n3", To: "n1", Done: 1})
	requireReady(t, Ready{Committed: []Entry{{2, command("b")}, {1, command("a")}}}, n)
}

func TestAbandon_IgnoresLateReplies(t *testing.T) {
	n := newLeader(3)
	number, err := n.Propose(command("a"))
	require.NoError(t, err)
	n.Ready()
	n.Abandon(number)
	require.Empty(t, n.pending)
	n.Step(Message{From: "n2", To: "n1", Done: number})
	_, ok := n.Ready()
	require.False(t, ok, "a late Done must be ignored")
}

// This is the stage's main bug: two followers that get the same writes in a different order never agree again.
func TestFollowers_DivergeWhenWritesAreReordered(t *testing.T) {
	first := Entry{1, command("x=1")}
	second := Entry{2, command("x=2")}
	last := func(order ...Entry) string {
		n := newFollower()
		for _, e := range order {
			n.Step(Message{From: "n1", To: "n2", Write: &e})
		}
		rd, _ := n.Ready()
		return string(rd.Committed[len(rd.Committed)-1].Command)
	}
	require.Equal(t, `"x=2"`, last(first, second))
	require.Equal(t, `"x=1"`, last(second, first))
}
