package raft

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A cluster runs nodes in one goroutine. Messages are delivered when the test says so, each exactly once, unless drop
// says otherwise. After each delivery, checkSafety compares all logs.
type cluster struct {
	t          *testing.T
	options    []Options
	nodes      map[string]*Raft
	down       map[string]bool
	hardStates map[string]HardState // on disk
	disks      map[string][]Entry   // logs on disk
	applied    map[string][]Entry   // since the node was started
	inFlight   []Message
	drop       func(Message) bool // the messages that get lost; nil for none
	sent       []Message          // all that were ever sent
	hops       int                // how often deliverAll has delivered all messages in flight
}

// newCluster starts a node for each log: n1, n2 and so on.
func newCluster(t *testing.T, o Options, logs ...[]Entry) *cluster {
	c := &cluster{t: t, nodes: map[string]*Raft{}, down: map[string]bool{}, hardStates: map[string]HardState{},
		disks: map[string][]Entry{}, applied: map[string][]Entry{}}
	for i, log := range logs {
		o.ID = nodeIDs(len(logs))[i]
		o.Nodes = nodeIDs(len(logs))
		c.options = append(c.options, o)
		c.disks[o.ID] = log
		c.hardStates[o.ID] = HardState{Term: lastEntry(log).Term}
		c.start(o.ID)
	}
	return c
}

// start starts or restarts a node with what is on its disk.
func (c *cluster) start(id string) {
	for _, o := range c.options {
		if o.ID == id {
			c.nodes[id] = newNode(o, c.hardStates[id], slices.Clone(c.disks[id]))
		}
	}
	delete(c.down, id)
	c.applied[id] = nil
}

func (c *cluster) kill(id string) { c.down[id] = true }

// handleReady does what a node's event loop does: save, send, apply.
func (c *cluster) handleReady(id string) {
	for rd, ok := c.nodes[id].Ready(); ok; rd, ok = c.nodes[id].Ready() {
		if rd.HardState != nil {
			c.hardStates[id] = *rd.HardState
		}
		if len(rd.Entries) > 0 {
			first := rd.Entries[0].Index
			require.LessOrEqual(c.t, first, Index(len(c.disks[id]))+1, "gap in the log on disk")
			c.disks[id] = append(slices.Clone(c.disks[id][:first-1]), rd.Entries...)
		}
		for _, e := range rd.Committed {
			require.EqualValues(c.t, len(c.applied[id])+1, e.Index, "%s must apply each entry once, in order", id)
			c.applied[id] = append(c.applied[id], e)
		}
		messages := rd.Messages
		c.inFlight = append(c.inFlight, messages...)
		c.sent = append(c.sent, messages...)
	}
}

// deliverAll delivers messages, and the replies to them, until none is in flight.
func (c *cluster) deliverAll() {
	c.t.Helper()
	for {
		for _, id := range slices.Sorted(maps.Keys(c.nodes)) {
			if !c.down[id] {
				c.handleReady(id)
			}
		}
		c.checkSafety()
		if len(c.inFlight) == 0 {
			return
		}
		c.hops++
		require.Less(c.t, c.hops, 10_000, "messages never end")
		arriving := c.inFlight
		c.inFlight = nil
		for _, m := range arriving {
			dropped := c.drop != nil && c.drop(m)
			if !c.down[m.To] && !dropped {
				c.nodes[m.To].Step(m)
			}
		}
	}
}

// heartbeat lets one heartbeat interval pass, and delivers all messages.
func (c *cluster) heartbeat() {
	c.t.Helper()
	for _, r := range c.nodes {
		for range r.options.HeartbeatTicks {
			r.Tick()
		}
	}
	c.deliverAll()
}

func (c *cluster) forceLeader(id string) {
	c.t.Helper()
	c.nodes[id].Lead()
	c.deliverAll()
	require.Equal(c.t, Leader, c.nodes[id].Status().Role)
}

func (c *cluster) propose(id, text string) (Index, Term) {
	c.t.Helper()
	index, term, err := c.nodes[id].Propose(command(text))
	require.NoError(c.t, err)
	c.deliverAll()
	return index, term
}

// checkSafety checks Election Safety, Log Matching and State Machine Safety (Figure 3) for each pair of nodes.
func (c *cluster) checkSafety() {
	c.t.Helper()
	for a, one := range c.nodes {
		for b, other := range c.nodes {
			if a >= b {
				continue
			}
			if one.role == Leader && other.role == Leader {
				require.NotEqual(c.t, one.currentTerm, other.currentTerm, "%s and %s lead the same term", a, b)
			}
			same := min(len(one.log.entries), len(other.log.entries))
			for same > 0 && one.log.entries[same-1].Term != other.log.entries[same-1].Term {
				same--
			}
			c.requireSameEntries(one.log.entries[:same], other.log.entries[:same], "logs of %s and %s", a, b)
			both := min(len(c.applied[a]), len(c.applied[b]))
			c.requireSameEntries(c.applied[a][:both], c.applied[b][:both], "applied by %s and %s", a, b)
		}
	}
}

// requireSameLogs requires that all running nodes have saved and applied all of the leader's log.
func (c *cluster) requireSameLogs(leader string) {
	c.t.Helper()
	want := c.nodes[leader].Entries(0)
	for id := range c.nodes {
		if !c.down[id] {
			c.requireSameEntries(want, c.nodes[id].Entries(0), "log of %s", id)
			c.requireSameEntries(want, c.disks[id], "disk of %s", id)
			c.requireSameEntries(want, c.applied[id], "applied by %s", id)
		}
	}
}

// requireSameEntries is requireSame for long logs: it builds a diff only if there is one.
func (c *cluster) requireSameEntries(want, got []Entry, args ...any) {
	c.t.Helper()
	if !slices.EqualFunc(want, got, func(a, b Entry) bool {
		return a.Index == b.Index && a.Term == b.Term && bytes.Equal(a.Command, b.Command)
	}) {
		requireSame(c.t, want, got, args...)
	}
}

// isolate returns a drop function that cuts one node off.
func isolate(id string) func(Message) bool {
	return func(m Message) bool { return m.From == id || m.To == id }
}

// The logs of Figure 7 and some worse ones. Finding the conflict takes at most one rejection for each pair of terms,
// however many entries there are.
func TestCluster_Figure7(t *testing.T) {
	figure7 := []Term{1, 1, 1, 4, 4, 5, 5, 6, 6, 6}
	for _, tt := range []struct {
		name         string
		ours, theirs []Term
		refusals     int
	}{
		{"a", figure7, []Term{1, 1, 1, 4, 4, 5, 5, 6, 6}, 1},
		{"b", figure7, []Term{1, 1, 1, 4}, 1},
		{"c", figure7, []Term{1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6}, 0},
		{"d", figure7, []Term{1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7}, 0},
		{"e", figure7, []Term{1, 1, 1, 4, 4, 4, 4}, 1},
		{"f", figure7, []Term{1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3}, 1},
		{"equal logs", figure7, figure7, 0},
		{"empty", figure7, nil, 1},
		{"nothing in common", []Term{2, 2, 2}, []Term{1, 1, 1, 1}, 1},
		{"nothing in common, newer follower", []Term{1, 1, 1}, []Term{2, 2, 2, 2}, 1},
		{"50 conflicting entries", slices.Concat([]Term{1}, slices.Repeat([]Term{3}, 50)),
			slices.Concat([]Term{1}, slices.Repeat([]Term{2}, 50)), 1},
		{"alternating terms", []Term{1, 3, 3, 5, 5, 7, 7}, []Term{1, 2, 2, 4, 4, 6, 6}, 3},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newCluster(t, options("", 0), entries(1, tt.ours...), entries(1, tt.theirs...))
			c.hardStates["n1"] = HardState{Term: 7}
			c.start("n1")
			c.forceLeader("n1") // term 9
			c.heartbeat()
			c.requireSameLogs("n1")

			refusals := 0
			for _, m := range c.sent {
				if reply := m.AppendEntriesReply; reply != nil && !reply.Success {
					refusals++
				}
			}
			require.Equal(t, tt.refusals, refusals)
		})
	}
}

func TestCluster_CatchesUpInFewRoundTrips(t *testing.T) {
	o := options("", 0)
	o.MaxBatch = 256 << 10
	var log []Entry
	for i := range 10_000 {
		log = append(log, entry(Index(i)+1, 1, fmt.Sprintf("%098d", i))) // of 100 bytes
	}
	c := newCluster(t, o, log, log, nil)
	c.forceLeader("n1")
	c.heartbeat()
	c.requireSameLogs("n1")

	for _, m := range c.sent {
		if m.AppendEntries != nil {
			size := 0
			for _, e := range m.AppendEntries.Entries {
				size += len(e.Command)
			}
			require.LessOrEqual(t, size, o.MaxBatch)
		}
	}
	// Round trips: the rejection, four batches, and a heartbeat with the commit index.
	require.Equal(t, 2*6, c.hops)
}

func TestCluster_SendsEachCommandOnce(t *testing.T) {
	c := newCluster(t, options("", 0), nil, nil, nil)
	c.forceLeader("n1")
	c.heartbeat()
	c.sent = nil
	for i := range 100 {
		c.propose("n1", fmt.Sprint(i))
	}
	require.Len(t, c.sent, 100*2*2, "a request and a reply for each command and follower")
	times := map[string]int{}
	for _, m := range c.sent {
		if m.AppendEntries != nil {
			for _, e := range m.AppendEntries.Entries {
				times[m.To+string(e.Command)]++
			}
		}
	}
	require.Len(t, times, 2*100)
	for what, n := range times {
		require.Equal(t, 1, n, what)
	}
	c.sent = nil
	for range 10 {
		c.heartbeat()
	}
	require.Len(t, c.sent, 10*2*2)
	c.requireSameLogs("n1")
}

func TestCluster_CommitsOnlyWithMajority(t *testing.T) {
	c := newCluster(t, options("", 0), nil, nil, nil)
	c.forceLeader("n1")
	require.EqualValues(t, 1, c.nodes["n1"].Status().CommitIndex)
	c.propose("n1", "with all")
	require.EqualValues(t, 2, c.nodes["n1"].Status().CommitIndex)

	c.kill("n3")
	c.propose("n1", "with two of three")
	require.EqualValues(t, 3, c.nodes["n1"].Status().CommitIndex)
	c.kill("n2")
	c.propose("n1", "alone")
	for range 5 {
		c.heartbeat()
	}
	require.EqualValues(t, 3, c.nodes["n1"].Status().CommitIndex)
	c.start("n3") // it lacks two entries
	c.heartbeat()
	require.EqualValues(t, 4, c.nodes["n1"].Status().CommitIndex)

	c.start("n2")
	c.heartbeat()
	c.heartbeat()
	c.requireSameLogs("n1")
}

func TestCluster_IsolatedLeaderContinues(t *testing.T) {
	c := newCluster(t, options("", 0), nil, nil, nil)
	c.forceLeader("n1")
	c.drop = isolate("n1")
	c.propose("n1", "a")
	c.heartbeat()
	require.EqualValues(t, 1, c.nodes["n1"].Status().CommitIndex)
	c.drop = nil
	c.heartbeat()
	c.heartbeat()
	c.requireSameLogs("n1")
	require.EqualValues(t, 1, c.nodes["n1"].Status().Term)
	require.Len(t, c.applied["n3"], 2)
}

func TestCluster_UncommittedEntryCanBeReplaced(t *testing.T) {
	c := newCluster(t, options("", 0), nil, nil, nil)
	c.forceLeader("n1")
	c.drop = isolate("n1")
	index, term := c.propose("n1", "lost")
	c.forceLeader("n2")
	c.propose("n2", "kept")
	c.drop = nil
	c.heartbeat()
	c.heartbeat()
	c.requireSameLogs("n2")
	require.NotEqual(t, term, c.applied["n1"][index-1].Term, "the entry must have been replaced")
	for id := range c.nodes {
		require.Equal(t, []Entry{noop(1, 1), noop(2, 2), entry(3, 2, "kept")}, c.applied[id])
	}
}

func TestCluster_OlderLogReplacesUncommittedEntries(t *testing.T) {
	c := newCluster(t, options("", 0), entries(1, 1, 1), entries(1, 1, 1), entries(1, 1, 3, 3, 3))
	c.forceLeader("n1") // n1 and n2 are a majority
	c.heartbeat()
	c.requireSameLogs("n1")
	require.Equal(t, append(entries(1, 1, 1), noop(3, 4)), c.applied["n3"])
}

func TestCluster_RecoversFromAnyMessageLoss(t *testing.T) {
	for after := range 12 {
		c := newCluster(t, options("", 0), nil, nil, nil)
		c.drop = func(Message) bool { after--; return after < 0 }
		c.forceLeader("n1")
		for i := range 6 {
			c.propose("n1", fmt.Sprint(i))
		}
		c.drop = nil
		for range 4 {
			c.heartbeat()
		}
		c.requireSameLogs("n1")
		require.Len(t, c.applied["n3"], 7)
	}
}

// A follower starts again with an older copy of its data, while its leader stays.
func TestCluster_RepairsFollowerThatLostEntries(t *testing.T) {
	c := newCluster(t, options("", 0), nil, nil, nil)
	c.forceLeader("n1")
	old := c.disks["n2"]
	c.propose("n1", "a")
	c.propose("n1", "b")

	c.disks["n2"] = old
	c.start("n2")
	c.heartbeat()
	c.requireSameLogs("n1")
	require.Len(t, c.applied["n2"], 3)
}

// A wrong nextIndex costs messages, but never correctness.
func TestCluster_RecoversFromWrongNextIndex(t *testing.T) {
	log := entries(1, 1, 1, 1, 1, 1)
	for next := Index(1); next <= 7; next++ {
		c := newCluster(t, options("", 0), log, log[:3], log)
		c.forceLeader("n1")
		p := c.nodes["n1"].progress["n2"]
		*p = progress{nextIndex: next, sentIndex: next - 1}
		c.propose("n1", "a")
		c.heartbeat()
		c.heartbeat()
		c.requireSameLogs("n1")
		require.EqualValues(t, 7, p.matchIndex)
	}
}

// Figure 8: an entry of an earlier term can be replaced even if a majority has it (d). It's safe once a majority has
// an entry of the current term after it (e).
// Here, n1 leads terms 6 and 11, and n5 leads 10 and 15.
func TestCluster_Figure8(t *testing.T) {
	for _, figure := range []string{"d", "e"} {
		t.Run(figure, func(t *testing.T) {
			o := options("", 0)
			o.MaxBatch = len(`"x"`)
			one := entries(1, 1)
			c := newCluster(t, o, one, one, one, one, one)
			reach := func(ids string, what func(Entry) bool) { // only these nodes get these entries; all get heartbeats
				c.drop = func(m Message) bool {
					a := m.AppendEntries
					if a == nil || len(a.Entries) == 0 {
						return false
					}
					return !strings.Contains(ids, m.To) || !what(lastEntry(a.Entries))
				}
			}
			all := func(Entry) bool { return true }

			// (a) n1 leads. Only n2 gets its entries.
			reach("n2", all)
			c.forceLeader("n1")
			c.propose("n1", "x")
			c.propose("n1", "y")
			c.heartbeat()
			// (b) n1 crashes. n5 leads, but no other node gets its entry.
			c.kill("n1")
			reach("", all)
			c.forceLeader("n5")
			c.heartbeat()
			requireSame(t, append(one, noop(2, 10)), c.disks["n5"])

			// (c) n5 crashes. n1 leads again and sends n3 and n4 its old entries. Only in (e) do they also get the
			// new one.
			c.kill("n5")
			c.start("n1")
			reach("n3 n4", func(e Entry) bool { return figure == "e" || e.Term < 11 })
			c.forceLeader("n1")
			c.heartbeat()
			c.heartbeat()

			c.drop = nil
			x := []Entry{one[0], noop(2, 6), entry(3, 6, "x")}
			if figure == "d" {
				requireSame(t, x, c.disks["n3"])
				requireSame(t, x, c.disks["n4"])
				require.EqualValues(t, 3, c.nodes["n1"].progress["n3"].matchIndex, "n1 must know it")
				require.EqualValues(t, 3, c.nodes["n1"].progress["n4"].matchIndex)
				require.Zero(t, c.nodes["n1"].Status().CommitIndex)

				c.kill("n1")
				c.start("n5")
				c.forceLeader("n5")
				c.heartbeat()
				requireSame(t, []Entry{one[0], noop(2, 10), noop(3, 15)}, c.applied["n3"])
			} else {
				requireSame(t, append(x, entry(4, 6, "y"), noop(5, 11)), c.applied["n1"])
				c.kill("n1")
				c.start("n5")
				c.forceLeader("n3") // n5's log is no longer the most up-to-date of a majority
				c.heartbeat()
				require.Len(t, c.applied["n5"], 6)
			}
			c.start("n1")
			c.heartbeat()
			c.heartbeat()
			c.requireSameLogs(map[string]string{"d": "n5", "e": "n3"}[figure])
		})
	}
}
