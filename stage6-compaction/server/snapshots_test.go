package server

import (
	"fmt"
	"io/fs"
	"runtime"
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
	"raftworkbook/stage6-compaction/api"
	"raftworkbook/stage6-compaction/raft"
)

// Taking snapshots in a running node (§7).

func TestSnapshot_KeepsLogShort(t *testing.T) {
	rule.Is(t, "a node takes a snapshot whenever its log has grown enough, so the log stays short (§7)")

	synctest.Test(t, func(t *testing.T) {
		const bytes = 10_000
		c := newCluster(t, 3, withSnapshots(bytes))

		c.appendTimes("n1", "a", 50) // too few bytes for a snapshot
		c.waitForHeartbeat()
		for _, m := range c.members {
			require.Zero(t, c.status(m.ID).SnapshotIndex, "%s must have no snapshot yet", m.ID)
		}

		const writes, size = 300, 300 // enough bytes for about ten snapshots
		for range writes {
			c.put("n1", "y", strings.Repeat("x", size))
			synctest.Wait() // let any snapshot in progress finish
		}
		c.waitForHeartbeat()

		for _, m := range c.members {
			require.Greater(t, c.status(m.ID).SnapshotIndex, raft.Index(writes), "%s's snapshot index", m.ID)
			require.Less(t, c.node(m.ID).Status().LogBytes, int64(2*bytes), "the size of %s's log", m.ID)
			require.Less(t, c.restart(m.ID).Status().LogBytes, int64(2*bytes), "the size of %s's log after a restart",
				m.ID)
		}
	})
}

func TestSnapshot_HidesCoveredEntriesFromLog(t *testing.T) {
	rule.Is(t, "a log request shows no entry that the snapshot covers, even if the node has kept it for its followers")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, withSnapshots(smallLog))
		for c.status("n1").SnapshotIndex == 0 {
			c.appendTimes("n1", "a", 1)
			synctest.Wait()
		}
		c.put("n1", "x", "later")
		n := c.node("n1")
		n.locked(func() { require.Greater(t, len(n.core.Entries(0)), 1, "this test needs n1 to have kept entries") })

		log, more := n.Entries(0)

		require.Len(t, log, 1)
		require.Contains(t, log[0], "put x later")
		require.False(t, more)
	})
}

// If a snapshot blocked the node, every slow snapshot on a leader would trigger an election.
func TestSnapshot_DoesNotBlockNode(t *testing.T) {
	rule.Is(t, "a node keeps handling writes and heartbeats while it writes a snapshot (D§5.1.1)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withSnapshots(smallLog))
		c.appendTimes("n1", "a", 3)
		index := c.status("n1").AppliedIndex
		started, release := c.blockSnapshot("n1", memdisk.Write)
		done := c.snapshot("n1")

		begin := time.Now()
		c.appendTimes("n1", "b", manyWrites)
		require.Zero(t, time.Since(begin), "no time may pass")
		require.Zero(t, len(done), "the snapshot request must still be pending")
		require.EqualValues(t, 1, started.Load(), "one at a time")

		time.Sleep(10 * heartbeat) // without heartbeats, the nodes would be stale by now
		c.requireFresh("n1", "n2", "n3")

		release()
		synctest.Wait()
		require.Equal(t, 1, len(done), "the snapshot request must have returned")
		require.Equal(t, index, c.status("n1").SnapshotIndex)

		c.appendTimes("n1", "a", 3)
		c.restart("n1")
		c.lead("n1")
		c.requireValue("x", "aaa"+strings.Repeat("b", manyWrites)+"aaa", "n1", "n2", "n3")
	})
}

func TestSnapshot_OmitsWritesOfNextTurn(t *testing.T) {
	must := rule.New(t, "a snapshot holds the store as it was when the snapshot began, even if its goroutine only "+
		"starts after the next turn (D§5.1.1)")
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that the new goroutine has to wait for the CPU

	for i := range 5 { // an attempt proves nothing if the scheduler runs that goroutine early anyway, so make several
		tryScript(t, must, fmt.Sprint("attempt ", i+1), func(s *script) {
			index := s.commit
			s.wantSnapshot()
			s.sendCommitted()

			s.n.locked(s.n.startSnapshotIfDue)
			s.turn() // applies more entries
			s.turn() // switches to the new log file

			require.Equal(s.t, index, s.readLog().Snapshot.LastIncludedIndex, "the saved snapshot's index")
			s.requireSaved()
		})
	}
}

func TestSnapshot_IsNotWrittenTwice(t *testing.T) {
	rule.Is(t, "a snapshot request writes nothing if the node hasn't applied any entries since its last snapshot")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.appendTimes("n1", "a", fewWrites)
		require.Nil(t, <-c.snapshot("n1"), "the snapshot must succeed")

		c.disks["n1"].Fault = func(op memdisk.Op, name string) error { t.Error(op, name); return nil }
		require.Nil(t, <-c.snapshot("n1"), "the snapshot must succeed")
	})
}

func TestClose_WaitsForSnapshotBeingWritten(t *testing.T) {
	rule.Is(t, "a stopping node keeps its data directory locked while a snapshot is being written, and then deletes "+
		"the unused snapshot file")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.appendTimes("n1", "a", 1)
		_, release := c.blockSnapshot("n1", memdisk.Write)
		done := c.snapshot("n1")

		closed := make(chan struct{})
		go func() { c.node("n1").Close(); close(closed) }()
		synctest.Wait()

		require.Equal(t, 1, len(done), "the snapshot request must return immediately")
		select {
		case <-closed:
			require.FailNow(t, "Close has returned; it must wait for the snapshot")
		default:
		}
		_, err := c.disks["n1"].Lock("data")
		require.Error(t, err, "the directory must still be locked, or another process could use it")

		release()
		<-closed
		require.Equal(t, api.Errorf(api.Unavailable, "n1 has stopped"), <-c.snapshot("n1"))
		_, err = c.disks["n1"].Open(takenPath)
		require.ErrorIs(t, err, fs.ErrNotExist, "the unused snapshot file must be deleted")
	})
}

// A node restarts from its snapshot (§7).

func TestSnapshot_IsRestoredAtStart(t *testing.T) {
	rule.Is(t, "a restarted node restores its store and the store's log index from its snapshot (§7)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.appendTimes("n1", "a", fewWrites)
		index := c.status("n1").AppliedIndex
		require.Nil(t, <-c.snapshot("n1"), "the snapshot must succeed")

		c.restart("n1")

		require.Equal(t, index, c.status("n1").SnapshotIndex)
		require.Equal(t, strings.Repeat("a", fewWrites), c.value("n1", "x"))
		require.EqualValues(t, index, c.node("n1").store.Do(get("x")).Index)
	})
}

func TestSnapshot_UnreadableOnePreventsStart(t *testing.T) {
	rule.Is(t, "a node that can't decode its snapshot refuses to start, instead of starting with an empty store")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.node("n1")
		n.locked(func() {
			snapshot := n.core.SnapshotMetadata()
			snapshot.Data = []byte("not a snapshot")
			require.NoError(t, n.wal.Install(snapshot, nil, nil))
		})
		c.crash("n1")

		restarted, err := NewNode(n.Config)
		if err == nil {
			restarted.Close()
		}

		require.ErrorContains(t, err, "snapshot")
	})
}

func TestSnapshot_OnlyLaterEntriesAreApplied(t *testing.T) {
	rule.Is(t, "after a restart, a node applies only the entries that follow its snapshot (§7)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withSnapshots(tinyLog))

		const restarts, writes = 20, 3 // so that the restarts fall at different points between snapshots
		for i := range restarts {
			c.appendTimes("n1", "a", writes)
			c.waitForHeartbeat()
			c.restart("n2")

			if s := c.status("n2"); s.SnapshotIndex > 0 {
				require.Len(t, c.value("n2", "x"), int(s.AppliedIndex-firstWrite)+1)
			}
			c.requireValue("x", strings.Repeat("a", (i+1)*writes), "n2")
		}

		require.NotZero(t, c.status("n2").SnapshotIndex, "n2 must have a snapshot")
	})
}

func TestSnapshot_RemembersResponsesToRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.Tell(t, "a snapshot includes the sessions, so a retry of a compacted write is recognized (D§5.1)")
		c := newCluster(must, 1)

		session := c.doAndSay("n1", api.Request{ID: 1, Op: api.Register}).Session
		r := api.Request{ID: 1, Op: api.Append, Key: "x", Value: new("a"), Session: session, Seq: 1, Done: 1}
		require.Equal(t, new(1), c.doAndSay("n1", r).Length)

		rule.Say(must, "another client appends b")
		c.appendTimes("n1", "b", 1)
		c.sayNodes("x")

		rule.Say(must, "snapshot n1")
		require.Nil(t, <-c.snapshot("n1"), "the snapshot must succeed")
		c.restart("n1")
		rule.Say(must, "restart n1, and lead n1")
		c.lead("n1")
		c.sayNodes("x")

		retry := c.doAndSay("n1", r)
		require.True(must, retry.OK, "n1 refuses the retry with %v; it must repeat the first response", retry.Error)
		rule.Equal(must, "the length in the response to the retry", new(1), retry.Length)
		c.requireValue("x", "ab", "n1")
		c.sayNodes("x")
	})
}

// A follower gets the leader's snapshot (§7).

func TestSnapshot_BringsFollowerUpToDate(t *testing.T) {
	rule.Is(t, "a follower that needs compacted entries receives and saves the snapshot, and can later lead (§7)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withSnapshots(smallLog))
		c.crash("n3")
		c.appendTimes("n1", "a", manyWrites)
		synctest.Wait() // wait until the snapshot is complete
		require.NotZero(t, c.status("n1").SnapshotIndex, "n1 must have a snapshot")

		c.start("n3")
		time.Sleep(reconnectTime)
		c.requireValue("x", strings.Repeat("a", manyWrites), "n3")
		c.requireFresh("n3")
		installed := c.status("n3").SnapshotIndex
		require.NotZero(t, installed, "n3 must have installed a snapshot")

		c.restart("n3")
		require.GreaterOrEqual(t, c.status("n3").SnapshotIndex, installed, "n3's snapshot index")

		c.lead("n3")
		c.appendTimes("n3", "b", 1)
		c.requireValue("x", strings.Repeat("a", manyWrites)+"b", "n1", "n2", "n3")
	})
}

func TestSnapshot_IsNotSentForFewEntries(t *testing.T) {
	rule.Is(t, "after an automatic snapshot, the leader keeps its latest entries in memory, so a follower that is "+
		"only slightly behind can catch up without the snapshot")

	synctest.Test(t, func(t *testing.T) {
		const bytes = 10_000
		c := newCluster(t, 3, withSnapshots(bytes))
		c.options = append(c.options, withSnapshots(1<<30)) // so that n3 doesn't take its own snapshots
		c.restart("n3")
		c.put("n1", "y", strings.Repeat("x", bytes*9/10)) // nearly enough for a snapshot
		synctest.Wait()                                   // put waits only for a majority, but n3 needs it too
		c.crash("n3")

		c.appendTimes("n1", "a", fewWrites)
		synctest.Wait() // wait until the snapshot is complete
		require.Greater(t, c.status("n1").SnapshotIndex, raft.Index(firstWrite), "the snapshot must be ahead of n3")

		c.start("n3")
		time.Sleep(reconnectTime)
		c.requireValue("x", strings.Repeat("a", fewWrites), "n3")
		require.Zero(t, c.status("n3").SnapshotIndex, "n3 must not have needed the snapshot")
	})
}

// A follower restores its store before it saves the snapshot, and publishes its new applied index only afterwards.
func TestInstallSnapshot_ReadReportsItsIndex(t *testing.T) {
	rule.Is(t, "a stale read that sees the leader's snapshot reports at least the snapshot's index, even while the "+
		"follower is still saving it (D§6.4.1)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		old := c.put("n1", "x", "old").Index
		c.waitForHeartbeat()
		c.isolate("n3")
		index := c.put("n1", "x", "new").Index
		require.Nil(t, <-c.snapshot("n1"), "the snapshot must succeed")

		syncs, _ := c.blockSyncs("n3")
		c.heal()
		c.waitForHeartbeat()
		require.NotZero(t, syncs.Load(), "this test needs n3 to be saving the snapshot")
		require.EqualValues(t, old, c.node("n3").state().AppliedIndex, "n3 must not have finished its turn")

		resp := c.do("n3", staleGet("x"))
		requireFound(t, "new", resp)
		rule.Equal(t, "the read's index", index, resp.Index)
	})
}

func TestSnapshot_FollowerCatchesUpDuringWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a follower that receives data fast enough catches up with a single snapshot, even while "+
			"the writes continue")
		behind, snapshots, warnings := returnDuringWrites(t, 2*writeRate)

		const inFlight = 10 // even a follower that has caught up lags by a few entries
		require.Less(must, behind, inFlight, "the entries that n3 lacks")
		rule.Equal(must, "the number of snapshots that n3 has received", 1, snapshots)
		require.Empty(must, warnings, "the leader must not warn")
	})
}

func TestSnapshot_LeaderWarnsOfSlowFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a leader warns the operator about a follower that needs one snapshot after another").
			Given("n3", "has a link that's slower than the writes")
		_, _, warnings := returnDuringWrites(t, writeRate/2)

		require.NotEmpty(must, warnings, "the leader must warn")
		require.Contains(must, warnings[0], "n3 is too far behind and needs a new snapshot")
	})
}

func TestSnapshot_NoWarningAboutFollowerThatIsCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a leader doesn't call a follower slow if it's merely cut off").
			Given("n3", "is isolated, but its connection is still open")
		c := newCluster(t, 3)
		leader := c.node("n1")
		var warnings []string
		leader.locked(func() { leader.Logf = func(format string, _ ...any) { warnings = append(warnings, format) } })
		c.isolate("n3")

		for range 3 {
			c.appendTimes("n1", "a", 10)
			require.Nil(must, <-c.snapshot("n1"), "the snapshot must succeed")
		}

		leader.locked(func() { rule.Equal(must, "what the leader has logged", nil, warnings) })
	})
}

func TestSnapshot_WarningIsNotRepeatedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a leader warns about each slow follower at most once in ten minutes")
		noTicks := func(c *Config) { c.Tick = func(time.Duration) <-chan time.Time { return nil } }
		leader := newCluster(t, 1, noTicks).node("n1")
		var named []any
		leader.locked(func() { leader.Logf = func(_ string, args ...any) { named = append(named, args...) } })

		for range 3 {
			leader.locked(func() { leader.warnOfSlowFollowers([]string{"n2", "n3"}) })
			time.Sleep(6 * time.Minute)
		}

		rule.Equal(must, "the followers that the warnings name", []any{"n2", "n3", "n2", "n3"}, named)
	})
}

func TestSnapshot_NeverReplacesNewerOne(t *testing.T) {
	rule.Is(t, "a node discards the snapshot that it's writing if a newer one arrives from the leader meanwhile")

	synctest.Test(t, func(t *testing.T) {
		// Leave automatic snapshots off. Otherwise the leader might start sending an older snapshot and stick with it.
		c := newCluster(t, 3)
		c.appendTimes("n1", "a", fewWrites) // makes the old log longer than the leader's snapshot
		c.waitForHeartbeat()

		_, release := c.blockSnapshot("n3", memdisk.Write)
		taken := c.status("n3").AppliedIndex
		done := c.snapshot("n3")

		c.isolate("n3")
		c.appendTimes("n1", "a", manyWrites)
		require.Nil(t, <-c.snapshot("n1"), "the snapshot must succeed")
		c.heal()
		time.Sleep(reconnectTime)

		installed := c.status("n3").SnapshotIndex
		require.Greater(t, installed, taken, "n3 must have the leader's newer snapshot")
		require.Equal(t, 1, len(done), "the snapshot request must have returned")

		release()
		synctest.Wait()
		require.GreaterOrEqual(t, c.status("n3").SnapshotIndex, installed, "n3's snapshot index")
		_, err := c.disks["n3"].Open(takenPath)
		require.ErrorIs(t, err, fs.ErrNotExist, "the outdated snapshot file must be deleted")

		c.isolate("n3") // otherwise the leader would send its snapshot again
		c.restart("n3")
		require.GreaterOrEqual(t, c.status("n3").SnapshotIndex, installed, "n3's snapshot index")
		require.Equal(t, strings.Repeat("a", fewWrites+manyWrites), c.value("n3", "x"))
	})
}

func TestSnapshot_StalledWriterDoesNoHarm(t *testing.T) {
	must := rule.New(t, "if a node installs the leader's snapshot while it's still writing its own, the unfinished "+
		"one damages neither the log nor the next snapshot")

	for _, op := range []memdisk.Op{memdisk.Create, memdisk.Write, memdisk.Sync} {
		tryScript(t, must, "stalled at its first "+string(op), func(s *script) {
			entry, install, request := s.sendCommitted, s.sendNewSnapshot, s.wantSnapshot
			started, release := s.blockSnapshot("n1", op)
			defer release()
			request()
			s.turn()
			require.NotZero(s.t, started.Load(), "this test needs the writer to stall")

			resume := func() { release(); synctest.Wait() }
			for _, play := range []func(){entry, install, entry, install, entry, request, entry, resume, entry, entry} {
				play()
				s.checkTurn()
			}

			requested := s.last() - 3 // three entries have followed the second request
			require.GreaterOrEqual(s.t, s.status("n1").SnapshotIndex, requested, "n1 must take the second snapshot")
		})
	}
}

func TestInstallSnapshot_InvalidDataLeavesDiskAlone(t *testing.T) {
	rule.Is(t, "a follower that receives a snapshot that it can't decode stops without replacing its log")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.put("n1", "x", "1")
		c.waitForHeartbeat()

		before := c.status("n2")
		n := c.node("n2")
		c.deliver(raft.Message{From: "n1", To: "n2", Term: before.Term, InstallSnapshot: &raft.InstallSnapshot{
			LastIncludedIndex: farAhead,
			LastIncludedTerm:  before.Term,
			Data:              []byte("not a snapshot"),
			Done:              true,
			Round:             999, // higher than any round that the leader has sent
		}})
		require.True(t, n.stopped(), "n2 must have stopped")
		require.Error(t, n.Close())

		c.restart("n2")
		after := c.status("n2")
		require.Zero(t, after.SnapshotIndex, "n2 must not have installed the snapshot")
		require.Equal(t, before.LastIndex, after.LastIndex)
		c.requireValue("x", "1", "n2")
	})
}

// The disk fails during a snapshot.

func TestSnapshot_IsRetriedAfterDiskError(t *testing.T) {
	rule.Is(t, "a node that can't write an automatic snapshot keeps serving requests and retries after a delay")

	for failing, cause := range map[memdisk.Op]error{
		memdisk.Create: syscall.EMFILE,
		memdisk.Write:  syscall.ENOSPC,
		memdisk.Rename: syscall.EIO,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1, withSnapshots(smallLog))
			synctest.Wait()

			var broken atomic.Bool
			broken.Store(true)
			attempts := 0
			c.disks["n1"].Fault = func(op memdisk.Op, name string) error {
				if op == failing && name == takenPath && broken.Load() {
					attempts++
					return cause
				}
				return nil
			}

			c.appendTimes("n1", "a", manyWrites)
			synctest.Wait()
			require.Equal(t, 1, attempts)
			require.Equal(t, api.Unavailable, (<-c.snapshot("n1")).Code)

			broken.Store(false)
			time.Sleep(snapshotRetry + tick)
			require.NotZero(t, c.status("n1").SnapshotIndex, "n1 must have a snapshot")
			c.appendTimes("n1", "a", 1)

			c.restart("n1")
			c.lead("n1")
			c.requireValue("x", strings.Repeat("a", manyWrites+1), "n1")
		})
	}
}

func TestSnapshot_RequestReportsItsOwnResult(t *testing.T) {
	rule.Is(t, "if a requested snapshot fails, the client and the operator are told why, and a later request isn't "+
		"answered with that old error")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		request := api.Request{ID: 1, Op: api.Snapshot}
		c.disks["n1"].SetFault(memdisk.Nth(1, syscall.ENOSPC, memdisk.Create))

		requireErrorSays(t, syscall.ENOSPC.Error(), c.do("n1", request))
		require.NotEmpty(t, c.logged("n1", syscall.ENOSPC.Error()), "n1 must log the error")

		requireOK(t, c.do("n1", request))
	})
}

func TestSnapshot_LosesNothingWhenDiskFails(t *testing.T) {
	rule.Is(t, "whichever disk operation fails while a node takes a snapshot, no write is lost")

	continued := 0
	stopped := 0
	failed := true
	for nth := 1; failed; nth++ { // stops once the snapshot needs fewer than nth operations
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			c.appendTimes("n1", "a", fewWrites)
			synctest.Wait()

			failed = false
			fault := memdisk.Nth(nth, syscall.EIO)
			c.disks["n1"].Fault = func(op memdisk.Op, name string) error {
				err := fault(op, name)
				failed = failed || err != nil
				return err
			}

			want := strings.Repeat("a", fewWrites)
			n := c.node("n1")
			err := <-c.snapshot("n1")
			synctest.Wait()
			switch {
			case n.Context().Err() != nil: // the log can't be written any more
				require.ErrorIs(t, n.Close(), syscall.EIO)
				stopped++
			case failed:
				require.NotNil(t, err, "the snapshot must fail")
				c.appendTimes("n1", "b", 1) // the node keeps running, so its log must still work
				want += "b"
				continued++
			}

			c.restart("n1")
			c.lead("n1")
			c.requireValue("x", want, "n1")
		})
	}

	require.NotZero(t, continued, "the node must keep running after some of the failures")
	require.NotZero(t, stopped, "the node must stop after some of the failures")
}

func TestInstallSnapshot_LosesNothingWhenDiskFails(t *testing.T) {
	rule.Is(t, "if any disk operation fails during a snapshot install, the follower stops and recovers on restart")

	var failedOp memdisk.Op
	for nth := 1; failedOp != memdisk.SyncDir; nth++ { // fail each operation in turn, up to the fsync of the directory
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3, withSnapshots(tinyLog))
			c.crash("n3")
			c.appendTimes("n1", "a", 2*fewWrites)
			// Compact away the entries that n3 needs.
			require.Nil(t, <-c.snapshot("n1"), "the snapshot must succeed")
			c.options = append(c.options, withSnapshots(1<<30)) // so that n3 doesn't take its own snapshots

			installing := false
			fault := memdisk.Nth(nth, syscall.EIO)
			c.disks["n3"].Fault = func(op memdisk.Op, name string) error {
				if op == memdisk.Create && strings.Contains(name, "snapshot") {
					installing = true
				}
				if !installing {
					return nil
				}
				err := fault(op, name)
				if err != nil {
					failedOp = op
				}
				return err
			}

			n := c.start("n3")
			time.Sleep(reconnectTime)
			require.True(t, n.stopped(), "n3 must have stopped")
			require.ErrorIs(t, n.Close(), syscall.EIO)

			c.restart("n3")
			c.requireValue("x", strings.Repeat("a", 2*fewWrites), "n3")
		})
	}
}

const (
	// Snapshot thresholds for withSnapshots, in bytes.
	tinyLog  = 400  // reached after a few writes
	smallLog = 2000 // reached by manyWrites, but not by fewWrites

	fewWrites  = 10
	manyWrites = 100
)

// firstWrite is the index of the first entry with a command.
const firstWrite = 2

// takenPath is the file to which a node writes its own snapshots.
const takenPath = "data/snapshot.taken"

// appendTimes appends letter to x the given number of times. The value of x then shows how many writes were applied.
func (c *cluster) appendTimes(id, letter string, times int) {
	c.t.Helper()
	for range times {
		resp := c.do(id, api.Request{ID: 1, Op: api.Append, Key: "x", Value: &letter})
		requireOK(c.t, resp)
	}
}

// snapshot asks a node to take a snapshot and returns a channel that receives the result.
func (c *cluster) snapshot(id string) chan *api.Error {
	n := c.node(id)
	done := make(chan *api.Error, 1)
	go func() { done <- n.Snapshot() }()
	synctest.Wait()
	return done
}

// blockSnapshot makes a node's next snapshot wait at the given disk operation until release is called. started counts
// the snapshots that get that far meanwhile.
func (c *cluster) blockSnapshot(id string, at memdisk.Op) (started *atomic.Int32, release func()) {
	synctest.Wait() // wait until the disk is idle
	started = new(atomic.Int32)
	released := make(chan struct{})

	c.disks[id].Fault = func(op memdisk.Op, name string) error {
		if op == at && name == takenPath {
			started.Add(1)
			<-released
		}
		return nil
	}

	release = sync.OnceFunc(func() { close(released) })
	c.t.Cleanup(release)
	return started, release
}

// writeRate is the rate at which returnDuringWrites writes, in bytes per second.
const writeRate = 100_000

// returnDuringWrites restarts n3 behind a low-bandwidth link while a client overwrites the whole store every six
// seconds. After eight overwrites, it returns how many entries n3 is behind, how many snapshots it has received, and
// the warnings that the leader has logged.
func returnDuringWrites(t *testing.T, bytesPerSecond int) (behind, snapshots int, warnings []string) {
	// The entries between two snapshots must exceed what the leader can have in flight. Otherwise it would send them
	// all at once, and it wouldn't matter whether it keeps them.
	const keys, size = 60, 10_000
	c := newCluster(t, 3, withSnapshots(keys*size))
	leader := c.node("n1")
	leader.locked(func() {
		leader.Logf = func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	})
	write := func(count int) {
		for i := range count {
			c.put("n1", fmt.Sprint(i%keys), strings.Repeat("a", size))
			time.Sleep(time.Second * size / writeRate)
		}
	}

	// n3 falls too far behind, but it's down, so the leader must not warn. It returns two thirds of the way to the next
	// compaction, so that it still has many entries to fetch after its snapshot has arrived.
	c.crash("n3")
	write(2*keys + 2*keys/3)

	c.setFault(fault{bytesPerSecond: bytesPerSecond}, "n1>n3")
	c.disks["n3"].Fault = func(op memdisk.Op, name string) error {
		if op == memdisk.Create && name == "data/snapshot.received" {
			snapshots++
		}
		return nil
	}
	c.start("n3")
	write(8 * keys)

	behind = int(c.status("n1").LastIndex - c.status("n3").LastIndex)
	c.heal()
	time.Sleep(reconnectTime) // let the goroutines that are blocked on the slow link finish
	c.crash("n1", "n3")
	return behind, snapshots, warnings
}
