package server

import (
	"sync"
	"time"

	"raftworkbook/stage6-compaction/api"
	"raftworkbook/stage6-compaction/kv"
	"raftworkbook/stage6-compaction/raft"
	"raftworkbook/stage6-compaction/storage"
)

const (
	// keepDivisor is the part of SnapshotBytes that stays in the log, a quarter, for followers that are merely slow.
	keepDivisor = 4
	// snapshotRetry is the pause after a snapshot that couldn't be written.
	snapshotRetry = 10 * time.Second
)

// snapshots are written by a goroutine of their own while the node goes on (D§5.1.1).
type snapshots struct {
	name      string // of this node
	threshold int64  // Config.SnapshotBytes
	store     *kv.Store
	wal       *storage.WAL
	logf      func(format string, args ...any)

	running bool // from startIfDue until compact
	writing sync.WaitGroup
	done    chan snapshotDone // from the goroutine to the event loop
	waiters []snapshotWaiter  // in the order of their index
	retryAt time.Time
}

// A snapshotDone is a snapshot that has been written, or couldn't be.
type snapshotDone struct {
	snapshot raft.Snapshot
	keep     int // how many bytes of the log before the snapshot's end stay
	err      error
}

// A snapshotWaiter waits for a snapshot that includes the entry at index.
type snapshotWaiter struct {
	index raft.Index
	done  chan<- *api.Error
}

func newSnapshots(c Config, store *kv.Store, wal *storage.WAL) *snapshots {
	return &snapshots{
		name:      c.ID,
		threshold: c.SnapshotBytes,
		store:     store,
		wal:       wal,
		logf:      c.Logf,
		done:      make(chan snapshotDone, 1),
	}
}

// isDue reports whether a client waits for a snapshot, or the log has grown enough.
func (s *snapshots) isDue() bool {
	if len(s.waiters) > 0 {
		return true
	}
	if !s.wal.NeedsSnapshot(s.threshold) {
		return false
	}
	return !time.Now().Before(s.retryAt)
}

// startIfDue starts to write a snapshot, one at a time. The result arrives on s.done.
func (s *snapshots) startIfDue(core *raft.Raft) {
	if s.running || !s.isDue() {
		return
	}
	next := core.SnapshotMetadata()
	if next.LastIncludedIndex == core.Status().SnapshotIndex {
		return // nothing has been applied since the last one
	}

	keep := int(s.threshold / keepDivisor)
	if len(s.waiters) > 0 {
		keep = 0
	}

	s.running = true
	frozen := s.store.Freeze()
	s.writing.Go(func() {
		next.Data = frozen.Encode()
		err := s.wal.WriteSnapshot(next)
		s.done <- snapshotDone{snapshot: next, keep: keep, err: err}
	})
}

// compact replaces entries by the snapshot that covers them. An error is that of the log, and ends the node.
func (s *snapshots) compact(core *raft.Raft, written snapshotDone) error {
	s.running = false
	if written.snapshot.LastIncludedIndex <= core.Status().SnapshotIndex {
		return nil // the leader has sent a newer one meanwhile
	}
	if written.err != nil {
		return s.retryLater(written.err)
	}

	if err := s.wal.UseSnapshot(written.snapshot); err != nil {
		return s.retryLater(err)
	}
	core.Compact(written.snapshot, written.keep)
	return nil
}

// retryLater lets the node go on with its long log after a snapshot has failed. It fails if the log is broken too.
func (s *snapshots) retryLater(cause error) error {
	if err := s.wal.Err(); err != nil {
		return err
	}

	s.logf("%s can't write a snapshot, so its log keeps growing; next attempt in %v: %v", s.name, snapshotRetry, cause)
	s.retryAt = time.Now().Add(snapshotRetry)

	for _, w := range s.waiters {
		w.done <- api.Errorf(api.Unavailable, "%s can't write a snapshot: %v", s.name, cause)
	}
	s.waiters = nil
	return nil
}

// request asks for a snapshot of everything applied so far. done must have room for the result.
func (s *snapshots) request(core *raft.Raft, done chan<- *api.Error) {
	s.waiters = append(s.waiters, snapshotWaiter{index: core.Status().AppliedIndex, done: done})
}

// answerWaiters answers the requests that a snapshot up to the entry at last fulfills.
func (s *snapshots) answerWaiters(last raft.Index) {
	for len(s.waiters) > 0 && s.waiters[0].index <= last {
		s.waiters[0].done <- nil
		s.waiters = s.waiters[1:]
	}
}

// wait returns when no snapshot is being written.
func (s *snapshots) wait() { s.writing.Wait() }

// install persists a Ready that has a snapshot from the leader, and replaces the store by that.
func (s *snapshots) install(rd raft.Ready) error {
	if err := s.wal.Save(rd.HardState, nil); err != nil {
		return err
	}

	// The store comes first, so that a snapshot which can't be decoded never reaches the disk.
	if err := s.store.Restore(uint64(rd.Snapshot.LastIncludedIndex), rd.Snapshot.Data); err != nil {
		return err
	}
	if err := s.wal.InstallSnapshot(*rd.Snapshot); err != nil {
		return err
	}

	return s.wal.Save(nil, rd.Entries)
}
