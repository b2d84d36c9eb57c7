package server

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage3-log-replication/raft"
)

// A message proves that a safety property is broken.

func TestSafety_WarnsOfSecondLeader(t *testing.T) {
	rule.Is(t, "a leader or follower that hears from a second leader of its term warns once, and keeps running")

	for _, id := range []string{"n1", "n2"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			term := c.status(id).Term

			for range 3 {
				c.deliver(heartbeatAfter(raft.Entry{}, "n3", id, term))
				c.waitForHeartbeat()
			}

			want := fmt.Sprintf("%s: safety violation: n1 and n3 have both led term %d", id, term)
			require.Equal(t, []string{want}, c.takeViolations())
			c.put("n1", "x", "1")
			c.requireValue("x", "1", id)
		})
	}
}

func TestSafety_RemembersLeaderThatSteppedDown(t *testing.T) {
	rule.Is(t, "a node recognizes a second leader even if the first one stepped down before it got any replies")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.crash("n2", "n3")
		c.node("n1").Lead()
		term := c.status("n1").Term
		c.deliver(raft.Message{From: "n2", To: "n1", Term: term + 1, AppendEntriesReply: &raft.AppendEntriesReply{}})
		require.Equal(t, raft.None, c.status("n1").Leader, "this test needs n1 to have stepped down")

		c.deliver(heartbeatAfter(raft.Entry{}, "n3", "n1", term))

		want := fmt.Sprintf("n1: safety violation: n1 and n3 have both led term %d", term)
		require.Equal(t, []string{want}, c.takeViolations())
	})
}

func TestSafety_WarnsOfLeaderThatLacksCommittedEntry(t *testing.T) {
	rule.Is(t, "if a node compares a message with its own last committed entry and finds that the current leader "+
		"lacks that entry, it warns once per term and keeps running")

	for _, test := range []struct {
		name    string
		term    raft.Term
		prev    raft.Entry
		entries []raft.Entry
		warns   bool
	}{
		{"the same entry", 7, entry(10, 5), nil, false},
		{"an earlier entry", 7, entry(9, 4), nil, false},
		{"a later entry", 7, entry(11, 6), nil, false},
		{"a deposed leader", 4, entry(10, 4), nil, false},
		{"an earlier term at that index", 7, entry(10, 4), nil, true},
		{"an earlier term after it", 7, entry(11, 4), nil, true},
		{"a later term at that index", 7, entry(10, 6), nil, true},
		{"a later term before it", 7, entry(9, 6), nil, true},
		{"an entry that would replace it", 7, entry(9, 5), []raft.Entry{entry(10, 7)}, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCommitted(t, entry(10, 5))
				m := heartbeatAfter(test.prev, "n3", "n2", test.term)
				m.AppendEntries.Entries = test.entries

				c.deliver(heartbeatAfter(raft.Entry{}, "n3", "n2", test.term)) // proves nothing, but n2 adopts its term
				c.deliver(m)
				c.deliver(m)

				if !test.warns {
					require.Empty(t, c.takeViolations())
					return
				}
				want := "n2: safety violation: n3 leads term 7, but lacks entry 10@5, which n2 has committed"
				require.Equal(t, []string{want}, c.takeViolations())

				m.Term++
				c.deliver(m)
				require.Len(t, c.takeViolations(), 1, "the next term must get its own warning")
				require.EqualValues(t, 10, c.status("n2").CommitIndex, "n2 must still know what it has committed")
			})
		})
	}
}

func TestSafety_KeepsCopyOfLog(t *testing.T) {
	rule.Is(t, "a node that warns of a violation keeps a durable copy of its log, which a later leader can't overwrite")

	synctest.Test(t, func(t *testing.T) {
		c := newCommitted(t, entry(10, 5))
		m := heartbeatAfter(entry(9, 5), "n3", "n2", 7)
		m.AppendEntries.Entries = []raft.Entry{entry(10, 7)}

		c.deliver(m)
		require.Len(t, c.takeViolations(), 1)
		c.restart("n2")
		c.deliver(m)
		require.EqualValues(t, 7, c.status("n2").LastTerm, "this test needs the leader to have overwritten 10@5")

		const path = "data/raft.log.violation-10-5"
		require.Len(t, c.logged("n2", path), 1, "the node must say where the copy is")
		c.crash("n2")
		require.NoError(t, c.disks["n2"].Rename(path, "data/raft.log"))
		c.start("n2")
		require.EqualValues(t, 10, c.status("n2").LastIndex)
		require.EqualValues(t, 5, c.status("n2").LastTerm)
	})
}

// newCommitted returns a cluster in which only n2 is running. Its log ends with last, which it has committed.
func newCommitted(t *testing.T, last raft.Entry) *cluster {
	c := newCluster(t, 3)
	c.crash("n1", "n3")

	s := c.status("n2")
	m := heartbeatAfter(entry(s.LastIndex, s.LastTerm), "n1", "n2", last.Term)
	for index := s.LastIndex + 1; index <= last.Index; index++ {
		m.AppendEntries.Entries = append(m.AppendEntries.Entries, entry(index, last.Term))
	}
	m.AppendEntries.LeaderCommit = last.Index
	c.deliver(m)

	require.Equal(t, last.Index, c.status("n2").CommitIndex, "this test needs n2 to have committed %v", last)
	return c
}

// heartbeatAfter returns a heartbeat from a leader whose log contains prev.
func heartbeatAfter(prev raft.Entry, from, to string, term raft.Term) raft.Message {
	a := raft.AppendEntries{PrevLogIndex: prev.Index, PrevLogTerm: prev.Term}
	return raft.Message{From: from, To: to, Term: term, AppendEntries: &a}
}

func entry(index raft.Index, term raft.Term) raft.Entry { return raft.Entry{Index: index, Term: term} }
