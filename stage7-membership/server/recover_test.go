package server

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/files"
	"raftworkbook/common/node/members"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/client"
	"raftworkbook/stage7-membership/storage"
)

// Recovering from the loss of a majority.

func TestRecover_MakesSeparateCluster(t *testing.T) {
	rule.Is(t, "recover turns one node into a new cluster with only that node's data, and shuts out the old nodes and "+
		"any client that knows the old cluster's ID")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		c.put("n1", "x", "1")
		c.requireValue("x", "1", "n3")

		c.crash("n3")
		wal, saved, err := storage.OpenExisting(c.disks["n3"], "data")
		require.NoError(t, err)
		_, err = Recover(wal, saved, nil)
		require.NoError(t, err)
		require.NoError(t, wal.Close())

		c.start("n3")
		time.Sleep(reconnectTime)
		c.add("n4")
		c.change("+n4", "n3 n4")

		c.put("n1", "x", "2") // this write goes to the old cluster
		c.requireValue("x", "1", "n3", "n4")

		c.crash("n2") // now only the new cluster could accept a write
		c.command(func(ctx context.Context, old *client.Client) {
			old.Cluster = c.node("n1").Cluster()
			require.Error(t, old.Put(ctx, "x", "3"))
		})
	})
}

func TestRecover_IsAtomicInAnyState(t *testing.T) {
	must := rule.New(t, "if recover crashes at any point, the node is either unchanged or the only member of a new "+
		"cluster, and it keeps its whole log")

	lostElections := input{"two lost elections", func(s *script) { s.campaign(); s.campaign() }}
	for _, last := range append(messages, lostElections) {
		const operations = 3 // Recover writes a record, calls fsync, and updates the log file's first line
		// In the extra step at the end, the power fails after Recover has finished.
		for nth := 1; nth <= operations+1; nth++ {
			tryScript(t, must, fmt.Sprintf("after %s, with a crash at step %d", last.name, nth), func(s *script) {
				last.play(s)
				s.turn()
				s.crash("n1")
				disk := s.disks["n1"]
				wal, saved, err := storage.OpenExisting(disk, "data")
				require.NoError(s.t, err)
				old := wal.Identity()

				disk.SetFault(memdisk.Nth(nth, memdisk.ErrPowerFailure))
				_, err = Recover(wal, saved, nil)
				disk.Restart(memdisk.Some)
				require.Equal(s.t, nth <= operations, err != nil, "whether Recover failed (it returned %v)", err)

				n := s.start("n1")
				if err != nil && n.wal.Identity() == old {
					s.requireSaved()
					return
				}
				require.NotEqual(s.t, old.ID, s.id("n1"), "a recovered node must have a new ID")
				require.NotEqual(s.t, old.Cluster, n.Cluster(), "a recovered node must be in a new cluster")
				s.lead("n1")
				s.requireValue("x", s.valueAt(s.last()), "n1")
			})
		}
	}
}

func TestRecover_NeedsLogAndOwnAddresses(t *testing.T) {
	rule.Is(t, "recover needs a log that isn't empty, and it needs the node's own addresses, which come from the log "+
		"or from the operator")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.change("-n1", "n2 n3") // n1 has removed itself, so its log no longer lists its addresses
		c.add("n4")
		c.crash("n1", "n2", "n4")
		runRecover := func(id string, moved []members.Member) error {
			wal, saved, err := storage.OpenExisting(c.disks[id], "data")
			require.NoError(t, err)
			defer wal.Close()
			_, err = Recover(wal, saved, moved)
			return err
		}

		require.ErrorContains(t, runRecover("n4", c.listed("n4")), "n4 has no log entries")
		require.ErrorContains(t, runRecover("n1", nil), "n1 isn't in the latest configuration")
		require.ErrorContains(t, runRecover("n1", c.listed("n2")), "belongs to n1")
		require.NoError(t, runRecover("n1", c.listed("n1")))
		require.NoError(t, runRecover("n2", nil), "n2's log lists its addresses")

		for _, id := range []string{"n1", "n2"} {
			c.start(id)
			c.lead(id)
			want := api.Member{ID: c.id(id), Peer: c.listed(id)[0].Peer, Client: c.listed(id)[0].Client, State: "voter"}
			require.Equal(t, []api.Member{want}, c.do(id, api.Request{ID: 1, Op: api.Members}).Members)
		}
	})
}

// Before every change to the leader's disk, the test starts a new backup and lets each running backup copy another
// piece.
func TestBackup_OfRunningLeaderHasAcknowledgedWrites(t *testing.T) {
	rule.Is(t, "a copy of a running leader's log contains every write that was acknowledged before the copy began")

	synctest.Test(t, func(t *testing.T) {
		const writes, size = 30, 200
		c := newCluster(t, 3, withSnapshots(1<<10)) // so the log is replaced after every few writes
		disk := c.disks["n1"]
		value := strings.Repeat("v", size)

		var mu sync.Mutex
		var backups []*backup
		acknowledged, compactions := 0, 0
		disk.SetFault(func(op memdisk.Op, _ string) error {
			if op != memdisk.Write && op != memdisk.Sync && op != memdisk.Rename {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()

			if op == memdisk.Rename {
				compactions++
			}
			from, err := disk.Open(backedUp)
			assert.NoError(t, err)
			backups = append(backups, &backup{from: from, acknowledged: acknowledged})
			for i, b := range backups {
				b.copyPiece(t, 64<<(i%5)) // from 64 bytes to 1 KiB, so that some backups are slow and some fast
			}
			return nil
		})

		for i := range writes {
			c.put("n1", fmt.Sprint(i), value)
			mu.Lock()
			acknowledged++
			mu.Unlock()
			synctest.Wait() // let any compaction finish, to keep the test deterministic
		}
		disk.SetFault(nil)
		require.GreaterOrEqual(t, compactions, 3, "backups must overlap with several compactions")

		for _, b := range backups {
			for b.from != nil {
				b.copyPiece(t, 1<<20) // finish the copy
			}
		}

		c.crash("n1", "n2", "n3")
		for _, b := range backups {
			c.recoverFrom("n1", b)
			c.start("n1")
			c.lead("n1")
			for i := range b.acknowledged {
				require.Equal(t, value, c.value("n1", fmt.Sprint(i)), "write %d of %d", i, b.acknowledged)
			}
			c.crash("n1")
		}
	})
}

const backedUp = "data/raft.log"

// A backup copies a log file from start to end, piece by piece, like cp.
type backup struct {
	from         files.File // nil once the copy is complete
	text         []byte
	acknowledged int // number of writes acknowledged when the copy began
}

// copyPiece copies up to size more bytes.
func (b *backup) copyPiece(t *testing.T, size int) {
	if b.from == nil {
		return
	}

	piece := make([]byte, size)
	n, err := b.from.ReadAt(piece, int64(len(b.text)))
	b.text = append(b.text, piece[:n]...)
	if err != nil {
		assert.Equal(t, io.EOF, err)
		b.from.Close()
		b.from = nil
	}
}

// recoverFrom gives a stopped node a new disk that contains only the backup, and runs Recover on it.
func (c *cluster) recoverFrom(id string, b *backup) {
	c.t.Helper()
	disk := memdisk.New(1)
	require.NoError(c.t, disk.Mkdir("data"))
	f, err := disk.Create(backedUp)
	require.NoError(c.t, err)
	_, err = f.WriteAt(b.text, 0)
	require.NoError(c.t, err)
	disk.Restart(memdisk.All)

	wal, saved, err := storage.OpenExisting(disk, "data")
	require.NoError(c.t, err)
	_, err = Recover(wal, saved, nil)
	require.NoError(c.t, err)
	require.NoError(c.t, wal.Close())
	c.disks[id] = disk
}
