package server

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/stage4-smart-client/api"
	"raftworkbook/stage4-smart-client/raft"
)

// A node saves before it acts (Figure 2, persistent state).

func TestFollower_AcknowledgesAfterSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a follower saves an entry before acknowledging it (Figure 2, persistent state)").
			Given("n1", "the leader, gets put x 1").
			Given("n2", "has a slow fsync").
			Given("n3", "is down")
		c := newCluster(t, 3)
		c.crash("n3")
		_, release := c.blockSyncs("n2")

		sent := c.send("n1", put("x", "1"))
		time.Sleep(defaultTimeout / 2)
		require.True(must, len(sent.response) == 0,
			"the client was answered during n2's fsync; Ready.Messages must wait")

		release()
		require.True(must, c.receive(sent).OK, "the write failed; Ready.Messages must be sent")
	})
}

func TestFollower_AppliesAfterSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a follower saves an entry before applying it, even if the entry is already committed").
			Given("n2", "gets put x 1, both in Ready.Entries and in Ready.Committed")
		c := newCluster(t, 3)
		c.crash("n1")
		_, release := c.blockSyncs("n2")

		c.deliverCommitted("n2", commandFor(put("x", "1")))
		rule.Equal(must, "during the fsync, x in the store", "absent", c.value("n2", "x"))

		release()
		synctest.Wait()
		rule.Equal(must, "after the fsync, x in the store", "1", c.value("n2", "x"))
	})
}

func TestFollower_SavesTermWithoutEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a node saves a new term, even if no entries come with it (Figure 2, persistent state)")
		c := newFollowers(t, 3)
		term := c.status("n2").Term + 1
		must = must.Given("n2", "gets a heartbeat of term %d, so its Ready has a HardState and no entries", term).
			Given("then", "its power fails")

		c.deliver(raft.Message{From: "n1", To: "n2", Term: term, AppendEntries: &raft.AppendEntries{}})
		c.crash("n2")
		c.start("n2")

		rule.Equal(must, "after a restart, its term", term, c.status("n2").Term)
	})
}

func TestLeader_SendsEntriesAfterItsOwnSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "in this stage, the event loop saves before it sends anything, even a leader's new "+
			"entries").
			Given("n1", "the leader, waits for the fsync of put x 1")
		c := newCluster(t, 3)
		before := c.status("n2").LastIndex
		_, release := c.blockSyncs("n1")

		sent := c.send("n1", put("x", "1"))
		synctest.Wait()
		arrived := c.status("n2").LastIndex > before
		require.False(must, arrived, "n2 has the entry already; Ready.Messages must wait for the fsync")

		release()
		require.True(must, c.receive(sent).OK, "the write failed; it must succeed after the fsync")
	})
}

func TestLeader_PersistsTermBeforeSendingIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a node that begins a new term saves it before any other node hears of it").
			Given("n2", "begins a new term, and has a slow fsync")
		c := newCluster(t, 3)
		before := c.status("n1").Term
		_, release := c.blockSyncs("n2")

		done := make(chan struct{})
		go func() { c.node("n2").Lead(); close(done) }()
		c.waitForHeartbeat()
		rule.Equal(must, "during n2's fsync, n1's term", before, c.status("n1").Term)
		select {
		case <-done:
			must.Fatalf("Lead returned before the term was on disk")
		default:
		}

		// The blocked fsync might not include the term, so n2's disk must save nothing more once n1 has heard of it.
		n1 := c.node("n1")
		c.disks["n2"].SetFault(func(memdisk.Op, string) error {
			time.Sleep(time.Millisecond) // let n2's messages arrive
			if n1.state().Term > before {
				return memdisk.ErrPowerFailure
			}
			return nil
		})
		release()
		<-done
		c.waitForHeartbeat()
		rule.Equal(must, "after n2's fsync, n1's term", before+1, c.status("n1").Term)

		c.crash("n1", "n2", "n3") // so that n2 can't learn the term from another node
		c.start("n2")
		rule.Equal(must, "after a power failure, n2's term", before+1, c.status("n2").Term)
	})
}

// A node whose disk fails.

func TestNode_StopsWhenItsDiskFails(t *testing.T) {
	rule.Is(t, "a leader or follower that can't write to its disk stops, and catches up after a restart")

	for _, tc := range []struct {
		id, other string
		failing   memdisk.Op
	}{
		{"n1", "n2", memdisk.Write},
		{"n1", "n2", memdisk.Sync},
		{"n2", "n1", memdisk.Write},
		{"n2", "n1", memdisk.Sync},
	} {
		id, other := tc.id, tc.other
		t.Run(fmt.Sprint(id, " ", tc.failing), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.crash("n3")
				n := c.node(id)
				broken := errors.New("no space left")
				c.disks[id].Fault = func(op memdisk.Op, _ string) error {
					if op == tc.failing {
						return broken
					}
					return nil
				}

				must := rule.New(t, "a node doesn't acknowledge what it couldn't save (Figure 2, persistent state)").
					Given("cluster", "n1 is the leader, n3 is down").
					Given(id, "can't write put x 1 to its disk")
				resp := c.do("n1", put("x", "1"))

				require.False(must, resp.OK, "the client got ok; handleReady must return the disk's error right away")
				require.Error(must, n.Context().Err(), "%s didn't stop; handleReady must return the disk's error", id)
				require.ErrorIs(must, n.Close(), broken, "handleReady must return the disk's error, or wrap it")
				rule.Equal(must, "the client's error", api.Timeout, errorOf(resp).Code) // the outcome is unknown
				requireFailed(t, c.do(id, put("x", "2")))

				c.restart(id)
				c.lead(other) // the node whose disk didn't fail may have the longer log
				c.put(other, "x", "3")
				c.requireValue("x", "3", "n1", "n2")
			})
		})
	}
}

func TestFollower_AppliesNothingAfterDiskError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a node doesn't apply an entry that it couldn't save").
			Given("n2", "gets the entry put x 1, which is committed already, and can't write it to its disk")
		c := newCluster(t, 3)
		c.crash("n1")
		c.disks["n2"].Fault = memdisk.Nth(1, errors.New("no space left"), memdisk.Write)

		c.deliverCommitted("n2", commandFor(put("x", "1")))

		require.True(must, c.value("n2", "x") == "absent", "x is in the store; the entry must not be applied")
	})
}

// A node after a restart.

func TestNode_RestartsAsFollower(t *testing.T) {
	rule.Is(t, "a leader restarts as a follower and keeps its term and its log (§5.2, D§3.8)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.put("n1", "x", "1")
		before := c.status("n1")

		c.restart("n1")
		s := c.status("n1")
		require.Equal(t, raft.Follower, s.Role)
		require.Equal(t, before.Term, s.Term)
		requireError(t, api.Unavailable, c.do("n1", put("x", "2")))

		c.lead("n1")
		require.Greater(t, c.status("n1").Term, before.Term, "n1's term")
		c.requireValue("x", "1", "n1", "n2", "n3")
	})
}

func TestNode_AppliesEachEntryOnceAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "after all nodes restart, each rebuilds its store by applying every committed entry "+
			"exactly once").
			Given("n1", "the leader, commits ten appends to x").
			Given("then", "all three nodes lose power and restart")
		c := newCluster(must, 3)
		const want = "aaaaaaaaaa" // one letter per write, so that lost or duplicated writes show up
		for range len(want) {
			requireOK(t, c.do("n1", api.Request{ID: 1, Op: api.Append, Key: "x", Value: new("a")}))
		}
		c.waitForHeartbeat()

		c.crash("n1", "n2", "n3")
		for _, m := range c.members {
			c.start(m.ID)
		}
		c.lead("n2")

		c.requireValue("x", want, "n1", "n2", "n3")
	})
}

func TestNode_ReportsRepairOfItsLog(t *testing.T) {
	rule.Is(t, "a node that finds a partial record from an interrupted save drops it, tells the operator, and starts")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		config := c.node("n1").Config
		c.crash("n1")

		f, err := config.Files.Open("data/raft.log")
		require.NoError(t, err)
		const behindLastRecord = 4096
		_, err = f.WriteAt([]byte("one sector of a long record"), behindLastRecord)
		require.NoError(t, err)

		var output string
		config.Logf = func(format string, args ...any) { output += fmt.Sprintf(format, args...) }
		n, err := NewNode(config)
		require.NoError(t, err)
		require.NoError(t, n.Close())

		require.Contains(t, output, "data/raft.log: dropped an incomplete last record")
	})
}
