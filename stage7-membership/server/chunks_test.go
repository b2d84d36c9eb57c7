package server

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/stage7-membership/raft"
)

// The leader reads its snapshot from disk.

func TestChunks_FollowerGetsWholeStore(t *testing.T) {
	rule.Is(t, "a follower that catches up from a snapshot ends up with the leader's store, whether the leader took "+
		"that snapshot, restarted from it or received it, and the chunks always come from the leader's disk")

	for name, chooseLeader := range map[string]func(c *cluster) string{
		"took":      func(*cluster) string { return "n1" },
		"restarted": func(c *cluster) string { c.restart("n1"); return "n1" },
		"received":  func(c *cluster) string { c.start("n4"); time.Sleep(reconnectTime); return "n4" },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCompacted(t, 5, "n4", "n5")
				leader := chooseLeader(c)
				c.lead(leader)
				reads := c.countReads(leader)

				c.start("n5")
				time.Sleep(reconnectTime)

				c.requireSameStore(leader, "n5")
				require.Positive(t, reads(), "the chunks must come from the disk")
				n := c.node(leader)
				follower := c.status("n5").ID
				n.locked(func() { require.NotContains(t, n.loaders, follower, "the file must be closed after the transfer") })
			})
		})
	}
}

func TestChunks_SlowDiskBlocksNothing(t *testing.T) {
	rule.Is(t, "while a chunk is being read, the leader keeps committing writes; if it replaces its file meanwhile, "+
		"the follower still gets the snapshot that the transfer began with")

	synctest.Test(t, func(t *testing.T) {
		c := newCompacted(t, 3, "n3")
		first := c.status("n1").SnapshotIndex
		c.setFault(fault{delay: heartbeat}, "n1>n3", "n3>n1")
		c.start("n3")
		c.awaitFirstChunk("n3")
		release := c.blockNextRead("n1")

		c.put("n1", "0", "short") // this moves all the later data in the next snapshot
		require.Nil(t, c.node("n1").Snapshot())
		require.Zero(t, c.status("n3").SnapshotIndex, "this test needs the transfer to be in progress")
		release()
		time.Sleep(reconnectTime)

		require.Equal(t, first, c.status("n3").SnapshotIndex)
		c.heal()
		c.requireSameStore("n1", "n3")
	})
}

func TestChunks_BadSnapshotIsNeverInstalled(t *testing.T) {
	rule.Is(t, "a leader whose snapshot can't be read, or has a wrong checksum, stops before the follower can install it")

	for want, damage := range map[string]func(c *cluster){
		"input/output error": func(c *cluster) { c.disks["n1"].SetFault(memdisk.Nth(1, syscall.EIO, memdisk.Read)) },
		"its snapshot is damaged": func(c *cluster) {
			file, err := c.disks["n1"].Open("data/raft.log")
			require.NoError(c.t, err)
			_, err = file.WriteAt([]byte("w"), 2*maxBatch) // inside a value, so the data can still be decoded
			require.NoError(c.t, err)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCompacted(t, 3, "n3")
			damage(c)

			c.start("n3")
			time.Sleep(reconnectTime)

			require.True(t, c.node("n1").stopped(), "n1 must stop")
			require.ErrorContains(t, c.node("n1").Close(), want)
			require.Zero(t, c.status("n3").SnapshotIndex)
		})
	}
}

func TestChunks_MayHaveAnyLength(t *testing.T) {
	rule.Is(t, "if a core sends a whole snapshot as one chunk, the follower gets all of its data")

	synctest.Test(t, func(t *testing.T) {
		c := newCompacted(t, 3, "n3")
		n := c.node("n1")
		s := c.status("n1")
		c.start("n3")
		c.setFault(fault{cut: true}, "n3>n1") // so that the real core's transfer gets nowhere
		time.Sleep(reconnectTime)
		require.Zero(t, c.status("n3").SnapshotIndex)

		whole := raft.InstallSnapshot{LastIncludedIndex: s.SnapshotIndex, LastIncludedTerm: s.Term, Done: true}
		n.locked(func() {
			whole.Length = n.wal.SnapshotSize()
			whole.Config = *n.config
			n.send([]raft.Message{{From: s.ID, To: c.id("n3"), Term: s.Term, InstallSnapshot: &whole}})
		})

		c.requireSameStore("n1", "n3")
	})
}

// newCompacted returns a cluster in which n1 has a snapshot of several chunks, and the given nodes have missed all the
// writes and are down.
func newCompacted(t *testing.T, size int, down ...string) *cluster {
	c := newCluster(t, size)
	c.crash(down...)
	for i := range 6 {
		c.put("n1", fmt.Sprint(i), strings.Repeat("v", maxBatch*3/4))
	}
	require.Nil(t, c.node("n1").Snapshot())
	c.waitForHeartbeat()
	return c
}

func (c *cluster) requireSameStore(leader, follower string) {
	c.t.Helper()
	c.waitForHeartbeat()
	for _, key := range []string{"0", "1", "2", "3", "4", "5"} {
		require.True(c.t, c.value(leader, key) == c.value(follower, key), "%s has another value for %s", follower, key)
	}
}

// awaitFirstChunk waits until the leader, n1, knows that a follower has received a part of its snapshot.
func (c *cluster) awaitFirstChunk(id string) {
	c.t.Helper()
	leader := c.node("n1")
	for range 2 * reconnectTime / tick {
		time.Sleep(tick)
		received := 0
		leader.locked(func() {
			for _, p := range leader.core.Inspect().Progress {
				received += p.SnapshotOffset
			}
		})
		if received > 0 {
			return
		}
	}
	c.t.Fatalf("%s must acknowledge a chunk", id)
}

// countReads returns a function that reports how often a node has read from its disk since now.
func (c *cluster) countReads(id string) func() int32 {
	var reads atomic.Int32
	c.disks[id].SetFault(func(op memdisk.Op, _ string) error {
		if op == memdisk.Read {
			reads.Add(1)
		}
		return nil
	})
	return reads.Load
}

// blockNextRead waits until a node reads from its disk, and blocks that read until release is called.
func (c *cluster) blockNextRead(id string) (release func()) {
	blocked := make(chan struct{})
	released := make(chan struct{})
	var taken atomic.Bool
	c.disks[id].SetFault(func(op memdisk.Op, _ string) error {
		if op == memdisk.Read && !taken.Swap(true) {
			close(blocked)
			<-released
		}
		return nil
	})

	release = sync.OnceFunc(func() { close(released) })
	c.t.Cleanup(release)
	select {
	case <-blocked:
	case <-time.After(reconnectTime):
		c.t.Fatalf("%s must read the next chunk from its disk", id)
	}
	return release
}
